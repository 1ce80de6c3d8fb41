"""An experiment that ends without a fault reports the Chaos Toolkit's errors instead of its last log lines."""

from __future__ import annotations

from chaosblink.system.child_process import errors_in_log

LOG = """[2026-12-18 01:31:30 INFO] Action: freeze the node under the PostgreSQL primary
[2026-12-18 01:31:40 ERROR]   => failed: node-pause: unable to freeze
[2026-12-18 01:32:32 INFO] Let's rollback...
"""


def test_only_errors_are_reported() -> None:
    assert errors_in_log(LOG) == "=> failed: node-pause: unable to freeze"


def test_without_errors_the_end_of_the_log_is_reported() -> None:
    assert errors_in_log("one\ntwo\nthree\nfour\nfive\nsix\n") == "two three four five six"
