"""The TLS handshake between a run and an agent, in memory, so that `make check` runs it on every Python."""

import contextlib
import ssl

import pytest

from chaosblink.injection.agent import server
from chaosblink.platforms.kubernetes import agent_certificates, agent_client
from tests.support.servers.loopback import authority_without_key_usage


def contexts(folder):
    """Return the contexts of an agent and of a run, with new certificates."""
    for name, files in zip(("agent", "run"), agent_certificates.issue(), strict=True):
        (folder / name).mkdir(parents=True)
        for file, content in files.items():
            (folder / name / file).write_bytes(content)
    return server.server_tls_context(folder / "agent"), agent_client._tls_context(str(folder / "run"))


def shake_hands(agent, run):
    """Return the names in the certificates that the agent and the run have accepted."""
    to_agent, to_run = ssl.MemoryBIO(), ssl.MemoryBIO()
    ends = (
        agent.wrap_bio(to_agent, to_run, server_side=True),
        run.wrap_bio(to_run, to_agent, server_hostname=agent_client.SERVER_NAME),
    )
    for end in ends * 3:
        with contextlib.suppress(ssl.SSLWantReadError):
            end.do_handshake()
    return [end.getpeercert()["subjectAltName"][0][1] for end in ends]


def test_new_certificates_pass_strict_verification(tmp_path):
    both = contexts(tmp_path)
    for context in both:
        context.verify_flags |= ssl.VERIFY_X509_STRICT
    assert shake_hands(*both) == ["chaosblink-run", agent_client.SERVER_NAME]


def test_certificates_that_0_7_0_left_in_a_cluster_still_work(tmp_path, monkeypatch):
    monkeypatch.setattr(agent_certificates, "self_signed_ca", authority_without_key_usage)
    assert shake_hands(*contexts(tmp_path)) == ["chaosblink-run", agent_client.SERVER_NAME]


def test_a_run_rejects_the_agent_of_another_cluster(tmp_path):
    with pytest.raises(ssl.SSLCertVerificationError):
        shake_hands(contexts(tmp_path / "one")[0], contexts(tmp_path / "other")[1])
