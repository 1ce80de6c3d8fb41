"""Every output counts the writes that were not looked for beside those of which none was lost."""

from __future__ import annotations

import json
import re
from pathlib import Path
from xml.etree import ElementTree

from chaosblink.history import read_operations
from chaosblink.recording.files import STOCK_WRITES
from chaosblink.report.overview import summary
from tests.support.signoff.runs import EXPERIMENT, _quick_reports, call  # noqa: F401
from tests.support.synthetic_run import build


def test_writes_without_an_id_are_counted_in_every_output(tmp_path: Path) -> None:
    run = build(tmp_path / "run", [EXPERIMENT], 1)
    acknowledged = [op for op in read_operations(run / EXPERIMENT / "round-01" / STOCK_WRITES) if op.outcome == "ok"]
    count, in_vault = len(acknowledged), sum(op.path.startswith("vault/") for op in acknowledged)
    for text in (call(0, "report", run), *((run / name).read_text() for name in ("index.html", "summary.md"))):
        assert re.search(rf"none(; |</strong> <small>|<br><sub>){count:,} not checked", text)
    assert summary.read_summary(run).faults[0].data.figures["not_looked_for"] == count
    said = [each.text or "" for each in ElementTree.parse(run / "junit.xml").iter("system-out")]
    assert any(f"were not looked for ({in_vault} in all)" in each for each in said)
    facts = [fact for each in json.loads((run / "verdicts.json").read_text()) for fact in each["facts"]]
    assert sum(fact.get("count", 0) for fact in facts if fact["what"] == "weaker_evidence") == count
