"""Which parts of a platform fit a machine, and what a container's limits leave of one."""

from __future__ import annotations

import json
import math
import os
from pathlib import Path
from types import SimpleNamespace

import pytest
from click.testing import CliRunner

from blinkchamber.chart import capacity, machine_resources
from blinkchamber.chart.capacity import OPTIONAL_PARTS
from blinkchamber.chart.machine_resources import MachineResources
from blinkchamber.cli import deploy
from blinkchamber.cluster import release, release_values
from blinkchamber.lifecycle import platform_life
from blinkchamber.local.layout import load_values
from chaosblink.history import MACHINE_EVENT, Event
from chaosblink.judgement.checkers.machine import REFERENCE_US
from chaosblink.platforms import PlatformError

GIB = 2**30


def parts(target: str, cores: float, memory_gib: float) -> list[str]:
    """Return those that fit."""
    chosen = capacity.values_for_fitting_parts(target, MachineResources(cores, memory_gib))
    return [part for part in OPTIONAL_PARTS if chosen[part]["enabled"]]


@pytest.mark.parametrize(
    ("target", "cores", "memory_gib", "fit"),
    [
        ("local", 2, 24, list(OPTIONAL_PARTS)),
        ("local", 2, 2, list(OPTIONAL_PARTS)),
        ("local", 2, 1.75, ["monitoring", "backup"]),
        ("local", 1, 24, []),
        ("local", 1.5, 24, ["monitoring"]),
        ("kind", 2, 24, []),
        ("kind", 8, 31.2, list(OPTIONAL_PARTS)),
        ("kind", 8, 6.9, ["monitoring"]),
        ("kind", 8, 4, []),
    ],
)
def test_parts_that_fit_are_deployed(target: str, cores: float, memory_gib: float, fit: list[str]) -> None:
    assert parts(target, cores, memory_gib) == fit


@pytest.mark.parametrize(("cores", "fit"), [(2, []), (2.3, ["monitoring", "backup"]), (4, list(OPTIONAL_PARTS))])
def test_zitadel_itself_leaves_less_room_for_parts(cores: float, fit: list[str]) -> None:
    chosen = capacity.values_for_fitting_parts("local", MachineResources(cores, 24), real_zitadel=True)
    assert [part for part in OPTIONAL_PARTS if chosen[part]["enabled"]] == fit


def test_with_zitadel_itself_the_reason_for_a_missing_part_has_its_size() -> None:
    values = load_values(
        (
            json.dumps(capacity.values_for_fitting_parts("local", MachineResources(2, 24), True)),
            "zitadel.program=release",
        )
    )
    assert "without monitoring, backup, mail, storage;" in capacity.describe_fit(
        "local", MachineResources(2, 24), values
    )
    assert capacity.why_absent("prometheus", "local", values).endswith("(monitoring needs 2.2 cores)")


def test_one_line_names_what_is_left_out_and_how_to_enable_it() -> None:
    small = MachineResources(2, 1.75)
    chosen = capacity.values_for_fitting_parts("local", small)
    assert capacity.describe_fit("local", small, chosen) == (
        "2 cores and 2 GiB of memory: without mail, storage; --set mail.enabled=true,storage.enabled=true adds them"
    )
    assert "without storage;" in capacity.describe_fit("local", small, chosen | {"mail": {"enabled": True}})
    large = MachineResources(8, 32)
    without = capacity.values_for_fitting_parts("local", large) | {"mail": {"enabled": False}}
    assert capacity.describe_fit("local", large, without) == "8 cores and 32 GiB of memory: room for every part"


@pytest.mark.parametrize(
    ("component", "part", "cores"),
    [("prometheus", "monitoring", 3.2), ("dovecot", "mail", 3.4), ("videoapp", "storage", 3.5)],
)
def test_a_missing_server_names_the_cores_on_which_it_fits(component: str, part: str, cores: float) -> None:
    values = load_values((json.dumps(capacity.values_for_fitting_parts("kind", MachineResources(2, 24))),))
    assert capacity.why_absent(component, "kind", values) == f"{component} is not deployed ({part} needs {cores} cores)"
    assert part in parts("kind", cores, 24)


def test_more_cores_are_not_offered_where_they_would_not_help() -> None:
    values = load_values(("storage.enabled=false",))
    assert capacity.why_absent("volume", "kind", values) == "volume needs a local platform"
    assert capacity.why_absent("dovecot", "local", values) == "dovecot is not deployed"
    assert capacity.why_absent("videoapp", "kubernetes", values) == "videoapp is not deployed"
    assert capacity.why_absent("redis", "kind", {}) == "redis is not deployed"


def test_an_explicit_setting_wins(monkeypatch: pytest.MonkeyPatch) -> None:
    by_size = json.dumps(capacity.values_for_fitting_parts("local", MachineResources(1, 1)))
    values = load_values((by_size, "mail.enabled=true"))
    assert [part for part in OPTIONAL_PARTS if values[part]["enabled"]] == ["mail"]
    monkeypatch.setattr(release_values, "this_machine", lambda: MachineResources(8, 32))
    chosen = release_values.values_for_release("kind-x", ("mail.enabled=false",), None)
    assert [part for part in OPTIONAL_PARTS if chosen[part]["enabled"]] == ["monitoring", "backup", "storage"]
    assert release_values.values_for_release("a-company", (), None) == {}


def machine(root: Path, groups: str, files: dict[str, str]) -> MachineResources:
    """Return the capacity found with these cgroup files in /proc and /sys."""
    for name, text in {"proc/self/cgroup": groups, **{f"sys/fs/cgroup/{k}": v for k, v in files.items()}}.items():
        (root / name).parent.mkdir(parents=True, exist_ok=True)
        (root / name).write_text(text)
    return machine_resources.this_machine(root)


def test_a_containers_limits_count_and_not_the_hosts(tmp_path: Path) -> None:
    found = machine(
        tmp_path,
        "0::/\n",
        {
            "cpu.max": "50000 100000\n",
            "memory.max": f"{GIB}\n",
            "memory.current": f"{GIB // 2}\n",
            "memory.stat": f"anon 1\ninactive_file {GIB // 4}\n",
            "pids.max": "300\n",
            "pids.current": "20\n",
        },
    )
    assert found == MachineResources(0.5, 1, 0.75, 280)


def test_the_limits_of_a_cgroup_v1_container_count(tmp_path: Path) -> None:
    """Its groups are named as on the host, and only their own folders can be seen."""
    found = machine(
        tmp_path,
        "5:pids:/docker/abc\n4:memory:/docker/abc\n1:cpu,cpuacct:/docker/abc\n0::/docker/abc\n",
        {
            "cpu/cpu.cfs_quota_us": "100000\n",
            "cpu/cpu.cfs_period_us": "100000\n",
            "memory/memory.limit_in_bytes": f"{GIB}\n",
            "memory/memory.usage_in_bytes": "0\n",
            "pids/pids.max": "100\n",
        },
    )
    assert found == MachineResources(1, 1, 1, 100)


def test_the_tightest_nested_limit_counts_and_unlimited_groups_are_ignored(tmp_path: Path) -> None:
    files = {"a/pids.max": "500\n", "a/pids.current": "100\n", "a/b/pids.max": "max\n", "a/b/memory.max": "max\n"}
    found = machine(tmp_path, "0::/a/b\n", files | {"a/b/cpu.max": "max 100000\n"})
    assert found.processes == 400
    assert found.memory_gib > 1
    unlimited = machine(tmp_path / "none", "0::/\n", {"cpu.max": "max 100000\n"}).processes
    assert unlimited == math.inf if os.geteuid() == 0 else unlimited > 500  # other users have a ulimit


@pytest.mark.parametrize(
    ("machine", "why"),
    [
        (MachineResources(2, 1), "needs 1.25 GiB of memory, and 1.00 are allowed here: .*--memory"),
        (MachineResources(2, 8, processes=300), r"needs 800 processes .* 300 more .*ulimit -u\)$"),
        (MachineResources(2, 8, processes=512), "or use --set monitoring.enabled=false,"),
    ],
)
def test_up_refuses_limits_that_would_kill_its_servers(
    machine: MachineResources, why: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(machine_resources, "this_machine", lambda: machine)
    monkeypatch.setattr(machine_resources, "measure_slowness", lambda: 1.0)  # a slow machine gets fewer parts
    monkeypatch.setattr(platform_life.local, "up", lambda *_: pytest.fail("it was brought up"))
    with pytest.raises(PlatformError, match=why):
        platform_life.bring_up("small", (), "auto", print)


@pytest.mark.parametrize(("memory_gib", "fit"), [(24, list(OPTIONAL_PARTS)), (6.9, ["monitoring"])])
def test_without_load_only_the_memory_limits_the_parts(memory_gib: float, fit: list[str]) -> None:
    chosen = capacity.values_for_parts_fitting_memory("kind", MachineResources(2, memory_gib))
    assert [part for part in OPTIONAL_PARTS if chosen[part]["enabled"]] == fit


@pytest.mark.parametrize(
    ("cores", "options", "removed"),
    [
        (2, [], list(OPTIONAL_PARTS)),
        (2, ["--set", "mail.enabled=true"], ["monitoring", "backup", "storage"]),
        (4, [], []),
    ],
)
def test_fit_removes_the_parts_that_lack_cores_unless_the_user_chose_them(
    monkeypatch: pytest.MonkeyPatch, cores: int, options: list[str], removed: list[str]
) -> None:
    upgrades: list[object] = []
    deployed = SimpleNamespace(chosen_values=dict, upgrade=lambda chosen, _: upgrades.append(chosen))
    monkeypatch.setattr(release, "Release", lambda *_: deployed)
    monkeypatch.setattr(release_values, "this_machine", lambda: MachineResources(cores, 24))
    done = CliRunner().invoke(deploy.main, ["fit", "--context=kind-blinkchamber", *options])
    assert done.exit_code == 0, done.output
    assert upgrades == ([{part: {"enabled": False} for part in removed}] if removed else [])
    assert (f"removing {', '.join(removed)}" in done.output) == bool(removed)


@pytest.mark.parametrize(
    ("siblings", "cores"), [(["0,2", "1,3", "0,2", "1,3"], 2), (["0-1", "0-1", "2", "3"], 3), ([], 4)]
)
def test_two_threads_of_one_core_count_once(tmp_path, monkeypatch, siblings, cores):
    monkeypatch.setattr("os.sched_getaffinity", lambda _: {0, 1, 2, 3})
    for thread, listed in enumerate(siblings):
        (folder := tmp_path / f"sys/devices/system/cpu/cpu{thread}/topology").mkdir(parents=True)
        (folder / "thread_siblings_list").write_text(f"{listed}\n")
    assert machine_resources.this_machine(tmp_path).cores == cores


def test_on_macos_the_engines_virtual_machine_counts(monkeypatch):
    monkeypatch.setattr("platform.system", lambda: "Darwin")
    monkeypatch.delattr("os.sched_getaffinity")
    monkeypatch.setattr("psutil.cpu_count", lambda **_: 10)
    monkeypatch.setattr("subprocess.check_output", lambda *_, **__: b"4 8589934592\n")
    assert machine_resources.this_machine() == machine_resources.MachineResources(4, 8)


@pytest.mark.parametrize(("slowness", "kept"), [(2, list(OPTIONAL_PARTS)), (3, [])])
def test_only_a_slow_machine_loses_its_optional_parts(monkeypatch, slowness, kept):
    samples = [Event(at, MACHINE_EVENT, {"work_us": slowness * REFERENCE_US}) for at in range(9)]
    monkeypatch.setattr("chaosblink.observer.machine._sample_for_two_seconds", lambda _: samples)
    assert parts("local", machine_resources.scaled_to_speed(MachineResources(2, 8)).cores, 8) == kept
