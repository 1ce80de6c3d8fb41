"""Runs the user's `after_start` command for a server that has restarted, for example to unseal it.

The command comes from the server's entry in the platform file. For a container or machine it runs on this machine, and
for a pod in the server's container. If a start fails, the end of the server's log is shown instead.

A failure here is told to the user and decides nothing. The round goes on, and sees whether the server returns.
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
from chaosblink.history import Event, write_lines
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
from chaosblink.waiting import Timeout, repeated, until

WITHIN_S = 45.0
"""Seconds for which the command is repeated until it succeeds, because the server may not listen yet."""
KEY = re.compile(r"(?=[\w+/=.-]*\d)(?<![\w+/=.-])(?!/\w+/)[\w+/=.-]{24,}")
"""A long word with a digit that is no path: it may be a key or a token."""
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
    done = target.state / "faults" / f"helped-{victim.place['token']}"
    if AFTER_START in server.entry and not done.exists():  # a kill is undone twice if the victim restarts at once
        for instance in (each for each in target.instances() if each.name == victim.instance):
            if why := _run_here(server, instance):
                tell_user(f"{AFTER_START} of {victim.instance} has failed: {redacted_tail(why, target)}")
        done.touch()


@contextmanager
def attending_pods(target: FileTarget, timeline: Path) -> Iterator[None]:
    """Help each server whose container starts during a round. A kubelet or a controller decides when that is."""
    if not (components := _components_to_help(target)):
        yield
        return
    seen = {target.lifetime(each) for component in components for each in target.instances(component)}

    def help_one(instance: Instance) -> None:
        if text := _run_in_pod(target, instance):
            write_lines(timeline, [Event(time.monotonic_ns(), "mark", {"text": text, TO_USER: True})])

    def look() -> None:
        for instance in (each for component in components for each in target.instances(component)):
            if (life := target.lifetime(instance)) and life not in seen:
                seen.add(life)
                threading.Thread(target=help_one, args=[instance], daemon=True).start()

    with repeated(look, 0.5, PlatformError):
        yield


def after_undo(target: object, entry: Entry) -> None:
    """Help the pods that a fault has restarted, if no round attends to them, as in a rollback."""
    if ROUND in os.environ or not isinstance(target, FileTarget) or not (components := _components_to_help(target)):
        return
    hit = {victim.instance for victim in entry.victims}
    began = datetime.datetime.fromisoformat(entry.wall).timestamp() if entry.wall else 0
    with suppress(PlatformError, Timeout):
        for instance in (each for component in components for each in target.instances(component) if each.name in hit):
            life = until(partial(target.lifetime, instance), WITHIN_S, f"{instance.name} runs", every=0.5)
            if life and life.started >= began and (text := _run_in_pod(target, instance)):
                tell_user(text)


def _components_to_help(target: FileTarget) -> list[str]:
    return [component for component, part in target.parts.items() if AFTER_START in part.written and part.namespace]


def _run_in_pod(target: Any, instance: Instance) -> str:
    """Run the command in a server's container, once in each of its lives; return a line for the user, or nothing."""
    done = target.state / "faults" / f"helped-{zlib.crc32(repr(target.lifetime(instance)).encode()):08x}"
    done.parent.mkdir(exist_ok=True)
    try:
        done.touch(exist_ok=False)
    except FileExistsError:
        return ""
    part, service = target.parts[instance.component], target.services().get(instance.component)
    words, stdin = _words(part.written[AFTER_START], instance.name, instance), b""
    if service and AFTER_START_INPUT in service.files:
        stdin = f"{service.value(AFTER_START_INPUT)}\n".encode()
        words = ["sh", "-c", f'head -c {len(stdin)} | "$@"', "sh", *words]  # the API cannot close a command's input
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


def _words(command: str, name: str, instance: Instance) -> list[str]:
    address = authority(instance.address, instance.port)
    return [each.replace("{name}", name).replace("{address}", address) for each in shlex.split(command)]


def last_words_of_the_dead(target: Target, component: str) -> Iterator[str]:
    """Yield the end of the log of each server of this kind that does not run."""
    if not isinstance(target, HostsTarget):
        return
    for name, (its_component, server) in target.servers.items():
        with suppress(PlatformError):
            if its_component == component and not server.lifetime():
                yield "; ".join(filter(None, (f"{name} is down", _last_words(server, target))))


def _run_here(server: HostedServer, instance: Instance) -> str:
    """Run the command on this machine with the user's environment; return why it has failed, or nothing."""
    words, why = _words(server.entry[AFTER_START], server.short_name, instance), ""

    def ended() -> bool:
        nonlocal why
        with tempfile.TemporaryFile() as output:  # a child that stays would keep a pipe open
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


def _last_words(server: HostedServer, target: HostsTarget) -> str:
    with suppress(PlatformError):
        if output := server.shell.run("if has last_output; then last_output; fi"):
            return f"its last output was: {redacted_tail(output, target)}"
    return ""


def redacted_tail(output: str, target: FileTarget) -> str:
    """Return the end of a program's output without the accounts' secrets, and without anything that may be a key."""
    for secret in sorted(_secrets(target), key=len, reverse=True):
        output = output.replace(secret, LEFT_OUT) if len(secret) >= SHORTEST else output
    return last_words(KEY.sub(LEFT_OUT, without_secrets(output)))


def _secrets(target: FileTarget) -> Iterable[str]:
    secrets = [
        word for name, value in environment.of_caller().items() if KEY_VARIABLE.search(name) for word in value.split()
    ]
    with suppress(PlatformError, OSError):  # the accounts may be in the container that is down
        secrets += [service.value(name) for service in target.services().values() for name in service.files]
    return [*secrets, *(line for secret in secrets for line in secret.splitlines())]


def tell_user(text: str) -> None:
    """Show a line to the user: through the timeline during a round, and otherwise as a warning."""
    if ROUND in os.environ:
        mark("mark", {"text": text, TO_USER: True})
    else:
        logging.getLogger(__name__).warning(text)
