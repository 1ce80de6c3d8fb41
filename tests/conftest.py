"""The tests' own processes print plain text, whatever a CI job sets for all its steps, and collect garbage rarely."""

import gc
import os

from chaosblink.environment import ENCODING

for name in ("CLICOLOR_FORCE", "FORCE_COLOR", "NO_COLOR", "TTY_COMPATIBLE", "TTY_INTERACTIVE", ENCODING):
    os.environ.pop(name, None)

gc.set_threshold(50_000)  # a recorded round is tens of thousands of objects without a cycle


def pytest_collection_finish():
    gc.freeze()  # modules and collected tests stay to the end, so the collector need not visit them again
