"""A run that watches a user's command, and the messages that it gets."""

import json

from chaosblink.maintenance import mailbox

RUN = """
import signal, sys
from pathlib import Path
from chaosblink.maintenance.command import MaintenanceCommand
from chaosblink.system import environment
from chaosblink.waiting import until

signal.signal(signal.SIGINT, signal.default_int_handler)
environment.drop_foreign_variables()
beside = MaintenanceCommand(["sh", "-c", sys.argv[1]], Path())
with beside.when_ready(lambda text: Path("said").write_text(text)):
    Path("ready").touch()
    until(lambda: beside.failure is not None or Path("fail").exists(), 60, "the command ends")
    assert beside.failure is not None
"""


def sent(folder, key):
    return [each[key] for each in map(json.loads, (folder / mailbox.MESSAGES).read_text().splitlines()) if key in each]
