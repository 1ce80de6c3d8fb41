"""Checks whether a chart's upgrade starts another major version of PostgreSQL on old data, for `postgresql-major`.

A server's `workload` has a `custom_resource` if it stands for the pods of a CloudNativePG `Cluster`.
"""

from __future__ import annotations

import re

from chaosblink.conformance.charts.objects import text_at
from chaosblink.conformance.charts.release import Container
from chaosblink.conformance.charts.rules import HOLDS, Undecided, Violation

_MAJOR_IN_IMAGE = (
    re.compile(r"(?:[:-]pg|spilo-)(\d\d)\b"),  # timescaledb:2.17-pg16, spilo-16:3.2
    re.compile(r"(?:postgres|postgis|pgautoupgrade)[\w-]*:(9\.\d|[1-9]\d)(?!\d)"),  # postgresql-repmgr:16.4.0
)


def check_major_version(old: Container, new: Container) -> Violation | Undecided | None:
    """Compare two versions of a server that share a volume."""
    if _image(old) == _image(new):
        return HOLDS
    earlier, later = _major(old), _major(new)
    if not (earlier and later):
        return Undecided(f"{new} gets another image, and the images' names do not tell PostgreSQL's major version")
    if earlier == later:
        return HOLDS
    change = f"{new} goes from PostgreSQL {earlier} to {later}"
    if new.workload.custom_resource:
        fix = "plan an outage: CloudNativePG 1.26 or later stops all instances for `pg_upgrade`, and never downgrades"
        return Violation(change, fix, settings=("imageName:|major:",))
    if any(re.search("pg_upgrade|pgautoupgrade", one.searchable_text) for one in new.workload.all_containers):
        return Undecided(f"{change}, and a script may convert its data")
    return Violation(f"{change} on the same volume")


def _image(server: Container) -> str:
    """Return a server's image. A Cluster that only names a major version of a catalog gets `postgres:MAJOR`."""
    cluster = server.workload.custom_resource
    if major := text_at(cluster, "spec", "imageCatalogRef", "major"):
        return f"postgres:{major}"
    return text_at(cluster, "spec", "imageName") if cluster else text_at(server.spec, "image")


def _major(server: Container) -> str:
    matches = (pattern.search(_image(server)) for pattern in _MAJOR_IN_IMAGE)
    return next((match[1] for match in matches if match), "")
