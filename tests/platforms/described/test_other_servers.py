"""Pods that are no store, groups of them, and the experiments that take any pod of a file away."""

import json
import re

import pytest
import yaml
from chaoslib.experiment import ensure_experiment_is_valid

from chaosblink import components
from chaosblink.experiments import file_choice, file_promises, server_groups, single_points
from chaosblink.experiments.methods import FileSettings
from chaosblink.experiments.options import Options
from chaosblink.instances import PlatformError
from chaosblink.platforms import selectors
from chaosblink.platforms.file import platform_file
from chaosblink.platforms.kubernetes import described, file_objects, job
from chaosblink.platforms.kubernetes.api import api_for_context
from chaosblink.runs import taking_away
from chaosblink.system.text_files import FileError
from tests.support.described.shop import box
from tests.support.kubernetes.fake_api import CONTEXT

FILE = {
    "redis": {"namespace": "shop", "selector": "app=cache", "back_within": "80s", "may_lose": "2s"},
    "sentinel": {"namespace": "shop", "selector": "app=cache"},
    "servers": {"proxy": {"namespace": "shop", "selector": "app=proxy"}},
    "groups": {"zone-a": ["node-0"], "front": ["proxy", "cache-2"]},
    "paths": {"cart": {"url": "http://proxy.shop/"}},
}


@pytest.fixture
def opened(shop, monkeypatch):
    """Return a function that opens the platform of a file, for the test and for the actions."""
    for number in range(3):
        boxes = box("redis", 6379), box("sentinel", 26379)
        shop.pod(f"cache-{number}", "StatefulSet cache", {"app": "cache"}, *boxes, node=f"node-{number}")
    shop.pod("proxy-7d.x", "Deployment proxy", {"app": "proxy"}, box("haproxy", 80), node="node-0")
    for pod in shop.pods:
        pod["metadata"]["uid"] = pod["metadata"]["name"]
        state = {"state": {"running": {"startedAt": "2026-01-01T00:00:00Z"}}, "containerID": "containerd://1"}
        pod["status"]["containerStatuses"] = [{"name": each["name"], **state} for each in pod["spec"]["containers"]]

    def open_file(**more):
        shop.file.write_text(yaml.safe_dump(FILE | more))
        target = described.DescribedTarget(
            api_for_context(CONTEXT), "shop", platform_file.read(shop.file), shop.file.parent
        )
        monkeypatch.setattr(taking_away, "open_target", lambda: target)
        return target

    return open_file


def chosen(target, *names, **options):
    return single_points.resolve_placeholders(
        file_choice.choose_experiments(target.parts, Options(names, **options)), target
    )


def promised(target, name):
    found = file_promises.promises_for(chosen(target, name), FileSettings(target.parts.content), {"redis": 3})
    return {each.id.partition("-after-")[0]: each for each in found}


def hit(target, name, monkeypatch):
    """Carry out an experiment's action up to the agents, and return the pods and containers of each fault."""
    faults = []

    def inject(_fault, selector, _ttl, **_):
        pods = map(target.pod_reference, selectors.resolve(target, selector))
        faults.append(sorted(f"{pod['name']}/{pod['container']}" for pod in pods))

    monkeypatch.setattr(taking_away, "inject_fault", inject)
    [experiment] = chosen(target, name)
    taking_away.take_away(**experiment.content["method"][0]["provider"]["arguments"])
    return sorted(faults)


def test_each_pod_gets_an_experiment_that_can_be_repeated_by_its_name(opened):
    target = opened()
    every = chosen(target, "each-server-kill")
    assert [each.name for each in every] == [
        f"server-{pod}-kill" for pod in ("cache-0", "cache-1", "cache-2", "proxy-7d-x")
    ]
    for each in every:
        ensure_experiment_is_valid(each.content)
        assert chosen(target, each.command_line_name) == [each]
        assert (each.rounds, each.faults, each.file.suffix) == (1, {"kill"}, "")
    with pytest.raises(PlatformError, match=r"names no server of the platform file, did you mean server-cache-\d-kill"):
        chosen(target, "server-cache-3-kill")


def test_the_default_run_touches_none_and_all_leaves_out_what_takes_longest(opened):
    target = opened()
    assert "servers" not in {each.component for each in chosen(target)}
    assert {each.name for each in chosen(target, everything=True) if each.component == "servers"} == {
        *(f"{name}-{way}" for name in ("proxy", "zone-a", "front") for way in ("kill", "freeze")),
        "proxy-isolate",
    }


def test_a_fault_hits_exactly_what_the_file_names(opened, monkeypatch):
    target = opened()
    assert hit(target, "proxy-isolate", monkeypatch) == [["proxy-7d.x/haproxy"]]
    assert hit(target, "server-cache-1-power-off", monkeypatch) == [["cache-1/redis"], ["cache-1/sentinel"]]
    assert hit(target, "server-cache-1-freeze", monkeypatch) == [["cache-1/redis"], ["cache-1/sentinel"]]
    assert hit(target, "front-kill", monkeypatch) == [["cache-2/redis"], ["cache-2/sentinel", "proxy-7d.x/haproxy"]]
    on_the_node = [["cache-0/redis"], ["cache-0/sentinel", "proxy-7d.x/haproxy"]]
    assert hit(target, "zone-a-kill", monkeypatch) == on_the_node
    monkeypatch.setattr(components.SERVER_CLASSES["redis"], "role", lambda _, one: "master" * (one.name == "cache-0"))
    assert hit(target, "redis-master-node-kill", monkeypatch) == on_the_node


def test_a_pod_is_in_service_if_it_runs_and_is_ready(opened, shop):
    def troubles():
        target = opened()
        target._first_seen = {"services": {}, "copies": {"servers.proxy": 1}}
        return components.for_target(target, "servers.proxy").troubles()

    assert troubles() == []
    shop.pods[-1]["status"]["conditions"] = []
    assert troubles() == ["proxy-7d.x is not ready"]
    shop.pods[-1]["status"]["containerStatuses"][0]["state"] = {"waiting": {}}
    assert troubles() == ["proxy-7d.x is down"]


def test_the_container_is_never_guessed(opened, shop):
    shop.pods[-1]["spec"]["containers"].append(box("logs"))
    with pytest.raises(
        PlatformError, match=r"set servers\.proxy\.container to the server of proxy-7d\.x: haproxy, logs"
    ):
        file_objects.check_objects_exist(api_for_context(CONTEXT), opened().parts)


def test_the_file_reaches_the_runs_pod_unchanged(opened, shop):
    parts = opened(accepted_single_points=["proxy"]).parts
    assert job._plugin_files(parts).keys() == {"brought-0.dist-info/entry_points.txt", "brought-0.dist-info/METADATA"}
    shop.file.write_text(json.dumps(file_choice.usable_entries(parts).content))
    assert platform_file.read(shop.file) == parts


def test_every_store_and_path_is_judged_by_its_own_bound(opened):
    found = promised(opened(), "proxy-kill")
    assert found["served"].checker == "served_without"
    assert found["redis-writes-within"].arguments == {"paths": ["redis-1/persistent", "redis-1/fresh"]}
    assert (found["redis-writes-within"].bound, found["redis-loss-is-bounded"].bound) == (80_000, 2000)
    assert {"cart-within-servers", "servers-redundant-within", "fault-bites", "fault-is-gone"} < found.keys()


@pytest.mark.parametrize(
    ("accepted", "name", "may_stop"),
    [
        ("proxy", "proxy-kill", True),
        ("proxy", "server-proxy-7d-x-kill", True),
        ("proxy", "server-cache-0-kill", False),
        ("proxy", "front-kill", False),
        ("cache-0", "server-cache-0-kill", True),
        ("front", "front-kill", True),
        ("front", "proxy-kill", False),
    ],
)
def test_service_may_stop_only_while_an_accepted_server_is_away(opened, accepted, name, may_stop):
    checkers = [each.checker for each in promised(opened(accepted_single_points=[accepted]), name).values()]
    assert ("after_heal" in checkers, "outage" in checkers) == (may_stop, not may_stop)
    assert "served_without" in checkers


@pytest.mark.parametrize(("settings", "seconds"), [({}, 40), ({"back_within": "10s"}, 30), ({"hold_for": "2m"}, 120)])
def test_a_server_stays_away_until_a_delayed_effect_can_show(opened, settings, seconds):
    [experiment] = chosen(opened(experiments={"proxy-*": settings}), "proxy-kill")
    steps = {step["provider"]["func"]: step["provider"]["arguments"] for step in experiment.content["method"]}
    assert list(steps) == ["take_away", "stays_away", "clients_are_served", "still_away", "revert", "becomes_redundant"]
    assert steps["stays_away"]["seconds"] == steps["still_away"]["planned_s"] == seconds < steps["take_away"]["ttl"]


def test_a_misspelt_name_is_refused_instead_of_left_out(opened):
    target = opened(groups={"zone-a": ["node-0", "cach-1"]}, accepted_single_points=["zone-a", "prox"])
    group, accepted = server_groups.unknown_names(target)
    assert re.fullmatch(r"groups\.zone-a: the file has no entry or server cach-1, .* did you mean cache-1\?", group)
    assert re.fullmatch(r"accepted_single_points: .* did you mean proxy\?", accepted)
    with pytest.raises(PlatformError, match="cach-1"):
        chosen(target, "zone-a-kill")


@pytest.mark.parametrize(
    ("more", "said"),
    [
        ({"servers": {"proxy": "haproxy"}}, "it takes a mapping with containers, machines, processes, or a namespace"),
        ({"servers": {"proxy": {"namespace": "shop"}}}, "servers.proxy: 'selector' is a required property"),
        ({"servers": {"proxy": {"endpoint": "a:1"}}}, "there is no servers.proxy.endpoint"),
        ({"servers": {"proxy": {"containers": ["a"]}}}, "write a file for each"),
        ({"servers": {"proxy": {"containers": {"a": "b:1"}}}}, "it takes a list of names"),
        ({"servers": {"a/b": FILE["servers"]["proxy"]}}, "servers: 'a/b' must be up to 40 lower-case letters"),
        ({"servers": {"redis-master": FILE["servers"]["proxy"]}}, "other experiments begin with this name"),
        ({"groups": {"proxy": ["a"]}}, "groups.proxy: other experiments begin with this name"),
        ({"groups": {"each-server": ["a"]}}, "other experiments begin with this name"),
        ({"groups": {"port": []}}, "it takes a list of entries, servers, machines or nodes"),
        ({"groups": ["a"]}, "it takes a mapping"),
        ({"accepted_single_points": "proxy"}, "it takes a list of entries, servers or groups"),
    ],
)
def test_a_mistake_gets_one_line(opened, more, said):
    with pytest.raises(FileError, match=re.escape(said)):
        opened(**more)


@pytest.mark.usefixtures("opened")
def test_describe_proposes_the_other_workloads_as_comments(shop):
    shop.pod("dump-1", "Job dump", {"app": "dump"}, box("dump"))
    shop.three("etcd", {"app": "etcd"}, box("etcd", 2379), box("metrics"))
    assert "servers" not in shop.describe()
    text, _, proposed = shop.file.read_text().partition("# servers:")
    shop.file.write_text(f"{text}servers:{proposed.replace('# ', '')}")
    assert platform_file.read(shop.file).content["servers"] == {
        "etcd": {"namespace": "shop", "selector": "app=etcd", "container": "etcd"},
        "proxy": {"namespace": "shop", "selector": "app=proxy"},
    }


def test_servers_are_counted_in_the_order_of_their_turns(opened):
    every = single_points.with_turn_labels(chosen(opened(), "each-server-kill")[::-1])
    assert [each.turn_label for each in every] == [f"server {n} of 4" for n in range(1, 5)]


def test_a_pods_log_is_cleaned_and_one_that_cannot_be_read_says_so(opened, shop, monkeypatch):
    target = opened()
    monkeypatch.setattr(target, "services", dict)
    shop.api.objects["/api/v1/namespaces/shop/pods/cache-0/log"] = lambda query: f"{query['container'][0]} token=a\n"
    first, second, _ = target.instances("sentinel")
    assert target.log(first, target.log_end(first)) == "sentinel token=[left out]\n"
    assert "could not be read" in target.log(second)
