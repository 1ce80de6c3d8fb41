"""Applies the conformance rules to a platform's running servers, all at the same time and without a write.

A component is all servers of one kind, such as a database or its pooler. `rules_of` collects the rules for a kind.
`apply_rules` first asks every server for its role, and then runs each rule in a thread of its own. All of that shares
one deadline, so a frozen server delays the answer only once.

A *target* is the user's opened platform. A *store* is a component that holds data, and a *set* is one leader with its
followers. `SharedCalls` runs calls in threads under that deadline, and runs equal calls only once.
"""

from __future__ import annotations

import importlib
from collections import Counter
from collections.abc import Collection, Iterable, Mapping
from dataclasses import replace
from types import ModuleType
from typing import Any, NamedTuple

from chaosblink import components
from chaosblink.components.questions import REPLY_TIMEOUT_S, Answer
from chaosblink.components.rules import (
    Rule,
    Servers,
)
from chaosblink.components.server import Server
from chaosblink.components.shared_calls import SharedCalls
from chaosblink.conformance.in_service_rule import in_service_rule
from chaosblink.conformance.members_rule import members_rule
from chaosblink.conformance.rule_outcome import apply_rule, plain_result
from chaosblink.discovery.members import cluster_id, discovery_of
from chaosblink.instances import Instance, PlatformError, one_line
from chaosblink.platforms.file.file_schema import RULES_OFF
from chaosblink.recording.rule_results import (
    OFF,
    UNKNOWN,
    RuleResult,
    Step,
)
from chaosblink.system import plugins

WITHIN_S = 2 * REPLY_TIMEOUT_S + 1
"""Seconds for all answers: one timeout for the servers' roles, and one for the rules' own questions."""
_JUDGING_S = 0.5
"""Further seconds in which a rule may judge the answers that it has."""


class _Reply(NamedTuple):
    """A server's role, and the id of its cluster if it tells one."""

    answer: Answer
    cluster_id: str


def rules_of(kind: type[Server]) -> list[Rule]:
    """Return the rules for a kind of server: the engine's general ones, the product's own, and those of plug-ins.

    A plug-in adds a rule, or a module of rules, with an entry point `chaosblink.rules`. Of two rules with one name, the
    later one counts.
    """
    collected = []
    if kind.name in components.platform_file_kinds() and (
        kind.entry.has_data or kind.store_behind
    ):  # a store, or its helper
        collected.append(in_service_rule(kind))
    own = {kind.name: importlib.import_module(kind.rules_module)} if kind.rules_module else {}
    for name, source in (*own.items(), *plugins.load_all("rules").items()):
        members = vars(source).values() if isinstance(source, ModuleType) else [source]
        rules = [each for each in members if isinstance(each, Rule)]
        if not rules or any(rule.component not in components.SERVER_CLASSES for rule in rules):
            raise PlatformError(f"the rules of {name} cannot be used: each needs @rule and a name like COMPONENT-TOPIC")
        collected += [rule for rule in rules if rule.component == kind.name]
    can_list_its_members = own and discovery_of(kind.name)
    if can_list_its_members and all(rule.name != f"{kind.name}-members" for rule in collected):
        collected.append(members_rule(kind.name, kind.title, in_service_rule(kind).experiment))
    return list({rule.name: rule for rule in collected}.values())


def apply_rules(
    target: Any, kinds: Collection[str] | None = None, before: Iterable[RuleResult] = (), within_s: float = WITHIN_S
) -> list[RuleResult]:
    """Return the result of each rule that applies to a target's components, or to those among `kinds`.

    Whatever was `present` in the results from `before` a fault must still be there.
    """
    deployed = [components.for_target(target, name) for name in target.components() if kinds is None or name in kinds]
    rules = [(rule, component) for component in deployed for rule in rules_of(type(component))]
    off: Mapping[str, str] = {name: why for component in deployed for name, why in component.rules_off.items()}
    off = {**off, **target.settings.get(RULES_OFF, {})}
    had = {result.rule: result.present for result in before}
    # Load these now, so that they do not count as a server's time.
    importlib.import_module("chaosblink.components.asking")
    target.services()
    calls = SharedCalls(within_s)

    def judge(rule: Rule, component: Server) -> RuleResult | None:
        if rule.name in off:
            return plain_result(rule, OFF, off[rule.name])
        entries = target.parts  # those of the user's platform file
        must_remain = had.get(rule.name, ())
        answers_by_set = calls.result(calls.start(_roles_by_set, component, calls))
        sets = [Servers(component, answers, entries, must_remain, calls) for answers in answers_by_set]
        return apply_rule(rule, sets, must_remain, off)

    results = []
    started = [(rule, calls.start(judge, rule, component)) for rule, component in rules]
    for rule, future in started:
        try:
            results.append(calls.result(future, _JUDGING_S))
        except Exception as error:  # a plug-in's component may raise anything
            results.append(plain_result(rule, UNKNOWN, one_line(error)))
    predicted = {components.store_served_by(rule.component) for rule, _ in rules if rule.step == Step.CHOOSE}
    return [_with_store(result, predicted) for result in results if result]


def _with_store(result: RuleResult, predicted: set[str]) -> RuleResult:
    """Name the store in a result, so that the output counts it towards that store's failover.

    `predicted` are the stores with a rule that names the next leader. For any other, the result of the rule
    `in-service` says that this was not examined.
    """
    store = components.store_served_by(result.component)
    if store in predicted:
        return replace(result, store=store)
    if result.rule == f"{result.component}-in-service":
        result = replace(result, unexamined=(f"which server of {store} takes over",))
    return replace(result, store=store) if components.SERVER_CLASSES[store].leading else result


def _roles_by_set(component: Server, calls: SharedCalls) -> list[dict[Instance, Answer]]:
    """Return each server's answer, for each set of servers that has its own leader."""
    asked = {server: calls.start(_answer_and_cluster, component, server, calls) for server in component.instances()}
    sets = component.by_set(list(asked)).values()
    return [_without_strangers({server: asked[server].result() for server in members}) for members in sets]


def _answer_and_cluster(component: Server, server: Instance, calls: SharedCalls) -> _Reply:
    answer = _answer(component, server, calls)
    return _Reply(answer, cluster_id(component, server) if answer.role else "")


def _without_strangers(replies: dict[Instance, _Reply]) -> dict[Instance, Answer]:
    """Return the answers. A server outside the majority's cluster loses its role, so that no rule counts it."""
    answers = {server: reply.answer for server, reply in replies.items()}
    ids = {server: reply.cluster_id for server, reply in replies.items() if reply.cluster_id}
    if not ids:
        return answers
    sizes = Counter(ids.values())
    member = max(ids, key=lambda server: sizes[ids[server]])
    stranger = Answer("", trouble=f"belongs to another cluster than {member.name}")
    return answers | {server: stranger for server in ids if ids[server] != ids[member]}


def _answer(component: Server, server: Instance, calls: SharedCalls) -> Answer:
    """Return a server's role. A stopped container has no address, which a client would take for this machine."""
    if not server.address:
        return Answer("", trouble="is silent (not running)")
    return calls.retry_if_stalled(component.answer_or_own_role, server, is_answer=lambda answer: answer.role)
