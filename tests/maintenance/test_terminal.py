"""A watched command has a whole terminal. Each test types into an interactive shell, as a user does."""

import os
import select
import subprocess
import sys
import termios
from contextlib import suppress

import psutil
import pytest

from chaosblink.waiting import until
from tests.support.recordings.maintenance import RUN, sent


class Window:
    def __init__(self, folder):
        self.folder, self.shown = folder, b""
        self.master, slave = os.openpty()
        variables = os.environ | {"TERM": "xterm", "PS1": "prompt> ", "RUN": RUN, "HISTFILE": os.devnull}
        words = ["setsid", "--ctty", "bash", "--norc", "--noediting", "-i"]
        self.shell = subprocess.Popen(words, cwd=folder, env=variables, stdin=slave, stdout=slave, stderr=slave)
        os.close(slave)
        self.expect("prompt> ")

    def watch(self, script, rest=""):
        (self.folder / "script").write_text(script)
        self.type(f'{sys.executable} -c "$RUN" ". ./script" {rest}\r')

    def type(self, keys):
        os.write(self.master, keys.encode())

    def expect(self, text):
        def shows():
            while select.select([self.master], [], [], 0)[0]:
                self.shown += os.read(self.master, 65536)
            assert text.encode() in self.shown
            return True

        until(shows, 60, f"the window shows {text!r}", 0.02)
        before, _, self.shown = self.shown.partition(text.encode())
        return before


@pytest.fixture
def window(tmp_path):
    made = Window(tmp_path)
    yield made
    with suppress(psutil.Error):
        for process in psutil.Process(made.shell.pid).children(recursive=True):
            process.kill()
    made.shell.kill()
    made.shell.wait()
    os.close(made.master)


def test_a_pager_a_password_a_new_size_and_control_keys_reach_the_command(window, tmp_path):
    usual = termios.tcgetattr(window.master)
    window.watch("""
        seq 200 | more
        stty -echo; printf 'who? ' >/dev/tty; read word </dev/tty; stty echo; echo "${#word} letters"
        trap 'stty size' WINCH; echo waiting
        while :; do read word && echo "got $word"; done
    """)
    window.expect("--More--")
    window.type("q")
    window.expect("who? ")
    window.type("tiger\r")
    assert b"tiger" not in window.expect("5 letters")
    window.expect("waiting")
    termios.tcsetwinsize(window.master, (31, 97))
    window.expect("31 97")
    window.type("\x1a")
    window.expect("Stopped")
    window.type("fg\r")
    window.expect("./script")
    window.type("more\r")
    window.expect("got more")
    window.type("\x03")
    window.expect("prompt> ")
    assert sent(tmp_path, "ends") == ["was ended by signal 2"]
    assert "tiger" not in str(sent(tmp_path, "line"))
    assert termios.tcgetattr(window.master) == usual


def test_a_server_that_the_command_has_started_goes_on(window, tmp_path):
    window.watch("(for n in $(seq 600); do [ -e go-on ] && break; sleep 0.1; done; echo still here) &")
    window.expect("prompt> ")
    (tmp_path / "go-on").touch()
    window.expect("still here")


def test_redirections_stay_as_they_are(window):
    window.watch("read word; echo asking >&2; read key </dev/tty; echo $word $key", "<<<piped | tr a-z A-Z")
    window.expect("asking")
    window.type("typed\r")
    window.expect("PIPED TYPED\r\n")
