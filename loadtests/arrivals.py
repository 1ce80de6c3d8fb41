"""An open loop: people arrive at a fixed rate, whether or not the platform answers, and retry a failed login.

Ordinary Locust users wait for each answer, so they would lower the load during an outage. Each visit is recorded: the
person got `in` or `gave up`, or was never sent because this process was `behind` or too `crowded`.
"""

from __future__ import annotations

import gc
import random
import time
from pathlib import Path

import gevent
from gevent.pool import Pool
from identity_user import IdentityUser
from locust import User, task

from chaosblink.history import Arrival, ArrivalOutcome, Event, append_records
from chaosblink.recording.files import ARRIVALS, TIMELINE
from chaosblink.system.own_process import raise_priority

RETRY_AFTER_S = 1.0
"""The mean pause before a person tries again."""
BEHIND_NS = 250_000_000
"""An arrival that is later than this is not sent, because catching up would be a burst above the stated rate."""
LONGEST_GAP_S = 5.0
"""The most seconds between two people; a run takes a longer silence for a generator that has stopped."""
ASSUMED_REQUESTS = 12
"""Of a visit, until a login has succeeded. One person a second could overload the servers that a low rate is for."""


class Arrivals(User):
    """The source of people in one process. `--users` such sources, or one on each worker, share `--rate`."""

    person: type[IdentityUser]

    def on_start(self) -> None:
        """Start without any people."""
        self._options = options = self.environment.parsed_options
        self._rate, self._sources = options.rate, options.num_users or options.expect_workers
        self._present = Pool(options.most_open)
        self._idle: list[IdentityUser] = []
        self._requests = 0
        """The requests of a visit, which differ between providers; 0 until a login has succeeded."""
        gc.freeze()  # a collection of everything that was imported would delay arrivals
        if options.precedence:
            raise_priority()

    def on_stop(self) -> None:
        """End the open visits."""
        self._present.kill()

    @task
    def arrive(self) -> None:
        """Start each visit when it is due, and record those that cannot be started."""
        due = time.monotonic_ns()
        while True:
            gevent.sleep(max(0.001, (due - time.monotonic_ns()) / 1e9))
            now = time.monotonic_ns()
            if now - due > BEHIND_NS:
                self._write(TIMELINE, Event(now, "tick", {"late": now - due}))
            while due <= now:
                if now - due > BEHIND_NS:
                    self._record(due, "behind")
                elif self._present.full():
                    self._record(due, "crowded")
                else:
                    self._present.spawn(self._visit, self._idle.pop() if self._idle else self._new_person(), due)
                due += round(self._gap_s() * 1e9)

    def _gap_s(self) -> float:
        requests = self._requests or max(ASSUMED_REQUESTS, self._rate)
        return float(min(requests / self._rate, LONGEST_GAP_S) * self._sources)

    def _new_person(self) -> IdentityUser:
        self.person.host = self.host
        person = self.person(self.environment)
        person.on_start()
        return person

    def _visit(self, person: IdentityUser, due: int) -> None:
        for tries in range(1, self._options.retries + 2):
            if tries > 1:
                gevent.sleep(random.uniform(0.5, 1.5) * RETRY_AFTER_S)
            before = person.sent
            if person.enter():
                self._requests = person.sent - before + person.later_requests
                self._record(due, "in", tries)
                person.stay()
                break
        else:
            self._record(due, "gave up", self._options.retries + 1)
        person.leave()
        self._idle.append(person)

    def _record(self, due: int, outcome: ArrivalOutcome, tries: int = 0) -> None:
        self._write(ARRIVALS, Arrival(due, time.monotonic_ns(), outcome, tries, self._rate))

    def _write(self, name: str, line: Arrival | Event) -> None:
        if self._options.logins:
            append_records(Path(self._options.logins).with_name(name), [line])
