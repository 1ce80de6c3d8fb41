"""Gives the tests in suites/ access to the cluster of a running BlinkChamber.

Conformance tests read its objects through the API, also as other accounts. BlinkChamber imitates a production platform,
whose owner has documented procedures such as backups (docs/platform.md). Their tests run kubectl with the user's own
rights, and record each command with its time.
"""

from __future__ import annotations

import shlex
import shutil
import ssl
import subprocess
import time
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field

import httpx
import pexpect

from blinkchamber.chart import chart_names
from blinkchamber.cluster.target import ReleaseTarget
from chaosblink.components.tls import without_strict_x509
from chaosblink.instances import PlatformError
from chaosblink.platforms import Target
from chaosblink.platforms.kubernetes.api import Json
from chaosblink.platforms.kubernetes.names import COMPONENT_LABEL

API_TIMEOUT_S = 15.0
NAME = "app.kubernetes.io/name"


def as_release(target: Target) -> ReleaseTarget:
    """Return the target as one in a cluster; PlatformError if it is not."""
    if not isinstance(target, ReleaseTarget):
        raise PlatformError(f"platform {target.name!r} is not in a cluster")
    return target


@contextmanager
def api_client(target: Target, token: str = "") -> Iterator[httpx.Client]:
    """Yield a client of the cluster's API with the run's own rights, or with those of a token.

    It never raises for a status: forbidden requests return 403.
    """
    api = as_release(target).api
    trust = without_strict_x509(ssl.create_default_context(cafile=api.configuration.ssl_ca_cert))
    if api.configuration.cert_file and not token:  # how users authenticate from outside the cluster
        trust.load_cert_chain(api.configuration.cert_file, api.configuration.key_file)
    with httpx.Client(
        base_url=api.configuration.host,
        verify=trust,
        headers={"Authorization": f"Bearer {token}"} if token else api.credentials(),
        timeout=API_TIMEOUT_S,
        trust_env=False,
    ) as client:
        yield client


def list_objects(target: Target, path: str, namespaces: tuple[str, ...] = ()) -> list[Json]:
    """Return all objects of a kind in the platform's namespaces, for instance `apis/policy/v1:poddisruptionbudgets`.

    PlatformError if a list is refused.
    """
    version, _, kind = path.partition(":")
    objects: list[Json] = []
    for namespace in namespaces or as_release(target).namespaces:
        what = f"list {kind} in namespace {namespace}"
        objects += as_release(target).api.ask(what, f"/{version}/namespaces/{namespace}/{kind}")["items"]
    return objects


def platform_pods(target: Target) -> list[Json]:
    """Return the platform's pods, including those of Jobs, but not the suite's pod for testing network policies."""
    found = [
        pod
        for pod in list_objects(target, "api/v1:pods")
        if pod["metadata"]["name"] != chart_names.UNPRIVILEGED_TEST_POD
    ]
    assert found, "the platform has no pod"
    return found


def running_server_pods(target: Target) -> list[Json]:
    """Return the running pods of servers, without those of Jobs."""
    return [pod for pod in platform_pods(target) if pod["status"].get("phase") == "Running" and _is_of_server(pod)]


def _is_of_server(pod: Json) -> bool:
    owners = {owner["kind"] for owner in pod["metadata"].get("ownerReferences", [])}
    return bool(owners & {"StatefulSet", "ReplicaSet"})


def full_name(pod: Json) -> str:
    """Return a pod's `namespace/name`."""
    return f"{pod['metadata']['namespace']}/{pod['metadata']['name']}"


def containers_of(pod: Json) -> list[Json]:
    """Return all containers of a pod, init containers first."""
    return [*pod["spec"].get("initContainers", []), *pod["spec"]["containers"]]


BUDGETS = "apis/policy/v1:poddisruptionbudgets"


def disruption_budgets(target: Target, component: str) -> list[Json]:
    """Return a component's PodDisruptionBudgets: one, or for Redis one per set."""
    found = [
        one
        for one in list_objects(target, BUDGETS)
        if one["spec"]["selector"]["matchLabels"].get(COMPONENT_LABEL) == component
    ]
    assert found, f"{component} has no budget"
    return found


def pods_covered_by(target: Target, budget: Json) -> list[Json]:
    """Return the pods that a budget selects."""
    wanted = budget["spec"]["selector"]["matchLabels"].items()
    matching = [pod for pod in running_server_pods(target) if wanted <= pod["metadata"]["labels"].items()]
    return [pod for pod in matching if pod["metadata"]["namespace"] == budget["metadata"]["namespace"]]


KUBECTL_WITHIN_S = 120.0
PodAddress = tuple[str, str]
"""Namespace and pod."""


def kubectl_path() -> str:
    """Return the path of kubectl, from PATH or from the local kind cluster; PlatformError if there is none."""
    found = shutil.which("kubectl") or shutil.which("kubectl", path=str(chart_names.kind_cache() / "bin"))
    if not found:
        raise PlatformError("missing program: kubectl, on PATH")
    return found


@dataclass(frozen=True, slots=True)
class CommandResult:
    """The result of a command; `seconds` is its duration by this machine's clock."""

    code: int
    stdout: str
    stderr: str
    seconds: float


@dataclass
class Kubectl:
    """Runs kubectl in one context. Pass secrets as `stdin`, never as arguments."""

    context: str
    history: list[tuple[str, float]] = field(default_factory=list)
    """All commands so far, without the context, and their seconds."""

    def run_unchecked(self, *arguments: str, stdin: str = "", within: float = KUBECTL_WITHIN_S) -> CommandResult:
        """Run a command and return its result, also if it fails; PlatformError after `within` seconds."""
        began = time.monotonic()
        command = [kubectl_path(), f"--context={self.context}", *arguments]
        try:
            ended = subprocess.run(command, input=stdin, capture_output=True, text=True, check=False, timeout=within)
        except subprocess.TimeoutExpired:
            raise PlatformError(f"kubectl {shlex.join(arguments)} did not end within {within:g} s") from None
        seconds = time.monotonic() - began
        self.history.append((shlex.join(["kubectl", *arguments]), seconds))
        return CommandResult(ended.returncode, ended.stdout, ended.stderr, seconds)

    def __call__(self, *arguments: str, stdin: str = "", within: float = KUBECTL_WITHIN_S) -> str:
        """Run a command and return its standard output; PlatformError if it fails."""
        done = self.run_unchecked(*arguments, stdin=stdin, within=within)
        if done.code:
            errors = " ".join(done.stderr.split())[-300:]
            raise PlatformError(f"kubectl {shlex.join(arguments)} ended with {done.code}: {errors}")
        return done.stdout

    def run_with_prompt(self, *arguments: str, prompt: str, answer: str, within: float = KUBECTL_WITHIN_S) -> None:
        """Run a command in a terminal and type the answer at its prompt; the command must not echo it.

        PlatformError if it fails, or does not prompt or end within `within` seconds.
        """
        began = time.monotonic()
        shown = f"kubectl {shlex.join(arguments)}"
        command = [f"--context={self.context}", *arguments]
        terminal = pexpect.spawn(kubectl_path(), command, timeout=within, encoding="utf-8", codec_errors="replace")
        try:
            terminal.expect_exact(prompt)
            terminal.send(f"{answer}\r")
            terminal.expect_exact(pexpect.EOF)
        except (pexpect.EOF, pexpect.TIMEOUT):
            raise PlatformError(f"{shown} did not ask for input, or did not end") from None
        finally:
            terminal.close(force=True)
            self.history.append((shown, time.monotonic() - began))
        output = " ".join(terminal.before.split())
        if answer in output:
            raise PlatformError(f"{shown} showed what was typed")
        if terminal.exitstatus:
            raise PlatformError(f"{shown} ended with {terminal.exitstatus}: {output[-300:]}")

    def run_in_pod(self, where: PodAddress, *command: str, stdin: str = "", within: float = KUBECTL_WITHIN_S) -> str:
        """Run a command in a pod with `kubectl exec`, and pass standard input if there is any."""
        return self(*exec_arguments(where, command, bool(stdin)), stdin=stdin, within=within)


def exec_arguments(where: PodAddress, command: tuple[str, ...], stdin: bool = False) -> tuple[str, ...]:
    """Return the arguments of `kubectl exec` as written in the owner's document."""
    namespace, pod = where
    return ("exec", *(["-i"] if stdin else []), "-n", namespace, pod, "--", *command)


WITH_FIRST_LINE = 'read -r {name}; export {name}; exec "$@"'


def with_variable_from_stdin(name: str, *command: str) -> tuple[str, ...]:
    """Return a command that reads environment variable `name` from the first line of its standard input.

    This replaces `export` in a shell of the pod; an argument would be visible in the process list.
    """
    return ("sh", "-c", WITH_FIRST_LINE.format(name=name), "sh", *command)
