"""Tells from a pod's labels which component it runs, and in which container.

Pods of our chart name their component. With `--upstream`, Vault and ZITADEL come from their makers' charts, which use
other labels.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import NamedTuple

from chaosblink.platforms.kubernetes.names import COMPONENT

NAME = "app.kubernetes.io/name"


class Layout(NamedTuple):
    """Pods with these labels run an instance of `component` in the container `container`."""

    labels: Mapping[str, str]
    component: str
    container: str


PRODUCTS = (
    Layout({NAME: "vault", "component": "server"}, "vault", "vault"),  # vault-helm 0.34.1
    Layout({NAME: "openbao", "component": "server"}, "vault", "openbao"),  # openbao-helm 0.29.2
    Layout({NAME: "zitadel", COMPONENT: "start"}, "identity", "zitadel"),  # zitadel-charts 9.34.0
    # Mailu's chart 2.7.1 names its components like the stand-in's, but the suite has no clients for Mailu.
    Layout({NAME: "mailu"}, "", ""),
)


def of(labels: Mapping[str, str]) -> Layout:
    """Return the layout of a pod with these labels; its component is empty if the pod runs none."""
    for layout in PRODUCTS:
        if layout.labels.items() <= labels.items():
            return layout
    component = labels.get(COMPONENT, "")
    return Layout({COMPONENT: component}, component, component)
