"""`make kind` and its commands change only a cluster that they have created. Docker and kind are stand-ins."""

from __future__ import annotations

import json
import re
import shlex
import shutil
import subprocess
import sys
from configparser import ConfigParser
from pathlib import Path

import pytest

from chaosblink.system.locations import ROOT
from tests.support.claims import free_port
from tests.support.laptop import Laptop

DOCKER = """
case $1 in
ps) name=${4##*=}; [ ! -e "$HOME/nodes/$name" ] || echo "$name-control-plane" ;;
container) cat "$HOME/nodes/${3%-control-plane}" ;;
image) case $3 in *kindest/*) ;; *) exit 1 ;; esac ;;
build) exit 1 ;;
esac
"""
KIND = """
case "$1 $2" in
"get clusters") for each in "$HOME"/nodes/*; do echo "${each##*/}"; done ;;
"create cluster") cp "$6" "$HOME/nodes/$4" ;;
"delete cluster") rm -f "$HOME/nodes/$4" "${KUBECONFIG:-$HOME/.kube/config}" ;;
esac
"""
READING = re.compile(r"docker (--version|info|ps|container inspect)|kind (version|get clusters)")
OUR_MOUNT = "/etc/systemd/system/kubelet.service.d/frugal.conf"
COMMANDS = [
    "chaosblink up --target kind",
    "chaosblink up --target kind --replace-unreachable",
    "chaosblink run --target kind --set vault.product=openbao",
    "chaosblink down --target kind",
    "python -m blinkchamber.cli.deploy uninstall --purge",
    "scripts/create-kind-cluster.sh",
    "scripts/delete-kind-cluster.sh",
]


class Machine(Laptop):
    """A laptop that remembers its clusters. Their API does not answer, and no image can be built."""

    def __init__(self, folder: Path) -> None:
        super().__init__(folder)
        self.has("docker", DOCKER)
        self.has("kind", KIND)
        self.has("podman", "exit 1")
        self.kubeconfig, self.nodes = folder / ".kube/config", folder / "nodes"
        for each in (self.kubeconfig.parent, self.nodes, folder / "cache"):
            each.mkdir()

    def has_cluster(self, *mounts: str) -> None:
        ports = {"6443/tcp": [{"HostIp": "127.0.0.1", "HostPort": str(port := free_port())}]}
        node = {"HostConfig": {"PortBindings": ports}, "Mounts": [{"Destination": each} for each in mounts]}
        (self.nodes / "blinkchamber").write_text(json.dumps([node], indent=4))
        self.has_entry(port)

    def has_entry(self, port: int) -> None:
        name = "kind-blinkchamber"
        self.kubeconfig.write_text(
            f"clusters:\n- cluster:\n    server: https://127.0.0.1:{port}\n  name: {name}\n"
            f"contexts:\n- context:\n    cluster: {name}\n  name: {name}\n"
        )

    def do(self, command: str, **variables: str) -> subprocess.CompletedProcess[str]:
        first, *words = shlex.split(command)
        if first in ("chaosblink", "python"):
            first, words = sys.executable, ["-m", first, *words] if first == "chaosblink" else words
        return self.run(first, *words, HOME=str(self.folder), CHAOSBLINK_STATE=str(self.folder / "state"), **variables)

    def make_kind(self, environment: str = "kind", **variables: str) -> subprocess.CompletedProcess[str]:
        """Run a tox environment's commands as tox does, and return the one that has failed."""
        (settings := ConfigParser()).read(ROOT / "tox.ini")

        def lines(key: str, section: str = environment) -> list[str]:
            text = settings[f"testenv:{section}"].get(key, "")
            text = re.sub(r"\{\[testenv:(.*?)\](\w+)\}", lambda found: "\n".join(lines(found[2], found[1])), text)
            text = re.sub(r"\{env:(\w+):?(.*?)\}", lambda found: given.get(found[1], found[2]), text)
            return re.sub(r'(- )?scripts/logged.sh ".*?"|\{posargs\}', "", text).strip().splitlines()

        given = {"TOX_INVOCATION": "1", "KIND_VALUES": "--set vault.product=openbao"}
        variables |= dict(line.split("=") for line in lines("set_env") if "VERDICT" not in line)
        failed = next(done for line in lines("commands") if (done := self.do(line, **variables)).returncode)
        assert [self.do(line, **variables).returncode for line in lines("commands_post")] == [0]
        return failed

    def changes(self) -> list[str]:
        return [call for call in self.calls("") if not READING.match(call)]


@pytest.fixture
def machine(tmp_path: Path) -> Machine:
    return Machine(tmp_path)


@pytest.mark.parametrize("environment", ["kind", "kind-short", "kind-whole"])
def test_make_kind_leaves_a_foreign_cluster_alone(machine: Machine, environment: str) -> None:
    machine.has_cluster("/lib/modules")
    before = machine.kubeconfig.read_text()
    done = machine.make_kind(environment)
    [line] = done.stderr.splitlines()
    assert "did not create the kind cluster blinkchamber" in line
    assert "CHAOSBLINK_PLATFORM=" in line
    assert (done.returncode, machine.changes(), machine.kubeconfig.read_text()) == (2, [], before)


def test_make_kind_leaves_our_cluster_that_was_there_before(machine: Machine) -> None:
    machine.has_cluster(OUR_MOUNT)
    done = machine.make_kind()
    assert "`chaosblink down --target kind" in done.stderr
    assert (done.returncode, machine.changes()) == (2, [])


def test_make_kind_replaces_the_dead_cluster_of_an_earlier_call(machine: Machine) -> None:
    machine.has_cluster(OUR_MOUNT)
    (state := machine.folder / "state/cluster-kind-blinkchamber").mkdir(parents=True)
    (state / "creator").write_text("tox-0")
    machine.make_kind()
    assert [call.split()[1] for call in machine.changes() if call.startswith("kind")] == ["delete", "create", "delete"]


def test_make_kind_creates_and_removes_a_cluster_of_another_name(machine: Machine) -> None:
    machine.has_cluster()
    own = machine.folder / "own-kubeconfig"  # kind's stand-in would remove the whole file
    assert "build.sh" in machine.make_kind(CHAOSBLINK_PLATFORM="chaos", KUBECONFIG=str(own)).stderr
    assert [call.split()[1:4] for call in machine.changes() if call.startswith("kind")] == [
        [verb, "cluster", "--name"] for verb in ("create", "delete")
    ]
    assert [each.name for each in machine.nodes.iterdir()] == ["blinkchamber"]


@pytest.mark.parametrize("command", COMMANDS)
@pytest.mark.parametrize("seen", ["its nodes", "only its entry"])
def test_no_command_changes_a_foreign_cluster(machine: Machine, command: str, seen: str) -> None:
    machine.has_cluster()
    (machine.folder / "cache/blinkchamber.yaml").touch()  # of an earlier cluster of ours
    if seen == "only its entry":  # as with another engine
        shutil.rmtree(machine.nodes)
    done = machine.do(command)
    assert (done.returncode, len(done.stderr.splitlines()), machine.changes()) == (2, 1, []), done.stderr


def test_a_cluster_of_an_earlier_release_is_known_by_its_mounts(machine: Machine) -> None:
    machine.has_cluster(OUR_MOUNT)
    assert machine.do("chaosblink down --target kind").returncode == 0
    assert (machine.changes(), machine.kubeconfig.exists()) == (["kind delete cluster --name blinkchamber"], False)


def test_our_cluster_is_removed_without_the_entry_that_another_has_taken(machine: Machine) -> None:
    machine.has_cluster(OUR_MOUNT)
    machine.has_entry(free_port())
    assert [machine.do(f"chaosblink {verb} --target kind").returncode for verb in ("up", "down")] == [2, 0]
    assert ([*machine.nodes.iterdir()], machine.kubeconfig.exists()) == ([], True)


@pytest.mark.parametrize("options", ["--context kind-other", "--name ../../nodes"])
def test_down_refuses_options_that_lead_elsewhere(machine: Machine, options: str) -> None:
    machine.has_cluster(OUR_MOUNT)
    assert (machine.do(f"chaosblink down --target kind {options}").returncode, machine.changes()) == (2, [])


def test_each_option_of_make_kind_reaches_its_step(machine: Machine) -> None:
    machine.has("tox", 'printf "%s\\n" "$KIND_VALUES" "$CHAOSBLINK_PLATFORM" "${KIND_LAST_COMMAND-down}"')
    options = "--seed 7 --set 'a=b c' -f x.yaml --name chaos --keep --strict node-kill"
    done = machine.do(f"python {ROOT}/scripts/split_kind_options.py tox run -- {options}", KIND_VALUES="--set z=1")
    assert done.stdout.splitlines() == ["--set z=1 --values=x.yaml '--set=a=b c'", "chaos", ""]
    assert machine.calls("tox") == ["tox run -- --seed 7 --strict node-kill"]
    recipe = (ROOT / "Makefile").read_text().split("split_kind_options.py")[1].splitlines()[0]
    assert recipe.endswith("$(WITH_ZITADEL) $(OPTIONS)")
