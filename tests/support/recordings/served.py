"""A round with what each client was served after a kill."""

from __future__ import annotations

from pathlib import Path

from chaosblink.history import Event, FinalRead, Operation
from chaosblink.judgement.checkers.rounds import Round
from chaosblink.recording import traits
from chaosblink.report.rounds.figures import round_figures

SECOND, MS = 10**9, 10**6
T0 = 100 * SECOND
STARTS = range(T0 - 20 * SECOND + 100 * MS, T0 + 30 * SECOND, 200 * MS)
SETTINGS = {"component": "vault", "paths": {"login": {"interval_ms": 200, "deadline_ms": 6000, "limit_ms": 5000}}}


def a_round(login_ms=50, locust_fails=False, roles=()):
    """Return the figures of a round whose logins take this long after the fault."""
    logins = [
        Operation("login", "login", str(at), at, at, at + (login_ms if at > T0 else 50) * MS, "ok") for at in STARTS
    ]
    load = [{"start": at, "end": at + 9 * MS, "ok": at < T0 or not locust_fails} for at in STARTS]
    events = sorted([Event(T0, "fault", {"event": "bitten"}), *roles], key=lambda event: event.at)
    return round_figures(Round("any", 1, Path("round-01"), SETTINGS, logins, events, load=load))


def after_a_kill(victims, **settings):
    """Return the figures of a round of three servers whose writes fail for 12 s."""
    path, servers = "vault/fresh", ("vault-0", "vault-1", "vault-2")
    writes = [
        Operation(path, "write", str(at), at, at, at + MS, "fail" if T0 < at < T0 + 12 * SECOND else "ok")
        for at in STARTS
    ]
    events = [Event(T0, "fault", {"event": "bitten", "fault": "kill", "victims": servers[:victims]})]
    reads = [FinalRead("vault", server, "standby", 0, []) for server in servers]
    about = {"component": "vault", "paths": {path: {"interval_ms": 200}}, **settings}
    return round_figures(Round("any", 1, Path("round-01"), about, writes, traits.add_missing_traits(events), reads))
