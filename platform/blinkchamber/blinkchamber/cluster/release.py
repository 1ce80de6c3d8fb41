"""Installs, upgrades, rolls back, uninstalls and tests the Helm release `blinkchamber`. `chosen` values are
those that we pass to Helm, without the chart's defaults.

Namespaces, passwords and certificates are not part of the release, so that a later installation finds its data again.
"""

from __future__ import annotations

import base64
import hashlib
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from dataclasses import replace
from typing import Any

from blinkchamber import helm
from blinkchamber.chart import chart_names
from blinkchamber.chart.capacity import describe_fit
from blinkchamber.chart.chart_names import is_kind_context
from blinkchamber.chart.chart_values import (
    merge_keeping_nulls,
    security_values_of,
    with_chart_defaults,
    with_env_as_text,
)
from blinkchamber.chart.machine_resources import this_machine
from blinkchamber.chart.zitadel_clients import identity_needs_set_up
from blinkchamber.chart.zitadel_program import refuse_values_unfit_for_cluster
from blinkchamber.cluster import cert_manager, generated, secret_catalogue, vault_product, zitadel
from blinkchamber.cluster.release_listing import (
    RELEASE_SELECTOR,
    describe_unready_pods,
    release_pods,
    release_workloads,
)
from blinkchamber.cluster.release_values import KIND, default_values_for, refuse_impossible_upgrade
from blinkchamber.cluster.values import take_over_fields
from blinkchamber.components.identity import runs_real_zitadel
from blinkchamber.components.vault import is_hashicorp
from blinkchamber.locations import CHART
from chaosblink.instances import PlatformError
from chaosblink.platforms.kubernetes import names
from chaosblink.platforms.kubernetes.api import CORE, Api, Json, NotFound, api_for_context
from chaosblink.platforms.kubernetes.listing import Workload
from chaosblink.platforms.kubernetes.manifests import Applier
from chaosblink.system import yaml_files
from chaosblink.waiting import wait_or_fail

POD_SECURITY_LABEL = "pod-security.kubernetes.io/enforce"
Progress = Callable[[str], None]

RELEASE = chart_names.RELEASE
NAMESPACE = "blinkchamber"
HELM_TIMEOUT_S = 600
WEBHOOK_TEMPLATE = "blinkchamber/templates/injector-webhook.yaml"


def create_namespaces(api: Api, allow_chaos: bool) -> None:
    """Create the missing namespaces. One that the user has made keeps its Pod Security level, and is not purged."""
    for name in secret_catalogue.SECRETS_BY_NAMESPACE:
        is_blinkchaos_own = name == names.NAMESPACE
        labels = dict([chart_names.PART_OF_LABEL]) if is_blinkchaos_own else _labels_to_add(api, name, allow_chaos)
        api.put(f"{CORE}/namespaces", {"metadata": {"name": name, "labels": labels}})


def _labels_to_add(api: Api, namespace: str, allow_chaos: bool) -> dict[str, str]:
    labels = {}
    try:
        api.namespace(namespace)
    except NotFound:
        level = "baseline" if namespace in chart_names.NAMESPACES_ALLOWING_ROOT.values() else "restricted"
        labels = dict([chart_names.PART_OF_LABEL, (POD_SECURITY_LABEL, level)])
    if allow_chaos:
        labels[names.CHAOS_LABEL] = names.ALLOWED
    return labels


def delete_namespaces(api: Api, within_s: float) -> None:

    def remaining() -> list[str]:
        listed = api.ask("list namespaces", f"{CORE}/namespaces", labelSelector=RELEASE_SELECTOR)
        return [each["metadata"]["name"] for each in listed["items"] if _was_created_by_us(each["metadata"])]

    for name in remaining():
        api.ask(f"delete namespace {name}", f"{CORE}/namespaces/{name}", "DELETE")
    wait_or_fail(lambda: not remaining(), within_s, "the namespaces are gone", every=0.5)


def _was_created_by_us(metadata: Json) -> bool:
    """Tell our namespaces from those of the production platform that we imitate, which has the same `part-of` label."""
    name = metadata["name"]
    if name == names.NAMESPACE:
        return True
    return name in secret_catalogue.SECRETS_BY_NAMESPACE and POD_SECURITY_LABEL in metadata["labels"]


def ensure_secrets_and_certificates(
    api: Api, chosen: dict[str, Any], progress: Callable[[str], None]
) -> dict[str, Any]:
    """Create the missing ones, and return the chart's values below `tls` that refer to them."""
    values = with_chart_defaults(chosen)
    vault, zitadel, tls = values["vault"], values["zitadel"], values["tls"]
    vault_renews = bool(values["certificates"]["enabled"] and vault["enabled"] and vault["setup"]["enabled"])
    generates_client_ids = bool(zitadel.get("generatedIds") and zitadel["enabled"] and vault["setup"]["enabled"])

    new_secrets = generated.ensure_secrets(api, generates_client_ids)
    ca_pem, is_new_ca = generated.ensure_certificates(api, vault_renews)
    progress(f"secrets: {new_secrets} made; certificates: {'made' if is_new_ca else 'kept'}")
    for_cert_manager = cert_manager.prepare_renewals(api, ca_pem) if vault_renews and tls["certManager"] else []

    bundle = base64.b64encode(ca_pem.encode()).decode()
    # A new checksum restarts the servers. They need no restart for a CA that Vault has renewed, which they read by
    # themselves, so then the earlier checksum stays.
    checksum = _checksum(bundle)
    if vault_renews and not is_new_ca and tls["caBundle"]:
        checksum = tls.get("caChecksum") or _checksum(tls["caBundle"])
    return {"tls": {"caBundle": bundle, "caChecksum": checksum, "certificates": for_cert_manager}}


def _checksum(text: str) -> str:
    return hashlib.sha256(text.encode()).hexdigest()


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

    def install(self, chosen: dict[str, Any], allow_chaos: bool = False, within_s: int = HELM_TIMEOUT_S) -> None:
        """Create namespaces, secrets and certificates, install the chart, and wait until all pods are ready.

        A failed first installation is removed and retried; volumes and secrets of an earlier one are reused.
        `allow_chaos` labels the namespaces for chaos (a kind cluster's always are). `within_s` is in seconds.
        """
        refuse_values_unfit_for_cluster(with_chart_defaults(chosen))
        status = self.helm_status()
        if status == "deployed":
            raise PlatformError(f"{RELEASE} is installed on {self.api.cluster}: use upgrade, or uninstall it first")
        if status:
            self._progress(f"an earlier installation is {status}: removed first")
            with self._running_helm("uninstall") as client:
                client.uninstall(within_s=120)
        if is_kind_context(self.api.cluster):
            self._progress(describe_fit(KIND, this_machine(), with_chart_defaults(chosen)))
        tls_values = self.prepare(chosen, allow_chaos)
        chosen = merge_keeping_nulls(chosen, tls_values)
        chosen = vault_product.with_product(self.api, chosen)
        self._apply_webhook(chosen)
        with self._running_helm("install") as client:
            client.install(CHART, chosen, within_s)
        if identity_needs_set_up(with_chart_defaults(chosen)):
            self._set_up_identity(with_chart_defaults(chosen), within_s)

    def _set_up_identity(self, values: dict[str, Any], within_s: int) -> None:
        zitadel.keep_admin_token(self.api)
        self._progress(f"the suite's clients in identity: {zitadel.set_up(self.api, values, within_s)}")

    def prepare(self, chosen: dict[str, Any], allow_chaos: bool = False) -> dict[str, Any]:
        create_namespaces(self.api, allow_chaos=allow_chaos or is_kind_context(self.api.cluster))
        return ensure_secrets_and_certificates(self.api, chosen, self._progress)

    def upgrade(self, chosen: dict[str, Any], within_s: int = HELM_TIMEOUT_S) -> None:
        """Upgrade to the local chart and its defaults, with the values given earlier and `chosen` on top.

        Helm's --reuse-values would keep the deployed chart's defaults, so new defaults would have no effect. Only
        the keys of values-cheap.yaml stay as they are deployed, because running servers and their clients rely on them.
        """
        if not self.helm_status():
            raise PlatformError(f"{RELEASE} is not installed on {self.api.cluster}: install it first")
        deployed_security = security_values_of(self.all_values())
        defaults = merge_keeping_nulls(default_values_for(self.api.cluster), deployed_security)
        before = merge_keeping_nulls(defaults, self.chosen_values())
        chosen = with_env_as_text(merge_keeping_nulls(before, chosen))
        # An empty `vault.product`, as in a copy of values.yaml, must not turn HashiCorp Vault into OpenBao.
        if is_hashicorp(before) and not with_chart_defaults(chosen)["vault"].get("product"):
            chosen = merge_keeping_nulls(chosen, {"vault": {"product": "vault"}})
        refuse_impossible_upgrade(before, chosen)
        tls_values = ensure_secrets_and_certificates(self.api, chosen, self._progress)
        chosen = merge_keeping_nulls(chosen, tls_values)
        # Helm would refuse to change the fields that another manager, such as `kubectl scale`, has set.
        take_over_fields(Applier(self.api), render_chart(chosen))
        with self._running_helm("upgrade") as client:
            client.upgrade(CHART, chosen, within_s)
        # Only for ZITADEL itself: if an earlier release installed a stand-in, Vault lacks the role for the set-up.
        if runs_real_zitadel(chosen) and identity_needs_set_up(with_chart_defaults(chosen)):
            self._set_up_identity(with_chart_defaults(chosen), within_s)

    def rollback(self, revision: int | None = None, within_s: int = HELM_TIMEOUT_S) -> None:
        self.helm_status()  # refuses a release of another chart
        take_over_fields(Applier(self.api), render_chart(self.chosen_values(revision)))
        earlier_values = self.chosen_values(revision or max(1, self.revision() - 1))
        earlier_ca = earlier_values.get("tls", {}).get("caBundle")
        current_ca = generated.ca_bundle_in_use(self.api)
        ca_was_replaced = bool(earlier_ca and current_ca and current_ca != earlier_ca)
        if not ca_was_replaced:
            self._roll_back(revision, within_s)
            return
        # Helm refuses to overwrite the new CA in the webhook of Vault's injector, so we put the earlier one back for
        # the rollback. No identity pod can be created meanwhile, so we wait for the pods only afterwards.
        generated.put_webhook_ca(self.api, earlier_ca)
        try:
            self._roll_back(revision, within_s, wait=False)
        finally:
            generated.put_webhook_ca(self.api, current_ca)
        wait_or_fail(lambda: all(each.whole for each in self.workloads()), within_s, "every pod is ready", every=0.5)

    def _roll_back(self, revision: int | None, within_s: int, wait: bool = True) -> None:
        with self._running_helm("rollback") as client:
            client.rollback(revision, within_s, wait)

    def uninstall(self, purge: bool = False, within_s: int = 180) -> None:
        """Remove the release. Volumes and secrets stay for the next one; `purge` removes them with the namespaces."""
        self.helm_status()  # refuses a release of another chart
        with self._running_helm("uninstall") as client:
            client.uninstall(within_s)
        with suppress(NotFound):  # Helm leaves the pod of its test
            self.api.ask("delete the test's pod", f"{CORE}/namespaces/database/pods/platform-test", "DELETE")
        wait_or_fail(lambda: not release_pods(self.api), within_s, "no pod is left", every=0.5)
        if purge:
            delete_namespaces(self.api, within_s)
            self._progress("the namespaces that the installer created are gone, with their volumes and secrets")

    def test(self, within_s: int = 120) -> str:
        try:
            with self._running_helm("test") as client:
                client.test(within_s)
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
                "choose another cluster, or test that release with a platform file (docs/guides/your-servers.md#pods)"
            )
        return status

    def revision(self) -> int:
        return self._helm.revision()

    def chosen_values(self, revision: int | None = None) -> dict[str, Any]:
        with _helm_errors("reading the values"):
            return self._helm.values(revision)

    def all_values(self) -> dict[str, Any]:
        with _helm_errors("reading the values"):
            return self._helm.all_values()

    def workloads(self) -> list[Workload]:
        return release_workloads(self.api)

    def unready(self) -> list[str]:
        return describe_unready_pods(self.api)

    def _apply_webhook(self, chosen: dict[str, Any]) -> None:
        owner = {"meta.helm.sh/release-name": RELEASE, "meta.helm.sh/release-namespace": NAMESPACE}
        for webhook in render_chart(chosen, ending=WEBHOOK_TEMPLATE):
            webhook["metadata"]["annotations"] = owner
            self.api.put(generated.WEBHOOKS_PATH, webhook)

    @contextmanager
    def _running_helm(self, action: str) -> Iterator[helm.Helm]:
        began = time.monotonic()
        reported: set[str] = set()

        def report_newly_ready() -> None:
            with suppress(PlatformError):  # the API server may be busy; the action itself reports problems
                ready = {each.name: each for each in release_workloads(self.api) if each.whole}
                for name in ready.keys() - reported:
                    passed = f"{time.monotonic() - began:.1f} s"
                    self._progress(f"{name} {ready[name].ready}/{ready[name].wanted} ready after {passed}")
                reported.clear()
                reported.update(ready)

        waits_for_pods = action in ("install", "upgrade", "rollback")
        with _helm_errors(action, describe_unready=self.unready if waits_for_pods else None):
            yield replace(self._helm, meanwhile=report_newly_ready)
        self._progress(f"{action} done after {time.monotonic() - began:.1f} s")


@contextmanager
def _helm_errors(action: str, describe_unready: Callable[[], list[str]] | None = None) -> Iterator[None]:
    try:
        yield
    except helm.HelmError as error:
        pods = describe_unready() if describe_unready else []
        reasons = f"; not ready: {'; '.join(pods)}" if pods else ""
        raise PlatformError(f"{action} of {RELEASE} failed: {error!s:.400}{reasons}") from None
