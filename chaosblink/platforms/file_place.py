"""Opens the platform that a platform file describes, in any process of a run.

A platform file is the YAML in which the user describes their servers. Only the code for its kind of servers is
imported, because the client of a cluster is slow to load.

The environment variable PLATFORM_FILE_VARIABLE names a file. In a cluster, that is the platform file itself. Elsewhere
it is the summary that the run's first process has written.
"""

from __future__ import annotations

import os
from pathlib import Path

from chaosblink.platforms import Target
from chaosblink.platforms.file_target import SUMMARY_FILE
from chaosblink.system.environment import PLATFORM_FILE_VARIABLE


def open_file(name: str) -> Target:
    """Return the target for the file's pods, or for its containers, machines and processes."""
    file = Path(os.environ[PLATFORM_FILE_VARIABLE])
    is_in_cluster = file.name != SUMMARY_FILE
    if is_in_cluster:
        from chaosblink.platforms.kubernetes.described import open_cluster

        return open_cluster(name)
    from chaosblink.platforms.hosts.target import HostsTarget

    return HostsTarget.reopened(file)
