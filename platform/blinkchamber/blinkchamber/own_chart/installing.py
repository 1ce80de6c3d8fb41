"""Installs a user's chart for `chaosblink run --chart`, and waits until all its pods are ready.

The user's manifests and --before-install command come first. While Helm runs, `_advance` is called repeatedly: it
unseals Vault, replaces pods that missed Vault's injector, and gives up if the installation is stuck (watching.py).

An `NotReady` is something that is not ready yet. `watch.moved()` says that there has been progress, which restarts
the time after which an installation counts as stuck. The suite is BlinkChaos itself.
"""

from __future__ import annotations

import re
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from datetime import datetime
from pathlib import Path
from typing import TYPE_CHECKING

from blinkchamber import helm
from blinkchamber.cluster.children import run_to_end
from blinkchamber.own_chart import nodes
from blinkchamber.own_chart.cluster import KindCluster, path_with_tools
from blinkchamber.own_chart.obstacles import NotReady, Snapshot, WaitReason
from blinkchamber.own_chart.planning import CRD_KIND, InstallPlan
from blinkchamber.own_chart.watching import InstallationWatch, Progress
from chaosblink.conformance.charts.objects import list_at, mapping_at, mappings_at, text_at, texts_at
from chaosblink.conformance.charts.renderer import program
from chaosblink.instances import PlatformError
from chaosblink.platforms.kubernetes import changes, names
from chaosblink.platforms.kubernetes.api import CORE, ApiUnavailable, Conflict, Json, NotFound
from chaosblink.platforms.kubernetes.listing import is_pod_ready
from chaosblink.platforms.kubernetes.manifests import Applier
from chaosblink.system.environment import user_command_environment
from chaosblink.system.interrupts import interrupts_ignored
from chaosblink.system.locations import RUNS_FOLDER
from chaosblink.system.state import write_private
from chaosblink.waiting import wait_or_fail

if TYPE_CHECKING:
    from blinkchamber.own_chart.set_up import ServerSetUp

STEP_TIMEOUT_S = 3600
"""Seconds for one step of an installation that keeps making progress."""
_OPERATOR_ANSWERS_S = 120
"""Seconds for which a manifest is applied again while an operator that it needs is starting."""
_DEPENDENCY_MISSING = re.compile("no matches for kind|failed calling webhook|namespaces .* not found")
"""How kubectl fails if an object needs another one of the same manifests."""
_INJECT, _INJECTED = "vault.hashicorp.com/agent-inject", "vault.hashicorp.com/agent-inject-status"
"""A pod's annotations: that it wants Vault's agent, and that it has got one."""
_INJECTS_AFTER_S = 15
"""Seconds from the readiness of Vault's injector until its webhook certainly has its certificate."""
_NETWORKING = "/apis/networking.k8s.io/v1"


class Installation:
    """One chart in one cluster."""

    def __init__(self, kind: KindCluster, plan: InstallPlan, progress: Progress) -> None:
        self.kind = kind
        self.plan = plan
        self._progress = progress
        self._namespaces = sorted({plan.namespace, *plan.release.namespaces})
        watched = None if kind.is_new else self._namespaces  # in a cluster of our own, watch everything
        self.watch = InstallationWatch(kind.api, watched, progress)
        self.notes: list[str] = []
        """Sentences for the report on what differs from a plain `helm install` in the user's cluster."""
        self.platform_file = ""
        """The platform file with our guesses about the servers, which is saved beside the logs."""
        self._created_namespaces: list[str] = []
        self._vault_was_open = False

    def note(self, *sentences: str) -> None:
        """Print each new sentence, and keep it for the report."""
        for sentence in sentences:
            if sentence not in self.notes:
                self.notes.append(sentence)
                self._progress(sentence)

    def install(self, set_up: ServerSetUp | None = None) -> None:
        """Apply the prerequisites and install the chart. `set_up` unseals Vault meanwhile.

        Helm itself does not wait for the pods, because they may need a hook that would only run afterwards.
        """
        self._make_namespaces()
        self.kind.kubectl("config", "set-context", self.kind.context, f"--namespace={self.plan.namespace}")
        for path, objects in self.plan.manifests.items():
            self._apply(path)
            is_operator = any(one.kind == CRD_KIND or one.kind.endswith("WebhookConfiguration") for one in objects)
            if is_operator:  # what comes next may need it, so wait for its pods
                _repeat_until_true(lambda: self.watch.is_done(self.watch.snapshot()))
        if command := self.plan.request.before_install:
            self._run_user_command("--before-install", command, {})
        self.note(*nodes.imitate_storage(self.kind.api, self.plan.release))
        self._progress(f"installing {self.plan.request.chart.release} into the namespace {self.plan.namespace}")
        self.watch.moved()
        try:
            arguments = [f"--timeout={STEP_TIMEOUT_S}s", *self.plan.renderer.installation()]
            helm_runs = NotReady("Helm", WaitReason.STARTING)
            self._helm("install", *arguments, meanwhile=lambda: self._advance(set_up, helm_runs))
        except helm.HelmError as error:
            troubles = [one for one in self.watch.snapshot().awaited() if one.why.is_trouble]
            raise self.watch.failure(f"Helm could not install the chart: {str(error)[:1000]}", troubles) from None
        _repeat_until_true(lambda: self._advance(set_up))
        self._progress("all pods are ready")

    def admit_suite(self) -> None:
        """Let the suite's clients reach the pods that the chart's NetworkPolicies shield."""
        policies = self.watch.listed(_NETWORKING, "networkpolicies")
        shielding = [one for one in policies if "Ingress" in list_at(one, "spec", "policyTypes")]
        suite = {"namespaceSelector": {"matchLabels": {"kubernetes.io/metadata.name": names.NAMESPACE}}}
        for index, one in enumerate(shielding):
            metadata = {"name": f"chaosblink-{index}", "namespace": one["metadata"]["namespace"]}
            spec = {"podSelector": mapping_at(one, "spec", "podSelector"), "ingress": [{"from": [suite]}]}
            policy = {"apiVersion": "networking.k8s.io/v1", "kind": "NetworkPolicy", "metadata": metadata, "spec": spec}
            Applier(self.kind.api).apply([policy])
            self.note("Further NetworkPolicies let the suite's clients in.")

    def save_logs(self) -> None:
        """Save the pods' logs and the events, unless the cluster does not answer."""
        folder = RUNS_FOLDER.with_name("chart-logs") / f"{time.strftime('%Y%m%d-%H%M%S')}-{self.kind.name}"
        try:
            self.watch.save(folder)
            if self.platform_file:
                write_private(folder / "platform.yaml", self.platform_file.encode())
        except (PlatformError, OSError) as error:
            self._progress(f"warning: the pods' logs could not be saved: {error}")
        else:
            self._progress(f"the pods' logs and events: {folder}")

    def remove(self) -> None:
        """Remove the release and the namespaces that were made for it."""
        if self.plan.namespace in self._created_namespaces:
            with suppress(helm.HelmError):  # it may not be installed
                self._helm("uninstall", self.plan.request.chart.release, "--no-hooks")
        if self._created_namespaces:
            self.kind.kubectl("delete", "namespace", "--ignore-not-found", *self._created_namespaces)

    def _helm(self, *words: str, meanwhile: Callable[[], object] = lambda: None) -> None:
        where = f"--kube-context={self.kind.context}", f"--namespace={self.plan.namespace}"
        helm.run(*words, *where, meanwhile=meanwhile, path=program())

    def _make_namespaces(self) -> None:
        """Create the namespaces, marked so that Helm adopts any that the chart has too.

        In a cluster that we have only borrowed, none of them may exist yet.
        """
        chart = self.plan.request.chart
        owner = {"meta.helm.sh/release-name": chart.release, "meta.helm.sh/release-namespace": chart.namespace}
        for name in self._namespaces:
            metadata = {"name": name, "labels": {"app.kubernetes.io/managed-by": "Helm"}, "annotations": owner}
            try:
                self.kind.api.ask(f"create namespace {name}", f"{CORE}/namespaces", "POST", {"metadata": metadata})
            except Conflict:
                if not self.kind.is_new:
                    raise PlatformError(f"{self.kind.context} has a namespace {name} already: remove it") from None
            else:
                self._created_namespaces.append(name)

    def _apply(self, path: Path) -> None:
        """Apply a manifest, and retry for a while if it needs an operator or a namespace that is not there yet."""
        self._progress(f"applying {path}")
        deadline = time.monotonic() + _OPERATOR_ANSWERS_S

        def applied() -> bool:
            try:
                self.kind.kubectl("apply", "--server-side", "--force-conflicts", "--recursive", f"--filename={path}")
            except PlatformError as error:
                if _DEPENDENCY_MISSING.search(str(error)) and time.monotonic() < deadline:
                    return False
                raise PlatformError(f"--manifest {path}: {error}") from None
            return True

        _repeat_until_true(applied)

    def _run_user_command(self, option: str, command: str, variables: dict[str, str]) -> None:
        """Run the user's command for an option, without inherited variables that would lead it to another cluster.

        `variables` are those of our Vault, for --after-vault. Then the user's own variables for Vault are dropped
        too.
        """
        dropped_prefixes: tuple[str, ...] = (*helm.REDIRECTING_VARIABLE_PREFIXES, "KUBERNETES_MASTER")
        if variables:
            dropped_prefixes += ("VAULT_", "BAO_")
        environment = {
            name: value for name, value in user_command_environment().items() if not name.startswith(dropped_prefixes)
        }
        environment |= {"KUBECONFIG": str(self.kind.kubeconfig), "HELM_NAMESPACE": self.plan.namespace}
        path = path_with_tools(environment.get("PATH", ""))
        self._progress(f"running the command of {option}")
        if code := run_to_end(["sh", "-c", command], environment | variables | {"PATH": path}):
            raise PlatformError(f"the command of {option} ended with exit code {code}; its output is above")
        self.watch.moved()

    def _advance(self, set_up: ServerSetUp | None, *also: NotReady) -> bool:
        """Take the next steps, and return whether everything is ready."""
        try:
            vault = list(self._open_vault(set_up)) if set_up else []
            seen = self.watch.snapshot()
            others = [*also, *vault, *self._replace_uninjected(seen), *self._awaited_from_operators(seen)]
            return self.watch.is_done(seen, others)
        except ApiUnavailable as error:  # the API is unreachable for now
            nothing = Snapshot(pods=[], workloads=[], jobs=[], warnings=[])
            return self.watch.is_done(nothing, [NotReady("the cluster", WaitReason.STARTING, str(error))])

    def _open_vault(self, set_up: ServerSetUp) -> Iterator[NotReady]:
        """Take the next step to unseal Vault, run --after-vault once it is open, and yield what is still awaited."""
        set_up.advance()
        command = self.plan.request.after_vault
        if set_up.vault_is_open and not self._vault_was_open:
            if command:
                with set_up.vault_variables() as variables:
                    self._run_user_command("--after-vault", command, variables)
            self._vault_was_open = True
            self.watch.moved()
        if set_up.waits_for or (command and not self._vault_was_open):
            yield NotReady("Vault", WaitReason.STARTING, set_up.waits_for or "none was found for --after-vault")

    def _replace_uninjected(self, seen: Snapshot) -> Iterator[NotReady]:
        """Replace the pods that lack Vault's agent because they were made before its injector was ready."""
        injector_ready_at = _injector_ready_at(seen)
        if injector_ready_at is None:
            return
        for metadata in (pod["metadata"] for pod in seen.pods if _lacks_agent(pod)):
            if _unix_time(metadata["creationTimestamp"]) < injector_ready_at + _INJECTS_AFTER_S:
                with suppress(NotFound, Conflict):
                    changes.delete_pod(self.kind.api, metadata["namespace"], metadata["name"], metadata["uid"], 1)
                self.note("Pods that were made before Vault's injector was ready had no secrets, and were replaced.")
                self.watch.moved()
                yield NotReady(metadata["name"], WaitReason.STARTING, "it is being replaced")

    def _awaited_from_operators(self, seen: Snapshot) -> Iterator[NotReady]:
        """Yield the workloads for which an operator has not yet made all pods."""
        for workload in (one for one in self.plan.release.workloads if one.operated):
            # `operated` is the custom resource from which an operator makes pods. They may lack that resource's own
            # labels.
            labels = workload.labels.items() - texts_at(workload.operated, "metadata", "labels").items()
            existing = [pod for pod in seen.pods if labels <= texts_at(pod, "metadata", "labels").items()]
            if len(existing) < workload.replicas:
                yield NotReady(
                    str(workload),
                    WaitReason.STARTING,
                    f"its operator has made {len(existing)} of {workload.replicas} pods",
                )


@contextmanager
def installation(
    kind: KindCluster, plan: InstallPlan, progress: Progress, keep: bool = False
) -> Iterator[Installation]:
    """Yield a chart that is still to be installed. If the block fails, save the logs before anything is removed.

    With `keep`, the chart stays in the cluster.
    """
    chart = Installation(kind, plan, progress)
    try:
        yield chart
    except BaseException:
        with suppress(KeyboardInterrupt):  # a second Ctrl-C skips only this
            chart.save_logs()
        raise
    finally:
        if not keep:
            with interrupts_ignored():
                chart.remove()


def _repeat_until_true(step: Callable[[], bool]) -> None:
    """Repeat a step until it returns true. Unlike elsewhere, an error ends the wait."""

    def turn() -> bool | Exception:
        try:
            return step()
        except Exception as error:
            return error

    # `wait_or_fail` would retry after an exception, so `turn` returns it, which counts as true.
    result = wait_or_fail(turn, STEP_TIMEOUT_S, "the installation is ready", every=1.5)
    if isinstance(result, Exception):
        raise result


def _injector_ready_at(seen: Snapshot) -> float | None:
    """Return the Unix time at which the first pod of Vault's injector became ready; None if none is."""
    injectors = [pod for pod in seen.pods if "agent-injector" in pod["metadata"]["name"] and is_pod_ready(pod)]
    conditions = [
        one for pod in injectors for one in mappings_at(pod, "status", "conditions") if one["type"] == "Ready"
    ]
    return min((_unix_time(one["lastTransitionTime"]) for one in conditions), default=None)


def _lacks_agent(pod: Json) -> bool:
    """Return whether a live pod asks for Vault's agent, has none, and has an owner that would recreate it."""
    if text_at(pod, "status", "phase") not in ("Pending", "Running"):
        return False
    annotations = texts_at(pod["metadata"], "annotations")
    has_owner = bool(pod["metadata"].get("ownerReferences"))
    return annotations.get(_INJECT) == "true" and _INJECTED not in annotations and has_owner


def _unix_time(stamp: str) -> float:
    return datetime.fromisoformat(stamp).timestamp()
