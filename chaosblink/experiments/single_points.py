"""Makes the experiments that look for single points of failure among the servers of a platform file.

Each takes servers away for a while: any one of an entry, a named one, each in turn, a group, or all on a leader's
machine. It has no file, and is named SUBJECT-SUFFIX, as in `queue-kill`: the subject says which servers, and the suffix
which fault. The steps are in `chaosblink.runs.taking_away`.

Their component is `servers`, the whole platform. So every store is measured, and all must be redundant afterwards.

`parts` are the platform file's entries, by kind of server. Its *other* servers are those of no product that we know.
The names `each-server-SUFFIX` and `server-NAME-SUFFIX` are placeholders until `resolve_placeholders` has looked up the
servers.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from dataclasses import dataclass, fields, replace
from pathlib import Path
from typing import Any

from chaosblink import components, probes
from chaosblink.components.other_servers import OTHER_SERVER_PREFIX, SERVERS_KEY, is_other_server
from chaosblink.experiments import experiment, methods, server_groups
from chaosblink.experiments.experiment import Experiment
from chaosblink.faults.kill import BACK_OFF_S
from chaosblink.instances import Instance, PlatformError
from chaosblink.judgement.experiment_selection import chaosblink_extension
from chaosblink.platforms import selectors
from chaosblink.platforms.file.method_settings import FileSettings
from chaosblink.platforms.file.platform_file import Parts
from chaosblink.platforms.file.server_keys import ACCEPTED_SINGLE_POINTS, EACH_SERVER_PREFIX, GROUPS, ONE_SERVER_PREFIX
from chaosblink.platforms.file_target import FileTarget
from chaosblink.platforms.hosts.target import HostsTarget
from chaosblink.recording import traits as recording_traits
from chaosblink.system import scalars
from chaosblink.system.schemas import did_you_mean

TAKEN_AWAY_TAG, MAY_STOP_TAG = "taken-away", "may-stop-service"
"""All these experiments have the first tag. The second marks an accepted single point of failure."""
MIN_AWAY_S = 30
"""The minimum seconds for which a server stays away. A typical lease expires in this time, which shows its loss."""
DESCRIPTION = (
    "The fault lasts long enough for a delayed effect to show. It ends when every client is served without the victim, "
    "or when that has not happened in time."
)


@dataclass(frozen=True, slots=True)
class SinglePointExperiment(Experiment):
    """An experiment that tests whether some servers are a single point of failure."""

    refused: str = ""
    """Why its victims do not allow its fault."""
    patience_s: int = 0
    """How much longer the fault may last after its planned time, until the clients are served."""
    turn: str = ""
    """Its place in a run that takes several servers away in turn: `server 2 of 5`."""


def _faults_by_suffix(together: bool = False) -> dict[str, str]:
    """Return the faults that can take a server away, or several `together`, by the suffix of their experiments."""
    by_suffix = {}
    for fault, traits in recording_traits.of_builtin_faults().items():
        can_take_away = bool(traits.done)  # only such faults have this word for their effect, as in `killed`
        would_split_victims = together and traits.splits  # a partition would cut them off from each other too
        if can_take_away and not would_split_victims:
            by_suffix[traits.way or fault] = fault
    return by_suffix


def experiments(parts: Parts) -> dict[str, Experiment]:
    """Return the experiments that follow from the file. `resolve_placeholders` later expands `each-server-*`."""
    return {} if parts.managed else {each.name: each for each in _generate(parts)}


def _generate(parts: Parts) -> Iterator[Experiment]:
    for kind in filter(is_other_server, parts):
        name = kind.removeprefix(OTHER_SERVER_PREFIX)
        for suffix in _faults_by_suffix():
            yield _make_experiment(parts, name, suffix, f"a server of {name}", victim=f"{kind}/any")
    place = "node" if parts.in_cluster else "machine"
    stores_with_a_leader = [
        components.SERVER_CLASSES[kind] for kind in parts if components.SERVER_CLASSES[kind].leading
    ]
    for suffix in _faults_by_suffix(together=True):
        for group in parts.content.get(GROUPS, {}):
            yield _make_experiment(parts, group, suffix, f"the group {group}", group=group)
        for store in stores_with_a_leader:
            subject = f"{store.name}-{store.leading}-{place}"
            in_words = f"everything on the {place} of the {store.title} {store.leading}"
            leader = f"{store.name}/{store.leading}"
            leaders_machine = _make_experiment(parts, subject, suffix, in_words, victim=leader, whole_machine=True)
            yield replace(leaders_machine, only_if_named=True)
        each_server = _make_experiment(parts, EACH_SERVER_PREFIX, suffix, "each server in turn")
        yield replace(each_server, only_if_named=True, rounds=1)


def one_server_placeholder(name: str, parts: Parts) -> Experiment | None:
    """Return a placeholder for a name like `server-db1-kill`: pods are known only in their cluster."""
    subject, suffix = split_name(name)
    if (
        not subject.startswith(f"{ONE_SERVER_PREFIX}-")
        or suffix not in _faults_by_suffix(together=True)
        or parts.managed
    ):
        return None
    return _make_experiment(parts, subject, suffix, subject.removeprefix(f"{ONE_SERVER_PREFIX}-"))


def resolve_placeholders(chosen: Iterable[Experiment], target: FileTarget) -> list[Experiment]:
    """Return the experiments with each placeholder expanded, and with their victims looked up on the platform."""
    filled = {one.name: one for each in chosen for one in _expand_placeholder(each, target)}
    return [
        _checked_against_victims(each, target) if isinstance(each, SinglePointExperiment) else each
        for each in filled.values()
    ]


def with_turn_labels(ordered: list[Experiment]) -> list[Experiment]:
    """Return the experiments of a run in the same order, with the turn of each that takes away one named server."""
    single = [
        each
        for each in ordered
        if isinstance(each, SinglePointExperiment) and each.name.startswith(f"{ONE_SERVER_PREFIX}-")
    ]
    turns = {each.name: replace(each, turn=f"server {n} of {len(single)}") for n, each in enumerate(single, 1)}
    return [turns.get(each.name, each) for each in ordered] if len(single) > 1 else ordered


def split_name(name: str) -> tuple[str, str]:
    """Return the subject and the suffix in an experiment's name; the suffix is empty if it has none."""
    suffix = next((each for each in _faults_by_suffix() if name.endswith(f"-{each}")), "")
    return name.removesuffix(f"-{suffix}"), suffix


def _expand_placeholder(chosen: Experiment, target: FileTarget) -> list[Experiment]:
    """Return the experiments for a placeholder: one for each server, or for the one that it names."""
    is_placeholder = (
        isinstance(chosen, SinglePointExperiment) and not {"victim", "group"} & _take_away_arguments(chosen).keys()
    )
    if not is_placeholder:
        return [chosen]
    subject, suffix = split_name(chosen.name)
    by_name: dict[str, Experiment] = {}
    for name in dict.fromkeys(each.name for each in target.instances()):  # a pod may have two of the file's servers
        victim = server_groups.selector_of([each for each in target.instances() if each.name == name])
        made = _make_experiment(target.parts, f"{ONE_SERVER_PREFIX}-{name}", suffix, name, victim=victim)
        by_name[made.name] = replace(made, rounds=1)
    if subject == EACH_SERVER_PREFIX:
        return list(by_name.values())
    if chosen.name not in by_name:
        hint = did_you_mean(chosen.name, by_name) or f"; there are {', '.join(by_name)}"
        raise PlatformError(f"{chosen.name} names no server of the platform file{hint}")
    return [by_name[chosen.name]]


def _checked_against_victims(chosen: SinglePointExperiment, target: FileTarget) -> Experiment:
    """Note whether the victims are an accepted single point of failure, and whether they allow the fault."""
    arguments = _take_away_arguments(chosen)
    accepted = {*target.settings.get(ACCEPTED_SINGLE_POINTS, ())}
    victims = _possible_victims(arguments, target)
    if "group" in arguments:
        may_stop = arguments["group"] in accepted
    else:
        may_stop = bool(victims) and all(server_groups.names_of(target, each) & accepted for each in victims)
    tags = (*chosen.tags, MAY_STOP_TAG) if may_stop else chosen.tags
    basic_faults = recording_traits.of_fault(
        arguments["fault"]
    ).builds_on  # what each server must allow, such as `kill`
    reasons = []
    if isinstance(target, HostsTarget):
        reasons = [target.cannot_hit(victim.name, fault) for victim in victims for fault in basic_faults]
    why = next(filter(None, reasons), "")
    patience_s = 0 if may_stop else chosen.back_within_s  # a delayed outage gets its whole bound too
    content = chosen.content | {"tags": list(tags)}
    return replace(chosen, tags=tags, content=content, refused=why, patience_s=patience_s)


def _possible_victims(arguments: dict[str, Any], target: FileTarget) -> list[Instance]:
    """Return the servers that the fault may hit; none if that depends on the current leader."""
    if "group" in arguments:
        return server_groups.members(target, arguments["group"])
    if arguments.get("whole_machine"):
        return []
    kind, _, role = arguments["victim"].partition("/")
    return target.instances(kind) if role == "any" else selectors.resolve(target, arguments["victim"])


def _take_away_arguments(chosen: Experiment) -> dict[str, Any]:
    """Return the arguments of the first step, which takes the servers away."""
    return dict(chosen.content["method"][0]["provider"]["arguments"])


def _make_experiment(parts: Parts, subject: str, suffix: str, in_words: str, **victims: Any) -> Experiment:
    """Make one experiment. `victims` are the arguments of `take_away`, and `in_words` names them in the title."""
    name = f"{subject.replace('.', '-')}-{suffix}"  # with a dot, it would be taken for a file
    fault = _faults_by_suffix()[suffix]
    traits = recording_traits.of_fault(fault)
    times = _times(parts, name)
    event = f"{in_words} is {traits.done}"
    bounds = {"back_within": times.back_within, "redundant_within": times.redundant_within}
    content: dict[str, Any] = {
        "title": event
        if subject.startswith(f"{ONE_SERVER_PREFIX}-")
        else event[0].upper() + event[1:],  # a name keeps its case
        "description": DESCRIPTION,
        "tags": [SERVERS_KEY, TAKEN_AWAY_TAG, "every-store", methods.HELD_TAG],
        "extensions": [{"name": "chaosblink", "ends": methods.AFTER_STEPS, **bounds}],
        "controls": [{"name": "chaosblink", "provider": methods.OUR_CONTROL}],
        "method": [
            _step("action", f"take away {in_words}", "take_away", fault=fault, ttl=times.ttl, **victims),
            _step("probe", "a delayed effect has time to show", "stays_away", seconds=times.away),
            _step("probe", "the clients are served, or the bound has passed", "clients_are_served", probes.__name__),
            _step("probe", "the victims are still away", "still_away", planned_s=times.away),
        ],
    }
    content = methods.with_all_steps(content, FileSettings(parts.content))
    # That has added the steady state and a last wait, whose names would speak of a component called `servers`.
    steady = content["steady-state-hypothesis"]
    steady["title"] = steady["probes"][0]["name"] = "every server is in service, logins succeed"
    content["method"][-1]["name"] = "every server is in service again"
    chaosblink_extension(content).update(
        event=event, round_takes_s=times.away + 2 * times.back_within + times.redundant_within
    )
    parsed = experiment.from_content(Path(name), content)
    return replace(
        SinglePointExperiment(**{each.name: getattr(parsed, each.name) for each in fields(parsed)}),
        only_if_named=traits.on_request,
        called=name,
        faults=frozenset([fault]),
        set_number=1,
        back_within_s=times.back_within,
    )


@dataclass(frozen=True, slots=True)
class _Times:
    """The bounds of one experiment, how long its servers stay away, and its fault's time to live; in seconds."""

    back_within: int
    redundant_within: int
    away: int
    ttl: float


def _times(parts: Parts, name: str) -> _Times:
    """Derive an experiment's times from the file's longest bounds, because a lost server may affect any client."""
    description = FileSettings(parts.content)
    settings = [description.settings(each, name) for each in description.components or [SERVERS_KEY]]
    of_paths = [
        scalars.parse_whole_duration(path["back_within"]) for path in parts.paths.values() if "back_within" in path
    ]
    back_within = max(*(each.back_within for each in settings), *of_paths, 0)
    # `chaosblink describe` suggests twice a failure detector's timeout as `back_within`, so half of it is that timeout.
    away = settings[0].hold_for or max(MIN_AWAY_S, back_within // 2)
    longest_fault_s = max(away, probes.LONGEST_FAILOVER_S) + 2 * back_within + BACK_OFF_S
    ttl = settings[0].ttl or min(longest_fault_s, methods.LONGEST_TTL_S)
    redundant_within = max(each.redundant_within for each in settings)
    return _Times(back_within=back_within, redundant_within=redundant_within, away=away, ttl=ttl)


def _step(
    kind: str, name: str, function: str, module: str = "chaosblink.runs.taking_away", **arguments: Any
) -> dict[str, Any]:
    provider = {"type": "python", "module": module, "func": function, "arguments": arguments}
    return {"type": kind, "name": name, "provider": provider}
