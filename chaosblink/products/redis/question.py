"""A question in Redis's protocol, for Redis and Sentinel."""

from __future__ import annotations

from dataclasses import dataclass

from chaosblink.components.questions import Known, Link, Question
from chaosblink.instances import Instance


@dataclass(frozen=True, slots=True)
class Commands(Question):
    """Commands to a Redis or Sentinel server; the reply is a list with the reply to each."""

    commands: tuple[tuple[str, ...], ...]
    needs: tuple[str, ...] = ("redis-password",)
    """The password; empty for a server without one."""

    def link(self, instance: Instance, known: Known) -> Link:
        from chaosblink.products.redis.link import CommandLink

        return CommandLink(self, instance, known)
