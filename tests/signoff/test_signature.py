"""Keys, allowed signers and folders as people have them, with the real ssh-keygen, git and zip files."""

import os
import shutil
import subprocess
import unicodedata
from dataclasses import replace
from pathlib import Path

import pytest
from click.testing import CliRunner

from chaosblink.cli import main
from chaosblink.instances import PlatformError
from chaosblink.publish.snapshots import snapshot_of
from chaosblink.recording import snapshot
from chaosblink.recording.files import FIGURES
from chaosblink.signoff import files, keys, signature, trend
from chaosblink.signoff.signature import Decision, Statement
from chaosblink.waiting import until

KIM, SIGNED = "kim@example.org", "2024-06-01T12:00:00+09:00"
RUN = snapshot.Snapshot("run", "2024-05-30T00:00:00+00:00", "1", "local", "c", {}, {}, {}, {}, {}, {})
LOG, THREE = "caf\u00e9/round-01/server.log", ("figures.json", "signoff.json", "signoff.json.sig")


@pytest.fixture(autouse=True)
def _alone(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("HOME", str(tmp_path))
    monkeypatch.setenv("GIT_CONFIG_NOSYSTEM", "1")
    for name in ("SSH_AUTH_SOCK", "XDG_CONFIG_HOME", "GIT_CONFIG_GLOBAL", "GIT_CONFIG_COUNT"):
        monkeypatch.delenv(name, raising=False)


def git(*arguments):
    subprocess.run(["git", *arguments], check=True, capture_output=True)


def keygen(*arguments):
    subprocess.run(["ssh-keygen", "-q", *arguments], check=True)


def new_key(*options, name="key"):
    keygen("-t", "ed25519", "-N", "", "-C", KIM, "-f", name, *options)
    return Path(name)


def public(name="key"):
    return " ".join(Path(f"{name}.pub").read_text().split()[:2])


def rewrite(path, change):
    Path(path).write_bytes(change(Path(path).read_bytes()))


def signed(key="key", by=KIM, wall=SIGNED):
    run = Path("run")
    (run / LOG).parent.mkdir(parents=True)
    (run / LOG).write_bytes(b"HTTP/1.1 200 OK\r\nready\n")
    (run / "empty").mkdir()
    (run / "index.html").write_text("KEPT\n")
    snapshot.write(run / FIGURES, RUN)
    found, decision = files.digests(run), Decision(by, keys.describe(Path(key))[0], wall, True, [])
    signature.sign(run, Statement(decision, found, files.digests_with_lf(run, found)), Path(key))
    return run


def verify(code, *arguments, signers=None):
    if signers is not None:
        Path("signers").write_bytes(signers if isinstance(signers, bytes) else signers.encode())
        arguments += ("--signers", "signers")
    done = CliRunner().invoke(main, ["verify", *map(str, arguments)])
    assert done.exit_code == code, done.output
    return done.output


@pytest.mark.parametrize(
    ("options", "given", "name"),
    [
        (("-t", "rsa", "-b", "1024", "-C", ""), "key", ""),
        (("-C", ""), "key.pub", ""),
        (("-t", "ecdsa", "-C", "Kim Lee (work laptop)"), "key.pub", "Kim Lee (work laptop)"),
        (("-t", "ecdsa", "-m", "PEM"), "alone.pem", ""),
        (("-t", "ecdsa", "-m", "PKCS8"), "alone.pem", ""),
    ],
)
def test_a_key_signs_and_only_its_comment_names_the_signer(options, given, name):
    shutil.copy(new_key(*options), "alone.pem")
    assert keys.describe(Path(given))[1] == name
    verify(0, signed(given), signers=f"{KIM} {public()}")


def test_the_default_key_may_be_in_the_agent_alone(monkeypatch, tmp_path_factory):
    Path(".ssh").mkdir()
    key, socket = new_key(name=".ssh/id_ed25519"), tmp_path_factory.mktemp("agent") / "s"
    with subprocess.Popen(["ssh-agent", "-D", "-a", socket], stdout=subprocess.DEVNULL) as agent:
        try:
            monkeypatch.setenv("SSH_AUTH_SOCK", str(socket))
            until(lambda: subprocess.run(["ssh-add", "-q", key], check=True), 30, "the agent takes the key")
            key.unlink()
            verify(0, signed(keys.usual_key()), "--any-signer")
        finally:
            agent.terminate()


@pytest.mark.parametrize(
    ("options", "spoil", "given", "cause"),
    [
        ((), lambda key: key.chmod(0o644), "key", "chmod 600 key"),
        ((), lambda key: key.chmod(0o644), "key.pub", "chmod 600 key"),
        ((), lambda key: rewrite(key, lambda it: it.replace(b"\n", b"\r\n")), "key", "CRLF"),
        ((), lambda key: rewrite(key, bytes.strip), "key", "lacks a line end"),
        ((), lambda _: rewrite("key.pub", lambda it: it.decode().encode("utf-16")), "key.pub", "byte order mark"),
        ((), Path.unlink, "key.pub", "no ssh-agent holds"),
        ((), lambda _: shutil.copy(f"{new_key(name='other')}.pub", "key.pub"), "key", "belongs to another key"),
        (("-N", "secret", "-a", "1"), Path.exists, "key", "passphrase is wrong or was not given"),
        (("-t", "ecdsa", "-m", "PEM", "-N", "secret"), lambda _: Path("key.pub").unlink(), "key", "its public file"),
        ((), lambda _: Path("k.ppk").write_text("PuTTY-User-Key-File-3: ssh-ed25519\n"), "k.ppk", "puttygen"),
        ((), lambda _: Path("k.asc").write_text("-----BEGIN PGP PRIVATE KEY BLOCK-----\n"), "k.asc", "GPG key"),
    ],
)
def test_an_unusable_key_is_refused_with_the_cause(monkeypatch, options, spoil, given, cause):
    monkeypatch.setenv("SSH_ASKPASS", "false")
    monkeypatch.setenv("SSH_ASKPASS_REQUIRE", "force")
    spoil(new_key(*options))
    with pytest.raises(PlatformError, match=cause):
        signed(given)


def test_signers_are_read_as_git_users_keep_them():
    new_key()
    run, key = signed(), public()
    for content in (
        f"# managers\r\n\r\n{KIM} {key}\r\n",
        f"\ufeff{KIM} {key}",
        f"{KIM} {key}\r\n".encode("utf-16"),
        f"# Zo\u00eb\n  *@example.org\t{key} laptop".encode("latin-1"),
        f'kim@example.net,{KIM} namespaces="git,chaosblink" {key}',
        f'{KIM} namespaces="git" {key}\n{KIM} {key}',
    ):
        assert "allows this signer." in verify(0, run, signers=content)


def test_without_a_list_of_signers_we_cannot_tell():
    new_key()
    run = signed()
    assert verify(2, run).splitlines()[-1].startswith("CANNOT TELL who signed")
    assert "VERIFIED, signer not checked" in verify(0, run, "--any-signer")
    assert "contradict" in verify(2, run, "--any-signer", signers="")
    (run / "index.html").unlink()
    assert "removed: index.html" in verify(1, run)


def test_the_signers_of_git_apply_unless_others_are_named(monkeypatch):
    new_key(), new_key(name="other")
    run = signed().absolute()
    git("config", "--global", "gpg.ssh.allowedSignersFile", "~/of-git")
    assert "does not exist" in verify(2, run)
    Path("of-git").write_text(f"{KIM} {public('other')}")
    assert "no line has this key" in verify(1, run)
    verify(0, run, signers=f"{KIM} {public()}")
    git("init", "-q")
    git("config", "gpg.ssh.allowedSignersFile", "signers")
    Path("below").mkdir()
    monkeypatch.chdir("below")
    assert "../signers allows this signer" in verify(0, run)
    git("config", "gpg.ssh.revocationFile", "other.pub")
    verify(0, run)
    git("config", "gpg.ssh.revocationFile", "key.pub")
    assert "revokes the key" in verify(1, run)
    git("config", "gpg.ssh.allowedSignersFile", "run/index.html")
    assert "is part of the run" in verify(2, run)


def test_a_refused_signer_is_told_the_cause():
    new_key(), new_key(name="other")
    run, key = signed(), public()
    for content, cause in {
        f'#\n{KIM} namespaces="git" {key}': "line 2: key is not permitted for use in signature namespace",
        f"{key} {KIM}": "as authorized_keys does",
        f'from="10.0.0.1",no-pty {key} {KIM}': "as authorized_keys does",
        f"lee@example.org {key}": "has the key for lee@example.org",
        f"*@example.org,!{KIM} {key}": "has the key for *@example.org,!kim",
        f"lee@example.org, {KIM} {key}": "a space in its names",
        f'{KIM} valid-before="2030-01-01" {key}': "write options as in",
        f'{KIM} namespaces="*" valid-before="20300101" {key}': "join options with commas",
        f'{KIM} valid-after="20240602Z" {key}': "not yet valid",
        f"# {KIM} {key}\n{KIM} {public('other')}": "no line has this key",
        f"{KIM} cert-authority {public('other')}": "KEY-cert.pub",
        "": "holds no public key",
    }.items():
        assert cause in verify(1, run, signers=content)


@pytest.mark.parametrize("zone", ["UTC", "America/Los_Angeles"])
def test_a_retired_key_counts_for_what_it_signed_before(monkeypatch, zone):
    monkeypatch.setenv("TZ", zone)
    new_key()
    run = signed()
    assert "can backdate" in verify(0, run, signers=f'{KIM} valid-before="202406010301Z" {public()}')
    assert "key has expired" in verify(1, run, signers=f'{KIM} valid-before="202406010259Z" {public()}')


@pytest.mark.parametrize(
    ("claimed", "option"),
    [
        ("2020-01-01T00:00:00+00:00", 'valid-before="20210101"'),
        ("2999-01-01T00:00:00+00:00", 'valid-after="29980101"'),
        ("never", 'valid-before="20250101"'),
    ],
)
def test_an_impossible_signing_time_is_not_believed(claimed, option):
    new_key()
    assert "NOT VERIFIED" in verify(1, signed(wall=claimed), signers=f"{KIM} {option} {public()}")


def test_a_certificate_needs_its_authority_and_may_have_expired_since():
    new_key(), new_key(name="authority")
    keygen("-s", "authority", "-I", "kim", "-n", KIM, "-V", "20240501:20240701", "key.pub")
    run = signed("key-cert.pub")
    assert "EXPIRED since" in verify(0, run, signers=f"*@example.org cert-authority {public('authority')}")
    assert "list its cert-authority" in verify(1, run, signers=f"{KIM} {public()}")
    assert "no line names its cert-authority" in verify(1, run, signers=f"{KIM} {public('authority')}")


def test_a_run_verifies_after_git_with_autocrlf():
    new_key()
    run = signed()
    git = ["git", "-c", "core.autocrlf=true", "-c", "core.safecrlf=false"]
    for step in (["init", "-q"], ["add", "run"], ["checkout-index", "-a", "--prefix=out/"]):
        subprocess.run([*git, *step], check=True, env={"PATH": os.environ["PATH"]})
    run = "out" / run
    assert b"\r\n" in (run / "signoff.json.sig").read_bytes()
    assert "as after git on Windows: 3" in verify(0, run, signers=f"{KIM} {public()}")
    subprocess.run([*git, "config", "gpg.ssh.allowedSignersFile", "signers"], check=True)
    assert snapshot_of(run).signed_by == KIM
    rewrite(run / LOG, lambda it: it.replace(b"200", b"500"))
    assert f"changed: {LOG}" in verify(1, run)


def test_litter_and_respelt_names_are_no_change():
    new_key()
    run = Path(shutil.make_archive("packed", "zip", signed())).with_name("report (1)")
    shutil.unpack_archive("packed.zip", run)
    (run / "empty").rmdir()
    (run / "caf\u00e9").rename(run / unicodedata.normalize("NFD", "caf\u00e9"))
    (run / "__MACOSX/logs").mkdir(parents=True)
    for name in (".DS_Store", "Thumbs.db", "desktop.ini", "__MACOSX/logs/._a", "index.html:Zone.Identifier"):
        (run / name).write_text("litter")
        assert f"ignored: {name}" in verify(0, run, "--verbose", "--any-signer")


@pytest.mark.parametrize("name", [".DS_Store/page.html", "__MACOSX/page.html", "__MACOSX/round-01/._a", "Thumbs.db.js"])
def test_nothing_else_passes_as_litter(name):
    new_key()
    path = signed() / name
    path.parent.mkdir(parents=True, exist_ok=True)
    path.touch()
    assert "added: " in verify(1, "run")


def test_three_files_verify_as_a_baseline_only():
    new_key()
    run, small = signed(), Path("small")
    small.mkdir()
    for name in THREE:
        shutil.copy(run / name, small)
    said = verify(0, small, "--baseline-only", signers=f"{KIM} {public()}")
    assert all(text in said for text in ("BASELINE ONLY", "(2 files) are not here and were NOT checked"))
    assert "UNCHANGED" not in said
    for options in ((), ("--complete",)):
        assert "NOT VERIFIED: INCOMPLETE" in verify(1, small, *options, signers=f"{KIM} {public()}")
    assert "contradict" in verify(2, small, "--complete", "--baseline-only")
    shutil.copy(run / "index.html", small)
    assert "check .gitignore" in verify(1, small, "--baseline-only")
    (small / "index.html").unlink()
    rewrite(small / "figures.json", lambda it: it.replace(b"local", b"other"))
    assert "changed: figures.json" in verify(1, small, "--baseline-only")
    (small / "figures.json").unlink()
    assert "removed: figures.json" in verify(1, small, "--baseline-only")


@pytest.mark.parametrize(
    ("name", "change", "cause"),
    [
        ("signoff.json", lambda it: it.replace(b"\n ", b"\n  "), "reformatted"),
        ("signoff.json", lambda it: b"<<<<<<< HEAD\n" + it, "conflict marks"),
        ("signoff.json.sig", lambda it: it[:100], "is damaged"),
    ],
)
def test_a_signature_that_does_not_match_has_a_cause(name, change, cause):
    new_key()
    rewrite(signed() / name, change)
    assert cause in verify(1, "run")


def test_a_history_that_git_could_not_merge_has_the_runs_of_both_machines():
    here = trend.entry_of(replace(RUN, machine={"cores": "2", "memory_gib": "15.6"}))
    there = trend.entry_of(replace(RUN, seed="2", machine={"cores": "8", "memory_gib": "15.7"}))
    trend.write(file := Path("history"), [here, there])
    ours, theirs = file.read_text().splitlines()
    file.write_text("\r\n".join(["<<<<<<< HEAD", ours, "||||||| base", "=======", theirs, ">>>>>>> nightly"]))
    assert list(trend.read(file)) == [here, there]
    assert there.changed_since(here) == ["another machine (cores 8, memory_gib 16)"]
    assert there.changed_since(trend.entry_of(RUN)) == []
