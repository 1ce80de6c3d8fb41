"""Controls a BlinkChamber in a cluster from the user's machine. Only kind clusters are created and removed. A
command runs there as a Job, and its results are downloaded.
"""

from __future__ import annotations

import datetime
import os
import shutil
import subprocess
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from contextlib import nullcontext
from dataclasses import dataclass
from pathlib import Path

import click
import filelock

from blinkchamber import creator
from blinkchamber.cluster import values
from blinkchamber.cluster.children import run_to_end
from blinkchamber.cluster.release_suite import ReleaseJob, allow_chaos, cluster_selection_options, require_chaos_allowed
from blinkchamber.cluster.target import cluster_state_folder
from blinkchamber.locations import SCRIPTS
from blinkchamber.node_driver.launch import running_node_driver, undo_leftover_node_faults
from blinkchamber.node_driver.nodes import node_faults_folder_name
from chaosblink.platforms import CONTEXT_VARIABLE, TARGET_VARIABLE, PlatformError
from chaosblink.platforms.kubernetes import names
from chaosblink.platforms.kubernetes.api import Api, ApiUnavailable, RetryLater, connect, selected_context
from chaosblink.runs import run_folder
from chaosblink.runs.jobs import follow
from chaosblink.system.interrupts import interrupts_ignored
from chaosblink.system.state import state_root

Progress = Callable[[str], None]
REDUNDANT_WITHIN_S = 240
KIND = "kind"
NO_NODE_DRIVER = ""


def selected_cluster(name: str) -> PlatformCluster | None:
    where = os.environ.get(TARGET_VARIABLE, "local")
    return None if where == "local" or names.in_pod() else PlatformCluster(name, where)


@dataclass(frozen=True, slots=True)
class PlatformCluster:
    """The cluster of the platform `name`. `target` is the value of --target, and says whether it is one of kind.

    It holds no connection or other state, so its methods may be called in any order.
    """

    name: str
    target: str

    @property
    def state(self) -> Path:
        return cluster_state_folder(f"kind-{self.name}")

    @property
    def is_kind(self) -> bool:
        return self.target == KIND

    def up(self, overrides: tuple[str, ...], progress: Progress) -> None:
        if not self.is_kind:
            raise PlatformError(
                "only kind clusters are made here; on your own cluster: "
                f"{SCRIPTS}/deploy-umbrella.sh install --context NAME, then chaosblink allow --context NAME"
            )
        self._refuse_foreign_cluster()
        if not self._exists() or creator.current():  # a CI job needs a new cluster, and `_create` insists on that
            overrides = self._create(overrides, progress)
        _install_release_and_agents(connect(self.name), cluster_selection_options(self.name), overrides, progress)
        exit_code = self.run_command(["status", "--within", str(REDUNDANT_WITHIN_S)])
        if exit_code:
            hint = "`chaosblink status --target kind`"
            raise PlatformError(f"the platform in cluster kind-{self.name} is not redundant; {hint}")

    def _create(self, overrides: tuple[str, ...], progress: Progress) -> tuple[str, ...]:
        from blinkchamber.cluster import images

        self.state.mkdir(mode=0o700, parents=True, exist_ok=True)
        try:
            with filelock.FileLock(self.state / "creating.lock", timeout=0):
                if kind_cluster_owner(self.name) != "none":
                    raise PlatformError(
                        f"cluster {self.name} exists, and this needs a new one: remove it with `chaosblink down "
                        f"--target kind --name {self.name}`, or choose another name: `export CHAOSBLINK_PLATFORM=NAME`"
                    )
                creator.record(self.state)
                variables = images.build_variables(selected_context(self.name), overrides, progress)
                # Wait only for the nodes. Kubernetes' own pods start while the images are built.
                run_script("create-kind-cluster.sh", "--name", self.name, "--nodes-only", **variables)
        except filelock.Timeout:
            raise PlatformError(f"another command is creating cluster {self.name}: wait until it has ended") from None
        progress(f"cluster kind-{self.name} is there")
        run_script("../platform/images/build.sh", "--name", self.name, **variables)
        product = "vault" if variables["HASHICORP_VAULT"] else "openbao"
        return (*overrides, f"vault.product={product}")

    def down(self) -> None:
        if not self.is_kind:
            raise PlatformError(
                "only kind clusters are removed here; on your own cluster: "
                f"chaosblink disallow --context NAME, then {SCRIPTS}/deploy-umbrella.sh uninstall --context NAME"
            )
        self._refuse_foreign_cluster("shadowed")  # ours, although its context now leads to another cluster
        run_script("delete-kind-cluster.sh", "--name", self.name)
        for folder in (self.state, state_root() / node_faults_folder_name(self.name)):
            shutil.rmtree(folder, ignore_errors=True)

    def remove_if_unreachable(self, progress: Progress) -> None:
        is_ci_job_on_users_cluster = creator.current() and not creator.recorded_in(self.state)
        if not self.is_kind or is_ci_job_on_users_cluster:
            return
        self._refuse_foreign_cluster()
        try:
            self._exists()
        except RetryLater:
            raise  # it answers, and is only busy
        except ApiUnavailable:
            progress(f"cluster kind-{self.name} cannot be reached; removing what is left of it")
            self.down()

    def run_command(self, arguments: list[str]) -> int:
        rolls_back = arguments[0] == "rollback"
        if rolls_back:
            # A node that is still down could not run the Job.
            for line in undo_leftover_node_faults(selected_context(self.name)):
                click.echo(line)
        api = self._connect_if_chaos_allowed()
        driver = running_node_driver(api.cluster, click.echo) if rolls_back else nullcontext(NO_NODE_DRIVER)
        with driver as node_driver_address:
            options = cluster_selection_options(self.name)
            job = ReleaseJob(api, arguments, options, node_driver_address=node_driver_address)
            return job.run_and_remove(click.echo)

    def run(
        self,
        command: list[str],
        overrides: tuple[str, ...],
        keep: bool,
        progress: Progress,
        files: dict[str, bytes] | None = None,
    ) -> tuple[int, list[Path]]:
        """Run suites beside the platform and download the run folder; create the kind cluster if it is missing.

        `command` is `run` or `conformance` and its options, which may name the user's `files`. Returns its exit code,
        and the folder if there is one: an incomplete one of a dead Job is downloaded and judged too.
        """
        is_new = self.is_kind and not self._exists()
        if is_new:
            self.up(overrides, progress)
        elif overrides:
            if self.is_kind:
                self._refuse_foreign_cluster()
            raise PlatformError("--set needs a new platform, but this one is up: `chaosblink down` first")
        try:
            api = self._connect_if_chaos_allowed()
            driver = running_node_driver(api.cluster, progress) if command[0] == "run" else nullcontext(NO_NODE_DRIVER)
            with driver as node_driver_address:
                return self._run_as_job(api, command, progress, node_driver_address, files)
        finally:
            if is_new and not keep:
                with interrupts_ignored():
                    self.down()
                progress(f"cluster kind-{self.name} removed")

    def load(self, worker_counts: str, mix: str, progress: Progress) -> Path:
        from blinkchamber.load.workers import Load, measure_each_worker_count

        counts = worker_counts.split(",")
        if not all(each.isdecimal() and int(each) for each in counts):
            raise PlatformError(f"--workers {worker_counts}: numbers of pods, as in 1,2,4")
        api = self._connect_if_chaos_allowed()
        options = cluster_selection_options(self.name)
        folder = run_folder.reserve_folder(f"{self.target}-load")
        return measure_each_worker_count(api, options, [int(each) for each in counts], Load(mix=mix), folder, progress)

    def _run_as_job(
        self, api: Api, command: list[str], progress: Progress, node_driver_address: str, files: dict[str, bytes] | None
    ) -> tuple[int, list[Path]]:
        from blinkchamber.load import run_workers

        suffix = "" if command[0] == "run" else f"-{command[0]}"
        folder = f"{datetime.datetime.now():%Y%m%d-%H%M%S}-{self.target}{suffix}"
        options = cluster_selection_options(self.name)
        workers = run_workers.worker_count(command, values.read_deployed(api))
        job = ReleaseJob(
            api,
            command,
            options,
            folder=folder,
            node_driver_address=node_driver_address,
            worker_count=workers,
            files=files,
        )
        with run_workers.worker_pods_beside(api, job, workers, options):
            return follow(api, job, folder, progress)  # shows its output until it ends

    def _connect_if_chaos_allowed(self) -> Api:
        api = connect(self.name)
        require_chaos_allowed(api)
        return api

    def _refuse_foreign_cluster(self, *accepted_owners: str) -> None:
        if (context := os.environ.get(CONTEXT_VARIABLE, "")) not in ("", f"kind-{self.name}"):
            raise PlatformError(f"--target kind means the context kind-{self.name}, not {context}: leave out --context")
        kind_cluster_owner(self.name, *accepted_owners)

    def _exists(self) -> bool:
        """Return whether the cluster answers, and False if it has no context.

        The API's errors pass through: `ApiUnavailable` if it is unreachable, and its subclass `RetryLater` if it is
        only busy.
        """
        try:
            connect(self.name).uid()
        except ApiUnavailable as error:
            if not self.is_kind or isinstance(error, RetryLater):
                raise
            raise ApiUnavailable(f"{error}; `chaosblink down --target kind` removes what is left of it") from None
        except PlatformError:
            return False
        return True


def _install_release_and_agents(api: Api, options: str, overrides: tuple[str, ...], progress: Progress) -> None:
    from blinkchamber.chart.chart_names import kind_images_file
    from blinkchamber.cluster import upstream
    from blinkchamber.cluster.release import HELM_TIMEOUT_S, Release
    from blinkchamber.cluster.release_values import values_for_release

    release = Release(api.cluster, progress)
    if release.helm_status() == "deployed":
        progress("the platform is deployed already")
        if overrides:
            progress(f"the given values were not applied: use {SCRIPTS}/deploy-umbrella.sh upgrade, or `down` first")
        allow_chaos(api, values.suite_image(values.read_deployed(api)), options, nightly_schedule="", progress=progress)
        return
    wanted = values_for_release(api.cluster, overrides, kind_images_file(api.cluster))
    release.prepare(wanted)
    with ThreadPoolExecutor(max_workers=1) as pool:
        agents = pool.submit(allow_chaos, api, values.suite_image(wanted), options, "", progress)
        upstream.install(release, wanted, False, HELM_TIMEOUT_S, progress)
        agents.result()


def kind_cluster_owner(name: str, *accepted_owners: str) -> str:
    """Return `ours` if BlinkChaos has created the kind cluster of this name, or `none` if there is no such cluster.

    PlatformError for any other answer of platform/kind/whose.sh that is not among the `accepted_owners`.
    """
    command = [str(SCRIPTS / "../platform/kind/whose.sh"), name]
    done = subprocess.run(command, capture_output=True, text=True, errors="replace", check=False)
    if done.returncode and done.stdout.strip() not in accepted_owners:
        raise PlatformError(done.stderr.strip().rpartition("\n")[2] or f"the engine cannot list the nodes of {name}")
    return done.stdout.strip()


def run_script(path: str, *arguments: str, **variables: str) -> None:
    if code := run_to_end([str(SCRIPTS / path), *arguments], {**os.environ, **variables}):
        raise PlatformError(f"{path.rsplit('/', 1)[-1]} {' '.join(arguments)} ended with {code}")
