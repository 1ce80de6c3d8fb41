"""`disk_tracer.py NAMESPACE CALLS INJECTION [FOLDER [FILE...]]` imitates a slow or full disk under one server.

It keeps strace attached to all processes in the network namespace with the inode NAMESPACE, also after a restart.
strace applies INJECTION, such as `error=ENOSPC`, to the system CALLS. With FOLDER, it hits only the files that are in
it when strace attaches. Each FILE is a further path, as the processes see it.
"""

from __future__ import annotations

import contextlib
import os
import re
import signal
import subprocess
import sys
import threading
import time
from collections.abc import Iterable
from pathlib import Path

LOOK_S = 0.25
"""Seconds between two searches for a restarted server."""
HIT = re.compile(r"(\w+)(?:\(| resumed>).*\((?:INJECTED|DELAYED)\)")
"""Matches a line of strace's output about a call that it has failed or delayed."""


def tracer_of(pid: int) -> int:
    """Return the pid of the process that traces this one; 0 if there is none."""
    try:
        return int(Path(f"/proc/{pid}/status").read_bytes().partition(b"\nTracerPid:")[2].split()[0])
    except OSError:
        return 0


def members(namespace: int) -> set[int]:
    """Return the other processes in the network namespace with this inode."""
    pids = set()
    for folder in Path("/proc").glob("[0-9]*"):
        with contextlib.suppress(OSError):
            if (folder / "ns/net").stat().st_ino == namespace:
                pids.add(int(folder.name))
    return pids - {os.getpid()}


def report(lines: Iterable[str], reported: threading.Event) -> None:
    """Print the first call that was hit, and discard the rest of strace's output."""
    for line in lines:
        if not reported.is_set() and (hit := HIT.search(line)):
            reported.set()
            print("ok", hit[1], flush=True)


def main(namespace: str, calls: str, injection: str, folder: str = "", *named: str) -> None:
    """Attach until SIGTERM arrives, and again whenever a process is not traced."""
    inode, reported = int(namespace), threading.Event()
    signal.signal(signal.SIGTERM, lambda *_: sys.exit())
    # raw: strace never reads what is written, which may be secret
    command = ["setpriv", "--pdeathsig", "KILL", "strace", "-fqq", "--signal=none", "--raw=all"]
    command += [f"--trace={calls}", f"--inject={calls}:{injection}"]
    while True:
        files = [folder, *(file for file in Path(folder).rglob("*") if not file.is_symlink())] if folder else []
        chosen = [*(f"-P{file}" for file in (*files, *named)), *(f"-p{pid}" for pid in members(inode))]
        strace = subprocess.Popen([*command, *chosen], stderr=subprocess.PIPE, text=True, errors="replace")
        try:
            threading.Thread(target=report, args=(strace.stderr, reported), daemon=True).start()
            until_one_escapes(strace, inode)
        finally:
            strace.terminate()
            strace.wait()


def until_one_escapes(strace: subprocess.Popen[str], namespace: int) -> None:
    """Wait until strace has ended, or has attached and misses a process twice in a row."""
    untraced_before: set[int] = set()
    while True:
        time.sleep(LOOK_S)
        if strace.poll() is not None:
            return
        pids = members(namespace) - {strace.pid}
        untraced = {pid for pid in pids if not tracer_of(pid)}
        if untraced & untraced_before:
            return
        untraced_before = untraced if untraced != pids else set()


if __name__ == "__main__":
    try:
        main(*sys.argv[1:])
    except OSError as error:
        sys.exit(str(error))
