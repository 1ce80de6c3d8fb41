"""The scripts for a kind cluster with Docker, run against stand-ins that record their calls."""

from __future__ import annotations

import shutil
import subprocess
from pathlib import Path

import pytest
import yaml

from chaosblink.locations import ROOT
from tests.support import zitadel_release

TOOLS = "bash cat cp cut dirname env find git grep ln mkdir rm sed sha256sum sort tail timeout touch xargs basename"


class Laptop:
    """A PATH with the usual tools, and stand-ins for Docker, kind, Go, kubectl and sysctl."""

    def __init__(self, folder: Path) -> None:
        self.folder, self.programs = folder, folder / "bin"
        self.programs.mkdir()
        for tool in TOOLS.split():
            (self.programs / tool).symlink_to(str(shutil.which(tool)))
        self.has("docker")
        self.has("kind")
        self.has("kubectl", 'case "$*" in *"-f -") cat ;; esac')
        self.has("sysctl", "echo 1000000")
        self.has_go("1.24.1", "local")

    def has(self, name: str, script: str = "") -> None:
        (self.programs / name).write_text(f'#!/bin/sh\necho "{name} $*" >>"{self.folder}/calls"\n{script}\n')
        (self.programs / name).chmod(0o755)

    def has_go(self, version: str, toolchain: str) -> None:
        self.has("go", f'case "$2" in GOVERSION) echo go{version} ;; GOTOOLCHAIN) echo {toolchain} ;; esac')

    def run(self, script: str, *arguments: str, **variables: str) -> subprocess.CompletedProcess[str]:
        variables |= {"PATH": str(self.programs), "CHAOSBLINK_CACHE": str(self.folder / "cache")}
        return subprocess.run([ROOT / script, *arguments], env=variables, capture_output=True, text=True, check=False)

    def calls(self, beginning: str) -> list[str]:
        return [line for line in (self.folder / "calls").read_text().splitlines() if line.startswith(beginning)]


@pytest.fixture
def laptop(tmp_path: Path) -> Laptop:
    return Laptop(tmp_path)


def test_a_second_cluster_gets_the_images_that_were_built_for_the_first(laptop: Laptop) -> None:
    for _ in range(2):
        for command in ("scripts/create-kind-cluster.sh", "platform/images/build.sh redis", "platform/kind/delete.sh"):
            done = laptop.run(*command.split())
            assert done.returncode == 0, done.stderr
    first, second = laptop.calls("kind load docker-image")
    assert first == second
    assert len(laptop.calls("docker build")) == 2, "the base and Redis are built once"


def test_checkouts_in_other_places_share_their_images(laptop: Laptop) -> None:
    laptop.has("install", f'exec {shutil.which("install")} "$@"')
    for name in ("before-the-cache", "past-the-cache"):  # in the order of the alphabet
        checkout = laptop.folder / name
        for folder in ("platform/kind", "platform/images", "platform/chart/files"):
            shutil.copytree(ROOT / folder, checkout / folder)
        shutil.copy(ROOT / "constraints.txt", checkout)
        done = laptop.run(str(checkout / "platform/images/build.sh"), "--build-only", "python")
        assert done.returncode == 0, done.stderr
    assert len(laptop.calls("docker build")) == 2, "the base and Python are built once"


def test_every_node_mounts_its_settings_from_the_cache(tmp_path: Path) -> None:
    (folder := tmp_path / "it's, here").mkdir()
    assert Laptop(folder).run("scripts/create-kind-cluster.sh").returncode == 0
    nodes = yaml.safe_load((folder / "cache/blinkchamber.yaml").read_text())["nodes"]
    mounted = [Path(mount["hostPath"]) for node in nodes for mount in node["extraMounts"]]
    assert all(node["extraMounts"] for node in nodes)
    assert len(mounted) == 16
    assert all(path.exists() and folder in path.parents for path in mounted)


def test_another_containerfile_is_built_on_the_base_that_it_names(laptop: Laptop) -> None:
    recipe = laptop.folder / "context/mine.Containerfile"
    recipe.parent.mkdir()
    recipe.write_text("FROM scratch\n")
    refused = laptop.run("platform/images/build.sh", str(recipe))
    assert (refused.returncode, "# Base:" in refused.stderr) == (2, True)
    recipe.write_text("# Base: redis\n")
    assert [laptop.run("platform/images/build.sh", str(recipe)).returncode for _ in range(2)] == [0, 0]
    _, _, mine = laptop.calls("docker build")
    assert "BASE=blinkchamber.test/redis:" in mine
    assert mine.endswith(str(recipe.parent))
    assert "blinkchamber.test/mine:" in laptop.calls("kind load")[-1]


def test_all_that_is_missing_is_named_before_anything_is_built(laptop: Laptop) -> None:
    for name in ("go", "kubectl"):
        (laptop.programs / name).unlink()
    done = laptop.run("scripts/create-kind-cluster.sh")
    (line,) = done.stderr.splitlines()
    assert (done.returncode, "Go 1.24" in line, "kubectl" in line) == (2, True, True)
    assert not laptop.calls("kind")


@pytest.mark.parametrize(
    ("version", "toolchain", "code"), [("1.19.8", "", 2), ("1.22.2", "local", 2), ("1.22.2", "auto", 0)]
)
def test_an_old_go_must_be_able_to_download_a_newer_one(
    laptop: Laptop, version: str, toolchain: str, code: int
) -> None:
    laptop.has_go(version, toolchain)
    assert laptop.run("scripts/create-kind-cluster.sh").returncode == code


def test_inotify_limits_that_stay_low_are_refused_with_their_command(laptop: Laptop) -> None:
    laptop.has("sysctl", 'case "$2" in *instances) echo 128 ;; *) echo 524288 ;; esac')
    done = laptop.run("scripts/create-kind-cluster.sh")
    assert (done.returncode, laptop.calls("kind")) == (2, [])
    assert done.stderr.endswith("sysctl fs.inotify.max_user_instances=512\n")


def test_low_inotify_limits_are_raised_until_the_cluster_is_deleted(laptop: Laptop) -> None:
    (limit := laptop.folder / "limit").write_text("128\n")
    cases = f'-qw*) echo "${{2#*=}}" >{limit} ;; "-q -p"*) cut -d= -f2 "$3" >{limit} ;; *instances) cat {limit}'
    laptop.has("sysctl", f'case "$*" in {cases} ;; *) echo 524288 ;; esac')
    assert (laptop.run("scripts/create-kind-cluster.sh").returncode, limit.read_text()) == (0, "512\n")
    assert (laptop.run("platform/kind/delete.sh").returncode, limit.read_text()) == (0, "128\n")


@pytest.mark.parametrize(("free", "code", "warns"), [(14, 2, True), (20, 0, True), (40, 0, False)])
def test_a_small_disk_is_named_before_anything_is_built(laptop: Laptop, free: int, code: int, warns: bool) -> None:
    laptop.has("df", f"echo Avail; echo '   {free}'")
    done = laptop.run("scripts/create-kind-cluster.sh")
    assert (done.returncode, f"and {free} GB are free" in done.stderr) == (code, warns)


def test_the_suites_image_is_built_from_an_archive_without_git(laptop: Laptop) -> None:
    for tool in ("install", "tar"):
        laptop.has(tool, f'exec {shutil.which(tool)} "$@"')
    laptop.has("go", "touch helm")
    left_out = shutil.ignore_patterns(".*", "__pycache__", "reports", "tests")
    checkout = shutil.copytree(ROOT, laptop.folder / "unzipped", ignore=left_out)
    (checkout / "password").touch()
    done = laptop.run(str(checkout / "platform/images/build.sh"), "--build-only", "suite")
    assert done.returncode == 0, done.stderr
    assert [(laptop.folder / "cache/suite" / name).exists() for name in ("suites", "password")] == [True, False]


def test_vaults_images_keep_the_program_of_the_last_build(laptop: Laptop) -> None:
    (program := laptop.folder / "cache/vault/vault").parent.mkdir(parents=True)
    program.touch(mode=0o755)
    done = laptop.run("platform/images/build.sh", "vault")
    assert (done.returncode, program.read_bytes()) == (0, b""), done.stderr
    assert "blinkchamber.test/vault:" in laptop.calls("kind load")[-1]


def test_the_container_for_make_chaos_gets_zitadels_program(laptop: Laptop) -> None:
    laptop.has("mktemp", f"echo {laptop.folder}/context")
    laptop.has("zitadel")
    codes = [laptop.run("scripts/chaos-in-container.sh", ZITADEL=name).returncode for name in ("absent", "", "zitadel")]
    assert codes == [2, 0, 0]
    assert [f"--volume {laptop.programs}/zitadel:" in call for call in laptop.calls("docker run")] == [False, True]


def test_the_container_gets_the_release_from_this_machines_cache(laptop: Laptop) -> None:
    for tool in ("chmod", "curl", "gzip", "mktemp", "mv", "tar", "uname"):
        (laptop.programs / tool).symlink_to(str(shutil.which(tool)))
    variables = {"ZITADEL": "release", "HOME": str(laptop.folder), zitadel_release.MIRROR: laptop.folder.as_uri()}
    assert laptop.run("scripts/chaos-in-container.sh", **variables).returncode == 2
    zitadel_release.publish(laptop.folder)
    assert laptop.run("scripts/chaos-in-container.sh", **variables).returncode == 0
    [call] = laptop.calls("docker run")
    assert f"--volume {laptop.folder}/.cache/chaosblink/zitadel/zitadel:" in call


def test_a_docker_without_cpu_weights_still_makes_a_cluster(laptop: Laptop) -> None:
    laptop.has("docker", '[ "$1" != update ]')
    done = laptop.run("scripts/create-kind-cluster.sh")
    assert (done.returncode, "cannot give the suite's node priority" in done.stdout) == (0, True)


def test_missing_gnu_tools_are_named(laptop: Laptop) -> None:
    (laptop.programs / "timeout").unlink()
    done = laptop.run("platform/images/build.sh", "--build-only", "suite")
    assert (done.returncode, "GNU coreutils" in done.stderr) == (2, True)
