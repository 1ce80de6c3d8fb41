"""The track record's bad configurations still fit the chart; only the nightly runs them."""

import ast

from blinkchamber.locations import CHART
from chaosblink.system.locations import ROOT


def test_every_text_that_an_entry_replaces_is_in_the_chart():
    replaced = [
        [ast.literal_eval(argument) for argument in node.args[:2]]
        for module in (ROOT / "selftest/track_record").glob("test_*.py")
        for node in ast.walk(ast.parse(module.read_text()))
        if isinstance(node, ast.Call) and ast.unparse(node.func) == "trial.misconfigure"
    ]
    assert replaced
    assert [(file, text) for file, text in replaced if text not in (CHART / "files" / file).read_text()] == []
