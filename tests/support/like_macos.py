"""Runs `chaosblink` without the system calls and files that only Linux has.

    python -m tests.support.like_macos ARGUMENT...

Libraries keep their code for Linux, and child processes are not affected.
"""

import errno
import os
import platform
import re
import signal
import socket
import sys
import time

import psutil  # noqa: F401 - it reads /proc when it is imported

ONLY_LINUX = {
    os: r"sched_[gs]et[a-z]+|sched_param|SCHED_RESET.*|pidfd_open|memfd_create|eventfd.*|.*xattr|[gs]etres[ug]id|pipe2|"
    r"fdatasync|posix_fa.*|copy_file_range|splice|waitid|setns|unshare|O_(PATH|TMPFILE|NOATIME|DIRECT)|ST_NO(EXEC|DEV)",
    signal: r"pidfd_send_signal|sigtimedwait|sigwaitinfo|SIGRT.*|SIGPWR",
    socket: r"TCP_(KEEPIDLE|USER_TIMEOUT|QUICKACK)|SO_(PEERCRED|BINDTODEVICE|MARK)|AF_(NETLINK|PACKET)",
    time: r"CLOCK_(BOOTTIME|TAI)",
}


def hide_kernels_files(event, arguments):
    hidden = event in ("open", "os.listdir", "os.scandir") and re.match(r"/(proc|sys)\b", str(arguments[0]))
    if hidden and not sys._getframe(1).f_globals["__name__"].startswith("psutil"):
        raise FileNotFoundError(errno.ENOENT, os.strerror(errno.ENOENT), str(arguments[0]))


if __name__ == "__main__":
    for module, pattern in ONLY_LINUX.items():
        for name in filter(re.compile(pattern).fullmatch, dir(module)):
            delattr(module, name)
    sys.modules.pop("shutil", None)  # it chose its system calls when it was imported
    platform.system = lambda: "Darwin"
    sys.addaudithook(hide_kernels_files)

    from chaosblink.cli import main

    main(prog_name="chaosblink")
