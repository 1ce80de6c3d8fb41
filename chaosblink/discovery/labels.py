"""What `chaosblink describe` knows about the labels and the Service names of any chart or operator."""

from __future__ import annotations

import re

from chaosblink.platforms.kubernetes.api import Json

CHANGING_LABEL_KEY = re.compile("hash$|version$|chart$|active$|sealed$|initialized$|standby$|pod-name$|pod-index$")
"""Labels that change with an upgrade or a failover."""
FOLLOWER_LABEL_VALUES = ("replica", "slave", "standby")
ROLE_LABEL_VALUES = ("master", "primary", "leader", *FOLLOWER_LABEL_VALUES)
"""Values of labels that change with a failover."""
WRITE_SERVICE_NAME = re.compile(r"-rw$|primary|master|active|leader")
"""Services with such names lead to the server that accepts writes."""
READ_SERVICE_NAME = re.compile(r"-(ro|r|repl|replicas?|read|readonly|standbys?|slaves?)$")
"""Services with such names lead to servers that refuse writes."""
LOGIN_PORTS = (3000,)
"""The ports of a login page that runs in pods of its own."""


def labels_of(resource: Json) -> dict[str, str]:
    """Return the labels of a pod or any other object."""
    return dict(resource["metadata"].get("labels") or {})


def service_selects(service: Json, pod: Json) -> bool:
    """Return whether a Service has a selector that matches a pod."""
    selector = service["spec"].get("selector")
    return bool(selector) and selector.items() <= labels_of(pod).items()


def is_stable_label(key: str, value: str) -> bool:
    """Return whether a label survives upgrades and failovers."""
    return not CHANGING_LABEL_KEY.search(key) and value not in ROLE_LABEL_VALUES
