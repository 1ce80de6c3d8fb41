"""Makes a promise unknown if a maintenance has taken its evidence out of our sight. What we did see still counts.

The user's maintenance may move a store to servers that we do not know, or lock our clients out of it. round.json lists
those stores under `unseen`, each with a reason (`why`). The entry also has `errors` if our clients were locked out.

A promise is a release gate: a checker with a bound. The maintenance is the user's own command, such as an upgrade.
A round is one execution of that command, and a `Finding` is a checker's result for one round. A finding passes
through `finding_if_out_of_sight` after its checker has made it.
"""

from __future__ import annotations

from dataclasses import replace

from chaosblink.history import store_of
from chaosblink.judgement.checkers import get_checker
from chaosblink.judgement.checkers.facts import Fact, What
from chaosblink.judgement.checkers.finding import Finding, Kind, unknown
from chaosblink.judgement.checkers.rounds import Round
from chaosblink.judgement.promises import Promise

_CHECKERS_NEEDING_ALL_SERVERS = ("redundancy", "rules_still_hold")
_CHECKERS_NEEDING_ALL_CLIENTS = ("normal_service", "recording", "total_outage")
"""The checkers about the whole platform: those that need every server, and those that need every client."""


def finding_if_out_of_sight(recorded: Round, promise: Promise, finding: Finding) -> Finding | None:
    """Return the finding that replaces this one; None if it stands."""
    unseen_stores = recorded.settings.get("unseen")
    if not unseen_stores or promise.checker == "not_run":
        return None
    checker = get_checker(promise.checker)
    is_broken = finding.verdict == "fail"
    locked_out = {component: entry["why"] for component, entry in unseen_stores.items() if "errors" in entry}

    # 1. The promise needs every server. A failure stands, unless it is only a late time.
    if promise.checker in _CHECKERS_NEEDING_ALL_SERVERS:
        is_only_late = checker.TIMING and finding.measured is not None  # it limits a time, and one was measured
        if is_broken and not is_only_late:
            return None
        return unknown("; ".join(entry["why"] for entry in unseen_stores.values()))

    # 2. The promise needs every client. A late time stands, and so does a failure that the other clients show too.
    if promise.checker in _CHECKERS_NEEDING_ALL_CLIENTS and locked_out:
        if is_broken and (checker.TIMING or _judged_without(recorded, [*locked_out], promise).verdict == "fail"):
            return None
        return unknown("; ".join(locked_out.values()))

    # 3. The promise is about one component. A failure stands.
    if is_broken or promise.component not in unseen_stores:
        return None
    why = unseen_stores[promise.component]["why"]
    if promise.component in locked_out:
        return unknown(why)
    if checker.kind is Kind.LOSS:
        # Our clients still reach the data, so look for lost writes without demanding a read of every server.
        # The argument `copies` says how many servers of each component must have been read.
        finding = checker.check(recorded, promise.bound, **{**promise.arguments, "copies": {}})
        note = Fact(What.WEAKER_EVIDENCE, detail=f", because {why}") if finding.verdict == "pass" else why
        return finding.plus(note)
    # Any other promise needs only our clients, unless its checker says that it must see the servers.
    return unknown(why) if checker.needs_servers else None


def _judged_without(recorded: Round, components: list[str], promise: Promise) -> Finding:
    """Judge a promise without the clients of these components."""

    def stays(path: str) -> bool:
        component = store_of(path).partition("-")[0]  # the stores of a sharded component are `<component>-<number>`
        return component not in components

    paths = {path: facts for path, facts in recorded.settings.get("paths", {}).items() if stays(path)}
    if not paths:
        return unknown("no other client is left")
    rest = replace(
        recorded,
        settings=recorded.settings | {"paths": paths},
        operations=[op for op in recorded.operations if stays(op.path)],
        applications=[op for op in recorded.applications if stays(op.path)],
    )
    return get_checker(promise.checker).check(rest, promise.bound, **promise.arguments)
