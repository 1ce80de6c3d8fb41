"""Runs the user's `after_start` command for a server that has restarted, for example to unseal it.

To run that command is called helping the server. It comes from the server's entry in the platform file, in which the
user describes the servers. For a container or machine it runs on this machine, and for a pod in the server's container.
If a start fails, the end of the server's log is shown instead.

A round is one execution of an experiment, and a life is one run of a server's main process. A failure here is only
shown to the user: the round goes on, and sees whether the server returns.
"""

from __future__ import annotations

import datetime
import logging
import os
import re
import shlex
import subprocess
import tempfile
import threading
import time
import zlib
from collections.abc import Iterable, Iterator
from contextlib import contextmanager, suppress
from functools import partial
from pathlib import Path
from typing import Any

from chaosblink.faults.effect import Victim
from chaosblink.history import Event, append_records
from chaosblink.injection.journal import ROUND, TO_USER, Entry, mark
from chaosblink.instances import Instance, PlatformError, authority
from chaosblink.platforms import Target
from chaosblink.platforms.file.place_keys import AFTER_START, AFTER_START_INPUT
from chaosblink.platforms.file_target import FileTarget
from chaosblink.platforms.hosts.server import HostedServer
from chaosblink.platforms.hosts.shell import Failed, last_words
from chaosblink.platforms.hosts.target import HostsTarget, server_of
from chaosblink.platforms.redaction import without_secrets
from chaosblink.system import environment
from chaosblink.system.redaction import LEFT_OUT, SHORTEST
from chaosblink.waiting import Timeout, repeating_in_background, until

WITHIN_S = 45.0
"""Seconds for which the command is repeated until it succeeds, because the server may not listen yet."""
KEY = re.compile(
    r"(?=[\w+/=.-]*\d)"  # it has a digit,
    r"(?<![\w+/=.-])"  # begins a word,
    r"(?!/\w+/)"  # is no absolute path,
    r"[\w+/=.-]{24,}"  # and is long
)
"""Matches a word that may be a key or a token."""
KEY_VARIABLE = re.compile("(?i)key|share|pass|secret|token")
"""Matches the names of environment variables whose values are removed from any output."""


@contextmanager
def helped(target: HostsTarget, victim: Victim) -> Iterator[None]:
    """Surround the restart of a victim on a host: run `after_start` afterwards, or report why the start failed."""
    server = server_of(victim.place["server"], victim.place["entry"])
    try:
        yield
    except Failed as error:
        tell_user(f"{victim.instance} did not come back: {error}")
        raise
    # A kill whose victim restarts at once is undone twice. This file keeps the command from running twice too.
    marker = target.state / "faults" / f"helped-{victim.place['token']}"
    if AFTER_START not in server.entry or marker.exists():
        return
    for instance in target.instances():
        if instance.name == victim.instance and (why := _run_on_this_machine(server, instance)):
            tell_user(f"{AFTER_START} of {victim.instance} has failed: {redacted_tail(why, target)}")
    marker.touch()


@contextmanager
def attending_pods(target: FileTarget, timeline: Path) -> Iterator[None]:
    """Help each server whose container starts during a round. A kubelet or a controller decides when that is."""
    if not (components := _components_to_help(target)):
        yield
        return
    seen_lives = {target.lifetime(instance) for instance in _instances_of(target, components)}

    def help_one(instance: Instance) -> None:
        if text := _run_in_pod(target, instance):
            append_records(timeline, [Event(time.monotonic_ns(), "mark", {"text": text, TO_USER: True})])

    def help_new_containers() -> None:
        for instance in _instances_of(target, components):
            life = target.lifetime(instance)
            if life and life not in seen_lives:
                seen_lives.add(life)
                threading.Thread(target=help_one, args=[instance], daemon=True).start()

    with repeating_in_background(help_new_containers, 0.5, PlatformError):  # twice a second, in spite of API errors
        yield


def after_undo(target: object, entry: Entry) -> None:
    """Help the pods that a fault has restarted, as after a rollback. During a round, `attending_pods` does that."""
    is_in_round = ROUND in os.environ
    if is_in_round or not isinstance(target, FileTarget):
        return
    if not (components := _components_to_help(target)):
        return
    victim_names = {victim.instance for victim in entry.victims}
    fault_began = datetime.datetime.fromisoformat(entry.wall).timestamp() if entry.wall else 0
    with suppress(PlatformError, Timeout):
        for instance in _instances_of(target, components):
            if instance.name not in victim_names:
                continue
            life = until(partial(target.lifetime, instance), WITHIN_S, f"{instance.name} runs", every=0.5)
            has_restarted = life and life.started >= fault_began
            if has_restarted and (text := _run_in_pod(target, instance)):
                tell_user(text)


def _components_to_help(target: FileTarget) -> list[str]:
    """Return the kinds of server that have the command and run in pods, which their `namespace` shows."""
    return [component for component, part in target.parts.items() if AFTER_START in part.written and part.namespace]


def _instances_of(target: FileTarget, components: list[str]) -> Iterator[Instance]:
    for component in components:
        yield from target.instances(component)


def _run_in_pod(target: Any, instance: Instance) -> str:
    """Run the command in a server's container, once in each of its lives; return a line for the user, or nothing."""
    life_id = zlib.crc32(repr(target.lifetime(instance)).encode())
    marker = target.state / "faults" / f"helped-{life_id:08x}"
    marker.parent.mkdir(exist_ok=True)
    try:
        marker.touch(exist_ok=False)
    except FileExistsError:  # this life has been helped already
        return ""
    part = target.parts[instance.component]
    service = target.services().get(instance.component)
    words = _command_words(part.written[AFTER_START], instance.name, instance)
    stdin = b""
    if service and AFTER_START_INPUT in service.files:
        stdin = f"{service.value(AFTER_START_INPUT)}\n".encode()
        # The Kubernetes API cannot close a command's input, so `head` ends it after the last byte.
        words = ["sh", "-c", f'head -c {len(stdin)} | "$@"', "sh", *words]
    why = ""

    def succeeds() -> bool:
        nonlocal why
        try:
            target.output_of(instance, words, stdin, WITHIN_S)
        except PlatformError as error:
            why = str(error)
            return False
        return True

    with suppress(Timeout):
        until(succeeds, WITHIN_S, f"{AFTER_START} succeeds", every=0.5)
        return f"the suite has helped {instance.name} with {AFTER_START}"
    return f"{AFTER_START} of {instance.name} has failed: {redacted_tail(why, target)}"


def _command_words(command: str, name: str, instance: Instance) -> list[str]:
    """Split the user's command into words, and fill in `{name}` and `{address}`."""
    address = authority(instance.address, instance.port)
    return [each.replace("{name}", name).replace("{address}", address) for each in shlex.split(command)]


def last_words_of_the_dead(target: Target, component: str) -> Iterator[str]:
    """Yield the end of the log of each server of this kind that does not run."""
    if not isinstance(target, HostsTarget):
        return
    for name, (its_component, server) in target.servers.items():
        with suppress(PlatformError):
            if its_component == component and not server.lifetime():
                yield "; ".join(filter(None, (f"{name} is down", _end_of_log(server, target))))


def _run_on_this_machine(server: HostedServer, instance: Instance) -> str:
    """Run the command on this machine with the user's environment; return why it has failed, or nothing."""
    words = _command_words(server.entry[AFTER_START], server.short_name, instance)
    why = ""

    def ended() -> bool:
        """Run the command once. Return False if it is worth another try, which is only so after a bad exit code."""
        nonlocal why
        with tempfile.TemporaryFile() as output:  # no pipe, which a background child would keep open
            try:
                code = subprocess.call(
                    words,
                    cwd=server.entry["directory"],
                    env=environment.of_caller(),
                    stdin=subprocess.DEVNULL,
                    stdout=output,
                    stderr=output,
                    timeout=WITHIN_S,
                    start_new_session=True,
                )
            except OSError as error:
                why = f"{words[0]} cannot be started: {error.strerror}"
                return True
            except subprocess.TimeoutExpired:
                why = f"it did not end within {WITHIN_S:g} s"
                return True
            output.seek(0)
            why = f"exit code {code}: {output.read().decode(errors='replace')}" if code else ""
        return not code

    with suppress(Timeout):
        until(ended, WITHIN_S, f"{AFTER_START} succeeds", every=0.5)
    return why


def _end_of_log(server: HostedServer, target: HostsTarget) -> str:
    """Return a sentence with the server's last output; empty if its host cannot provide that."""
    with suppress(PlatformError):
        if output := server.shell.run("if has last_output; then last_output; fi"):
            return f"its last output was: {redacted_tail(output, target)}"
    return ""


def redacted_tail(output: str, target: FileTarget) -> str:
    """Return the end of a program's output without the accounts' secrets, and without anything that may be a key."""
    for secret in sorted(_secrets(target), key=len, reverse=True):
        if len(secret) >= SHORTEST:
            output = output.replace(secret, LEFT_OUT)
    return last_words(KEY.sub(LEFT_OUT, without_secrets(output)))


def _secrets(target: FileTarget) -> Iterable[str]:
    """Return the secrets of the user's environment and of the accounts, and each single line of them."""
    secrets = []
    for name, value in environment.of_caller().items():
        if KEY_VARIABLE.search(name):
            secrets += value.split()
    with suppress(PlatformError, OSError):  # the accounts may be in the container that is down
        secrets += [service.value(name) for service in target.services().values() for name in service.files]
    return [*secrets, *(line for secret in secrets for line in secret.splitlines())]


def tell_user(text: str) -> None:
    """Show a line to the user: through the timeline during a round, and otherwise as a warning."""
    if ROUND in os.environ:
        mark("mark", {"text": text, TO_USER: True})
    else:
        logging.getLogger(__name__).warning(text)
