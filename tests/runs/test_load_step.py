"""A step of a search for a load counts only the requests of its measured time."""

import sys

import pytest

from chaosblink.instances import PlatformError
from chaosblink.runs import load_step
from chaosblink.system.child_process import ChildProcess

LOCUST = """
import json, sys, time
with open(sys.argv[1], "w", buffering=1) as log:
    print(json.dumps({"end": time.monotonic_ns(), "step": "early"}), file=log)
    print(json.dumps({"end": time.monotonic_ns() + 10**12, "step": "late"}), file=log)
    while sys.argv[2] == "goes on":
        print(json.dumps({"end": time.monotonic_ns(), "step": "token"}), file=log)
        time.sleep(0.01)
"""


def measured(folder, how: str) -> load_step.Measurement:
    requests = folder / "requests.jsonl"
    with ChildProcess("locust", [sys.executable, "-c", LOCUST, str(requests), how], folder / "log") as locust:
        load_step.wait_for_first_request(locust, requests, 60, "Locust gets an answer")
        return load_step.measure(locust, requests, 0.1 if how == "goes on" else 60, 1)


def test_only_the_requests_that_end_in_the_measured_time_count(tmp_path):
    step = measured(tmp_path, "goes on")
    assert {each["step"] for each in step.requests} == {"token"}
    assert step.seconds >= 1
    assert 0 <= step.generator_cores < 1


def test_a_generator_that_ends_early_is_no_measurement(tmp_path):
    with pytest.raises(PlatformError, match="locust exited unexpectedly"):
        measured(tmp_path, "ends")
