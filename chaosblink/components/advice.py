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
from chaosblink.recording.verdicts import says_lost

WRONG_ACCOUNT = "correct the account in {accounts}"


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
    """Whether the old leader led again before any other did; None if the round shows no new leader."""
    lost: int | None = None
    """The most acknowledged writes that a server lacks; None if the checker returned only a sentence."""
    causes: frozenset[Cause] | None = None
    """What the servers' own errors name; None if only the sentence is known. `Advice.causes` covers both."""

    @property
    def lost_writes(self) -> bool:
        """Whether acknowledged writes are missing."""
        return says_lost(self.why) if self.lost is None else self.lost > 0


class Likely(str):
    """A product's advice on a failure. It is one text, and a diagnosis shows its cause apart from its fix."""

    parts: list[str]

    def __new__(cls, *cause_and_fix: str) -> Self:
        made = super().__new__(cls, " ".join(cause_and_fix))
        made.parts = [*cause_and_fix]
        return made


@dataclass(frozen=True)
class Advice:
    """Remedies for a product's errors. A subclass names the settings that explain a failure."""

    remedies: Mapping[str, str] = field(default_factory=dict)
    """The next step by a pattern of a server's words that have one cause; the first that an error contains counts.

    `{accounts}` and `{clients}` stand for those of `PlaceAdvice`.
    """
    if_it_hangs_up: str = ""
    """The likely cause if a server closes a connection without a reason."""
    helps: Mapping[str, str] = field(default_factory=dict)
    """What a server needs after a start, by a pattern of the reason why it is not in service."""
    if_silent: str = "a timeout for connecting and for each request"
    """What its clients need so that they give up on a machine that has fallen silent."""
    signs: Mapping[Cause, str] = field(default_factory=dict)
    """For each cause, a pattern of the words with which this product's servers name it."""

    def causes_in(self, messages: Collection[str]) -> frozenset[Cause]:
        """Return the causes that these answers of servers name."""
        return frozenset(cause for cause, sign in self.signs.items() if any(re.search(sign, each) for each in messages))

    def causes(self, failure: Failure) -> frozenset[Cause]:
        """Return a failure's causes. Callers of earlier releases give only its sentence."""
        return self.causes_in([failure.why]) if failure.causes is None else failure.causes

    def help_for(self, why: str) -> str:
        """Return what the user must do for a server that is not in service; empty if it may return by itself."""
        return next((step for pattern, step in self.helps.items() if re.search(pattern, why)), "")

    def hazard(self, output_of: Callable[[list[str]], str]) -> str:  # noqa: ARG002
        """Return what else a server's fault may harm, as the rest of a sentence about it; empty if nothing.

        `output_of` runs a command in the server's container or on its machine.
        """
        return ""

    def likely_settings(self, settings: Mapping[str, str], failure: Failure) -> Iterator[str]:  # noqa: ARG002
        """Yield a sentence for each of `Store.settings` that explains a failure."""
        yield from ()


@dataclass(frozen=True, slots=True)
class PlaceAdvice:
    """The part of a remedy that depends on where the servers run; a target may have its own as `advice`."""

    accounts: str = "the platform file"
    clients: str = "this machine"
    if_unreachable: str = "check the address, and any firewall on the way"
    if_it_hangs_up: Callable[[list[Instance]], str] = lambda _servers: ""
    """Returns why these servers close connections, if the place shows the cause."""
    warnings: Callable[[str], list[str]] = lambda _kind: []
    """Returns what the place itself will do wrong when a server of this kind fails."""
