"""Models one `helm upgrade`: the objects in the cluster before it and after it. The rules about upgrades ask this."""

from __future__ import annotations

import re
from collections.abc import Iterator
from functools import cached_property
from typing import NamedTuple

from chaosblink.conformance.charts import documents
from chaosblink.conformance.charts.chart_files import ChartFiles
from chaosblink.conformance.charts.objects import Object, int_at, mappings_at, text_at
from chaosblink.conformance.charts.references import CONFIG_MAP, SECRET
from chaosblink.conformance.charts.release import CUSTOM_RESOURCE_KEY, Container, Workload
from chaosblink.conformance.charts.renderer import Renderer
from chaosblink.conformance.charts.rules import ChartRelease
from chaosblink.conformance.charts.upgrade.installed_lookup import chart_that_finds
from chaosblink.system.state import write_private

_HOOKS_OF_AN_UPGRADE = {"pre-upgrade", "post-upgrade"}


class Claim(NamedTuple):
    """A PersistentVolumeClaim. That of the first pod stands for all that come from one template."""

    namespace: str
    name: str


class Upgrade:
    """An upgrade of the release `before` to the chart of a renderer. RenderError if the chart refuses it."""

    def __init__(self, before: ChartRelease, renderer: Renderer) -> None:
        self.before = before
        self._renderer = renderer
        self._chart = renderer.new_folder("upgrade") / "chart.tgz"
        # A release also has objects that stand for an operator's future pods. Only those lack an `apiVersion`.
        installed = [one for one in before.objects if text_at(one.data, "apiVersion")]
        write_private(self._chart, chart_that_finds(installed, renderer.archive()))
        self._left_alone = [one for one in installed if not _is_applied(one)]
        self._protected = [one for one in installed if one.kind in (SECRET, CONFIG_MAP) and is_protected(one)]
        rendered = self._render()
        self.after = self._cluster_with(rendered)
        self.skipped_hooks = [one for one in rendered if not _is_applied(one)]
        """The new chart's objects that the upgrade does not apply, such as a pre-install hook."""

    @cached_property
    def after_second_try(self) -> ChartRelease:
        """The same upgrade, rendered again. Whatever differs from `after` is random."""
        return self._cluster_with(self._render())

    def _render(self) -> list[Object]:
        return documents.parse(self._renderer.render_upgrade(self._chart), "the upgrade's render").objects

    def _cluster_with(self, rendered: list[Object]) -> ChartRelease:
        objects = [*self._left_alone, *filter(_is_applied, rendered)]
        names = {(one.kind, one.name) for one in objects}
        objects += [one for one in self._protected if (one.kind, one.name) not in names]
        return ChartRelease(objects, self._renderer.chart.namespace)

    @cached_property
    def asks_cluster_in_values(self) -> bool:
        """Whether a value calls `lookup` through `tpl`. Such a call finds nothing in our render."""
        return self._renderer.has_lookup_in_values()

    @cached_property
    def asked_apis(self) -> set[str]:
        """The APIs for which the new chart asks the cluster."""
        return ChartFiles.read(self._renderer.path).asked_apis

    def deleted_objects(self) -> Iterator[Object]:
        """Yield the objects that Helm deletes, because the new version lacks them or has them only as hooks."""
        for old in self.before.objects:
            new = self.after.find(old.kind, old.namespace, old.name)
            in_cluster = new if new and "pre-upgrade" in new.hooks else old  # Helm runs that hook first
            stays = old.hooks or is_protected(in_cluster) or (new and not new.hooks)
            if not stays and text_at(old.data, "apiVersion"):
                yield old

    def kept_objects(self) -> Iterator[tuple[Object, Object]]:
        """Yield the old and the new form of each object that both versions have."""
        for new in self.after.objects:
            old = self.before.find(new.kind, new.namespace, new.name)
            if old and CUSTOM_RESOURCE_KEY not in old.data and CUSTOM_RESOURCE_KEY not in new.data:
                yield old, new

    def kept_servers(self, kind: str = "") -> Iterator[tuple[Container, Container]]:
        """Yield the old and the new form of each server, or of those of one kind."""
        for old in self.before.servers_of_kind(kind) if kind else self.before.servers:
            if new := self.successor(old):
                yield old, new

    def adds_command(self, server: Container, pattern: str) -> bool:
        """Return whether a new server's pod or a Job has a new line with a command, which may be a migration."""
        earlier = _lines_with(pattern, self.before.workloads)
        jobs = [workload for workload in self.after.workloads if workload.is_job]
        return bool(_lines_with(pattern, [server.workload, *jobs]) - earlier)

    def successor(self, old: Container) -> Container | None:
        """Return the new form of a server: the one of its kind with its name or its claims, or else the only one."""
        candidates = self.after.servers_of_kind(old.server_kind)
        for new in candidates:
            has_same_name = (new.workload.namespace, new.workload.name) == (old.workload.namespace, old.workload.name)
            if has_same_name or claims_of(new.workload) & claims_of(old.workload):
                return new
        is_the_only_one = len(candidates) == len(self.before.servers_of_kind(old.server_kind)) == 1
        return candidates[0] if is_the_only_one else None


def _lines_with(pattern: str, workloads: list[Workload]) -> set[str]:
    texts = [container.searchable_text for workload in workloads for container in workload.containers]
    return {line for text in texts for line in text.splitlines() if re.search(pattern, line)}


def is_protected(resource: Object) -> bool:
    """Return whether Helm keeps an object that the chart no longer has."""
    return resource.annotations.get("helm.sh/resource-policy") == "keep"


def _is_applied(resource: Object) -> bool:
    """Return whether an upgrade applies an object. It leaves the hooks of other events as they are."""
    return not resource.hooks or bool(resource.hooks & _HOOKS_OF_AN_UPGRADE)


def claims_of(workload: Workload) -> set[Claim]:
    """Return the claims on which a workload's pods keep data."""
    if workload.custom_resource:  # the pods of an operator, which names their claims after the custom resource
        return {Claim(workload.namespace, f"{workload.name}-1")}
    mounted = {text_at(mount, "name") for container in workload.containers for mount in container.mounts.values()}
    templates = {text_at(one, "metadata", "name") for one in mappings_at(workload.object.spec, "volumeClaimTemplates")}
    first = int_at(workload.object.spec, "ordinals", "start")
    names = {f"{template}-{workload.name}-{first}" for template in templates & mounted}
    names |= {text_at(workload.volumes, volume, "persistentVolumeClaim", "claimName") for volume in mounted}
    return {Claim(workload.namespace, name) for name in names if name}


def share_a_claim(old: Container, new: Container) -> bool:
    """Return whether a new server mounts a claim of the old one."""
    return bool(claims_of(old.workload) & claims_of(new.workload))
