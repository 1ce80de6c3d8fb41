"""Runs one conformance rule, and turns what it yields and raises into a `RuleResult`.

The first case that fits gives the status:

1. FAIL: the rule has found something wrong.
2. UNKNOWN: an error kept it from reading a server.
3. NOT_CHECKED: the account may not read something, or the servers have a setting that we do not understand.
4. PASS.

The reasons for 2 and 3 are called gaps. `off` is the user's `rules_off`, which gives a reason for each rule, or each
`RULE/SETTING`, that does not count.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Mapping
from dataclasses import replace
from typing import NamedTuple

from chaosblink.components.rules import (
    Assumed,
    Finding,
    NotApplicable,
    NotChecked,
    NotUnderstood,
    Present,
    Risk,
    Rule,
    Servers,
    Unexamined,
)
from chaosblink.conformance.in_service_rule import check_in_service
from chaosblink.instances import one_line
from chaosblink.recording.rule_results import (
    FAIL,
    NOT_CHECKED,
    PASS,
    UNKNOWN,
    RuleResult,
    Successor,
)

NO_SERVER_ANSWERS = "no server answers"
Yielded = str | Finding | Present | Successor | Unexamined | NotUnderstood


class _StrangeSettings(NamedTuple):
    """The settings that a rule does not understand, in the words of the output."""

    open: dict[str, str]
    """Those that keep the rule from passing, by the key of `rules_off` that would waive each."""
    waived: list[str]


def apply_rule(rule: Rule, sets: list[Servers], had: tuple[str, ...], off: Mapping[str, str]) -> RuleResult | None:
    """Return a rule's result for all replica sets of a component together; None if it applies to none.

    `had` is what the rule found `Present` before a fault. Each of those things must still be there.
    """
    yielded, applies = _run(rule, sets)
    gaps = [gap for servers in sets for gap in servers.gaps]
    present = tuple(dict.fromkeys(item.what for item in yielded if isinstance(item, Present)))
    wrong = [Finding(item) if isinstance(item, str) else item for item in yielded if isinstance(item, str | Finding)]
    wrong += [Finding(f"{what} is gone") for what in had if what not in present and not gaps]
    strange = _strange_settings(rule, [item for item in yielded if isinstance(item, NotUnderstood)], off)
    if not (wrong or gaps or strange.open or applies):
        return None
    if strange.open:
        why = f"BlinkChaos does not understand {'; '.join(strange.open.values())}"
        gaps.append(NotChecked(why, _how_to_waive(strange.open)))
    return replace(
        _with_status(rule, wrong, gaps),
        present=present,
        findings=tuple(dict.fromkeys(finding.why for finding in wrong)),
        experiment=f"{rule.component}-failover" if sets[0].is_endpoint else rule.experiment,
        # Whether it stops a step of the failover. A result without findings does not.
        blocks=bool(rule.step) and not all(isinstance(finding, Risk) for finding in wrong),
        has_gaps=bool(gaps),
        leaders=tuple(leader.name for servers in sets for leader in servers.leaders if not servers.is_endpoint),
        successors=tuple(item for item in yielded if isinstance(item, Successor) and item.names),
        unexamined=(*dict.fromkeys(item.what for item in yielded if type(item) is Unexamined), *strange.waived),
        assumed=tuple(dict.fromkeys(item.what for item in yielded if isinstance(item, Assumed))),
        not_understood=tuple(strange.open.values()),
    )


def _run(rule: Rule, sets: list[Servers]) -> tuple[list[Yielded], bool]:
    """Return what a rule yields for all sets, and whether it applies to any. An error becomes a gap of its set."""
    yielded: list[Yielded] = []
    inapplicable = 0
    for servers in sets:
        try:
            if rule.check is not check_in_service and not any(answer.role for answer in servers.answers.values()):
                raise ConnectionError(NO_SERVER_ANSWERS)
            if rule.name != f"{rule.component}-members":  # that rule must run, since it can name the unlisted leader
                _need_listed_leader(servers)
            yielded.extend(rule.check(servers))  # it keeps what was yielded before an error
        except NotApplicable:
            inapplicable += 1
        except Exception as error:  # a plug-in's rule may raise anything
            servers.gaps.append(error)
    return yielded, inapplicable < len(sets)


def _need_listed_leader(servers: Servers) -> None:
    """Raise NotChecked for a sound set of followers, such as the standby cluster of a second site."""
    all_work = servers.answers and all(answer.role and not answer.trouble for answer in servers.answers.values())
    if all_work and servers.component.leading and not (servers.leaders or servers.is_endpoint):
        why = "every server follows a leader that is not listed, and the rules do not judge such a standby cluster"
        how = (
            "if that leader belongs to this cluster, add it; otherwise, try this one's failover on a test installation"
        )
        raise NotChecked(why, how)


def _strange_settings(rule: Rule, reported: list[NotUnderstood], off: Mapping[str, str]) -> _StrangeSettings:
    """Join the reports of one setting on several servers, and set aside those that the user has waived."""
    by_key: dict[str, list[NotUnderstood]] = {}
    for setting in reported:
        plain_name = re.sub(r"[^A-Za-z0-9_.-]", "_", setting.name) or "_"
        by_key.setdefault(f"{rule.name}/{plain_name}", []).append(setting)
    strange = _StrangeSettings({}, [])
    for key, reports in by_key.items():
        servers = ", ".join(dict.fromkeys(report.server for report in reports if report.server))
        subject = f"{reports[0].name} on {servers}" if servers else reports[0].name
        if key in off:
            strange.waived.append(f"{subject}, which is turned off ({off[key].strip()})")
        else:
            why = _joined(report.why for report in reports)
            strange.open[key] = f"{subject} ({why})" if why else subject
    return strange


def _how_to_waive(keys: Iterable[str]) -> str:
    reasons = ", ".join(f"{key}: REASON" for key in keys)
    return f"prove a failover with that on a test installation, then add `rules_off: {{{reasons}}}` to a platform file"


def _with_status(rule: Rule, wrong: list[Finding], gaps: list[Exception]) -> RuleResult:
    if wrong:
        fixes = _joined(finding.fix or rule.fix for finding in wrong)
        return plain_result(rule, FAIL, _joined(finding.why for finding in wrong), fixes)
    if errors := [gap for gap in gaps if not isinstance(gap, NotChecked)]:
        return plain_result(rule, UNKNOWN, _joined(map(one_line, errors)))
    if refusals := [gap for gap in gaps if isinstance(gap, NotChecked)]:
        return plain_result(rule, NOT_CHECKED, _joined(map(str, refusals)), _joined(gap.grant for gap in refusals))
    return plain_result(rule, PASS)


def plain_result(rule: Rule, status: str, why: str = "", fix: str = "") -> RuleResult:
    """Return a result that has only the rule's own texts, a status, its reason and a fix."""
    return RuleResult(
        rule.name,
        rule.component,
        rule.question,
        rule.title,
        status,
        why=why,
        effect=rule.effect if status == FAIL else "",
        fix=fix,
        experiment=rule.experiment,
        step=rule.step,
    )


def _joined(texts: Iterable[str]) -> str:
    return "; ".join(dict.fromkeys(filter(None, texts)))
