"""The stores' pods answer an HTTP probe with the result of their health.sh."""

import os
import signal
import socket
import subprocess

import httpx
import pytest

from blinkchamber.locations import CHART
from chaosblink.waiting import until
from tests.support.chart.objects import container, of_kind, pod_templates
from tests.support.chart.ports import reserved_port


@pytest.fixture
def port():
    with reserved_port() as reserved:
        yield reserved


@pytest.fixture
def pod(tmp_path, port):
    """Yield the port; the server is `sleep`, and is healthy while the file `well` exists."""
    (tmp_path / "health.sh").write_text('#!/bin/sh\ntest -e "$FILES/well"\n')
    (tmp_path / "health.sh").chmod(0o755)
    variables = {"FILES": str(tmp_path), "PATH": os.environ["PATH"]}
    command = [CHART / "files/readiness/serve.pl", str(port), "sleep", "60"]
    with subprocess.Popen(command, env=variables, start_new_session=True) as main:
        try:
            until(lambda: os.readlink(f"/proc/{main.pid}/exe").endswith("sleep"), 10, "the server is the main process")  # noqa: PTH115
            yield port
        finally:
            os.killpg(main.pid, signal.SIGKILL)


def status(port):
    return httpx.get(f"http://127.0.0.1:{port}/ready", trust_env=False).status_code


def test_each_answer_is_that_of_the_check(pod, tmp_path):
    assert status(pod) == 503
    (tmp_path / "well").touch()
    assert status(pod) == 200
    (tmp_path / "well").unlink()
    assert status(pod) == 503


def test_clients_that_are_silent_or_leave_do_not_stop_it(pod):
    with socket.create_connection(("127.0.0.1", pod)), socket.create_connection(("127.0.0.1", pod)) as leaves:
        leaves.sendall(b"GET / HTTP/1.0\r\n\r\n")
        leaves.close()
        assert status(pod) == 503


def test_no_store_needs_an_exec_probe(objects):
    files = {each["metadata"]["name"]: each.get("data", {}) for each in of_kind(objects, "ConfigMap")}
    for name in ("postgresql-ha-postgresql", "postgresql-ha-pgpool", "redis-master", "redis-replica", "redis-sentinel"):
        server = container(pod_templates(objects)[name])
        assert server["command"] == [
            "/files/serve.pl",
            str(server["readinessProbe"]["httpGet"]["port"]),
            "/files/start.sh",
        ]
        assert {"serve.pl", "health.sh"} <= set(files[f"{server['name']}-files"])
