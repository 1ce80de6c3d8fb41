"""Writes the hypothesis, steps and rollback into the files of the default experiments.

Run it after changing one of their methods, or their settings in platform/description.yaml.
"""

from __future__ import annotations

import re
from pathlib import Path
from typing import Any

import yaml

from chaosblink.cli.showing import REVERT_STEP
from chaosblink.experiments import methods
from chaosblink.judgement import experiment_selection
from chaosblink.system.locations import EXPERIMENTS_FOLDER

HEADING = "# The rest is written out from"
NOTE = """methods/{method}.yaml for BlinkChamber. Other platforms get their own timeouts.
# Our control does the rollback, however the run ends. For a copy to edit, use `chaosblink show {name}`.
"""


def defaults() -> list[Path]:
    """Return the files of the default experiments."""
    labels = experiment_selection.labels_in(EXPERIMENTS_FOLDER)
    return [
        file
        for name, file in experiment_selection.experiment_files(EXPERIMENTS_FOLDER).items()
        if "default" in labels[name].tags
    ]


def written_out(file: Path) -> str:
    """Return the text that the file should have."""
    head = re.sub(r", written_out: '\w+'|method: \[\]\n", "", file.read_text().partition(f"\n{HEADING}")[0])
    content = yaml.safe_load(head)
    whole = methods.with_all_steps(content) | {"rollbacks": [REVERT_STEP]}
    head = re.sub(r"(?m)^(extensions: .*)\}\]$", rf"\1, written_out: '{methods.checksum(whole)}'}}]", head)
    note = NOTE.format(method=experiment_selection.chaosblink_extension(content)["method"], name=file.stem)
    parts = [_dumped({key: whole[key]}) for key in methods.WRITTEN_OUT]
    return f"{head}\n{HEADING} {note}" + "\n".join(parts)


class _Dumper(yaml.SafeDumper):
    """Indents lists and puts arguments on one line, as in the other experiments."""

    def increase_indent(self, flow: bool = False, indentless: bool = False) -> None:  # noqa: ARG002
        super().increase_indent(flow, indentless=False)


def _dumped(part: dict[str, Any]) -> str:
    return yaml.dump(part, Dumper=_Dumper, sort_keys=False, default_flow_style=None, width=116)


if __name__ == "__main__":
    for each in defaults():
        each.write_text(written_out(each))
