"""Every conformance test and procedure has a short sentence of its own, which the report shows."""

from __future__ import annotations

import json
import os
import subprocess
import sys
from collections import Counter
from typing import Any

import pytest

from blinkchamber.conformance.job import conformance_files
from chaosblink.system.locations import ROOT

LONGEST = 120
DEFECT = "Known defect of the design: "
COLLECT = """
import json, sys
import pytest

class Listing:
    def pytest_collection_finish(self, session):
        print("\\n" + json.dumps({test.nodeid: dict(test.user_properties) for test in session.items}))

sys.exit(pytest.main(["--collect-only", "-p", "no:cacheprovider", "--soak=1", *sys.argv[1:]], plugins=[Listing()]))
"""


@pytest.fixture(scope="module")
def properties() -> dict[str, dict[str, Any]]:
    """The user properties of each case, by its pytest id."""
    files = [*conformance_files(), *ROOT.glob("suites/procedures/test_*.py"), *ROOT.glob("suites/*/test_soak.py")]
    variables = {name: value for name, value in os.environ.items() if not name.startswith("PYTEST_")}
    command = [sys.executable, "-c", COLLECT, *map(str, files)]
    done = subprocess.run(command, capture_output=True, text=True, check=True, cwd=ROOT, env=variables, timeout=300)
    found = json.loads(next(line for line in done.stdout.splitlines() if line.startswith("{")))
    assert len(found) > 600
    return dict(found)


def test_every_case_has_a_short_sentence(properties: dict[str, dict[str, Any]]) -> None:
    sentences = {test[:200]: each["sentence"] for test, each in properties.items()}
    assert {test: text for test, text in sentences.items() if not (text[:1].isupper() and len(text) <= LONGEST)} == {}


def test_no_two_cases_share_a_sentence(properties: dict[str, dict[str, Any]]) -> None:
    counts = Counter(each["sentence"] for each in properties.values())
    assert [sentence for sentence, count in counts.items() if count > 1] == []


def test_exactly_the_tests_that_confirm_a_defect_say_so(properties: dict[str, dict[str, Any]]) -> None:
    marked = {test for test, each in properties.items() if "confirms_defect" in each}
    assert marked
    assert marked == {test for test, each in properties.items() if each["sentence"].startswith(DEFECT)}
