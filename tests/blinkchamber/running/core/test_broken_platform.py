"""The conformance suites see what is broken on a real platform."""

from __future__ import annotations

from collections.abc import Iterator

import pytest

from tests.support.running.commands import Cli, verdicts

BROKEN = {
    "sentinel-2": ("sentinel", "sentinels-know-each-other"),
    "pgpool-1": ("pgpool", "every-pgpool-sees-every-server"),
}
"""An instance that is stopped, and the suite and promise that must object."""


@pytest.fixture(scope="module")
def of_a_broken_platform(cli: Cli, platform: str) -> Iterator[dict[str, str]]:
    """Verdicts of the suites of three instances that were down at once; the platform is restored at the end."""
    try:
        for instance in BROKEN:
            cli("stop", "--name", platform, instance)
        suites = [option for suite, _ in BROKEN.values() for option in ("--suite", suite)]
        done = cli("conformance", "--name", platform, *suites)
        assert done.returncode == 1, done.stdout[-2000:]
        yield verdicts(done.stdout)
    finally:
        for instance in BROKEN:
            cli("start", "--name", platform, instance)
        whole = cli("status", "--name", platform, "--within", "90")
        assert whole.returncode == 0, whole.stdout


@pytest.mark.parametrize("instance", BROKEN)
@pytest.mark.long
def test_an_instance_that_is_down_is_detected(of_a_broken_platform: dict[str, str], instance: str) -> None:
    suite, promise = BROKEN[instance]
    assert of_a_broken_platform[f"{suite}/{promise}"] == "fail"
