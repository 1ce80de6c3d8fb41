"""Servers that others installed. They get the same questions as ours, but only with an application's account."""

from __future__ import annotations

from concurrent.futures import ThreadPoolExecutor
from typing import Protocol, cast

from chaosblink.components.deployment import Deployment
from chaosblink.components.server import PATIENCE_S, Answer, Known, Page, Redundancy, Server, Sql
from chaosblink.instances import Instance, Services


class Described(Protocol):
    """What a platform file tells beyond a `Deployment`."""

    def services(self) -> Services:
        """Return how clients reach each component."""

    def lacks(self, component: str) -> list[str]:
        """Return a line for each of a component's servers that is missing or not ready."""


class Pooler(Server):
    """Any proxy in front of PostgreSQL; it works if it passes a query on."""

    name = "pooler"
    port = 6432
    question = Sql(b"SELECT 1 AS one")


class Foreign(Server):
    """A component of any kind. It is redundant if all its servers are ready, one leads, and the others follow."""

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
        with ThreadPoolExecutor() as pool:
            asked = list(pool.map(self._asked, self.instances()))
        found = [why for _, why in asked if why] or self._described.lacks(self.name)
        leaders = sum(answer.role == self.leading for answer, _ in asked)
        # Without answers, a missing leader is no news.
        if self.leading and leaders != 1 and all(answer.role for answer, _ in asked):
            found.append(f"{leaders} servers lead")
        return found

    def _asked(self, instance: Instance) -> tuple[Answer, str]:
        """Return a server's answer, and why it is not in service."""
        from chaosblink.components import asking

        known = Known(str, self._target.secret, self._target.instances, self._described.services())
        try:
            reply = asking.reply_or_raise(self._kind.asks(known), instance, known, PATIENCE_S)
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
