"""Signals and the boot clock work on every build of Python. No process starts, so `make check` runs these tests."""

import os
import signal
import time

import pytest

from chaosblink.system import processes
from chaosblink.waiting import until


def test_a_signal_reaches_a_living_process():
    received = []
    before = signal.signal(signal.SIGUSR2, lambda number, _: received.append(number))
    try:
        processes.signal_living(processes.start_ticks_of_living([os.getpid()]), signal.SIGUSR2)
        until(lambda: received, 10, "the signal arrives")
    finally:
        signal.signal(signal.SIGUSR2, before)
    assert received == [signal.SIGUSR2]


def test_a_pid_that_is_gone_or_reused_is_not_held():
    beyond_every_pid = 2**22 + 1
    with processes.open_pidfds({beyond_every_pid: 1, os.getpid(): -1}) as handles:
        assert handles == {}


def test_another_error_of_the_kernel_is_raised():
    with pytest.raises(OSError, match="Bad file descriptor"):
        processes.signal_pidfds({os.getpid(): 2**30}, signal.SIGCONT)


def test_the_boot_clock_includes_all_time_awake():
    assert time.monotonic() <= processes.seconds_since_boot() < time.time() / 2
