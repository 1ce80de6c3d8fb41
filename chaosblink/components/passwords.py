"""Keeps a stale password from locking its account: after one refusal, no further server gets it.

This holds within `tried_once`. A round's clients run outside it, because they must retry as an application does.
"""

from __future__ import annotations

import re
import threading
import time
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, contextmanager, nullcontext
from dataclasses import dataclass, field

from chaosblink.instances import one_line

Address = tuple[str, int]
REFUSAL = re.compile(
    r"(?i)authentication failed|WRONGPASS|invalid (username-)?password|access denied for user|refuses the login"
)
"""Matches the words with which servers refuse a password."""


@dataclass
class _Account:
    """A user with a password, and what the servers have said about them."""

    turn: threading.Lock = field(default_factory=threading.Lock)
    accepted_at: set[Address] = field(default_factory=set)
    refusals: dict[Address, str] = field(default_factory=dict)
    waiting_since: dict[int, float] = field(default_factory=dict)
    """By thread, since when a login has been waiting for its turn."""
    waited_s: float = 0

    @contextmanager
    def login(self, address: Address, refused: Callable[[str], Exception]) -> Iterator[None]:
        """Surround one login. Logins at servers that have not yet accepted the password take turns."""
        with nullcontext() if address in self.accepted_at else self._own_turn():
            if address in self.refusals:
                raise refused(self.refusals[address])
            if self.refusals and address not in self.accepted_at:
                raise refused(f"not asked, because another server said: {next(iter(self.refusals.values()))}")
            try:
                yield
            except Exception as error:  # client libraries raise their own types
                if REFUSAL.search(str(error)):
                    self.refusals[address] = one_line(error)
                raise
            self.accepted_at.add(address)

    @contextmanager
    def _own_turn(self) -> Iterator[None]:
        self.waiting_since[threading.get_ident()] = time.monotonic()
        with self.turn:
            self.waited_s = self.longest_wait_s()
            del self.waiting_since[threading.get_ident()]
            yield

    def longest_wait_s(self) -> float:
        return max([self.waited_s, *(time.monotonic() - since for since in self.waiting_since.copy().values())])


_accounts: dict[tuple[str, str], _Account] | None = None
"""By user and password, within `tried_once`; None outside it."""


@contextmanager
def tried_once() -> Iterator[None]:
    """Send each password to one new server at a time, and to none after its first refusal. Blocks may be nested."""
    global _accounts
    outer, _accounts = _accounts, {} if _accounts is None else _accounts
    try:
        yield
    finally:
        _accounts = outer


def login(
    user: str, password: str, address: Address, refused: Callable[[str], Exception]
) -> AbstractContextManager[None]:
    """Return the context for one login. It raises `refused` with the reason if the password must not be sent."""
    if (accounts := _accounts) is None or not password:
        return nullcontext()
    return accounts.setdefault((user, password), _Account()).login(address, refused)


def longest_wait_s() -> float:
    """Return how long a login has waited for its turn at most. That time does not count against its server."""
    return max((each.longest_wait_s() for each in (_accounts or {}).copy().values()), default=0)
