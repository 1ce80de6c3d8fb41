"""The files of a kubeconfig, its login program, a refused login, and the CA of an old cluster."""

import json
import ssl
import subprocess

import pytest
import yaml

from chaosblink.instances import PlatformError
from chaosblink.platforms.kubernetes import kubeconfig
from chaosblink.platforms.kubernetes.api import api_for_context
from tests.support.kubernetes.fake_api import CONTEXT


def change(folder, part, content):
    file = folder / "kubeconfig"
    file.write_text(yaml.safe_dump(yaml.safe_load(file.read_text()) | {f"{part}s": [{"name": part[0], part: content}]}))


def log_in_with(folder, script, command="sh"):
    change(folder, "user", {"exec": {"apiVersion": "v1", "command": command, "args": ["-c", script]}})


def token(**more):
    return f"echo '{json.dumps({'status': {'token': 'yours', **more}})}'"


@pytest.mark.parametrize(
    ("command", "script", "said"),
    [
        ("absent-login", "", "absent-login cannot start"),
        ("sh", "echo the login has >&2; echo expired >&2; exit 1", r"failed \(the login has expired\): log in"),
        ("sh", "echo hello", "printed no credentials"),
    ],
)
def test_a_failed_login_program_is_named_and_nothing_is_requested(api, tmp_path, command, script, said):
    log_in_with(tmp_path, script, command)
    with pytest.raises(PlatformError, match=said):
        api_for_context(CONTEXT).uid()
    assert not api.asked


@pytest.mark.usefixtures("api")
def test_a_login_that_expires_later_says_so(tmp_path):
    log_in_with(tmp_path, f"test ! -e ended && {token(expirationTimestamp='2001-01-01T00:00:00Z')}")
    cluster = api_for_context(CONTEXT)
    assert cluster.credentials() == {"authorization": "Bearer yours"}
    (tmp_path / "ended").touch()
    with pytest.raises(PlatformError, match="log in to your cloud again"):
        cluster.uid()


@pytest.mark.usefixtures("api")
def test_a_waiting_login_programs_code_is_shown_without_a_terminal(tmp_path, monkeypatch):
    class Person:
        def isatty(self):
            return False

        def write(self, text):
            if "WXYZ" in text:
                (tmp_path / "confirmed").touch()

        def flush(self):
            pass

    monkeypatch.setattr(kubeconfig, "QUIET_S", 0.02)
    monkeypatch.setattr("sys.stderr", Person())
    waits = "timeout 30 sh -c 'until test -e confirmed; do sleep 0.02; done'"
    log_in_with(tmp_path, f"echo confirm WXYZ >&2; {waits} && {token()}")
    assert api_for_context(CONTEXT).credentials() == {"authorization": "Bearer yours"}


def test_a_refused_token_says_to_log_in_again(api):
    api.acts["GET", "/api/v1/namespaces/kube-system"] = lambda _: (401, {"message": "Unauthorized"})
    with pytest.raises(PlatformError, match="log in again"):
        api_for_context(CONTEXT).uid()


def test_a_ca_without_key_identifiers_is_accepted_and_another_is_not(api, tmp_path, monkeypatch):
    def strict():
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        context.verify_flags |= ssl.VERIFY_X509_STRICT
        return context

    # as on Python 3.13
    monkeypatch.setattr("chaosblink.platforms.kubernetes.api.create_urllib3_context", strict)
    monkeypatch.setattr("urllib3.connection.create_urllib3_context", lambda **_: strict())
    new = "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -config /dev/null"
    new += " -addext subjectKeyIdentifier=none -addext authorityKeyIdentifier=none"
    ca = "-subj /CN=ca -addext basicConstraints=critical,CA:TRUE"
    server = "-subj /CN=api -addext subjectAltName=IP:127.0.0.1 -CA ca.crt -CAkey ca.key"
    for name, options in (("ca", ca), ("other", ca), ("api", server)):
        command = f"{new} {options} -keyout {name}.key -out {name}.crt".split()
        subprocess.run(command, cwd=tmp_path, check=True, capture_output=True)
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(tmp_path / "api.crt", tmp_path / "api.key")
    api._server.socket = context.wrap_socket(api._server.socket, server_side=True)
    address = api.address.replace("http", "https")
    change(tmp_path, "cluster", {"server": address, "certificate-authority": "ca.crt"})
    assert api_for_context(CONTEXT).uid() == "cluster-uid"
    change(tmp_path, "cluster", {"server": address, "certificate-authority": "other.crt"})
    with pytest.raises(PlatformError, match="CERTIFICATE_VERIFY_FAILED"):
        api_for_context(CONTEXT).uid()


def listed(monkeypatch, *files):
    monkeypatch.setattr("kubernetes.config.kube_config.KUBE_CONFIG_DEFAULT_LOCATION", ":".join(map(str, files)))


@pytest.mark.usefixtures("api")
@pytest.mark.parametrize("other", ["", "# nothing yet", "{}", "---\n", "clusters: null\ncontexts: []\nusers:"])
def test_a_file_without_entries_is_skipped(tmp_path, monkeypatch, other):
    (tmp_path / "other").write_text(other)
    listed(monkeypatch, tmp_path / "other", tmp_path / "gone", "/dev/null", tmp_path / "kubeconfig", "")
    assert api_for_context(CONTEXT).uid() == "cluster-uid"
    with pytest.raises(PlatformError, match=f"there are {CONTEXT}$"):
        api_for_context("another")


@pytest.mark.usefixtures("api")
def test_the_first_file_wins_and_its_paths_are_relative_to_it(tmp_path, monkeypatch):
    (tmp_path / "own").mkdir()
    (tmp_path / "own/token").write_text("first\n")
    user = {"tokenFile": "token", "token": "", "exec": None, "auth-provider": None}
    (tmp_path / "own/config").write_text(json.dumps({"users": [{"name": "u", "user": user}]}, indent="\t"))
    listed(monkeypatch, tmp_path / "own/config", tmp_path / "kubeconfig")
    assert api_for_context(CONTEXT).credentials() == {"authorization": "Bearer first"}


@pytest.mark.usefixtures("api")
@pytest.mark.parametrize("encoding", ["utf-8-sig", "utf-16"])
def test_a_file_from_windows_and_a_user_without_settings_work(tmp_path, encoding):
    change(tmp_path, "user", None)
    (tmp_path / "kubeconfig").write_text((tmp_path / "kubeconfig").read_text(), encoding=encoding)
    assert api_for_context(CONTEXT).uid() == "cluster-uid"


@pytest.mark.usefixtures("api")
def test_an_empty_variable_means_the_usual_file(tmp_path, monkeypatch):
    (tmp_path / ".kube").mkdir()
    (tmp_path / "kubeconfig").rename(tmp_path / ".kube/config")
    monkeypatch.setenv("HOME", str(tmp_path))
    listed(monkeypatch)
    assert api_for_context(CONTEXT).uid() == "cluster-uid"


@pytest.mark.usefixtures("api")
@pytest.mark.parametrize("broken", ["token: [hunter2", "hunter2", "users: hunter2", "users: [{user: hunter2}]"])
def test_a_broken_file_is_named_and_not_quoted(tmp_path, monkeypatch, broken):
    (tmp_path / "broken").write_text(broken)
    listed(monkeypatch, tmp_path / "kubeconfig", tmp_path / "broken")
    with pytest.raises(PlatformError, match=r"/broken .*kubectl config view") as refused:
        api_for_context(CONTEXT)
    assert "hunter2" not in str(refused.value)


@pytest.mark.usefixtures("api")
def test_a_cluster_without_a_server_is_refused(tmp_path):
    change(tmp_path, "cluster", {"server": ""})
    with pytest.raises(PlatformError, match="its cluster has no server"):
        api_for_context(CONTEXT)
