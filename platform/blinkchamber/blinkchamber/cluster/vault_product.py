"""Decides whether an installation runs HashiCorp Vault or OpenBao. Neither can unseal the other's volumes."""

from __future__ import annotations

from blinkchamber.chart.chart_names import is_kind_context
from blinkchamber.chart.chart_values import Values, merge_keeping_nulls, with_chart_defaults
from blinkchamber.cluster.release_listing import RELEASE_SELECTOR
from chaosblink.instances import PlatformError
from chaosblink.platforms.kubernetes.api import CORE, Api, Json, NotFound
from chaosblink.platforms.kubernetes.names import COMPONENT_LABEL

NAMESPACE = f"{CORE}/namespaces/blinkchamber"
RECORD = "vault-product"
"""The ConfigMap that names the product. Like the volumes, it outlives the release."""


def volumes(api: Api) -> list[Json]:
    """Return the volumes of our chart's Vault, by their labels: Vault's own chart uses the same names."""
    selector = f"{RELEASE_SELECTOR},{COMPONENT_LABEL}=vault"
    return list(api.ask("list Vault's volumes", f"{NAMESPACE}/persistentvolumeclaims", labelSelector=selector)["items"])


def with_product(api: Api, chosen: Values) -> Values:
    """Return the values with `vault.product` set, and record it; PlatformError if existing volumes do not fit it.

    `chosen` are the user's Helm values. If they name no product, an installation with volumes keeps the one that it
    has. A new installation gets HashiCorp Vault only on kind, and only if the values have an image for it.
    """
    vault = with_chart_defaults(chosen)["vault"]
    if not vault["enabled"]:
        return chosen
    product = vault.get("product")
    if not product and vault.get("program"):  # a path to HashiCorp Vault's executable
        product = "vault"
    if volumes(api):
        recorded = _recorded(api)
        if recorded and product and product != recorded:
            raise PlatformError(
                f"{api.cluster} has volumes of vault.product={recorded}, which {product} cannot unseal: "
                "keep that product, or remove all data with `uninstall --purge`"
            )
        product = product or recorded or "openbao"  # the default of releases that kept no record
    else:
        has_vault_image = is_kind_context(api.cluster) and "vault" in chosen.get("images", {})
        product = product or ("vault" if has_vault_image else "openbao")
        api.put(f"{NAMESPACE}/configmaps", {"metadata": {"name": RECORD}, "data": {"product": product}})
    return merge_keeping_nulls(chosen, {"vault": {"product": product}})


def _recorded(api: Api) -> str:
    try:
        return str(api.ask("read Vault's product", f"{NAMESPACE}/configmaps/{RECORD}")["data"]["product"])
    except NotFound:
        return ""
