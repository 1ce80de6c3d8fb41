"""`up` and `down` leave alone the folders, namespaces and platforms of others."""

from __future__ import annotations

import json
from pathlib import Path

import pytest
from click.testing import CliRunner

from blinkchamber import creator
from blinkchamber.cli.platform_commands import down
from blinkchamber.local import bring_up, network, tear_down
from blinkchamber.local.layout import Layout, load_values
from blinkchamber.local.state_folder import write_platform_record
from chaosblink.instances import PlatformError


@pytest.fixture
def state(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """The folder of a platform whose namespaces are gone, as after a reboot."""
    monkeypatch.setenv("CHAOSBLINK_STATE", str(tmp_path))
    (folder := tmp_path / "stale").mkdir()
    write_platform_record(folder, Layout("stale", load_values(), "198.18.7", True), "up")
    return folder


@pytest.fixture(autouse=True)
def links(monkeypatch: pytest.MonkeyPatch) -> tuple[list[dict[str, str]], list[str]]:
    """The interfaces that a stand-in for `ip` lists, and its other commands."""
    listed: list[dict[str, str]] = []
    commands: list[str] = []
    monkeypatch.setattr(
        network, "run_ip", lambda *w: json.dumps(listed) if "-json" in w else commands.append(" ".join(w))
    )
    return listed, commands


@pytest.mark.parametrize(
    ("alias", "removed"), [("", {"netns", "link", "route"}), ("other@0", {"netns"}), ("stale@0", set())]
)
def test_down_spares_the_names_and_addresses_that_another_platform_has_taken(state, links, alias, removed) -> None:
    links[0].append({"ifname": f"{network.INTERFACE_PREFIX}7", "ifalias": alias})
    tear_down.down("stale")
    assert ({command.split()[0] for command in links[1]}, state.exists()) == (removed, False)


def test_down_refuses_a_copy_of_a_platforms_folder(state, links) -> None:
    copy = state.rename(state.with_name("copy"))
    with pytest.raises(PlatformError, match="is not a platform's own folder"):
        tear_down.down("copy")
    assert (copy.exists(), links[1]) == (True, [])


@pytest.mark.usefixtures("state")
def test_up_refuses_a_foreign_namespace_with_an_instances_name(links, monkeypatch) -> None:
    monkeypatch.setattr(network, "namespace_inode", lambda node: int(node.endswith("vault-0")))
    monkeypatch.setattr(bring_up.preflight, "check_and_choose_namespaces", lambda *_: True)
    with pytest.raises(PlatformError, match="vault-0 exists, and is not ours"):
        bring_up.up("new", load_values(("vault.product=openbao",)), "namespaces", print)
    assert links[1] == []


@pytest.mark.parametrize(("made_by", "stays"), [("", True), ("another job", True), ("this job", False)])
def test_a_job_removes_only_its_own_platform(state, monkeypatch, made_by, stays) -> None:
    monkeypatch.setenv(creator.VARIABLE, made_by)
    creator.record(state)
    done = CliRunner().invoke(down, ["--name", "stale"], env={creator.VARIABLE: "this job"})
    assert (done.exit_code, state.exists()) == (0, stays)
