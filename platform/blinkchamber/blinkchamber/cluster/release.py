"""The Helm release `blinkchamber`: installs, upgrades, rolls back, uninstalls and tests it on the selected cluster.

`chosen` values are those that we pass to Helm, and `with_chart_defaults` adds the chart's defaults.
`merge_keeping_nulls(a, b)` merges values, and `b` wins. `within` is a time in seconds. The stand-in is our imitation of
ZITADEL, which runs unless `runs_real_zitadel` is true.
"""

from __future__ import annotations

import base64
import hashlib
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from dataclasses import replace
from pathlib import Path
from typing import Any

from blinkchamber import helm
from blinkchamber.chart import chart_names
from blinkchamber.chart.capacity import describe_fit, this_machine, values_for_fitting_parts
from blinkchamber.chart.chart_names import is_kind_context
from blinkchamber.chart.chart_values import (
    apply_overrides,
    cheap_security_values,
    merge_keeping_nulls,
    security_values_of,
    with_chart_defaults,
    with_env_as_text,
)
from blinkchamber.chart.zitadel_clients import identity_needs_set_up
from blinkchamber.chart.zitadel_program import refuse_values_unfit_for_zitadel
from blinkchamber.cluster import cert_manager, generated, vault_product, zitadel
from blinkchamber.cluster.release_listing import (
    RELEASE_SELECTOR,
    describe_unready_pods,
    release_pods,
    release_workloads,
)
from blinkchamber.cluster.values import take_over_fields
from blinkchamber.components.identity import runs_real_zitadel
from blinkchamber.components.redis import sentinels_have_password
from blinkchamber.components.vault import is_hashicorp
from blinkchamber.locations import CHART
from chaosblink.instances import PlatformError
from chaosblink.platforms.kubernetes import names
from chaosblink.platforms.kubernetes.api import CORE, Json, NotFound, api_for_context
from chaosblink.platforms.kubernetes.listing import Workload
from chaosblink.platforms.kubernetes.manifests import Applier
from chaosblink.system import text_files, yaml_files
from chaosblink.system.locations import PLATFORM_FOLDER
from chaosblink.waiting import wait_or_fail

Progress = Callable[[str], None]

RELEASE = chart_names.RELEASE
NAMESPACE = "blinkchamber"
KIND = "kind"
HELM_TIMEOUT_S = 600
"""Timeout of an installation or upgrade in seconds; with local images on two cores it takes a fraction of this."""
WEBHOOK_TEMPLATE = "blinkchamber/templates/injector-webhook.yaml"
"""The template of the Vault Agent Injector's webhook."""
WEBHOOKS = generated.WEBHOOKS_PATH
POD_SECURITY = "pod-security.kubernetes.io/enforce"


def image_values(file: Path) -> dict[str, Any]:
    """Return the values from an images.env (`name=repository:tag` lines); ignore names that the chart does not use."""
    try:
        lines = text_files.read_text(file).splitlines()
    except text_files.FileError as error:
        raise PlatformError(f"{error}; build the images first") from None
    defaults = yaml_files.read_yaml(CHART / "values.yaml")
    used = {*defaults["images"], *defaults["servers"]}
    chosen = {}
    for line in filter(None, (line.strip() for line in lines)):
        name, separator, reference = line.partition("=")
        repository, colon, tag = reference.rpartition(":")
        if not separator or not colon or "/" in tag:
            raise PlatformError(f"{file}: {line!r} is not name=repository:tag")
        if name in used:
            chosen[name] = {"repository": repository, "tag": tag}
    return {"images": chosen}


def default_values(context: str, zitadel: bool = False) -> dict[str, Any]:
    """Return the default values for a kind cluster, whose nodes share this machine; none for other clusters."""
    if not is_kind_context(context):
        return {}
    of_kind = merge_keeping_nulls(cheap_security_values(), yaml_files.read_yaml(PLATFORM_FOLDER / "kind/values.yaml"))
    parts_that_fit = values_for_fitting_parts(KIND, this_machine(), zitadel)
    return merge_keeping_nulls(of_kind, parts_that_fit)


def values_for_release(
    context: str, overrides: tuple[str, ...], images_file: Path | None, upgrade: bool = False
) -> dict[str, Any]:
    """Return the values for the chart: the usual ones, the images, then the overrides.

    For an upgrade the usual ones are omitted, because they must not override values given earlier. PlatformError if the
    result is invalid together with the chart's own values.
    """
    chosen: dict[str, Any] = {}
    if not upgrade:
        chosen = default_values(context, zitadel=runs_real_zitadel(apply_overrides({}, overrides)))
    if images_file:
        chosen = merge_keeping_nulls(chosen, image_values(images_file))
    chosen = with_env_as_text(apply_overrides(chosen, overrides))
    with_chart_defaults(chosen)  # only to check them
    return chosen


def render_chart(chosen: dict[str, Any], ending: str = ".yaml") -> list[Json]:
    """Return the chart's objects for these values, from the templates whose path has this ending."""
    with _helm_errors("rendering the chart"):
        texts = helm.render(CHART, chosen, name=RELEASE, namespace=NAMESPACE)
    return [each for name, text in texts.items() if name.endswith(ending) for each in yaml_files.load_all(text) if each]


class Release:
    """The release on one cluster. All methods raise PlatformError with one line that includes the next step."""

    def __init__(self, context: str, progress: Progress) -> None:
        self.api = api_for_context(context)
        self._progress = progress
        self._helm = helm.Helm(context, NAMESPACE, RELEASE)

    def install(self, chosen: dict[str, Any], allow_chaos: bool = False, within: int = HELM_TIMEOUT_S) -> None:
        """Create namespaces, secrets and certificates, install the chart, and wait until all pods are ready.

        A failed first installation is removed and retried; volumes and secrets of an earlier one are reused.
        `allow_chaos` labels the namespaces for chaos (a kind cluster's always are). `within` is in seconds.
        """
        refuse_values_unfit_for_zitadel(with_chart_defaults(chosen))
        status = self.helm_status()
        if status == "deployed":
            raise PlatformError(f"{RELEASE} is installed on {self.api.cluster}: use upgrade, or uninstall it first")
        if status:
            self._progress(f"an earlier installation is {status}: removed first")
            with self._helm_action("uninstall") as client:
                client.uninstall(within=120)
        if is_kind_context(self.api.cluster):
            self._progress(describe_fit(KIND, this_machine(), with_chart_defaults(chosen)))
        chosen = merge_keeping_nulls(chosen, self.prepare(chosen, allow_chaos))
        chosen = vault_product.with_product(self.api, chosen)
        self._apply_webhook(chosen)
        with self._helm_action("install") as client:
            client.install(CHART, chosen, within)
        if identity_needs_set_up(with_chart_defaults(chosen)):
            self._set_up_identity(with_chart_defaults(chosen), within)

    def _set_up_identity(self, values: dict[str, Any], within: int) -> None:
        zitadel.keep_admin_token(self.api)
        self._progress(f"the suite's clients in identity: {zitadel.set_up(self.api, values, within)}")

    def prepare(self, chosen: dict[str, Any], allow_chaos: bool = False) -> dict[str, Any]:
        """Create missing namespaces, secrets and certificates, and return the values that refer to them.

        `chosen` are the values of the planned installation, which determine whether Vault renews the certificates.
        """
        self._create_namespaces(allow_chaos or is_kind_context(self.api.cluster))
        return self._ensure_generated(chosen)

    def upgrade(self, chosen: dict[str, Any], within: int = HELM_TIMEOUT_S) -> None:
        """Upgrade to the local chart and its defaults, with the values given earlier and `chosen` on top.

        Helm's --reuse-values would keep the deployed chart's defaults, so new defaults would have no effect. Only
        the keys of values-cheap.yaml stay as they are deployed, because running servers and their clients rely on them.
        """
        if not self.helm_status():
            raise PlatformError(f"{RELEASE} is not installed on {self.api.cluster}: install it first")
        deployed_security = security_values_of(self.all_values())
        before = merge_keeping_nulls(
            merge_keeping_nulls(default_values(self.api.cluster), deployed_security), self.chosen_values()
        )
        chosen = with_env_as_text(merge_keeping_nulls(before, chosen))
        # An empty `vault.product`, as in a copy of values.yaml, must not turn HashiCorp Vault into OpenBao.
        if is_hashicorp(before) and not with_chart_defaults(chosen)["vault"].get("product"):
            chosen = merge_keeping_nulls(chosen, {"vault": {"product": "vault"}})
        _refuse_impossible_upgrade(before, chosen)
        chosen = merge_keeping_nulls(chosen, self._ensure_generated(chosen))
        take_over_fields(Applier(self.api), render_chart(chosen))
        with self._helm_action("upgrade") as client:
            client.upgrade(CHART, chosen, within)
        # Only for ZITADEL itself: if an earlier release installed a stand-in, Vault lacks the role for the set-up.
        if runs_real_zitadel(chosen):
            self._set_up_identity(with_chart_defaults(chosen), within)

    def rollback(self, revision: int | None = None, within: int = HELM_TIMEOUT_S) -> None:
        """Roll back to a revision, by default the previous one. A CA that has replaced that revision's stays."""
        self.helm_status()  # refuses a release of another chart
        take_over_fields(Applier(self.api), render_chart(self.chosen_values(revision)))
        earlier_values = self.chosen_values(revision or max(1, self.revision() - 1))
        earlier_ca = earlier_values.get("tls", {}).get("caBundle")
        current_ca = generated.ca_bundle_in_use(self.api)
        if not earlier_ca or current_ca in ("", earlier_ca):
            self._roll_back(revision, within)
            return
        # The CA has been replaced since. Helm refuses to overwrite the new one in the injector's webhook, so we put the
        # earlier one back for the rollback. No identity pod can be created with it, so we wait only afterwards.
        generated.put_webhook_ca(self.api, earlier_ca)
        try:
            self._roll_back(revision, within, wait=False)
        finally:
            generated.put_webhook_ca(self.api, current_ca)
        wait_or_fail(lambda: all(each.whole for each in self.workloads()), within, "every pod is ready", every=0.5)

    def _roll_back(self, revision: int | None, within: int, wait: bool = True) -> None:
        with self._helm_action("rollback") as client:
            client.rollback(revision, within, wait)

    def uninstall(self, purge: bool = False, within: int = 180) -> None:
        """Remove the release. Volumes and secrets stay for the next one; `purge` removes them with the namespaces."""
        self.helm_status()  # refuses a release of another chart
        with self._helm_action("uninstall") as client:
            client.uninstall(within)
        with suppress(NotFound):  # Helm leaves the pod of its test
            self.api.ask("delete the test's pod", f"{CORE}/namespaces/database/pods/platform-test", "DELETE")
        wait_or_fail(lambda: not release_pods(self.api), within, "no pod is left", every=0.5)
        if purge:
            self._purge(within)

    def test(self, within: int = 120) -> str:
        """Run the chart's test and return its log; PlatformError if a path does not answer."""
        try:
            with self._helm_action("test") as client:
                client.test(within)
        except PlatformError as error:
            raise PlatformError(f"{error}; the test said: {' '.join(self._test_log()[-3:])}") from None
        return "\n".join(self._test_log())

    def _test_log(self) -> list[str]:
        """Return the log of the test's pod, because Helm looks for it only in the release's own namespace."""
        try:
            return list(self.api.log_lines("database", "platform-test", "test"))
        except PlatformError:
            return []

    def helm_status(self) -> str:
        """Return Helm's status of the newest revision (deployed, failed, pending-install, ...); empty without one.

        PlatformError if the release is of another chart. The production platform that BlinkChamber imitates uses the
        same release name, but its values have no `eventrelay`.
        """
        try:
            status = self._helm.status()
        except helm.HelmError as error:
            raise PlatformError(f"{self.api.cluster}: {error!s:.400}") from None
        if status and "eventrelay" not in self.all_values():
            raise PlatformError(
                f"the release {RELEASE} on {self.api.cluster} is not of BlinkChaos's chart, and is left alone: "
                "choose another cluster, or test that release with a platform file (docs/guides/your-platform.md)"
            )
        return status

    def revision(self) -> int:
        """Return the number of the newest revision."""
        return self._helm.revision()

    def chosen_values(self, revision: int | None = None) -> dict[str, Any]:
        """Return the values of this or an earlier revision, without the chart's defaults."""
        with _helm_errors("reading the values"):
            return self._helm.values(revision)

    def all_values(self) -> dict[str, Any]:
        """Return the values of this revision with the defaults of its own chart."""
        with _helm_errors("reading the values"):
            return self._helm.all_values()

    def workloads(self) -> list[Workload]:
        """Return all workloads with their wanted and ready pods."""
        return release_workloads(self.api)

    def unready(self) -> list[str]:
        """Return a line for each pod that is not ready."""
        return describe_unready_pods(self.api)

    def _ensure_generated(self, chosen: dict[str, Any]) -> dict[str, Any]:
        """Create missing secrets and certificates, and return the values below `tls` that refer to them."""
        all_values = with_chart_defaults(chosen)
        # whether Vault renews the certificates
        renewed = all(
            part["enabled"] for part in (all_values["certificates"], all_values["vault"], all_values["vault"]["setup"])
        )
        generates_ids = (
            all_values["zitadel"].get("generatedIds")
            and all_values["zitadel"]["enabled"]
            and all_values["vault"]["setup"]["enabled"]
        )
        new_secrets = generated.ensure_secrets(self.api, bool(generates_ids))
        authority, created = generated.ensure_certificates(self.api, renewed)
        self._progress(f"secrets: {new_secrets} made; certificates: {'made' if created else 'kept'}")
        certificates = (
            cert_manager.prepare_renewals(self.api, authority) if renewed and all_values["tls"]["certManager"] else []
        )
        bundle = base64.b64encode(authority.encode()).decode()
        before = all_values["tls"]
        # A new checksum restarts the servers. They need no restart for a renewed CA, which they read by themselves.
        checksum = _checksum(bundle)
        if renewed and not created and before["caBundle"]:
            checksum = before.get("caChecksum") or _checksum(before["caBundle"])
        return {"tls": {"caBundle": bundle, "caChecksum": checksum, "certificates": certificates}}

    def _create_namespaces(self, allow_chaos: bool) -> None:
        """Create the missing namespaces. One that the user has made keeps its Pod Security level, and is not purged."""
        for name in generated.SECRETS_BY_NAMESPACE:
            labels = (
                dict([chart_names.PART_OF_LABEL]) if name == names.NAMESPACE else self._labels_for(name, allow_chaos)
            )
            self.api.put(f"{CORE}/namespaces", {"metadata": {"name": name, "labels": labels}})

    def _labels_for(self, namespace: str, allow_chaos: bool) -> dict[str, str]:
        """Return the labels to add to a namespace of servers. Only a new one is marked as ours."""
        labels = {}
        try:
            self.api.namespace(namespace)
        except NotFound:
            level = "baseline" if namespace in chart_names.NAMESPACES_ALLOWING_ROOT.values() else "restricted"
            labels = dict([chart_names.PART_OF_LABEL, (POD_SECURITY, level)])
        return labels | ({names.CHAOS_LABEL: names.ALLOWED} if allow_chaos else {})

    def _apply_webhook(self, chosen: dict[str, Any]) -> None:
        """Create the injector's webhook before Helm does, but owned by Helm.

        Pods are injected only at creation, and Helm creates webhooks last, when identity pods exist without secrets.
        """
        owner = {"meta.helm.sh/release-name": RELEASE, "meta.helm.sh/release-namespace": NAMESPACE}
        for webhook in render_chart(chosen, WEBHOOK_TEMPLATE):
            webhook["metadata"]["annotations"] = owner
            self.api.put(WEBHOOKS, webhook)

    @contextmanager
    def _helm_action(self, what: str) -> Iterator[helm.Helm]:
        """Yield a client for one action, which reports the components that become ready meanwhile."""
        began = time.monotonic()
        reported: set[str] = set()

        def report() -> None:
            with suppress(PlatformError):  # the API server may be busy; the action itself reports problems
                ready = {each.name: each for each in release_workloads(self.api) if each.whole}
                for name in ready.keys() - reported:
                    passed = f"{time.monotonic() - began:.1f} s"
                    self._progress(f"{name} {ready[name].ready}/{ready[name].wanted} ready after {passed}")
                reported.clear()
                reported.update(ready)

        waits_for_pods = what in ("install", "upgrade", "rollback")
        with _helm_errors(what, self.unready if waits_for_pods else list):
            yield replace(self._helm, meanwhile=report)
        self._progress(f"{what} done after {time.monotonic() - began:.1f} s")

    def _purge(self, within: float) -> None:
        def remaining() -> list[str]:
            listed = self.api.ask("list namespaces", f"{CORE}/namespaces", labelSelector=RELEASE_SELECTOR)
            return [each["metadata"]["name"] for each in listed["items"] if _is_ours(each["metadata"])]

        for name in remaining():
            self.api.ask(f"delete namespace {name}", f"{CORE}/namespaces/{name}", "DELETE")
        wait_or_fail(lambda: not remaining(), within, "the namespaces are gone", every=0.5)
        self._progress("the namespaces that the installer created are gone, with their volumes and secrets")


@contextmanager
def _helm_errors(what: str, unready: Callable[[], list[str]] = list) -> Iterator[None]:
    """Convert Helm's errors to one line that includes the pods that are not ready."""
    try:
        yield
    except helm.HelmError as error:
        pods = unready()
        reasons = f"; not ready: {'; '.join(pods)}" if pods else ""
        raise PlatformError(f"{what} of {RELEASE} failed: {error!s:.400}{reasons}") from None


def _refuse_impossible_upgrade(before: dict[str, Any], chosen: dict[str, Any]) -> None:
    """Raise PlatformError for a change of values that running servers or their data would not survive."""
    if switched := [key for key, _ in sorted(_shared_settings(chosen) - _shared_settings(before))]:
        raise PlatformError(
            f"{' and '.join(switched)} cannot be changed while the platform runs, because servers are replaced one "
            "by one: uninstall it without --purge and install it again, which keeps all data"
        )
    if is_hashicorp(chosen) != is_hashicorp(before):
        raise PlatformError(
            "vault.product cannot be changed, because neither product can unseal the other's data: "
            "install a new platform with it"
        )
    if runs_real_zitadel(chosen) != runs_real_zitadel(before):
        raise PlatformError(
            "zitadel.program cannot be added or removed, because ZITADEL and its stand-in cannot read each other's "
            "database: install a new platform with it"
        )


def _is_ours(namespace: Json) -> bool:
    """Return whether our installer has created a namespace. The production platform uses the same `part-of` label."""
    name = namespace["name"]
    return name == names.NAMESPACE or (name in generated.SECRETS_BY_NAMESPACE and POD_SECURITY in namespace["labels"])


def _shared_settings(chosen: dict[str, Any]) -> set[tuple[str, bool]]:
    """Return the settings on which all running servers must agree, each with its key."""
    all_values = with_chart_defaults(chosen)
    tls = bool(all_values["tls"].get("everywhere"))
    return {("tls.everywhere", tls), ("redis.sentinel.auth", sentinels_have_password(all_values))}


def _checksum(text: str) -> str:
    return hashlib.sha256(text.encode()).hexdigest()
