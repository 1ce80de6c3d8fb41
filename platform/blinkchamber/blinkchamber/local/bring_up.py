"""Brings up a local platform, in the order of its servers' dependencies, and removes it again.

Each platform has a state folder with its secrets, logs, start scripts and one folder for each instance. supervisord
runs the servers, each in a network namespace or on a loopback address.

`values` are those of the Helm chart. The `Layout` lists the instances with their addresses, and the platform's
record is that layout in a file. The edge is the HAProxy in front of all servers, and identity is the login server.
"""

from __future__ import annotations

import contextlib
import os
import shutil
import signal
import socket
import stat
import subprocess
import tempfile
import zlib
from collections.abc import Callable
from pathlib import Path

import filelock
import psutil

from blinkchamber import creator
from blinkchamber.chart import secret_files, vault_program
from blinkchamber.chart.certificates import CertificateAuthority
from blinkchamber.chart.chart_values import merge_keeping_nulls
from blinkchamber.chart.zitadel_clients import identity_needs_set_up
from blinkchamber.local import network, preflight, unpacked, zitadel
from blinkchamber.local.environment import hosts_file_text, start_script_variables, system_user_of
from blinkchamber.local.layout import COMPONENTS, Layout
from blinkchamber.local.supervisor import Supervisor, write_supervisor_configuration
from blinkchamber.local.target import (
    LocalTarget,
    changeable_state_folder,
    local_platform_names,
    lock_while_coming_up,
    platform_state_folder,
    processes_of,
    read_record,
    refuse_while_coming_up,
    write_record,
)
from blinkchamber.locations import CHART
from chaosblink.instances import Instance, PlatformError
from chaosblink.system.interrupts import interrupts_ignored
from chaosblink.system.ownership import usual_umask
from chaosblink.system.state import state_root, write_private
from chaosblink.waiting import Timeout, until, wait_or_fail

Progress = Callable[[str], None]

COMES_UP_WITHIN_S = 90.0
"""Seconds for a component to become healthy: over twice the 40 s that are promised for the whole platform."""


class StartFailed(PlatformError):
    """An instance did not become healthy; carries its name and the last lines of its log."""

    def __init__(self, message: str, instance: str, log: str) -> None:
        super().__init__(message)
        self.instance = instance
        self.log_tail = "\n".join(log.splitlines()[-15:])


def up(name: str, values: dict, network_kind: str, progress: Progress, start: bool = True) -> LocalTarget:
    """Bring up platform `name`; after a failure or an interruption, remove all but its logs and raise the error.

    Without `start`, every server is prepared but none runs.
    """
    if not name.replace("-", "").isalnum() or len(name) > 30:
        raise PlatformError(f"--name {name!r}: use up to 30 letters, digits and hyphens")
    if values["storage"]["enabled"] and (why := preflight.why_volume_cannot_mount()):
        progress(f"storage is left out: {why}")
        values = merge_keeping_nulls(values, {"storage": {"enabled": False}})
    namespaces = preflight.check_and_choose_namespaces(network_kind, name, values)
    zitadel_binary = zitadel.program(values, namespaces, progress)  # None for our imitation of ZITADEL
    vault_binary = vault_program.choose(values, progress)  # None for OpenBao
    values = merge_keeping_nulls(values, {"vault": {"product": "vault" if vault_binary else "openbao"}})
    with usual_umask(), contextlib.ExitStack() as stack:
        layout, state = _claim_name_and_addresses(name, values, namespaces, stack)
        try:
            _create_network_and_files(layout, state, vault_binary)
            if zitadel_binary:
                _install_program(zitadel_binary, state / "bin" / "zitadel")
            _unpack_packages(layout, state, progress)
            progress(f"{len(layout.instances())} instances, addresses {layout.prefix}.0/24")
            write_supervisor_configuration(layout, state)
            Supervisor(state).launch()
            if start:
                _start_servers(LocalTarget(name), progress)
        except BaseException as error:
            with interrupts_ignored():  # ignores a second Ctrl-C
                keep_logs(state, error, progress)
                _remove(layout, state)
            raise
        write_record(state, layout, "up")
    return LocalTarget(name)


def keep_logs(state: Path, error: BaseException, progress: Progress) -> None:
    """Copy the logs of a platform that failed to come up into a private folder, and name it with the error."""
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
    name: str, values: dict, namespaces: bool, stack: contextlib.ExitStack
) -> tuple[Layout, Path]:
    """Create the platform's folder and claim addresses; the platform is locked as coming up until `stack` ends."""
    state, root = platform_state_folder(name), state_root()
    root.mkdir(mode=0o755, parents=True, exist_ok=True)
    with filelock.FileLock(root / "claims.lock"):
        if state.exists():
            refuse_while_coming_up(state)
            raise PlatformError(
                f"platform {name!r} already exists: use it, remove it with `chaosblink down --name {name}`, "
                "or choose another --name"
            )
        if namespaces and network.has_namespaces(name):
            raise PlatformError(f"platform {name!r} exists here with another CHAOSBLINK_STATE: choose another --name")
        # Only the instances' names matter here, so the layout needs no addresses yet.
        if namespaces and (taken := network.existing_namespaces(Layout(name, values, "", namespaces))):
            raise PlatformError(f"the network namespace {taken[0]} exists, and is not ours: choose another --name")
        layout = Layout(name, values, _free_prefix(root, namespaces), namespaces)
        state.mkdir(mode=0o755)
        try:
            stack.enter_context(lock_while_coming_up(state))
            creator.record(state)
            write_record(state, layout, "coming up")
        except BaseException:  # without a record, `down` would not find it and `up` would refuse its name
            with interrupts_ignored():
                _remove(layout, state)
            raise
    return layout, state


def _free_prefix(root: Path, namespaces: bool) -> str:
    """Return a /24 that no platform uses, wherever its state is; with namespaces, claim it."""
    layouts = [read_record(name)[0] for name in local_platform_names()]
    taken = {layout.prefix for layout in layouts}
    # A loopback address looks free until a server listens, so each state folder starts at another.
    begin = zlib.crc32(os.fsencode(root)) % 256
    loopback = (f"127.18.{(begin + number) % 256}" for number in range(256))
    candidates = network.candidate_prefixes() if namespaces else loopback
    for prefix in candidates:
        if prefix in taken or network.is_in_use(prefix):
            continue
        if not namespaces or network.claim_prefix(prefix):
            return prefix
    if namespaces:
        raise PlatformError(
            f"no free address range: {len(taken)} platforms exist here, and this machine has routes into the rest of "
            f"{' and '.join(network.ADDRESS_RANGES)}; remove one with `chaosblink down`, or use `--network loopback`"
        )
    raise PlatformError(f"no free address range in 127.18.0.0/16: {len(taken)} platforms exist here; `chaosblink down`")


def _create_network_and_files(layout: Layout, state: Path, vault: Path | None) -> None:
    """Create the network, the secrets, the CA and every instance's files. `vault` is None for OpenBao."""
    if layout.namespaces:
        network.create(layout)
    needed = {name for each in layout.instances() for name in layout.secrets(each)}
    if identity_needs_set_up(layout.values):
        needed.add("vault-clients-password")
    secret_files.create(state / "secrets", needed, generated_ids=bool(layout.values["zitadel"].get("generatedIds")))
    renews_certificates = bool(layout.instances("certificates"))
    authority = CertificateAuthority(layout.name, renewed=renews_certificates)
    (state / "ca.crt").write_bytes(authority.certificate())
    if renews_certificates:
        write_private(state / "secrets" / "ca.pem", authority.with_key())  # until Vault has it
    for folder in ("logs", "faults"):
        (state / folder).mkdir(mode=0o700)
    for component in COMPONENTS:
        # HashiCorp Vault unseals itself through our imitation of a KMS, also when a backup of it is restored.
        kms = ("kms",) if vault and component in ("vault", "backup") else ()
        _copy_chart_files(state / "files" / component, "tls", *kms, component)
    (state / "bin").mkdir()
    if vault:
        _install_program(vault, state / "bin" / "vault")
    else:
        _install_program(preflight.openbao_path().resolve(), state / "bin" / "bao")
        (state / "bin" / "vault").symlink_to("bao")  # the documented procedures call it `vault`
    for instance in layout.instances():
        _fill_instance_folder(layout, state, instance, authority)


def _install_program(program: Path, destination: Path) -> None:
    """Put the program where every server finds it, as a copy if other users may not run it where it is."""
    is_public = all(path.stat().st_mode & stat.S_IXOTH for path in (program, *program.parents))
    servers_run_as_us = os.geteuid() != 0  # only root starts them as other users
    if servers_run_as_us or is_public:
        destination.symlink_to(program)
    else:
        shutil.copy(program, destination)
        destination.chmod(0o755)


def _unpack_packages(layout: Layout, state: Path, progress: Progress) -> None:
    """Unpack the Debian packages that some servers need but that are not installed, and name the servers left out."""
    if layout.left_out:
        lacking = "Debian 12" if layout.namespaces else "namespaces, which only root can make, and Debian 12"
        progress(f"not run: {', '.join(layout.left_out)}; they need {lacking}")
    if used := {
        instance.component for instance in layout.instances() if unpacked.packages_to_unpack(instance.component)
    }:
        (state / "packages").symlink_to(unpacked.ensure_unpacked(used, state_root(), progress))


def _copy_chart_files(destination: Path, *folders: str) -> None:
    """Copy a component's files with the modes that the chart gives them, not those of the checkout."""
    destination.mkdir(parents=True)
    files = [file for folder in folders for file in (CHART / "files" / folder).iterdir()]
    for file in filter(Path.is_file, files):  # pip compiles Python files into a folder beside them
        copy = destination / file.name
        copy.write_bytes(file.read_bytes())
        copy.chmod(0o755 if file.suffix in (".sh", ".pl", "") else 0o644)


def _fill_instance_folder(layout: Layout, state: Path, instance: Instance, authority: CertificateAuthority) -> None:
    """Fill an instance's folder: data, secrets, certificates and, for a client of the edge, its hosts file."""
    home = state / "instances" / instance.name
    (home / "data").mkdir(mode=0o700, parents=True)
    secret_files.copy_to_instance(layout.secrets(instance), state / "secrets", home / "secrets")
    if names := layout.host_names(instance.component):
        authority.issue(home / "tls", layout.addresses(instance), [instance.name, *names])
    else:
        (home / "tls").mkdir(mode=0o700)
        (home / "tls" / "ca.crt").write_bytes(authority.certificate())
    if layout.uses_edge(instance.component):
        (home / "hosts").write_text(hosts_file_text(layout, instance))
    _chown_tree(home, system_user_of(instance))


def _chown_tree(home: Path, user: str) -> None:
    if not user:
        return
    for path in (home, *home.rglob("*")):
        shutil.chown(path, user)


def _start_servers(target: LocalTarget, progress: Progress) -> None:
    """Start the components in the order of their dependencies; StartFailed with the log of one that stays unhealthy."""
    started: set[str] = set()

    def start(*names: str) -> None:
        started.update(names)
        for name in names:
            for instance in target.instances(name):
                target.start(instance)

    def wait_for(*names: str) -> None:
        for name in names:
            for instance in target.instances(name):
                _until_healthy(target, instance)
            progress(f"  {name} healthy")

    start("vault", "postgresql", "redis", "edge")
    wait_for("redis")
    start("sentinel")
    set_up_vault(target)
    progress("  vault set up")
    wait_for("vault", "postgresql")
    start("pgpool", "identity")
    wait_for("pgpool", "sentinel", "identity", "edge")
    if identity_needs_set_up(target.settings):
        zitadel.set_up(target)
        progress("  identity set up")
    remaining = [name for name in COMPONENTS if name not in started and target.instances(name)]
    start(*remaining)
    wait_for(*remaining)


def _until_healthy(target: LocalTarget, instance: Instance) -> None:
    """Wait until its health.sh succeeds or, where it has none, until it accepts connections."""
    script = target.state / "files" / instance.component / "health.sh"
    command, variables = target.inside(instance, [str(script)])

    def healthy() -> bool:
        if not script.exists():
            with contextlib.suppress(OSError), socket.create_connection((instance.address, instance.port), timeout=1):
                return True
            return False
        return subprocess.run(command, env=variables, capture_output=True, check=False, timeout=10).returncode == 0

    try:
        until(healthy, COMES_UP_WITHIN_S, f"{instance.name} is healthy", every=0.3)
    except Timeout as timeout:
        message = f"{instance.name} did not come up: {timeout}"
        raise StartFailed(message, instance.name, target.log(instance) or "(no log)") from None


def set_up_vault(target: LocalTarget) -> None:
    """Initialise Vault, give it its policies and secrets, and hand each identity node its AppRole."""
    secrets = target.state / "secrets"
    variables = start_script_variables(target.layout, target.state, target.instances("vault")[0])
    variables |= {"SECRETS": str(secrets), "SETUP_DIR": str(secrets), "SETUP_AUTH": "approle"}
    script = target.state / "files" / "vault" / "setup.sh"
    log = target.state / "logs" / "vault-setup.log"
    with log.open("w") as output:
        done = subprocess.run([script], env=variables, stdout=output, stderr=subprocess.STDOUT, check=False)
    if done.returncode:
        raise StartFailed("vault set-up failed", "vault-setup", log.read_text(errors="replace"))
    for instance in target.instances("identity"):
        its_secrets = target.state / "instances" / instance.name / "secrets"
        for name in ("role-id", "secret-id"):
            write_private(its_secrets / f"approle-{name}", (secrets / f"zitadel-{name}").read_bytes())
        _chown_tree(its_secrets, system_user_of(instance))


def down(name: str) -> None:
    """Remove platform `name` whatever state it is in, unless a process is bringing it up.

    PlatformError if there is none, or if a process survives.
    """
    changeable_state_folder(name)  # fails early if there is no such platform
    with filelock.FileLock(state_root() / "claims.lock"):
        state = changeable_state_folder(name)  # again, because another `down` may have been quicker
        layout, _ = read_record(name)
        if layout.name != name:
            raise PlatformError(f"{state} is not a platform's own folder, but has the record of {layout.name!r}")
        _remove(layout, state)


def _remove(layout: Layout, state: Path) -> None:
    Supervisor(state).kill()
    if not layout.namespaces:
        _end_processes(layout, state)
        _free_shared_memory(layout, state)
    elif not network.name_is_reused(layout):  # else those namespaces now belong to another platform
        _end_processes(layout, state)
        network.destroy(layout)
    for entry in state.iterdir():
        if entry.is_dir() and not entry.is_symlink():
            shutil.rmtree(entry)
    shutil.rmtree(state)  # the record last, so that an interrupted removal can be repeated


def _free_shared_memory(layout: Layout, state: Path) -> None:
    """Free PgPool's shared memory, which outlives its processes if there is no IPC namespace."""
    variables = start_script_variables(layout, state, layout.instances("pgpool")[0])
    script = [str(state / "files" / "pgpool" / "free-memory.sh")]

    def freed() -> bool:
        return subprocess.run(script, env=variables, capture_output=True, check=False).returncode == 0

    with contextlib.suppress(Timeout):
        until(freed, within=3, what="shared memory is freed", every=0.1)


def _end_processes(layout: Layout, state: Path) -> None:
    # A server's processes may be recognised by their working directory. Ours or our shell's may be the same.
    callers = {os.getpid(), *(parent.pid for parent in psutil.Process().parents())}

    def gone() -> bool:
        alive = processes_of(layout, state, layout.instances()) - callers
        for pid in alive:
            with contextlib.suppress(ProcessLookupError):
                os.kill(pid, signal.SIGKILL)
        return not alive

    wait_or_fail(gone, within=20, what=f"no process of {layout.name} is left", every=0.05)
