"""Registers the HTTP paths of the user's own application as a kind of path (entry point `chaosblink.paths`)."""

from __future__ import annotations

from chaosblink.clients.https import read_back
from chaosblink.clients.https.http_path import HttpPath
from chaosblink.clients.paths import PathKind
from chaosblink.clients.spec import PathSpec, Spec
from chaosblink.history import FinalRead


class OwnPaths(PathKind):
    """The entries in `paths` of a platform file."""

    client = HttpPath

    @classmethod
    def final_reads(cls, spec: Spec, path: PathSpec) -> list[FinalRead]:
        """Look for each acknowledged write, if the path has a `read_back`."""
        return read_back.final_reads(spec, path)
