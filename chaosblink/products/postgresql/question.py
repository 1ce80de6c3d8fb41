"""A question in SQL, for PostgreSQL and its poolers."""

from __future__ import annotations

from dataclasses import dataclass

from chaosblink.components.questions import Known, Link, Question
from chaosblink.instances import Instance

NOT_RUNNING = "the database system is "
"""PostgreSQL's words while it starts, recovers or shuts down."""


@dataclass(frozen=True, slots=True)
class Sql(Question):
    """A query with the account of the component's service, by default as `chaos`; the reply is a list of dicts."""

    query: bytes
    needs: tuple[str, ...] = ("chaos-password",)

    def link(self, instance: Instance, known: Known) -> Link:
        from chaosblink.products.postgresql.link import SqlLink

        return SqlLink(self, instance, known)

    def proves_down(self, error: BaseException) -> bool:
        return Question.proves_down(self, error) or NOT_RUNNING in str(error)
