"""Finds or downloads ZITADEL. `zitadel.program` is a path, a name on the PATH, `release`, or empty for the
stand-in.
"""

from __future__ import annotations

import os
import subprocess
from collections.abc import Callable
from contextlib import suppress
from mmap import ACCESS_READ, mmap
from pathlib import Path
from typing import Any

from blinkchamber.chart.programs import Program, cache_path
from blinkchamber.components.identity import login_v2_folder, runs_real_zitadel
from blinkchamber.components.vault import is_upstream
from blinkchamber.locations import SCRIPTS
from chaosblink.instances import PlatformError
from chaosblink.system.environment import tool_environment, user_command_environment

_RELEASE = "release"
_MIRROR = ("CHAOSBLINK_ZITADEL_RELEASES", "CHAOSBLINK_ZITADEL_CHECKSUM")
"""Variables with which a user names a mirror; the download script reads them."""
HOW_TO_GET = f"name the program of a version 4, or write `{_RELEASE}` to download it (docs/guides/zitadel.md)"
PROGRAM = Program("ZITADEL", "zitadel", "--version", rb"zitadel version (\S+)", HOW_TO_GET)
NODE = Program("Node.js", "node", "--version", rb"v(\d\S+)", "Login v2 needs it, best in version 24")
LOGIN_SERVER = "apps/login/server.js"


def choose(values: dict[str, Any], progress: Callable[[str], None] = lambda _: None) -> Path | None:
    if not (named := values["zitadel"].get("program")):
        return None
    _refuse_fixed_ids(values)
    return find(str(_fetch_release(progress)) if named == _RELEASE else named)


def for_image(values: dict[str, Any], progress: Callable[[str], None] = lambda _: None) -> Path | None:
    refuse_values_unfit_for_cluster(values)
    if not (named := values["zitadel"].get("program")):
        return None
    if named == _RELEASE:
        return _fetch_release(progress)
    program = PROGRAM.locate(named)
    with (
        suppress(OSError, ValueError),
        program.open("rb") as file,
        mmap(file.fileno(), 0, access=ACCESS_READ) as content,
    ):
        is_for_linux = content[:4].startswith((b"\x7fELF", b"#!"))
        if is_for_linux and content.find(b"zitadel") >= 0:
            return program.resolve()
    raise PlatformError(f"{program} is not ZITADEL's program for Linux: {HOW_TO_GET}")


def refuse_values_unfit_for_cluster(values: dict[str, Any]) -> None:
    if not is_upstream(values) and login_v2_folder(values):
        raise PlatformError("on a cluster, zitadel.login needs upstream.enabled=true: ZITADEL's own chart has Login v2")
    if is_upstream(values) and values["zitadel"].get("program") and not login_v2_folder(values):
        raise PlatformError("with upstream.enabled, zitadel.program needs zitadel.login: name both, or neither")
    _refuse_fixed_ids(values)


def checked_login_folder(values: dict[str, Any]) -> str:
    """Return the absolute path of Login v2, or nothing if the values name none."""
    if not (named := login_v2_folder(values)):
        return ""
    if not values["zitadel"].get("program"):
        raise PlatformError("zitadel.login needs zitadel.program, because Login v2 does not work with the stand-in")
    if values["tls"]["everywhere"]:
        raise PlatformError("zitadel.login needs tls.everywhere=false, because the edge reaches Login v2 without TLS")
    folder = os.path.realpath(os.path.expanduser(named))  # noqa: PTH111 - Path.expanduser raises for an unknown user
    if not os.access(Path(folder, LOGIN_SERVER), os.R_OK):
        raise PlatformError(
            f"{named} has no {LOGIN_SERVER}: name Login v2's standalone folder (docs/guides/zitadel.md)"
        )
    return folder


def _refuse_fixed_ids(values: dict[str, Any]) -> None:
    if runs_real_zitadel(values) and not values["zitadel"]["generatedIds"]:
        raise PlatformError("zitadel.program needs zitadel.generatedIds=true, because ZITADEL has no fixed client ids")


def find(path: str) -> Path:
    return PROGRAM.find(path)[0]


def _fetch_release(progress: Callable[[str], None]) -> Path:
    program = cache_path("zitadel", "zitadel")
    problem = ""  # the script's last line that is not about progress
    variables = (
        user_command_environment()
        | {"PATH": tool_environment()["PATH"]}
        | {name: os.environ.get(name, "") for name in _MIRROR}
    )
    command = ["bash", str(SCRIPTS / "fetch-zitadel.sh"), str(program.parent)]
    with subprocess.Popen(
        command, env=variables, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, errors="replace"
    ) as script:
        for line in map(str.strip, script.stdout or ()):
            if line.startswith("downloading "):
                progress(line)
            else:
                problem = line
    if script.returncode:
        raise PlatformError(problem or "the download of ZITADEL was interrupted: try again")
    return program
