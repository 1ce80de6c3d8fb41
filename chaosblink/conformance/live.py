"""Applies the conformance rules to a platform's servers, all at the same time and without a write."""

from __future__ import annotations

import importlib
import re
from collections.abc import Collection, Iterable, Mapping
from dataclasses import replace
from types import ModuleType
from typing import Any

from chaosblink import components
from chaosblink.components.advice import PlaceAdvice
from chaosblink.components.questions import PATIENCE_S, Answer
from chaosblink.components.rules import (
    Assumed,
    Finding,
    Found,
    NotApplicable,
    NotChecked,
    NotUnderstood,
    Present,
    Risk,
    Rule,
    Servers,
    Unexamined,
)
from chaosblink.components.server import Server
from chaosblink.components.shared_calls import SharedCalls
from chaosblink.conformance.members_rule import members_rule
from chaosblink.discovery.members import cluster_id, discovery_of
from chaosblink.instances import Instance, PlatformError, one_line
from chaosblink.platforms.file.file_schema import RULES_OFF
from chaosblink.recording.rule_results import (
    FAIL,
    NOT_CHECKED,
    OFF,
    PASS,
    TAKEOVER,
    UNKNOWN,
    RuleResult,
    Step,
    Successor,
)
from chaosblink.system import plugins

NO_ANSWER = "no server answers"
WITHIN_S = 2 * PATIENCE_S + 1
"""Seconds for all answers: one timeout for the servers' roles, and one for the rules' own questions."""
_JUDGING_S = 0.5
"""Further seconds in which a rule may judge the answers that it has."""


def rules_of(kind: type[Server]) -> list[Rule]:
    """Return a component's own rules, and those that the entry points `chaosblink.rules` add."""
    found = []
    if kind.name in components.describable() and (kind.entry.has_data or kind.store_behind):
        found.append(_in_service_rule(kind))
    own = {kind.name: importlib.import_module(kind.rules_module)} if kind.rules_module else {}
    for name, source in (*own.items(), *plugins.every("rules").items()):
        members = vars(source).values() if isinstance(source, ModuleType) else [source]
        rules = [each for each in members if isinstance(each, Rule)]
        if not rules or any(each.component not in components.KNOWN for each in rules):
            raise PlatformError(f"the rules of {name} cannot be used: each needs @rule and a name like COMPONENT-TOPIC")
        found += [each for each in rules if each.component == kind.name]
    if own and discovery_of(kind.name) and all(each.name != f"{kind.name}-members" for each in found):
        found.append(members_rule(kind.name, kind.title, _in_service_rule(kind).experiment))
    return list({each.name: each for each in found}.values())


def apply_rules(
    target: Any, kinds: Collection[str] | None = None, before: Iterable[RuleResult] = (), within_s: float = WITHIN_S
) -> list[RuleResult]:
    """Return the result of each rule that applies to a target's components, or to those among `kinds`.

    Whatever was `present` in the results from `before` a fault must still be there.
    """
    deployed = [components.of(target, name) for name in target.components() if kinds is None or name in kinds]
    rules = [(each, component) for component in deployed for each in rules_of(type(component))]
    off: Mapping[str, str] = {name: why for each in deployed for name, why in each.rules_off.items()}
    off = {**off, **target.settings.get(RULES_OFF, {})}
    had = {each.rule: each.present for each in before}
    importlib.import_module("chaosblink.components.asking")  # so that loading it does not count as a server's time
    target.services()
    calls = SharedCalls(within_s)

    def judge(rule: Rule, component: Server) -> RuleResult | None:
        if rule.name in off:
            return _result(rule, OFF, off[rule.name])
        parts, kept = target.parts, had.get(rule.name, ())
        sets = calls.result(calls.start(_roles, component, calls))
        return _judged(rule, [Servers(component, answers, parts, kept, calls) for answers in sets], kept, off)

    results = []
    for rule, future in [(rule, calls.start(judge, rule, component)) for rule, component in rules]:
        try:
            results.append(calls.result(future, _JUDGING_S))
        except Exception as error:  # a plug-in's component may raise anything
            results.append(_result(rule, UNKNOWN, one_line(error)))
    followed = {components.store_for(rule.component) for rule, _ in rules if rule.step == Step.CHOOSE}
    return [_with_store(each, followed) for each in results if each]


def _with_store(result: RuleResult, followed: set[str]) -> RuleResult:
    """Make a result part of its store's forecast. A store has one if it has a leader, or a rule names a successor."""
    if (store := components.store_for(result.component)) in followed:
        return replace(result, store=store)
    if result.rule == f"{result.component}-in-service":
        result = replace(result, unexamined=(f"which server of {store} takes over",))
    return replace(result, store=store) if components.KNOWN[store].leading else result


def _roles(component: Server, calls: SharedCalls) -> list[dict[Instance, Answer]]:
    """Return each server's answer, for each set of servers that has its own leader."""
    asked = {one: calls.start(_answer_and_cluster, component, one, calls) for one in component.instances()}
    sets = component.by_set(list(asked)).values()
    return [_of_one_cluster({one: asked[one].result() for one in members}) for members in sets]


def _answer_and_cluster(component: Server, server: Instance, calls: SharedCalls) -> tuple[Answer, str]:
    answer = _answer(component, server, calls)
    return answer, cluster_id(component, server) if answer.role else ""


def _of_one_cluster(said: dict[Instance, tuple[Answer, str]]) -> dict[Instance, Answer]:
    """Take the role from each server that belongs to another cluster than most do, so that no rule counts it."""
    ids = {one: its for one, (_, its) in said.items() if its}
    answers = {one: answer for one, (answer, _) in said.items()}
    if not (member := max(ids, key=lambda one: [*ids.values()].count(ids[one]), default=None)):
        return answers
    stranger = Answer("", trouble=f"belongs to another cluster than {member.name}")
    return answers | {one: stranger for one, its in ids.items() if its != ids[member]}


def _answer(component: Server, server: Instance, calls: SharedCalls) -> Answer:
    """Do not ask a stopped container: it has no address, which a client would take for this machine."""
    if not server.address:
        return Answer("", trouble="is silent (not running)")
    return calls.fairly(component.answer_or_own_role, server, is_answer=lambda answer: answer.role)


def _judged(rule: Rule, sets: list[Servers], had: tuple[str, ...], off: Mapping[str, str]) -> RuleResult | None:
    """Return a rule's result for all sets together; None if it applies to none."""
    said: list[str | Finding | Present | Successor | Unexamined | NotUnderstood] = []
    applies = len(sets)
    for servers in sets:
        try:
            if rule.check is not _in_service and not any(answer.role for answer in servers.answers.values()):
                raise ConnectionError(NO_ANSWER)
            if rule.name != f"{rule.component}-members":  # it may name the missing leader
                _need_listed_leader(servers)
            said.extend(rule.check(servers))  # it keeps what was yielded before an error
        except NotApplicable:
            applies -= 1
        except Exception as error:  # a plug-in's rule may raise anything
            servers.gaps.append(error)
    gaps = [gap for servers in sets for gap in servers.gaps]
    present = tuple(dict.fromkeys(each.what for each in said if isinstance(each, Present)))
    wrong = [each if isinstance(each, Finding) else Finding(each) for each in said if isinstance(each, str | Finding)]
    wrong += [Finding(f"{what} is gone") for what in had if what not in present and not gaps]
    strange, waived = _not_understood(rule, [each for each in said if isinstance(each, NotUnderstood)], off)
    if not (wrong or gaps or strange or applies):
        return None
    if strange:
        gaps.append(NotChecked(f"BlinkChaos does not understand {'; '.join(strange.values())}", _to_waive(strange)))
    return replace(
        _with_status(rule, wrong, gaps),
        present=present,
        findings=tuple(dict.fromkeys(each.why for each in wrong)),
        experiment=f"{rule.component}-failover" if sets[0].is_endpoint else rule.experiment,
        blocks=bool(rule.step) and not all(isinstance(each, Risk) for each in wrong),
        has_gaps=bool(gaps),
        leaders=tuple(one.name for servers in sets for one in servers.leaders if not servers.is_endpoint),
        successors=tuple(each for each in said if isinstance(each, Successor) and each.names),
        unexamined=(*dict.fromkeys(each.what for each in said if type(each) is Unexamined), *waived),
        assumed=tuple(dict.fromkeys(each.what for each in said if isinstance(each, Assumed))),
        not_understood=tuple(strange.values()),
    )


def _not_understood(rule: Rule, found: list[NotUnderstood], off: Mapping[str, str]) -> tuple[dict[str, str], list[str]]:
    """Return a text for each open subject, by its key for `rules_off`, and for each subject that is turned off."""
    subjects: dict[str, list[NotUnderstood]] = {}
    for each in found:
        subjects.setdefault(f"{rule.name}/{re.sub(r'[^A-Za-z0-9_.-]', '_', each.name) or '_'}", []).append(each)
    strange, waived = {}, []
    for key, alike in subjects.items():
        servers, why = ", ".join(dict.fromkeys(x.server for x in alike if x.server)), _joined(x.why for x in alike)
        subject = f"{alike[0].name}{servers and ' on ' + servers}"
        if key in off:
            waived.append(f"{subject}, which is turned off ({off[key].strip()})")
        else:
            strange[key] = f"{subject} ({why})" if why else subject
    return strange, waived


def _to_waive(keys: Iterable[str]) -> str:
    reasons = ", ".join(f"{key}: REASON" for key in keys)
    return f"prove a failover with that on a test installation, then add `rules_off: {{{reasons}}}` to a platform file"


def _need_listed_leader(servers: Servers) -> None:
    """Raise NotChecked for a sound set of followers, such as the standby cluster of a second site."""
    all_work = servers.answers and all(answer.role and not answer.trouble for answer in servers.answers.values())
    if all_work and servers.component.leading and not (servers.leaders or servers.is_endpoint):
        why = "every server follows a leader that is not listed, and the rules do not judge such a standby cluster"
        how = (
            "if that leader belongs to this cluster, add it; otherwise, try this one's failover on a test installation"
        )
        raise NotChecked(why, how)


def _with_status(rule: Rule, wrong: list[Finding], gaps: list[Exception]) -> RuleResult:
    if wrong:
        return _result(rule, FAIL, _joined(each.why for each in wrong), _joined(x.fix or rule.fix for x in wrong))
    if errors := [gap for gap in gaps if not isinstance(gap, NotChecked)]:
        return _result(rule, UNKNOWN, _joined(map(one_line, errors)))
    if refusals := [gap for gap in gaps if isinstance(gap, NotChecked)]:
        return _result(rule, NOT_CHECKED, _joined(map(str, refusals)), _joined(each.grant for each in refusals))
    return _result(rule, PASS)


def _result(rule: Rule, status: str, why: str = "", fix: str = "") -> RuleResult:
    texts = why, rule.effect if status == FAIL else "", fix, rule.experiment
    return RuleResult(rule.name, rule.component, rule.question, rule.title, status, *texts, step=rule.step)


def _joined(texts: Iterable[str]) -> str:
    return "; ".join(dict.fromkeys(filter(None, texts)))


def _in_service_rule(kind: type[Server]) -> Rule:
    """Return the rule that every store has, and everything in front of a store."""
    store = components.KNOWN[components.store_for(kind.name)]
    title = f"Every {kind.title} server is in service{', and one leads' if kind.leading else ''}"
    effect, fix = "the next failure may stop the service", "repair it, or correct the list of servers"
    experiment = "-".join(filter(None, (store.name, store.leading, "kill")))
    return Rule(f"{kind.name}-in-service", TAKEOVER, title, effect, fix, experiment, _in_service)


def _in_service(servers: Servers) -> Found:
    remedies, place = servers.component.advice().remedies, PlaceAdvice()
    for one, answer in servers.answers.items():
        if answer.trouble:
            step = next((step for said, step in remedies.items() if re.search(f"(?i){said}", answer.trouble)), "")
            step = step.replace("{accounts}", place.accounts).replace("{clients}", place.clients)
            yield Finding(f"{one.name} {answer.trouble}", step)
    all_answer = all(answer.role for answer in servers.answers.values())
    if servers.component.leading and len(servers.leaders) != 1 and (servers.leaders or all_answer):
        yield f"{len(servers.leaders)} servers lead"
