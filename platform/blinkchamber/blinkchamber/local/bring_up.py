"""Brings up a local platform: claims a name and addresses, creates its files, and starts its servers."""

from __future__ import annotations

import contextlib
import os
import shutil
import tempfile
import zlib
from collections.abc import Callable
from pathlib import Path

import filelock

from blinkchamber import creator
from blinkchamber.chart import vault_program, zitadel_program
from blinkchamber.chart.chart_values import merge_keeping_nulls
from blinkchamber.local import address_ranges, network, preflight, zitadel
from blinkchamber.local.layout import Layout
from blinkchamber.local.provisioning import create_network_and_files, install_program, unpack_packages
from blinkchamber.local.start_order import start_servers
from blinkchamber.local.state_folder import (
    local_platform_names,
    lock_while_coming_up,
    platform_state_folder,
    read_platform_record,
    refuse_while_coming_up,
    write_platform_record,
)
from blinkchamber.local.supervisor import Supervisor, write_supervisor_configuration
from blinkchamber.local.target import LocalTarget
from blinkchamber.local.tear_down import remove_platform
from chaosblink.instances import PlatformError
from chaosblink.system.interrupts import interrupts_ignored
from chaosblink.system.ownership import usual_umask
from chaosblink.system.state import state_root

Progress = Callable[[str], None]


def up(name: str, values: dict, network_kind: str, progress: Progress, start: bool = True) -> LocalTarget:
    """Bring up the platform `name`; after a failure or an interruption, remove all but its logs and raise the error.

    `network_kind` is the value of --network: auto, namespaces or loopback. Without `start`, every server is prepared
    but none runs.
    """
    if not name.replace("-", "").isalnum() or len(name) > 30:
        raise PlatformError(f"--name {name!r}: use up to 30 letters, digits and hyphens")
    login_folder = zitadel_program.checked_login_folder(values)
    node_binary = zitadel_program.NODE.find()[0] if login_folder else None
    values = merge_keeping_nulls(values, {"zitadel": {"login": login_folder}})
    clash = "its application has a login page at the address of Login v2" if login_folder else ""
    if values["storage"]["enabled"] and (why := clash or preflight.why_volume_cannot_mount()):
        progress(f"storage is left out: {why}")
        values = merge_keeping_nulls(values, {"storage": {"enabled": False}})
    uses_namespaces = preflight.check_and_choose_namespaces(network_kind, name, values)
    zitadel_binary = zitadel.program(values, uses_namespaces, progress)  # None for our imitation of ZITADEL
    vault_binary = vault_program.choose(values, progress)  # None for OpenBao
    values = merge_keeping_nulls(values, {"vault": {"product": "vault" if vault_binary else "openbao"}})
    with usual_umask(), contextlib.ExitStack() as stack:  # `stack` holds the lock that says "coming up"
        layout, state = _claim_name_and_addresses(name, values, uses_namespaces, stack)
        try:
            create_network_and_files(layout, state, vault_binary)
            for program, binary in {"zitadel": zitadel_binary, "node": node_binary}.items():
                if binary:
                    install_program(binary, state / "bin" / program)
            progress(f"{len(layout.instances())} instances, addresses {layout.prefix}.0/24")
            write_supervisor_configuration(layout, state)
            Supervisor(state).launch()
            if start:
                start_servers(LocalTarget(name), progress)  # unpacks the packages while the first servers start
            else:
                unpack_packages(layout, state, progress)
        except BaseException as error:
            with interrupts_ignored():
                keep_logs(state, error, progress)
                remove_platform(layout, state)
            raise
        write_platform_record(state, layout, "up")
    return LocalTarget(name)


def keep_logs(state: Path, error: BaseException, progress: Progress) -> None:
    if not isinstance(error, Exception):  # an interrupt is no failure
        return
    with contextlib.suppress(OSError):  # the disk may be full, and the platform must still be removed
        if logs := [file for file in state.glob("logs/*.log*") if file.stat().st_size]:
            folder = tempfile.mkdtemp(prefix=f"chaosblink-up-{state.name}-")
            for file in logs:
                shutil.copyfile(file, Path(folder, file.name))
            if isinstance(error, PlatformError):
                error.args = (f"{error}; all logs are kept in {folder}",)
            else:
                progress(f"all logs are kept in {folder}")


def _claim_name_and_addresses(
    name: str, values: dict, uses_namespaces: bool, stack: contextlib.ExitStack
) -> tuple[Layout, Path]:
    state, root = platform_state_folder(name), state_root()
    root.mkdir(mode=0o755, parents=True, exist_ok=True)
    with filelock.FileLock(root / "claims.lock"):
        if state.exists():
            refuse_while_coming_up(state)
            raise PlatformError(
                f"platform {name!r} already exists: use it, remove it with `chaosblink down --name {name}`, "
                "or choose another --name"
            )
        if uses_namespaces and network.has_namespaces(name):
            raise PlatformError(f"platform {name!r} exists here with another CHAOSBLINK_STATE: choose another --name")
        # Only the instances' names matter here, so the layout needs no addresses yet.
        if uses_namespaces and (
            taken := network.existing_namespaces(Layout(name, values, prefix="", namespaces=uses_namespaces))
        ):
            raise PlatformError(f"the network namespace {taken[0]} exists, and is not ours: choose another --name")
        layout = Layout(name, values, _free_prefix(root, uses_namespaces), uses_namespaces)
        state.mkdir(mode=0o755)
        try:
            stack.enter_context(lock_while_coming_up(state))
            creator.record(state)
            write_platform_record(state, layout, "coming up")
        except BaseException:  # without a record, `down` would not find it and `up` would refuse its name
            with interrupts_ignored():
                remove_platform(layout, state)
            raise
    return layout, state


def _free_prefix(root: Path, uses_namespaces: bool) -> str:
    layouts = [read_platform_record(name)[0] for name in local_platform_names()]
    taken = {layout.prefix for layout in layouts}
    # A loopback address looks free until a server listens, so each state folder starts at another.
    first_third_octet = zlib.crc32(os.fsencode(root)) % 256
    loopback_prefixes = (f"127.18.{(first_third_octet + number) % 256}" for number in range(256))
    candidates = address_ranges.candidate_prefixes() if uses_namespaces else loopback_prefixes
    for prefix in candidates:
        if prefix in taken or address_ranges.is_in_use(prefix):
            continue
        if not uses_namespaces or address_ranges.claim_prefix(prefix):
            return prefix
    if uses_namespaces:
        raise PlatformError(
            f"no free address range: {len(taken)} platforms exist here, and this machine has routes into the rest of "
            f"{' and '.join(address_ranges.ADDRESS_RANGES)}; "
            "remove one with `chaosblink down`, or use `--network loopback`"
        )
    raise PlatformError(f"no free address range in 127.18.0.0/16: {len(taken)} platforms exist here; `chaosblink down`")
