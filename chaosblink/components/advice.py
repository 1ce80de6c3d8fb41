"""What a product's errors and settings mean for the user: the likely cause of a failure, and the next step.

Each product's `Server` returns an `Advice`. The check before a run uses it to explain errors, and the report to explain
a broken promise (a guarantee such as "no write is lost").
"""

from __future__ import annotations

import re
from collections.abc import Callable, Collection, Iterator, Mapping
from dataclasses import dataclass, field
from enum import Enum, auto
from typing import Any, Self

from chaosblink.instances import Instance
from chaosblink.recording.verdict_files import reason_reports_loss

WRONG_ACCOUNT_REMEDY = "correct the account in {accounts}"
"""The remedy that products share for a refused login."""


class Cause(Enum):
    """A state that a server names in its own errors, and that explains a failure."""

    POOLER_BACKS_OFF = auto()
    NO_QUORUM = auto()
    SEALED = auto()


@dataclass(frozen=True, slots=True)
class Failure:
    """A broken promise: its id, the checker's reason, what it measured, and the bound."""

    promise: str
    why: str
    measured: Mapping[str, Any]
    bound: Any
    experiment: str = ""
    restarted: bool | None = None
    """Whether the old leader led again before any other did; None if no server led after the fault."""
    lost: int | None = None
    """The most acknowledged writes that a server lacks; None if the checker returned only a sentence."""
    causes: frozenset[Cause] | None = None
    """What the servers' own errors name; None if only the sentence is known. `Advice.causes` covers both."""

    @property
    def lost_writes(self) -> bool:
        """Whether acknowledged writes are missing."""
        return reason_reports_loss(self.why) if self.lost is None else self.lost > 0


class LikelyCause(str):
    """A product's advice on a failure: a string, which also keeps its `parts` so that a report can show them apart."""

    parts: list[str]

    def __new__(cls, *cause_and_fix: str) -> Self:
        made = super().__new__(cls, " ".join(cause_and_fix))
        made.parts = [*cause_and_fix]
        return made


@dataclass(frozen=True)
class Advice:
    """Remedies for a product's errors. A subclass names the settings that explain a failure."""

    remedies: Mapping[str, str] = field(default_factory=dict)
    """Maps a regular expression for an error message to the user's next step. The first that matches counts.

    A step may have the placeholders `{accounts}` and `{clients}`, which are filled in from `PlaceAdvice`.
    """
    if_it_hangs_up: str = ""
    """The likely cause if a server closes a connection without a reason."""
    helps: Mapping[str, str] = field(default_factory=dict)
    """Maps a regular expression for why a server is not in service to the manual step that it needs."""
    if_silent: str = "a timeout for connecting and for each request"
    """What its clients need so that they give up on a machine that has fallen silent."""
    signs: Mapping[Cause, str] = field(default_factory=dict)
    """For each cause, a regular expression for the error messages with which this product reports it."""

    def causes_in(self, messages: Collection[str]) -> frozenset[Cause]:
        """Return the causes that these error messages report."""
        return frozenset(
            cause for cause, pattern in self.signs.items() if any(re.search(pattern, message) for message in messages)
        )

    def causes(self, failure: Failure) -> frozenset[Cause]:
        """Return a failure's causes. Callers of earlier releases give only its sentence."""
        return self.causes_in([failure.why]) if failure.causes is None else failure.causes

    def help_for(self, why: str) -> str:
        """Return what the user must do for a server that is not in service; empty if it may return by itself."""
        return next((step for pattern, step in self.helps.items() if re.search(pattern, why)), "")

    def hazard(self, output_of: Callable[[list[str]], str]) -> str:  # noqa: ARG002
        """Return what else a fault in one server may harm, as words that follow its name; empty if nothing.

        `output_of` runs a command in the server's container or on its machine.
        """
        return ""

    def likely_settings(self, settings: Mapping[str, str], failure: Failure) -> Iterator[str]:  # noqa: ARG002
        """Yield a sentence for each of `Store.settings` that explains a failure."""
        yield from ()


@dataclass(frozen=True, slots=True)
class PlaceAdvice:
    """The parts of a remedy that depend on where the servers run: on this machine, on hosts or in a cluster."""

    accounts: str = "the platform file"
    """Where the user has put the accounts."""
    clients: str = "this machine"
    """Where our clients run."""
    if_unreachable: str = "check the address, and any firewall on the way"
    if_it_hangs_up: Callable[[list[Instance]], str] = lambda _servers: ""
    """Returns why these servers close connections, if their environment shows the cause."""
    warnings: Callable[[str], list[str]] = lambda _kind: []
    """Returns what the environment itself will do wrong when a server of this kind fails."""
