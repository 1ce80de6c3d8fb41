"""Servers that others installed. They get the same questions as ours, but only with an application's account."""

from __future__ import annotations

from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from functools import partial
from typing import Any, Protocol, cast

from chaosblink._moved import moved_names
from chaosblink.components.deployment import Deployment
from chaosblink.components.server import PATIENCE_S, Answer, Known, Page, Position, Question, Redundancy, Server
from chaosblink.instances import Instance, Services
from chaosblink.waiting import Timeout, until

CATCHES_UP_S = 10.0
"""A follower is in service if it lags behind its leader by no more than this."""


class Described(Protocol):
    """What a platform file tells beyond a `Deployment`."""

    def services(self) -> Services:
        """Return how clients reach each component."""

    def lacks(self, component: str) -> list[str]:
        """Return a line for each of a component's servers that is missing or not ready."""


class Foreign(Server):
    """A component of any kind. It is redundant if all its servers are ready, one leads, and all get its writes."""

    name = "foreign"

    def __init__(self, target: Deployment, kind: type[Server]) -> None:
        super().__init__(target)
        self._kind, self._described = kind, cast(Described, target)
        self.name, self.leading, self.working, self.has_sets = kind.name, kind.leading, kind.working, kind.has_sets

    def answer(self, instance: Instance) -> Answer:
        return self._asked(instance)[0]

    def healthy(self, instance: Instance) -> bool:
        return not self._asked(instance)[1]

    def redundant(self) -> Redundancy:
        troubles = self.troubles()
        return Redundancy(not troubles, "; ".join(troubles) or f"{len(self.instances())} in service")

    def troubles(self) -> list[str]:
        """Ask all servers at the same time, and return a line for each thing that keeps it from being redundant."""
        instances = self.instances()
        with ThreadPoolExecutor() as pool:
            asked = list(pool.map(self._asked, instances))
        found = [why for _, why in asked if why] or self._described.lacks(self.name)
        leaders = [one for one, (answer, _) in zip(instances, asked, strict=True) if answer.role == self.leading]
        # Without answers, a missing leader is no news.
        if self.leading and len(leaders) != 1 and all(answer.role for answer, _ in asked):
            found.append(f"{len(leaders)} servers lead")
        followers = [one for one in instances if one not in leaders]
        if found or not leaders or not followers:
            return found
        try:
            behind = self._left_behind(leaders[0], followers)
        except Exception as error:  # client libraries raise their own types
            return [f"it is not known whether the writes of {leaders[0].name} reach the others ({one_line(error)})"]
        return [f"{one.name} receives no new writes from {leaders[0].name} within {CATCHES_UP_S:g} s" for one in behind]

    def _left_behind(self, leader: Instance, followers: list[Instance]) -> list[Instance]:
        """Return the followers that do not reach the leader's present position in its own log."""
        if (goal := self._position(leader)) is None:
            return []
        before = {one: self._position(one) for one in followers}
        moves = self._kind.advance(partial(self._reply, leader))

        def arrived(follower: Instance) -> bool:
            now, newest = self._position(follower), self._position(leader)
            if now is None or newest is None or (moves and now == before[follower]):
                return False
            return now.log == newest.log and goal.offset <= now.offset <= newest.offset

        def all_arrived() -> bool:
            behind[:] = [one for one in behind if not arrived(one)]
            return not behind

        behind = list(followers)
        with suppress(Timeout):
            until(all_arrived, CATCHES_UP_S, f"the writes of {leader.name} reach the others", every=0.3)
        return behind

    def _position(self, instance: Instance) -> Position | None:
        return self._kind.position(partial(self._reply, instance), self._known)

    def _reply(self, instance: Instance, question: Question) -> Any:
        from chaosblink.components import asking

        return asking.reply_or_raise(question, instance, self._known, PATIENCE_S)

    @property
    def _known(self) -> Known:
        return Known(str, self._target.secret, self._target.instances, self._described.services())

    def _asked(self, instance: Instance) -> tuple[Answer, str]:
        """Return a server's answer, and why it is not in service."""
        known = self._known
        try:
            reply = self._reply(instance, self._kind.asks(known))
        except Exception as error:  # client libraries raise their own types
            return Answer(""), f"{instance.name} is silent ({one_line(error)})"
        answer = self._kind.understood(reply, instance, known)
        if answer.role not in self.working:
            status = f" (status:{reply.status})" if isinstance(reply, Page) else ""
            return answer, f"{instance.name} is {answer.role or 'not understood'}{status}"
        return answer, "" if answer.attached else f"{instance.name} is detached"


def one_line(error: BaseException) -> str:
    """Return the first line of a client library's error."""
    return (str(error).strip() or type(error).__name__).splitlines()[0][:300]


__getattr__ = moved_names(__name__, Pooler="products.postgresql.pooler")
