"""Opens the platform of the file that a run uses, in any of the run's processes."""

from __future__ import annotations

import os
from pathlib import Path

from chaosblink.platforms import Target
from chaosblink.platforms.file_target import SUMMARY
from chaosblink.system.environment import DESCRIPTION


def open_file(name: str) -> Target:
    """Return the platform in the cluster of this pod, or the servers that this machine's command has put in use."""
    file = Path(os.environ[DESCRIPTION])
    if file.name != SUMMARY:
        from chaosblink.platforms.kubernetes.described import open_cluster

        return open_cluster(name)
    from chaosblink.platforms.hosts.target import HostsTarget

    return HostsTarget.reopened(file)
