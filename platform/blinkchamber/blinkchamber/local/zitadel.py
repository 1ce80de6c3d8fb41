"""Sets up ZITADEL or its stand-in on a local platform, and passes its ids and secrets to the other servers."""

from __future__ import annotations

import json
import shutil
import subprocess
import sys
from collections.abc import Callable
from pathlib import Path
from secrets import token_urlsafe
from typing import Any

from blinkchamber.chart import zitadel_clients, zitadel_program
from blinkchamber.components.identity import login_v2_folder
from blinkchamber.components.vault import is_upstream
from blinkchamber.local.environment import system_user_of
from blinkchamber.local.target import LocalTarget
from chaosblink.instances import PlatformError
from chaosblink.system.environment import server_environment
from chaosblink.system.state import write_private


def program(values: dict[str, Any], namespaces: bool, progress: Callable[[str], None] = lambda _: None) -> Path | None:
    if is_upstream(values):
        raise PlatformError("upstream.enabled needs a cluster: add --target kind")
    if values["zitadel"].get("program") and not namespaces:
        raise PlatformError(
            "ZITADEL listens on every address, so its nodes need network namespaces: run as root without "
            "`--network loopback`, or leave out zitadel.program"
        )
    return zitadel_program.choose(values, progress)


def set_up(target: LocalTarget) -> None:
    secrets = target.state / "secrets"
    homes = [target.state / "instances" / each.name for each in target.instances("identity")]
    # The node that has initialised the database has written the first administrator's token into its folder.
    tokens = [file for home in homes for file in home.glob("data/admin-token")]
    if not tokens:
        raise PlatformError("ZITADEL wrote no administrator's token: remove ZITADEL_FIRSTINSTANCE_* from zitadel.env")
    write_private(secrets / "zitadel-admin-token", tokens[0].read_bytes())
    tokens[0].unlink()
    request = zitadel_clients.request_fields(target.settings, target.secret, target.secret("zitadel-admin-token"))
    edge, port = target.endpoint("identity")
    request |= {"edge": edge, "edge_port": port, "ca_file": str(target.ca_file)}
    command = [sys.executable, "-m", zitadel_clients.SET_UP_MODULE]
    done = subprocess.run(
        command, input=json.dumps(request), env=server_environment(), capture_output=True, text=True, check=False
    )
    if done.returncode:
        last_line = done.stderr.strip().rpartition("\n")[2]
        raise PlatformError(f"ZITADEL's set-up failed: {last_line}")
    for name, text in zitadel_clients.secret_files(json.loads(done.stdout)).items():
        write_private(secrets / name, text.encode())
        _hand_out(target, name, text)
    if login_v2_folder(target.settings):
        token = target.secret("login-client-token")
        variables = f"ZITADEL_SERVICE_USER_TOKEN={token}\nZITADEL_SESSION_COOKIE_SECRET={token_urlsafe(32)}\n"
        for home in homes:
            write_private(home / "data" / "login.env", variables.encode())


def _hand_out(target: LocalTarget, name: str, text: str) -> None:
    for instance in target.instances():
        if name in target.layout.secrets(instance):
            file = target.state / "instances" / instance.name / "secrets" / name
            write_private(file, text.encode())
            if user := system_user_of(instance):
                shutil.chown(file, user)
