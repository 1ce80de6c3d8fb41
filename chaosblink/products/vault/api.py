"""The paths of Vault's HTTP API that we read to learn about a cluster, and the token that may read them."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

RAFT_PATH = "sys/storage/raft/configuration"
"""Lists every member of Raft, also the dead ones, with its cluster address."""
HA_STATUS_PATH = "sys/ha-status"
"""Lists the live members, with their addresses for clients."""
AUTOPILOT_PATH = "sys/storage/raft/autopilot/state"
"""Says which members are healthy."""
CONFIGURATION_PATH = "sys/config/state/sanitized"
"""Shows a server's settings without their secrets."""

ADMIN_TOKEN = "admin_token"
"""The key of a platform file's account for an optional second token, which may read these paths."""


def seal_type(status: Mapping[str, Any]) -> str:
    """Return the seal in `sys/seal-status`. Older servers report the type of their recovery keys, which is shamir."""
    return "auto-unseal" if status["type"] == "shamir" and status.get("recovery_seal") else str(status["type"])
