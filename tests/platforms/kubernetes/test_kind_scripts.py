"""The scripts for a kind cluster with Docker, run against stand-ins that record their calls."""

from __future__ import annotations

import re
import shutil
import tarfile
from pathlib import Path

import pytest
import yaml

from chaosblink.system.locations import ROOT
from tests.support import zitadel_release
from tests.support.laptop import DOCKER, Laptop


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
    with tarfile.open(laptop.programs / "context.tar") as context:
        assert context.getnames() == [".", "./mine.Containerfile"], "Docker refuses a file that comes twice"
    assert "blinkchamber.test/mine:" in laptop.calls("kind load")[-1]


def test_every_obstacle_is_named_once_before_anything_is_installed(laptop: Laptop) -> None:
    laptop.has("docker", "echo permission denied while trying to connect to the Docker daemon socket >&2; exit 1")
    laptop.has("python3", '[ "$1" = --version ] && echo Python 3.10.12')
    laptop.has("python3.12")
    laptop.has("id", "echo 1000")
    for name in ("apt-get", "sudo"):
        laptop.has(name)
    done = laptop.run("scripts/install-packages.sh", "--kind-only", "--python=python3")
    group, python = done.stderr.splitlines()
    assert "usermod -aG docker" in group
    assert "is Python 3.10.12: add PYTHON=python3.12" in python
    assert (done.returncode, laptop.calls("sudo"), laptop.calls("apt-get")) == (2, [], [])


@pytest.mark.parametrize(
    ("program", "says"),
    [("redis-server", "Redis server v=6.0.16 sha=0:0"), ("apt-cache", "  Candidate: 5:6.0.16-1ubuntu1")],
)
def test_an_old_redis_is_named_before_anything_is_installed(laptop: Laptop, program: str, says: str) -> None:
    laptop.has("apt-get")
    laptop.has(program, f"echo '{says}'")
    done = laptop.run("scripts/install-packages.sh")
    assert (done.returncode, laptop.calls("apt-get")) == (2, [])
    assert "needs Redis 7 or later, and this system has 6.0.16:" in done.stderr


def test_programs_on_the_path_are_used(laptop: Laptop) -> None:
    laptop.has("kind", "echo kind v0.31.0 go1.25.5 linux/amd64")
    laptop.has("kubectl", 'case "$*" in *"-f -") cat ;; *) echo Client Version: v1.33.0 ;; esac')
    assert laptop.run("scripts/create-kind-cluster.sh").returncode == 0
    assert not list((laptop.folder / "cache/bin").iterdir())


@pytest.mark.parametrize(("name", "old"), [("kind", "v0.30.0"), ("kubectl", "v1.32.9")])
def test_an_old_program_is_replaced_by_a_release_that_matches_its_checksum(laptop: Laptop, name: str, old: str) -> None:
    laptop.has(name, f"echo {old}")
    laptop.has_go("1.26.0", "auto")
    new, kept = b"#!/bin/sh\necho v1.34.3\n", laptop.folder / "cache/bin" / name
    laptop.can_download(new)
    assert [laptop.run("platform/kind/tools.sh", name).returncode for _ in range(2)] == [0, 0]
    assert (kept.read_bytes(), len(laptop.calls("curl")), laptop.calls("go")) == (new, 2, [])
    kept.unlink()
    laptop.lacks("go")
    laptop.can_download(new, checksum_of=b"another")
    done = laptop.run("platform/kind/tools.sh", name)
    assert (done.returncode, kept.exists()) == (1, False)
    assert "does not match its checksum" in done.stderr
    assert not list(laptop.folder.glob("cache/fetching.*"))


def test_a_pinned_package_is_the_first_choice(laptop: Laptop) -> None:
    laptop.lacks("kind")
    laptop.has("uname", "echo x86_64")
    laptop.has("python3", '[ "$1" = -c ] || { mkdir -p files/bin; echo "#!/bin/sh" >files/bin/kind; }')
    for name in ("curl", "go", "micromamba"):
        laptop.has(name)
    assert laptop.run("platform/kind/tools.sh", "kind").returncode == 0
    assert re.search(r" linux-64/kubernetes-kind-\S+ [0-9a-f]{64} ", laptop.calls("python3 -m")[0])
    assert laptop.calls("curl") + laptop.calls("go") + laptop.calls("micromamba") == []


def test_the_pinned_packages_have_the_pinned_versions() -> None:
    lines = (ROOT / "platform/kind/versions.env").read_text().splitlines()
    pins = dict(line.split("=") for line in lines if not line.startswith("#"))
    for package, version in (("KIND", "KIND_ON_CONDA_FORGE"), ("KUBECTL", "KUBERNETES"), ("HELM", "HELM")):
        assert f"-{pins[version]}-" in pins[f"{package}_PACKAGE"]


def test_podman_serves_a_user_without_docker(laptop: Laptop) -> None:
    laptop.lacks("docker")
    laptop.has("podman", DOCKER)
    laptop.has("kind", f'echo "with $KIND_EXPERIMENTAL_PROVIDER $1 $2" >>{laptop.folder}/calls')
    commands = (
        "scripts/install-packages.sh --kind-only",
        "platform/kind/create.sh",
        "platform/images/build.sh injector",
    )
    for command in (*commands, "platform/kind/delete.sh"):
        done = laptop.run(*command.split())
        assert done.returncode == 0, done.stderr
    assert laptop.calls("with podman")[-3:] == [
        f"with podman {what}" for what in ("create cluster", "load image-archive", "delete cluster")
    ]


def test_docker_from_snap_gets_a_temporary_folder_that_it_can_see(laptop: Laptop) -> None:
    (laptop.folder / "snap").mkdir()
    snap = Laptop(laptop.folder / "snap")
    snap.has("kind", f'echo "folder $TMPDIR" >>{snap.folder}/calls')
    assert snap.run("platform/images/build.sh", "base", HOME=str(laptop.folder)).returncode == 0
    assert snap.calls("folder") == [f"folder {laptop.folder}/snap/docker/common"]
    assert snap.calls("docker build")[0].endswith(" -")


def test_an_archive_spares_an_empty_engine_the_builds(laptop: Laptop) -> None:
    for _ in range(2):
        done = laptop.run("platform/images/build.sh", "redis", CHAOSBLINK_IMAGE_ARCHIVE="kept/images.tar")
        assert done.returncode == 0, done.stderr
        laptop.lacks("images")
        shutil.rmtree(laptop.folder / "cache")
    assert [len(laptop.calls(f"docker {verb}")) for verb in ("build", "save", "load")] == [2, 1, 1]


def test_a_failed_build_leaves_its_whole_log_with_the_reports(laptop: Laptop) -> None:
    laptop.has("docker", "case $1 in build) cat >/dev/null; echo no space; exit 1 ;; image) exit 1 ;; esac")
    done = laptop.run("platform/images/build.sh", "redis", CI="true")
    log = laptop.folder / "reports/errors/image-base.log"
    assert (done.returncode, log.read_text(), str(log) in done.stderr) == (1, "no space\n", True)


def test_a_cluster_that_does_not_start_leaves_only_its_logs(laptop: Laptop) -> None:
    laptop.has("kind", '[ "$1" != create ]')
    assert laptop.run("scripts/create-kind-cluster.sh").returncode == 1
    assert [call.split()[1] for call in laptop.calls("kind")[-3:]] == ["create", "export", "delete"]


def test_further_nodes_are_plain_workers(laptop: Laptop) -> None:
    assert [laptop.run("platform/kind/create.sh", "--nodes", count).returncode for count in ("3", "x", "6")] == [
        2,
        2,
        0,
    ]
    nodes = yaml.safe_load((laptop.folder / "cache/blinkchamber.yaml").read_text())["nodes"]
    assert ["labels" in node for node in nodes] == [False, False, False, True, False, False]
    assert all(len(node["extraMounts"]) == 4 for node in nodes)


@pytest.mark.parametrize(
    ("version", "toolchain", "named"), [("1.19.8", "", True), ("1.22.2", "local", True), ("1.22.2", "auto", False)]
)
def test_an_old_go_must_be_able_to_download_a_newer_one(
    laptop: Laptop, version: str, toolchain: str, named: bool
) -> None:
    laptop.has_go(version, toolchain)
    assert ("Go 1.24" in laptop.run("scripts/create-kind-cluster.sh", "--registry-free").stderr) == named


def test_inotify_limits_that_stay_low_are_refused_with_their_command(laptop: Laptop) -> None:
    laptop.has("sysctl", 'case "$2" in *instances) echo 128 ;; *) echo 524288 ;; esac')
    done = laptop.run("scripts/create-kind-cluster.sh")
    assert (done.returncode, laptop.calls("kind create")) == (2, [])
    assert done.stderr.endswith("sysctl fs.inotify.max_user_instances=512\n")


@pytest.mark.parametrize("setter", ["sysctl", "docker"])
def test_low_inotify_limits_are_raised_until_the_cluster_is_deleted(laptop: Laptop, setter: str) -> None:
    (limit := laptop.folder / "limit").write_text("128\n")
    sets = f'case "$*" in *-qw*) for last; do :; done; echo "${{last#*=}}" >{limit} ;; esac'
    reads = f'case "$*" in "-n "*instances) cat {limit} ;; -n*) echo 524288 ;; esac'
    laptop.has("sysctl", reads)
    laptop.has(setter, f"{sets}; {reads}")
    assert (laptop.run("scripts/create-kind-cluster.sh").returncode, limit.read_text()) == (0, "512\n")
    assert (laptop.run("platform/kind/delete.sh").returncode, limit.read_text()) == (0, "128\n")


@pytest.mark.parametrize(("free", "code", "warns"), [(14, 2, True), (20, 0, True), (40, 0, False)])
def test_a_small_disk_is_named_before_anything_is_built(laptop: Laptop, free: int, code: int, warns: bool) -> None:
    laptop.has("df", f"echo Filesystem; echo /dev/a 0 0 {free * 10**9 // 1024 + 1} 0% /")
    done = laptop.run("scripts/create-kind-cluster.sh")
    assert (done.returncode, f"and {free} GB are free" in done.stderr) == (code, warns)


def test_the_suites_image_is_built_from_an_archive_without_git(laptop: Laptop) -> None:
    laptop.has("go", 'echo go1.26; [ "$1" != build ] || echo "#!/bin/sh" >helm')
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
    laptop.has("zitadel")
    codes = [laptop.run("scripts/chaos-in-container.sh", ZITADEL=name).returncode for name in ("absent", "", "zitadel")]
    assert codes == [2, 0, 0]
    assert [f"--volume {laptop.programs}/zitadel:" in call for call in laptop.calls("docker run")] == [False, True]


def test_the_container_gets_the_release_from_this_machines_cache(laptop: Laptop) -> None:
    laptop.lacks("uname")
    for tool in ("curl", "uname"):
        (laptop.programs / tool).symlink_to(str(shutil.which(tool)))
    variables = {"ZITADEL": "release", "HOME": str(laptop.folder), zitadel_release.MIRROR: laptop.folder.as_uri()}
    assert laptop.run("scripts/chaos-in-container.sh", **variables).returncode == 2
    variables[zitadel_release.CHECKSUM] = zitadel_release.checksum(zitadel_release.publish(laptop.folder))
    assert laptop.run("scripts/chaos-in-container.sh", **variables).returncode == 0
    [call] = laptop.calls("docker run")
    assert f"--volume {laptop.folder}/.cache/chaosblink/zitadel/zitadel:" in call


@pytest.mark.parametrize(("found", "patches"), [("daemonset.apps/kindnet", 1), ("", 0)])
def test_kindnet_loses_its_limits(laptop: Laptop, found: str, patches: int) -> None:
    laptop.has("kubectl", f'case "$*" in *"-f -") cat ;; *"get daemonset kindnet"*) echo {found} ;; esac')
    assert laptop.run("scripts/create-kind-cluster.sh").returncode == 0
    assert len(laptop.calls("  template: {spec: {containers: [{name: kindnet-cni, resources: {limits: null")) == patches


@pytest.mark.parametrize("code", [0, 2])
def test_a_run_in_a_container_keeps_its_exit_code_if_chown_is_refused(laptop: Laptop, code: int) -> None:
    (checkout := laptop.folder / "checkout").mkdir()
    laptop.has("make", f"exit {code}")
    laptop.has("chown", "exit 1")
    laptop.has("mv", "exit 1")  # the files in /tmp are not this test's
    assert laptop.run("scripts/chaos-in-container.sh", "--inside", str(checkout)).returncode == code
    assert laptop.calls("chown")


def test_a_node_weighs_no_more_than_dockerd_and_the_suites_node_twice_that(laptop: Laptop) -> None:
    assert laptop.run("scripts/create-kind-cluster.sh").returncode == 0
    shares = {call.split()[-1]: int(call.split()[-2]) for call in laptop.calls("docker update --cpu-shares")}
    suites = shares.pop("blinkchamber-worker3")
    assert [2 * each for each in shares.values()] == [suites] * 3
    weight_in_cgroup_v2 = 1 + (shares["blinkchamber-worker"] - 2) * 9999 // 262142
    assert 90 <= weight_in_cgroup_v2 <= 100


def test_no_node_has_a_route_to_a_clouds_metadata(laptop: Laptop) -> None:
    assert laptop.run("scripts/create-kind-cluster.sh").returncode == 0
    nodes = [call.split()[2] for call in laptop.calls("docker exec") if "route replace prohibit 169.254." in call]
    assert len(set(nodes)) == 4


def kubeadm_patches(laptop: Laptop, *options: str) -> dict[str, dict]:
    assert laptop.run("scripts/create-kind-cluster.sh", *options).returncode == 0
    patches = yaml.safe_load((laptop.folder / "cache/blinkchamber.yaml").read_text())["kubeadmConfigPatches"]
    return {patch.pop("kind"): patch for patch in map(yaml.safe_load, patches)}


@pytest.mark.parametrize("options", [("--image", "suite"), ("--one-node",)])
def test_another_chart_gets_the_defaults_of_kubernetes(laptop: Laptop, options: tuple[str, ...]) -> None:
    patches = kubeadm_patches(laptop, *options)
    assert patches["KubeletConfiguration"] == {"failCgroupV1": False}
    assert patches["ClusterConfiguration"]["controllerManager"] == {"extraArgs": {"leader-elect": "false"}}
    assert (list(patches["InitConfiguration"]), patches["JoinConfiguration"]) == (["patches"], {})
    assert not [call for call in laptop.calls("kubectl") if "kube-dns" in call]


def test_blinkchamber_gets_shorter_waits_and_a_dns_server_on_each_node(laptop: Laptop) -> None:
    patches = kubeadm_patches(laptop)
    assert set(patches["KubeletConfiguration"]) == {"failCgroupV1", "featureGates", "crashLoopBackOff"}
    assert patches["ClusterConfiguration"]["controllerManager"]["extraArgs"]["node-monitor-grace-period"] == "16s"
    assert [call for call in laptop.calls("kubectl") if "kube-dns" in call]


def test_a_docker_without_cpu_weights_still_makes_a_cluster(laptop: Laptop) -> None:
    laptop.has("docker", '[ "$1" != update ]')
    done = laptop.run("scripts/create-kind-cluster.sh")
    assert (done.returncode, "cannot give the suite's node priority" in done.stdout) == (0, True)
