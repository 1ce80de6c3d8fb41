"""Members and modules that earlier releases offered still do their work, and warn."""

import importlib
import json
import subprocess
import sys
from types import SimpleNamespace

import click
import pytest
from click.testing import CliRunner

from blinkchamber._retired_members import MEMBERS
from chaosblink import cli, components
from chaosblink.cli.help_page import ByTask
from chaosblink.components.server import Answer, Server
from chaosblink.instances import Instance, PlatformError
from chaosblink.platforms import Target
from chaosblink.platforms.kubernetes.target import KubernetesTarget
from chaosblink.platforms.method_settings import Description
from chaosblink.platforms.platform_file import Parts
from chaosblink.report.chart_round import Window
from chaosblink.report.figures import RoundFigures
from chaosblink.runs import experiment, file_choice, for_platform, from_job, plan
from chaosblink.runs.streams import Streams

pytestmark = pytest.mark.old_names


def old(name):
    module, _, last = f"chaosblink.{name}".rpartition(".")
    return getattr(importlib.import_module(module), last)


def retired(name):
    return pytest.warns(DeprecationWarning, match=f"{name} is retired")


def test_no_retired_member_hides_one_of_today():
    paths = [
        (module if module.startswith("blinkchamber") else f"chaosblink.{module}", path)
        for module, members in MEMBERS.items()
        for path in members
    ]
    program = f"""
import importlib
for module, path in {paths}:
    module, (owner, _, name) = importlib.import_module(module), path.rpartition(".")
    if name in dir(getattr(module, owner) if owner else module):
        print(path)
"""
    variables = {"CHAOSBLINK_OLD_NAMES": "off"}
    done = subprocess.run([sys.executable, "-c", program], env=variables, capture_output=True, text=True)
    assert done.stdout.split() == ["Streams.until_ready"], done.stderr


def test_a_command_that_is_added_by_task_runs_and_is_on_the_help_page():
    group = ByTask("x", tasks=cli.TASKS)
    with retired("add_by_task"):
        group.add_by_task([click.Command("greet", callback=lambda: click.echo("hello"), help="Say hello.")])
    assert CliRunner().invoke(group, ["greet"]).output == "hello\n"
    assert "Say hello." in CliRunner().invoke(group, ["--help"]).output


class Pair(Server):
    name, leading, working = "pair", "leader", ("leader", "follower")

    def answer(self, _instance):
        return Answer("leader")


def test_a_foreign_component_is_checked_as_its_kind():
    class Mine(old("components.foreign.Foreign")):
        pass

    servers = [Instance(f"pair-{n}", "pair", n, "127.0.0.1", 1, "") for n in (0, 1)]
    component = Mine(SimpleNamespace(instances=lambda _: servers), Pair)
    assert (component.name, component.answer(servers[0]).role) == ("pair", "leader")
    assert (component.healthy(servers[0]), component.redundant().ok) == (True, False)
    assert component.troubles() == ["2 servers lead: pair-0, pair-1"]


def test_a_server_has_no_further_variables_and_a_target_keeps_its_settings():
    with retired("variables"):
        assert components.KNOWN["redis"].variables(None, None) == {}
    target = Target()
    with retired("settings"):
        assert target.settings == {}
    target.settings = {"a": 1}
    assert target.settings == {"a": 1}


def test_any_target_in_a_cluster_asks_for_a_token():
    target = object.__new__(type("Mine", (KubernetesTarget,), {}))
    target.api = SimpleNamespace(ask=lambda _what, path, *_: {"status": {"token": path}})
    with retired("account_token"):
        assert target.account_token("space", "robot").endswith("/space/serviceaccounts/robot/token")
    with pytest.raises(PlatformError, match="no driver"):
        target.host()


def test_a_window_draws_with_altair():
    window = Window(0, -2.0, 9.0, 4.0)
    with retired("axis"):
        assert window.axis(1040).to_dict()["scale"]["domain"] == [-2.0, 9.0]
    assert window.over(height=50).to_dict(validate=False)["data"]["values"] == [{"at": 0.0, "until": 4.0}]


def test_without_altair_a_drawing_names_the_extra(monkeypatch):
    monkeypatch.setitem(sys.modules, "altair", None)
    monkeypatch.delitem(sys.modules, "blinkchamber.load.svg", raising=False)
    svg = importlib.import_module("blinkchamber.load.svg")
    for draw in (lambda: svg.lines({}, None), lambda: Window(0, -2.0, 9.0, 4.0).over(height=50)):
        with pytest.raises(ModuleNotFoundError, match=r"pip install '\.\[altair\]'"):
            draw()


def test_streams_are_told_of_a_round_and_its_fault(tmp_path):
    streams = Streams(Target(), tmp_path, experiment.find("edge-kill"))
    with retired("round_begins"):
        streams.round_begins()
    streams.hit()
    assert 0 < streams._calm_since < streams.watch._begun
    assert streams.watch() == []


def test_subjects_lead_to_the_promises_of_a_platform_file():
    parts = Parts({"vault": {"namespace": "space", "selector": "app=vault", "back_within": "7s"}})
    description = Description(parts.content)
    chosen = for_platform.experiments(description, ["vault"])["vault-leader-kill"]
    (subject,) = old("runs.subjects.of")(chosen, parts)
    assert (subject.experiment, subject.bounds["back_within"]) == ("vault-leader-kill", 7000)
    promises = old("judgement.anywhere.promised")([subject], {"vault": 3})
    assert promises == for_platform.promised([chosen], description, {"vault": 3})
    assert 7000 in [promise.bound for promise in promises]
    with pytest.raises(PlatformError, match="make it with"):
        old("judgement.anywhere.promised")([old("judgement.anywhere.Subject")("mine", (), {}, {})], {})


def test_an_experiments_facts_are_found_by_its_name():
    with retired("component"):
        assert plan.component("vault-leader-kill") == "vault"
    assert (plan.takes_a_node("node-kill"), plan.needs_cluster("edge-kill")) == (True, False)


def test_a_run_is_read_as_a_recording(earlier_run):
    (earlier_run / "verdicts.json").unlink()
    run = old("report.recording.load")(earlier_run)
    assert len(run.verdicts) == len(json.loads((earlier_run / "verdicts.json").read_text()))
    recorded = next(each for each in run.experiments if each.rounds)
    first, figures = old("report.experiment_view.measure")(recorded)[0]
    assert (first.experiment, first.name, first.ended_early) == (recorded.name, figures.name, "")
    assert first.victims
    assert first.t0 < first.healed
    path = first.operations[0].path
    assert (first.on(path)[0], first.path_settings(path)) == (first.operations[0], first.details["paths"][path])


def test_the_earlier_ways_to_ask_for_a_refusal_still_answer():
    delay, jump = map(experiment.find, ("redis-master-delay", "vault-leader-clock-jump"))
    with retired("refused_by"):
        assert "needs a local" in experiment.find("storm").refused_by(SimpleNamespace(kind="kubernetes"))
    with retired("refused"):
        assert from_job.refused(jump) == "clock-jump needs a platform that BlinkChaos has deployed"
    with pytest.warns(DeprecationWarning, match="runs.refusals.lacking"):
        assert file_choice.lacking(delay, Parts({})) == "the platform file describes no redis"


def test_the_figures_of_a_round_take_their_arguments_in_the_released_order():
    figures = RoundFigures(*range(24))
    assert (figures.hits, figures.kinds_of_writes, figures.course, figures.libraries) == (13, 14, 18, 23)
