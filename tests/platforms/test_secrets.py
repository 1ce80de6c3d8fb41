"""No secret is shown or stored, whichever field of a platform file has it."""

import json
import os
import shutil
import signal
import subprocess
import sys
import threading
from contextlib import suppress
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import psutil
import pytest
from click.testing import CliRunner

from chaosblink import components
from chaosblink.cli import main
from chaosblink.injection import driver, journal
from chaosblink.platforms.file import platform_file
from chaosblink.platforms.hosts.target import HostsTarget
from chaosblink.runs import run_folder
from chaosblink.system import plugins, redaction
from chaosblink.system.text_files import FileError
from chaosblink.waiting import until
from tests.support.process_state import forget_secrets
from tests.support.servers.redis_servers import PASSWORD, on_loopback, until_steady
from tests.support.user_commands import chaosblink, holds, in_use, inject, is_proven, one_round, written

SECRET = "Example20Word"
FORMS = (f"tool --requirepass {SECRET}", f"http://me:{SECRET}@shop/a", f"http://shop/a?password={SECRET}")
PLACES = {
    "processes": {"processes": {"a": "127.0.0.1:1"}, "pid_file": "/run/a.pid", "start": "true"},
    "machines": {"machines": ["a"], "unit": "a"},
    "containers": {"containers": ["a"]},
    "endpoint": {"endpoint": "127.0.0.1:1"},
    "kubernetes": {"namespace": "a", "selector": "app=a"},
}
NEEDED = {"service": "a:1", "secret": "a", "host": "a.test", "issuer": "https://a.test", "username": "a", "dbname": "a"}
URL = {"url": "http://shop/{id}"}
BESIDES = {"paths": {"any": URL | {"login": URL, "read_back": URL}}}


def fields(schema, before=()):
    """Yield the keys that lead to each field of a schema; `any` stands for a name that the user chooses."""
    yield before
    others = schema.get("additionalProperties", not schema.get("type") or "object" in schema["type"])
    inner = {"any": others if isinstance(others, dict) else {"type": "string"}} if others else {}
    for key, each in (inner | schema.get("properties", {})).items():
        yield from fields(each, (*before, key))


def files():
    """Yield a valid file for each product in each place, and the fields that are new in it."""
    seen = set()
    for place, keys in PLACES.items():
        for kind in plugins.installed("stores") if place == "endpoint" else components.platform_file_kinds():
            own = platform_file.schema({kind: keys})["properties"][kind]
            content = {kind: {key: NEEDED[key] for key in own["required"] if key not in keys} | keys}
            if owner := components.entry_class(kind).account_of:
                needs = platform_file.schema({owner: keys})["properties"][owner]["required"]
                content[owner] = {key: NEEDED[key] for key in needs if key not in keys} | keys
            new = [each for each in fields(own) if (each, place == "kubernetes") not in seen]
            seen |= {(each, place == "kubernetes") for each in new}
            if new:
                yield pytest.param(content, [(kind, *each) for each in new], id=f"{kind}-{place}")
    content = {"sentinel": PLACES["processes"], "servers": {"any": PLACES["machines"]}} | BESIDES
    every = platform_file.schema(content)["properties"]
    rest = {key: every[key] for key in platform_file.NON_SERVER_KEYS}
    yield pytest.param(content, [*fields({"properties": rest})][1:], id="besides-servers")


def planted(content, field, value):
    inner = content = json.loads(json.dumps(content))
    for key in field[:-1]:
        inner[key] = inner[key] if isinstance(inner.get(key), dict) else {}
        inner = inner[key]
    inner[field[-1]] = value
    return content


@pytest.mark.parametrize(("content", "every_field"), [*files()])
def test_a_secret_in_any_field_is_neither_in_an_error_nor_in_a_record(tmp_path, content, every_field):
    platform_file.read(file := written(tmp_path, content))  # or it would be refused for another reason
    for field in every_field:
        for value in (*FORMS, SECRET, [SECRET], {SECRET: None}):
            forget_secrets()
            file.write_text(json.dumps(planted(content, field, value)))
            try:
                target = HostsTarget("a", tmp_path, "", platform_file.read(file).content, {})
            except FileError as error:
                said = str(error)
            else:
                said = json.dumps(redaction.redacted_values(target.settings)) if value in FORMS else ""
            assert SECRET.lower() not in said.lower(), (field, value)


@pytest.mark.parametrize("value", [f"!{SECRET} ", f"*{SECRET} ", f"!!int {SECRET}", f"!!bool {SECRET}"])
def test_a_password_that_yaml_takes_for_something_else_is_not_quoted(tmp_path, value):
    (file := tmp_path / "servers.yaml").write_text(f"redis:\n  account: {{password: {value}}}")
    done = CliRunner().invoke(main, ["check", "--platform", str(file)])
    assert (done.exit_code, "line 2" in done.output) == (2, True)
    assert SECRET.lower() not in done.output.lower()


@pytest.mark.parametrize("encoding", ["utf-8", "ascii"])
def test_the_terminal_does_not_repeat_a_secret_of_the_command_line(encoding):
    words = [sys.executable, "-m", "chaosblink", "run", "--rounds", FORMS[1]]
    done = subprocess.run(words, env=os.environ | {"PYTHONIOENCODING": encoding}, capture_output=True, check=False)
    assert b"http://[left out]@shop/a" in done.stderr


@pytest.mark.parametrize("word", [FORMS[0], f"redis://:{SECRET}@a", f"--before-install=redis-cli -a {SECRET} ping"])
def test_the_recorded_command_has_no_secret(word):
    assert SECRET not in run_folder._redacted_command_line(["chaosblink", "run", word])


@pytest.fixture
def file(tmp_path, monkeypatch):
    """Yield the file of a process whose start command has a secret, and fails without it."""
    monkeypatch.setenv("CHAOSBLINK_STATE", str(tmp_path / "state"))
    (tmp_path / "password").write_text(SECRET)
    (tmp_path / "start").write_text('[ "$1" = "$(cat password)" ] && echo $$ >pid && exec sleep 120')
    entry = {"processes": {"a": "127.0.0.1:1"}, "pid_file": f"{tmp_path}/pid", "start": f"sh start {SECRET}"}
    with subprocess.Popen(["sh", "start", SECRET], cwd=tmp_path) as first:
        until(lambda: (tmp_path / "pid").read_text(), 10, "it runs")
        yield written(tmp_path, {"sentinel": entry | {"account": {"password": "file:password"}}})
        with suppress(ProcessLookupError):
            os.kill(int((tmp_path / "pid").read_text()), signal.SIGKILL)
        first.kill()


def runs(file):
    with suppress(psutil.NoSuchProcess, ValueError):
        return psutil.Process(int(file.with_name("pid").read_text())).status() != psutil.STATUS_ZOMBIE
    return False


def test_rollback_runs_the_real_command_although_the_journal_lacks_it(file):
    with in_use(file) as target:
        inject(target, "kill", "sentinel/any", stays_down=True)
    [place] = journal.open_faults(target)
    assert SECRET not in place.read_text()
    assert place.with_suffix(".private").stat().st_mode & 0o777 == 0o600
    file.write_text(file.read_text().replace(SECRET, "another"))
    assert chaosblink("rollback", "--platform", file).returncode == 0
    assert runs(file)
    assert not holds(target.state, SECRET)
    ours = [each.info["cmdline"] or () for each in psutil.process_iter(["cmdline"])]
    keepers = [words for words in ours if "chaosblink-start" in words]
    assert keepers
    assert SECRET not in str(keepers)


def test_a_journal_of_0_7_0_is_undone_and_loses_its_secret(file):
    with in_use(file) as target:
        inject(target, "kill", "sentinel/any", stays_down=True)
        [place] = journal.open_faults(target)
        private = place.with_suffix(".private")
        place.write_text(json.dumps(json.loads(place.read_text()) | json.loads(private.read_text())))
        private.unlink()
        driver.undo_all(target)
    assert runs(file)
    assert not holds(place.parent, SECRET)


KILLED = """
import os, sys
from pathlib import Path
from chaosblink.injection.injection import inject
from chaosblink.platforms.file import platform_file
from chaosblink.runs.from_file import _locked_target
with _locked_target(Path(sys.argv[1]), platform_file.read(Path(sys.argv[1])), {}) as target:
    assert Path(target.services()["sentinel"].files["password"]).exists()
    if sys.argv[2:]:
        inject(target, "kill", "sentinel/any", stays_down=True)
    os.kill(os.getpid(), 9)
"""


@pytest.mark.parametrize("fault", [[], ["kill"]], ids=["between-faults", "in-a-fault"])
def test_the_guardian_removes_the_secrets_of_a_killed_run(file, fault):
    assert subprocess.call([sys.executable, "-c", KILLED, file, *fault]) == -signal.SIGKILL
    until(lambda: not holds(file.with_name("state"), SECRET), 60, "the secrets are gone", every=0.2)
    assert runs(file)
    assert not journal.open_faults(HostsTarget.from_file(file, platform_file.read(file)))


def test_a_command_reaches_its_user_but_not_the_settings_that_a_round_records(tmp_path, monkeypatch):
    monkeypatch.setenv("CHAOSBLINK_STATE", str(tmp_path / "state"))
    with in_use(written(tmp_path, {"redis": PLACES["processes"] | {"hand_over": FORMS[0]}})) as target:
        service = target.services()["redis"]
        assert service.value("hand_over") == FORMS[0]
        assert service.settings["hand_over"] == "tool --requirepass [left out]"


@pytest.mark.long
@pytest.mark.skipif(not shutil.which("redis-server"), reason="needs redis-server")
def test_a_whole_run_shows_and_stores_no_secret(tmp_path, monkeypatch):
    class Shop(BaseHTTPRequestHandler):
        def do_GET(self):
            self.send_response(200 if SECRET in self.path and SECRET in self.headers["X-Key"] else 404)
            self.end_headers()

    monkeypatch.setenv("CHAOSBLINK_STATE", str(tmp_path / "state"))
    with on_loopback(tmp_path) as (content, sentinels), ThreadingHTTPServer(("127.0.0.1", 0), Shop) as shop:
        threading.Thread(target=shop.serve_forever, daemon=True).start()
        until_steady(sentinels)
        content["redis"]["start"] = f"env PGPASSWORD={SECRET} OTHER={PASSWORD} {content['redis']['start']}"
        content["redis"] |= {"hand_over": FORMS[0], "after_start": f"true {PASSWORD} {FORMS[1]}"}
        url = f"http://127.0.0.1:{shop.server_port}/?token={SECRET}"
        content["paths"] = {"shop": {"url": url, "headers": {"X-Key": SECRET}}}
        done, folder, verdicts = one_round(written(tmp_path, content), "redis-master-kill")
        shop.shutdown()
    assert is_proven(verdicts), done.stdout
    for secret in (SECRET, PASSWORD):
        assert secret not in done.stdout + done.stderr
        assert not holds(folder, secret) + holds(tmp_path / "state", secret)
