"""The failover of a managed service, of which only the endpoint (its address) is within reach.

The user's command or the user starts it, and the fault is proven when another server answers at the endpoint. It is
dated from the command's start, because a provider may act at any moment after that.
"""

from __future__ import annotations

import shlex
import subprocess
import tempfile
import time
from contextlib import suppress

from chaosblink import components
from chaosblink.faults.effect import Effect, FaultError, Victim, bracket
from chaosblink.faults.switchover import LeaderChange
from chaosblink.injection.journal import TO_USER, mark
from chaosblink.instances import ENDPOINT, Instance
from chaosblink.platforms.file.place_keys import FAILOVER, FAILOVER_WITHIN
from chaosblink.platforms.hosts.endpoint import only_leader
from chaosblink.platforms.hosts.shell import last_words
from chaosblink.platforms.hosts.target import HostsTarget
from chaosblink.platforms.selectors import resolve
from chaosblink.system import environment, scalars
from chaosblink.waiting import Timeout, until

WITHIN_S = 300
"""Seconds for the effect to show and the command to end, unless the entry has `failover_within`."""
ASK_EVERY_S = 0.25
"""Each question opens a connection, so that it reaches the server to which the endpoint leads now."""


class Failover(LeaderChange):
    """A failover behind an endpoint."""

    def __init__(self, target: HostsTarget) -> None:
        self._target = target

    def victims(self, selector: str, seed: int | None = None) -> list[Victim]:
        """Return the selected endpoint; the journal gets its leader and the command."""
        [endpoint] = resolve(self._target, selector, seed)
        entry = self._target.server(endpoint).entry
        leader = only_leader(components.of(self._target, endpoint.component), endpoint)
        place = {"component": endpoint.component, "leader": leader, "entry": entry}
        return [Victim(endpoint.name, 0, 0.0, {}, place)]

    def inject(self, victims: list[Victim]) -> Effect:
        """Return once another server leads and the command has ended, or the endpoint has been down for too long."""
        [victim] = victims
        component, entry = victim.place["component"], victim.place["entry"]
        within = scalars.whole_duration(entry.get(FAILOVER_WITHIN, WITHIN_S))
        [endpoint] = self._target.instances(component)
        watch = _Watch(components.of(self._target, component), endpoint, victim.place["leader"])
        if FAILOVER in entry:
            _run(shlex.split(entry[FAILOVER]), entry["directory"], watch, within)
        else:
            mark("mark", {"text": f"start the failover of {entry[ENDPOINT]} now, within {within} s", TO_USER: True})
            with suppress(Timeout):
                until(watch.sees_successor, within, "another server leads", every=ASK_EVERY_S)
        evidence = watch.evidence(within, scalars.whole_duration(self._target.parts[component].back_within))
        proof = {
            ENDPOINT: entry[ENDPOINT],
            "signalled": watch.began,
            "last_answer": watch.last_answer,
            "victims": [{"instance": victim.instance, **evidence}],
            "bracket": bracket(watch.began, watch.last_question),
        }
        return Effect(FAILOVER, victims, watch.began, proof)


class _Watch:
    """Asks which server leads behind an endpoint, until it is another one. Times are in ns."""

    def __init__(self, servers: components.Server, endpoint: Instance, leader: str) -> None:
        self._servers, self._endpoint, self._old, self._new = servers, endpoint, leader, ""
        self.began = self.last_question = time.monotonic_ns()
        self.last_answer = self.began
        """When the old leader was last seen to lead."""

    def sees_successor(self) -> bool:
        """Ask once more, and return whether another server has answered as the leader."""
        if not self._new:
            leader = self._leader()
            self.last_question = time.monotonic_ns()
            if leader == self._old:
                self.last_answer = self.last_question
            else:
                self._new = leader
        return bool(self._new)

    def evidence(self, within: int, back_within: int) -> dict[str, object]:
        """Return what shows the effect; FaultError if nothing does.

        An outage that is longer than allowed is an effect too, so that a failover which never ends breaks its promise.
        """
        if self._new:
            return {"old_leader": self._old, "new_leader": self._new}
        if self.last_question - self.last_answer > back_within * 1e9:
            return {"old_leader": self._old, "no_leader_since": self.last_answer}
        remedy = f"if the failover takes longer, raise {self._servers.name}.{FAILOVER_WITHIN}"
        raise FaultError(f"no effect showed, because no other server answered within {within} s; {remedy}")

    def _leader(self) -> str:
        try:
            answer = self._servers.identified(self._endpoint)
        except Exception:  # client libraries raise their own types during an outage
            return ""
        return answer.identity if answer.role == self._servers.leading else ""


def _run(words: list[str], directory: str, watch: _Watch, within: int) -> None:
    """Run the user's command with the user's environment, and watch the endpoint: some commands await the failover.

    Nothing ends it, not even Ctrl-C: half a failover could leave the service without a leader.
    """

    def done() -> bool:
        replaced, code = watch.sees_successor(), process.poll()
        return code is not None and (replaced or code != 0)

    with tempfile.TemporaryFile() as output:  # a pipe would break when the run ends
        try:
            process = subprocess.Popen(
                words,
                cwd=directory,
                env=environment.of_caller(),
                stdin=subprocess.DEVNULL,
                stdout=subprocess.DEVNULL,
                stderr=output,
                start_new_session=True,
            )
        except OSError as error:
            raise FaultError(f"{words[0]} cannot be started: {error.strerror}") from None
        with suppress(Timeout):
            until(done, within, "another server leads", every=ASK_EVERY_S)
        if code := process.poll():
            output.seek(0)
            message = last_words(output.read().decode(errors="replace"))
            raise FaultError(f"the command ended with exit code {code}" + (f": {message}" if message else ""))
    if code is None:
        remedy = f"let it end, and raise {FAILOVER_WITHIN}"
        raise FaultError(f"the command still runs after {within} s (pid {process.pid}); {remedy}")
