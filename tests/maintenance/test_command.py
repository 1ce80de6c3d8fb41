"""The user's command runs once, with the user's terminal and environment, whatever happens to the run."""

import os
import signal
import subprocess
import sys

import pytest
from click.testing import CliRunner

from chaosblink.cli import main
from chaosblink.experiments import resolver, watched_maintenance
from chaosblink.experiments.options import Options
from chaosblink.instances import PlatformError
from chaosblink.maintenance import command, output
from chaosblink.system.environment import MAILBOX_VARIABLE
from chaosblink.waiting import until
from tests.support.recordings.maintenance import RUN, sent

WAITS = "echo once >>starts; until [ -e go-on ]; do sleep 0.1; done; "


def started(folder, script, **options):
    options = {"stdout": subprocess.PIPE, "stderr": subprocess.PIPE, **options}
    return subprocess.Popen([sys.executable, "-c", RUN, script], cwd=folder, start_new_session=True, **options)


def test_the_command_has_the_users_input_streams_and_variables(tmp_path):
    variables = os.environ | {"PGPASSWORD": "tiger-lily"}
    run = started(
        tmp_path, 'read a; echo "$a $PGPASSWORD"; printf no >&2; exit 7', stdin=subprocess.PIPE, env=variables
    )
    assert run.communicate(b"yes\n", 60) == (b"yes tiger-lily\n", b"no")
    assert sorted(sent(tmp_path, "line")) == ["no", "yes [left out]"]
    assert sent(tmp_path, "ends") == ["ended with exit code 7"]


def test_a_prompt_shows_at_once_on_a_terminal(tmp_path):
    ours, theirs = os.openpty()
    script = "[ -t 0 ] && [ -t 1 ] && [ -t 2 ] && printf 'sure? ' && read a && echo $a"
    run = started(tmp_path, script, stdin=theirs, stdout=theirs, stderr=theirs)
    os.close(theirs)
    with os.fdopen(ours, "r+b", buffering=0) as terminal:
        assert terminal.read(100) == b"sure? "
        terminal.write(b"yes\n")
        assert run.wait(60) == 0
    assert sent(tmp_path, "line") == ["sure? yes", "yes"]


@pytest.mark.parametrize("killed", [True, False])
def test_the_command_outlasts_a_run_that_is_killed_or_fails(tmp_path, killed):
    run = started(tmp_path, WAITS + "seq 100000 && echo done")
    until((tmp_path / "starts").exists, 60, "the command runs")
    if killed:
        run.kill()
        run.wait()
    else:
        (tmp_path / "fail").touch()
        until(lambda: "goes on" in (tmp_path / "said").read_text(), 60, "the run waits")
    (tmp_path / "go-on").touch()
    assert run.communicate(timeout=60)[0].endswith(b"100000\ndone\n")
    assert (tmp_path / "starts").read_text() == "once\n"


def test_ctrl_c_ends_the_command_but_not_the_run(tmp_path):
    run = started(tmp_path, "trap 'sleep 1; echo rolled back; exit 9' INT; " + WAITS)
    until((tmp_path / "starts").exists, 60, "the command runs")
    os.killpg(run.pid, signal.SIGINT)
    assert (run.communicate(timeout=60)[0], run.returncode) == (b"rolled back\n", 0)
    assert sent(tmp_path, "ends") == ["ended with exit code 9"]


def test_the_command_is_not_run_unless_the_round_is_ready(tmp_path):
    said = []
    with command.MaintenanceCommand(["touch", str(tmp_path / "ran")], tmp_path).when_ready(said.append):
        pass
    assert (said, [*tmp_path.iterdir()]) == (["your command was not run"], [])


def test_lines_are_plain_and_hold_no_private_key(tmp_path):
    lines, transcript = output.LineFilter(), output.Transcript(tmp_path)
    key = [b"-----BEGIN EC PRIV", b"ATE KEY-----\n", b"MHcCAQEE\n", b"-----END EC PRIVATE KEY-----\n"]
    for data in (b"\x1b[32mok\x1b[0m\r\n1%\r100%\n\xff\n", *key, b"x" * 9000, b"\nend\n"):
        transcript.add(lines.feed(data))
    assert sent(tmp_path, "line") == ["ok", "100%", "\ufffd", "[left out]", "[a long line is left out]", "end"]


@pytest.mark.parametrize("size", [1, 5, 100])
def test_an_editors_screen_is_not_recorded(size):
    lines, data = output.LineFilter(), b"before\n\x1b[?1049htiger\r\nlily\n\x1b[?1049lafter\n\x1b[?47hrose\n"
    assert [line for at in range(0, len(data), size) for line in lines.feed(data[at : at + size])] == [
        b"before",
        b"after",
    ]


def test_a_flood_keeps_its_beginning_and_its_end(tmp_path):
    transcript = output.Transcript(tmp_path)
    transcript.add([b"%d" % number for number in range(2000)])
    transcript.close()
    assert sent(tmp_path, "line") == [*map(str, range(500)), "[lines left out: 1,480]", *map(str, range(1980, 2000))]


@pytest.mark.parametrize(("words", "said"), [([], "name the command"), (["./no"], "executable"), (["a b"], "sh -c")])
def test_a_command_that_cannot_start_is_refused_first(words, said):
    done = CliRunner().invoke(main, ["watch", "--platform", "missing.yaml", "--", *words])
    assert (done.exit_code, len(done.output.splitlines())) == (2, 1)
    assert said in done.output


@pytest.mark.parametrize("repeat", [{"confirm": True}, {"rounds": 2}, {"find_load": True}])
def test_no_option_repeats_a_maintenance(repeat, tmp_path, monkeypatch):
    monkeypatch.setenv(MAILBOX_VARIABLE, str(tmp_path))
    with pytest.raises(PlatformError, match="only once"):
        resolver.choose(Options((watched_maintenance.NAME,), **repeat))


def test_a_secret_block_is_left_out_although_it_arrives_in_pieces():
    lines = output.LineFilter()
    printed = b"db:\n  \x1b[1mpassword\x1b[0m: |\r\n    tiger\n\n    lily\n  port: 5\n"
    kept = [line for byte in printed for line in lines.feed(bytes([byte]))]
    assert kept == [b"db:", b"  password: [left out]", b"    [left out]", b"    [left out]", b"  port: 5"]
