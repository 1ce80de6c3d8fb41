"""Finds the Service of an identity server's login page, if that runs in pods of its own, for `chaosblink describe`.

The `group` is the server's pods. Its `installer` is the chart that made them, and knows the labels of the login pods.
"""

from __future__ import annotations

from chaosblink.components.signs import ProposedValue
from chaosblink.discovery.labels import (
    LOGIN_PORTS,
    labels_of,
    service_selects,
)
from chaosblink.discovery.pod_group import PodGroup
from chaosblink.discovery.service_facts import has_cluster_ip, service_port_to
from chaosblink.platforms.file.label_selectors import selects as selector_matches
from chaosblink.platforms.kubernetes.api import Json


def login_page_service(group: PodGroup) -> ProposedValue:
    """Return the Service of an identity server's separate login pods as `name:port`, and a comment; empty for none."""
    pods = _login_pods(group)
    if not pods:
        return ProposedValue("")
    for service in group.services:
        if not has_cluster_ip(service) or not service_selects(service, pods[0]):
            continue
        if port := service_port_to(service, pods[0], LOGIN_PORTS):
            names = ", ".join(pod["metadata"]["name"] for pod in pods)
            return ProposedValue(f"{service['metadata']['name']}:{port}", f"the login page: {names}")
    return ProposedValue("")


def _login_pods(group: PodGroup) -> list[Json]:
    """Return the pods that match the installer's selector for login pages, and belong to the same installation."""
    selector = group.installer.login_page_selector
    if not selector:
        return []
    installation = {key: labels_of(group.pods[0]).get(key) for key in group.installer.installation_labels[:1]}
    return [
        pod
        for pod in group.in_namespace.pods
        if installation.items() <= labels_of(pod).items() and selector_matches(selector, labels_of(pod))
    ]
