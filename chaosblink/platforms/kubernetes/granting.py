"""Takes back what a failed `chaosblink allow` has granted, and leaves earlier grants as they were."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from contextlib import contextmanager

from chaosblink.instances import PlatformError
from chaosblink.platforms.kubernetes import names
from chaosblink.platforms.kubernetes.api import CORE, Api, Json, Missing
from chaosblink.platforms.kubernetes.manifests import Applier

KEPT = ("Namespace", "PersistentVolumeClaim")
"""Kinds that grant nothing and may hold run folders."""


@contextmanager
def all_or_nothing(api: Api, objects: list[Json], namespaces: Iterable[str]) -> Iterator[None]:
    """If the block fails or is interrupted, restore these objects and the label of these namespaces."""
    before = [(each, existing(api, each)) for each in objects if each["kind"] not in KEPT]
    unlabelled = [name for name in namespaces if not _allows(api, name)]
    try:
        yield
    except (PlatformError, KeyboardInterrupt) as error:
        restored = _restore(api, before, unlabelled)
        if isinstance(error, KeyboardInterrupt) and restored:
            raise
        left = f"some rights may remain: chaosblink disallow --context {api.cluster}"
        outcome = "the new rights were taken back" if restored else left
        raise PlatformError(f"{str(error) or 'interrupted'}; {outcome}") from None


def existing(api: Api, manifest: Json) -> Json | None:
    """Return an object as the cluster has it, or None."""
    try:
        return api.ask(f"get {manifest['kind']} {manifest['metadata']['name']}", api.path_of(manifest))
    except Missing:
        return None


def label(api: Api, namespace: str, value: str | None) -> None:
    """Set the label that allows chaos, or remove it with None. Missing if it cannot be set for lack of a namespace."""
    body = {"metadata": {"labels": {names.LABEL: value}}}
    try:
        api.ask(f"label namespace {namespace}", f"{CORE}/namespaces/{namespace}", "PATCH", body)
    except Missing:
        if value is not None:
            raise


def _allows(api: Api, namespace: str) -> bool:
    try:
        return bool((api.namespace(namespace)["metadata"].get("labels") or {}).get(names.LABEL) == names.ALLOWED)
    except Missing:
        return False


def _restore(api: Api, before: list[tuple[Json, Json | None]], unlabelled: list[str]) -> bool:
    """Try every step, and return whether all succeeded."""
    applier, restored = Applier(api), True
    for name in unlabelled:
        try:
            label(api, name, None)
        except PlatformError:
            restored &= not _still(api, name)
    for manifest, earlier in reversed(before):
        try:
            if earlier is not None:
                fields = {key: earlier[key] for key in manifest.keys() & earlier.keys() - {"metadata"}}
                applier.apply([{key: manifest[key] for key in ("apiVersion", "kind", "metadata")} | fields])
            elif existing(api, manifest):
                applier.remove([manifest])
        except PlatformError:
            restored = False
    return restored


def _still(api: Api, namespace: str) -> bool:
    """Return whether a namespace may have the label; a user who cannot remove it usually could not set it."""
    try:
        return _allows(api, namespace)
    except PlatformError:
        return True
