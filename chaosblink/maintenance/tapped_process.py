"""Runs the user's maintenance command so that its output reaches both the user and the round that records it.

Each output stream passes through a `tee`, which gives us a copy. That `tee` outlives us, so that even our death does
not break the command's pipe. Nothing here signals the command, because an interrupted upgrade could do harm.

    command -> pipe or pseudo-terminal -> tee -> the user's stdout or stderr
                                           `--> our copy -> LineFilter -> Transcript

`chaosblink watch` calls this. The round, which measures the clients meanwhile, runs in another process. It gets the
lines through the *mailbox*, a folder into which the `Transcript` writes. A `LineFilter` turns raw bytes into lines.
"""

from __future__ import annotations

import os
import select
import subprocess
import threading
import time
from collections.abc import Callable, Sequence
from contextlib import ExitStack, closing, suppress
from pathlib import Path
from typing import NamedTuple

from chaosblink.maintenance.beside_run import Ending
from chaosblink.maintenance.output import LineFilter, Transcript
from chaosblink.maintenance.pseudo_terminal import PseudoTerminal
from chaosblink.system import environment
from chaosblink.system.holder import HOLDER_VARIABLE

LAST_OUTPUT_S = 1.0
"""Seconds for the last output to arrive. A server that the command has started may keep the pipe open for ever."""
_TEE = "trap '' PIPE; exec tee /dev/fd/$1"
"""Copies its input to its output and to a descriptor, and goes on if that descriptor is closed."""
_STDOUT, _STDERR = 1, 2


class _Tap(NamedTuple):
    """The two descriptors of a `tee` that feeds one of our output streams."""

    for_command: int
    """The command writes its output to this."""
    copy: int
    """We read a copy of that output from this."""


def run_and_transcribe(words: Sequence[str], folder: Path, on_start: Callable[[], None]) -> Ending:
    """Run the command, send its lines to the mailbox in `folder`, and return how it ended."""
    variables = dict(environment.CALLERS_ENVIRONMENT)
    if HOLDER_VARIABLE in os.environ:  # lets the command use ours, such as `switchover`, although the run has the lock
        variables[HOLDER_VARIABLE] = os.environ[HOLDER_VARIABLE]
    with ExitStack() as terminal_closer, ExitStack() as copy_closer:
        try:
            process, taps = _start(words, variables, terminal_closer, copy_closer)
        except OSError as error:
            return Ending(f"could not be started: {error.strerror}", time.monotonic_ns())
        on_start()
        ended_ns = 0  # stays 0 if sending fails
        try:
            with suppress(OSError):  # our disk may be full
                ended_ns = _send_output(process, folder, {tap.copy: LineFilter() for tap in taps})
        finally:
            copy_closer.close()  # or `tee` would block
            code = process.wait()
    return Ending(_failure_text(code), ended_ns or time.monotonic_ns())


def _start(
    words: Sequence[str], variables: dict[str, str], terminal_closer: ExitStack, copy_closer: ExitStack
) -> tuple[subprocess.Popen[bytes], list[_Tap]]:
    """Start the command with its output tapped. If ours goes to a terminal, the command gets a terminal too.

    `terminal_closer` will close that terminal, and `copy_closer` the descriptors from which we read the output.
    """
    with ExitStack() as pipe_closer:
        # If both our streams go to the same place, one pipe for both keeps the lines in order.
        streams = [_STDOUT] if os.path.sameopenfile(_STDOUT, _STDERR) else [_STDOUT, _STDERR]
        terminal_stream = next(filter(os.isatty, streams), None)
        terminal = terminal_closer.enter_context(closing(PseudoTerminal(terminal_stream))) if terminal_stream else None
        taps = [
            _start_tee(each, terminal if each == terminal_stream else None, pipe_closer, copy_closer)
            for each in streams
        ]
        out = taps[0].for_command
        err = taps[-1].for_command
        if terminal:
            process = terminal.start(words, variables, out, err)
            terminal_closer.enter_context(terminal.attached(process))
        else:
            process = subprocess.Popen(words, env=variables, stdout=out, stderr=err)
    return process, taps


def _send_output(process: subprocess.Popen[bytes], folder: Path, filters: dict[int, LineFilter]) -> int:
    """Send the command's lines to the round, and return when it ended (ns). `filters` are by descriptor."""
    transcript = Transcript(folder)
    ended_ns = 0  # 0 while the command runs
    # After its end, go on while a stream is still open, for LAST_OUTPUT_S at most.
    while not ended_ns or (filters and time.monotonic_ns() < ended_ns + LAST_OUTPUT_S * 1e9):
        readable, _, _ = select.select(list(filters), [], [], 0.1)
        for copy in readable:
            if data := os.read(copy, 65536):
                transcript.add(filters[copy].feed(data))
            else:  # the stream has ended, and a newline completes its last line
                transcript.add(filters.pop(copy).feed(b"\n"))
        if not ended_ns and process.poll() is not None:
            ended_ns = time.monotonic_ns()
    transcript.add([line for rest in filters.values() for line in rest.feed(b"\n")])
    transcript.close()
    return ended_ns


def _failure_text(code: int) -> str:
    if code < 0:
        return f"was ended by signal {-code}"
    return f"ended with exit code {code}" if code else ""


def _start_tee(stream: int, terminal: PseudoTerminal | None, pipe_closer: ExitStack, copy_closer: ExitStack) -> _Tap:
    """Start a `tee` that passes the command's output on to one of our streams, and gives us a copy.

    The stack `pipe_closer` closes our ends of the pipes once the command has its own.
    """
    source, inlet = (os.dup(terminal.master), terminal.slave) if terminal else os.pipe()
    copy, copy_inlet = os.pipe()
    copy_closer.callback(os.close, copy)
    for descriptor in (source, inlet, copy_inlet):
        pipe_closer.callback(os.close, descriptor)
    tee = subprocess.Popen(
        ["sh", "-c", _TEE, "sh", str(copy_inlet)],
        stdin=source,
        stdout=stream,
        stderr=subprocess.DEVNULL,
        pass_fds=[copy_inlet],
        env=environment.server_environment(),
        start_new_session=True,  # after Ctrl-C, the command may still have something to say
    )
    threading.Thread(target=tee.wait, daemon=True).start()
    return _Tap(for_command=inlet, copy=copy)
