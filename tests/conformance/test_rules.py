"""Every rule is in the reference, and names an experiment that a platform file can run."""

import re
from pathlib import Path

from chaosblink import components
from chaosblink.conformance.rule_catalog import rules_of
from chaosblink.experiments import resolver
from chaosblink.platforms.file.platform_file import Parts

KINDS = ("postgresql", "pooler", "redis", "sentinel", "vault")
RULES = [rule for kind in KINDS for rule in rules_of(components.SERVER_CLASSES[kind])]


def test_the_reference_has_each_rule_with_its_question_and_experiment():
    sections = (Path(__file__).parents[2] / "docs/reference/rules.md").read_text("utf-8").split("\n## ")
    row = re.compile(r"(?m)^\| `(\w+-[\w-]+)` \|.*`([\w-]+)`†? \|$")
    listed = {(section.partition("\n")[0], *found) for section in sections for found in row.findall(section)}
    assert listed == {(each.question, each.name, each.experiment) for each in RULES if "in-service" not in each.name}


def test_each_named_experiment_can_be_run():
    parts = Parts({kind: {"namespace": "shop", "selector": kind} for kind in KINDS})
    offered = {each.name for each in resolver.all_listed(parts, None, lambda _: None).possible}
    assert {each.experiment for each in RULES} <= offered


def test_no_rule_takes_a_file_for_granted():
    assert [each.name for each in RULES if "the platform file" in f"{each.title} {each.fix}".lower()] == []
