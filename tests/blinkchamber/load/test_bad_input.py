"""Bad input to `chaosblink load` gives one line and exit code 2, before it looks for a platform."""

from __future__ import annotations

import socket

import pytest
from click.testing import CliRunner

from blinkchamber.load import own_locust
from chaosblink.cli import main
from chaosblink.platforms import PlatformError


@pytest.mark.parametrize(
    ("options", "line"),
    [
        (["--mix", "nonsense"], "no mix 'nonsense'; there are logins, everyday"),
        (["--find-knee", "--users", "9"], "--find-knee chooses Locust's options itself; leave out --users 9"),
        (["--workers", "2"], "--workers needs a cluster: --target kind, or --context NAME"),
        (["--target", "kind", "--workers", "two"], "--workers two: numbers of pods, as in 1,2,4"),
    ],
)
def test_bad_input_is_one_line_and_exit_2(options: list[str], line: str) -> None:
    ended = CliRunner().invoke(main, ["load", *options])
    assert (ended.exit_code, ended.output.strip()) == (2, f"chaosblink: {line}")


@pytest.mark.parametrize(
    ("options", "way_out"),
    [
        (["--web-host", "127.0.0.1", "--web-port", "{}"], "--web-port"),
        (["--web-host", "127.0.0.1", "-P{}"], "--web-port"),
        (["--headless", "--master", "--master-bind-host=127.0.0.1", "--master-bind-port={}"], "--master-bind-port"),
    ],
)
def test_a_port_in_use_is_named_with_the_next_step(options: list[str], way_out: str) -> None:
    with socket.create_server(("127.0.0.1", 0)) as other:
        port = other.getsockname()[1]
        with pytest.raises(PlatformError, match=f"port {port} is taken .* choose another with {way_out}"):
            own_locust.check_ports([option.format(port) for option in options])
        own_locust.check_ports(["--headless", "--web-port", str(port)])
    own_locust.check_ports([option.format(port) for option in options])


def test_a_port_that_does_not_exist() -> None:
    with pytest.raises(PlatformError, match=r"port 99999 .*--web-port"):
        own_locust.check_ports(["--web-port", "99999"])
