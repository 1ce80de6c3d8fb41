"""Fails a test that uses a name of an earlier release, unless it is marked `old_names`.

With CHAOSBLINK_OLD_NAMES=off, those names do not exist at all, and the marked tests are skipped.
"""

import os

import pytest

WARNING = r"(chaosblink|blinkchamber)\.\S+ is (now|retired):DeprecationWarning"


def pytest_configure(config: pytest.Config) -> None:
    config.addinivalue_line("markers", "old_names: tests that the names of earlier releases still work")
    config.addinivalue_line("filterwarnings", f"error:{WARNING}")


def pytest_itemcollected(item: pytest.Item) -> None:
    if item.get_closest_marker("old_names"):
        item.add_marker(pytest.mark.filterwarnings(f"ignore:{WARNING}"))
        if os.environ.get("CHAOSBLINK_OLD_NAMES") == "off":
            item.add_marker(pytest.mark.skip("the names of earlier releases are turned off"))
