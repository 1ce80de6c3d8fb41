"""Tries a platform file without a fault: every server answers, and writes do no harm, reach the leader and go again."""

from __future__ import annotations

import secrets
from collections import defaultdict
from collections.abc import Callable, Iterator
from contextlib import suppress
from dataclasses import dataclass, field, replace

from chaosblink import components
from chaosblink.clients import stores, workload
from chaosblink.clients.paths import logins_of
from chaosblink.clients.spec import PathSpec, Spec
from chaosblink.clients.stores import Demand, Obstacle, Settings, Store
from chaosblink.instances import Instance, PlatformError, one_line, refuse
from chaosblink.platforms import in_cluster
from chaosblink.platforms.file_target import FileTarget
from chaosblink.platforms.hosts.endpoint import only_leader
from chaosblink.platforms.platform_file import seconds
from chaosblink.runs import advice, ledger, scratch, trial
from chaosblink.runs.advice import REMEDIES as REMEDIES
from chaosblink.waiting import Timeout, until

STEADY_WITHIN_S = 20.0


@dataclass(slots=True)
class Checked:
    """What the servers of one kind have told, and one line for each problem and each warning."""

    servers: int = 0
    version: str = ""
    settings: Settings = field(default_factory=dict)
    problems: list[str] = field(default_factory=list)
    warnings: list[str] = field(default_factory=list)
    removed: list[str] = field(default_factory=list)
    """The scratch data of earlier runs that the check has removed."""
    logins: bool = False
    """Whether logins were tried."""


def tried(target: FileTarget, progress: Callable[[str], None], run_s: float = 0) -> dict[str, Checked]:
    """Return what each kind of server has told; PlatformError with a line for each problem.

    Credentials must last for `run_s` seconds.
    """
    found: dict[str, Checked] = {}
    for kind in sorted(target.parts, key=lambda kind: bool(components.KNOWN[kind].elected_by)):
        if not found.get(components.KNOWN[kind].elected_by, Checked()).problems:  # they would only be repeated
            found[kind] = _servers(target, kind, run_s)
    for kind, each in found.items():
        for line in _lines(kind, each):
            progress(line)
    for note in ledger.read(target.state):
        if not note.is_on(target):
            progress(f"warning: {scratch.elsewhere(note)}")
    problems = [line for each in found.values() for line in each.problems]
    refuse(problems + trial.application(target, progress))
    return found


def _lines(kind: str, checked: Checked) -> Iterator[str]:
    yield from (f"removed what an earlier run had left: {data}" for data in checked.removed)
    if not checked.problems:
        line = f"{kind}: {checked.servers} in service"
        if stores.kind(kind):
            line += "; writes reach the leader and can be removed"
        elif checked.logins:
            line += "; logins work"
        settings = ", ".join(f"{name} {value}" for name, value in checked.settings.items())
        yield f"{line} ({settings})" if settings else line
    yield from (f"warning: {warning}" for warning in checked.warnings)


def _servers(target: FileTarget, kind: str, run_s: float) -> Checked:
    instances = target.instances(kind)
    checked, servers = Checked(len(instances)), components.of(target, kind)
    if in_cluster(target) and (bare := sorted({one.node for one in instances} - set(target.agent_addresses()))):
        checked.problems.append(f"{kind}: no agent is ready on {', '.join(bare)}; run `chaosblink allow` again")
    try:
        with suppress(Timeout):  # one slow answer decides nothing
            until(lambda: not servers.troubles(), STEADY_WITHIN_S, f"{kind} is steady", every=1.0)
        spec = workload.clients(target, f"check-{secrets.token_hex(4)}", target.state, [])
        if troubles := list(_by_remedy(target, kind, servers.troubles())):
            checked.problems += troubles
        elif kind == logins_of(spec).component:  # once each, because many wrong passwords could lock the users out
            checked.logins = True
            problems, checked.settings = logins_of(spec).try_all()
            checked.problems += problems
        elif stores.kind(kind):
            [leader] = [each for each in instances if servers.role(each) == servers.leading]
            if target.parts.managed:
                only_leader(servers, leader)
            _remove_earlier(target, kind, checked)
            _store(target, spec, leader, Demand(run_s, seconds(target.parts[kind].back_within)), checked)
    except Exception as error:  # client libraries raise their own types
        checked.problems.append(_line(target, kind, error))
    return checked


def _remove_earlier(target: FileTarget, kind: str, checked: Checked) -> None:
    earlier = [note for note in scratch.noted(target) if note.kind == kind]
    left = scratch.remove_noted(target, earlier, within=0)
    checked.warnings += [f"an earlier run has left {line}" for line in left]
    still = scratch.noted(target)
    checked.removed += dict.fromkeys(scratch.described(note) for note in earlier if note not in still)


def _store(target: FileTarget, spec: Spec, leader: Instance, demand: Demand, checked: Checked) -> None:
    """Ask what the writes would do, and only then try one."""
    kind = leader.component
    [name] = [name for name in stores.written_to(spec) if name.partition("-")[0] == kind]
    store = stores.of(spec, name)
    concerns = dict.fromkeys(store.concerns(leader, demand))
    checked.warnings += [f"{kind}: {each.text}" for each in concerns if not isinstance(each, Obstacle)]
    if obstacles := [f"{kind}: {each.text}" for each in concerns if isinstance(each, Obstacle)]:
        checked.problems += obstacles
        return
    noted = replace(spec, paths=[PathSpec(f"{name}/persistent", 0, 0)])
    ledger.add(target, noted, only=name)
    try:
        store.check(leader)
        _until_followed(store, leader, spec.of(kind))
    finally:
        notes = [note for note in ledger.notes_of(target, noted) if note.store == name]
        left = scratch.remove_noted(target, notes, scratch.CLEAN_WITHIN_S)
        checked.problems += [f"{kind}: could not remove {line}; {scratch.NEXT_STEP}" for line in left]
    checked.version, checked.settings = store.version(leader), store.settings(leader)


def _until_followed(store: Store, leader: Instance, servers: list[Instance]) -> None:
    position = store.position(leader)
    for follower in (each for each in servers if each.name != leader.name):
        try:
            store.wait(follower, position)
        except Timeout as timeout:
            remedy = "repair it, or leave it out of the platform file"
            raise PlatformError(f"{follower.name} receives no new writes: {timeout}; {remedy}") from None


def _by_remedy(target: FileTarget, kind: str, troubles: list[str]) -> Iterator[str]:
    """Yield one line for all servers that need the same remedy, and one for each server without a remedy."""
    by_remedy = defaultdict(list)
    for line in troubles:
        by_remedy[advice.remedy(target, kind, line)].append(line)
    yield from (f"{kind}: {line}" for line in by_remedy.pop("", ()))
    for remedy, (first, *others) in by_remedy.items():
        yield f"{kind}: {first}{f', and {len(others)} more' if others else ''}; {remedy}"


def _line(target: FileTarget, kind: str, error: Exception) -> str:
    if isinstance(error, PlatformError):
        return str(error) if str(error).startswith(kind) else f"{kind}: {error}"
    text = one_line(error)
    remedy = advice.remedy(target, kind, f"{text} {type(error).__name__}")
    return f"{kind}: {text}; {remedy}" if remedy else f"{kind}: {text}"
