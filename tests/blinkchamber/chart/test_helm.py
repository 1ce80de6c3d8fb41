"""How the program `helm` is found and called, and that values are read without it as it reads them."""

import json
import os

import pytest

from blinkchamber import helm
from blinkchamber.chart.helm_syntax import parse_file, parse_set
from chaosblink.conformance.charts.reading import read_chart
from chaosblink.conformance.charts.renderer import Chart
from chaosblink.instances import PlatformError
from chaosblink.system.locations import PLATFORM_FOLDER
from chaosblink.waiting import until

SETS = r"a.b=1,c[1]=x,c[2].d=-5,e={y,2,null},f=,g=007,h=1.5,i=TRUE,j\.k=l\,m=n,o[0][1]=p,q=99999999999999999999,r={}"
FILE = "a: [y, N, 'y', Off, 010, 08, 0o17, 0x1F, 1e3, 1.10, 3.0, 12:30, 1_000, 2024-01-02]\nb: {<<: {c: 1}, 2: d}\n"


@pytest.mark.usefixtures("has_helm")
def test_values_are_read_as_helm_itself_reads_them(tmp_path):
    (tmp_path / "templates").mkdir()
    (tmp_path / "Chart.yaml").write_text("{apiVersion: v2, name: echo, version: 1.0.0}")
    (tmp_path / "templates/values.yaml").write_text("{{ toJson (dict `values` .Values) }}")
    (tmp_path / "mine.yaml").write_text(FILE)

    def by_helm(*options):
        return json.loads(helm.run("template", tmp_path, *options).split("\n", 2)[2])["values"]

    assert parse_set(SETS) == by_helm("--set", SETS)
    assert parse_set(SETS, as_text=True) == by_helm("--set-string", SETS)
    assert parse_file(FILE) == by_helm("--values", tmp_path / "mine.yaml")


@pytest.mark.parametrize("expression", ["a", "a=1,b", "=1", "a={b", "a[x]=1", "a[99999999]=1", "a=1,a.b=2", "a..b=1"])
def test_a_malformed_expression_is_refused(expression):
    with pytest.raises(ValueError, match=r"key|list|index"):
        parse_set(expression)


@pytest.fixture
def stand_in(tmp_path, monkeypatch):
    """Return a function that writes a `helm` of some version into PATH's only folder, or into kind's cache."""
    monkeypatch.setenv("PATH", str(tmp_path / "path"))
    monkeypatch.setenv("CHAOSBLINK_CACHE", str(tmp_path))

    def write(folder, version, script=""):
        (tmp_path / folder).mkdir(exist_ok=True)
        program = tmp_path / folder / "helm"
        program.write_text(f'#!/bin/sh\n[ "$1" = version ] && echo v{version} && exit\n{script}\n')
        program.chmod(0o755)
        helm.helm_path.cache_clear()
        return str(program)

    yield write
    helm.helm_path.cache_clear()


def test_the_users_own_helm_comes_first_unless_it_is_too_old(stand_in):
    stand_in("path", "3.19.0")
    with pytest.raises(PlatformError, match=r"missing program: helm 4 or later; .*kind/helm\.sh"):
        helm.helm_path()
    assert stand_in("bin", "4.2.0") == helm.helm_path()
    assert stand_in("path", "4.0.1") == helm.helm_path()


def test_values_stay_out_of_the_process_list_and_no_variable_redirects_helm(stand_in, monkeypatch):
    monkeypatch.setenv("HELM_KUBEAPISERVER", "https://another.test")
    stand_in("path", "4.2.0", 'echo "$* $HELM_KUBEAPISERVER"; cat')
    assert helm.run("install", values={"key": "secret"}) == 'install --values=- \n{"key": "secret"}'


def test_an_unreachable_cluster_is_not_taken_for_one_without_the_release(stand_in):
    client = helm.Helm("context", "namespace", "name")
    stand_in("path", "4.2.0", "echo 'Error: release: not found' >&2; exit 1")
    assert client.status() == ""
    stand_in("path", "4.2.0", r"printf 'a warning\nError: cluster\n  unreachable\n' >&2; exit 1")
    with pytest.raises(helm.HelmError, match=r"^cluster unreachable$"):
        client.status()


def test_ctrl_c_ends_an_installation_and_waits_for_helm(stand_in, tmp_path):
    def interrupt():
        until((tmp_path / "pid").read_text, 20, "Helm has started")
        raise KeyboardInterrupt

    stand_in("path", "4.2.0", f"echo $$ >'{tmp_path}/pid'; exec sleep 600")
    with pytest.raises(KeyboardInterrupt):
        helm.run("install", meanwhile=interrupt)
    with pytest.raises(ProcessLookupError):
        os.kill(int((tmp_path / "pid").read_text()), 0)


@pytest.mark.usefixtures("has_helm")
def test_reading_our_own_chart_finds_no_obstacle() -> None:
    found = read_chart(Chart(str(PLATFORM_FOLDER / "chart"), release="blinkchamber", namespace="blinkchamber"))
    assert {each.rule: each.why for each in found.results if each.status in ("fail", "unknown")} == {}
    assert "StatefulSet vault" in found.servers
