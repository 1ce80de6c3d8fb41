"""A machine whose Docker, kind and other programs are stand-ins that record their calls."""

from __future__ import annotations

import hashlib
import shutil
import subprocess
from pathlib import Path

from chaosblink.system.locations import ROOT

TOOLS = (
    "basename bash cat chmod cmp cp cut dirname env find git grep gzip id ln mkdir mktemp mv rm sed sha256sum sort "
    "tail tar touch xargs"
)
"""Neither GNU's `timeout` and `install`, which macOS lacks, nor Go or apt."""
DOCKER = """
case "$1 $2" in
"image inspect") case $3 in *kindest/*) ;; *) grep -qxF "$3" "${0%/*}/images" 2>/dev/null ;; esac ;;
build*) cat >"${0%/*}/context.tar"; echo "$3" >>"${0%/*}/images" ;;
save*) shift; printf '%s\\n' "$@" ;;
load*) cat >"${0%/*}/images" ;;
esac
"""
RELEASES = """
for url; do :; done
case $url in *.sha256*) cat "${0%/*}/checksum" ;; *) cp "${0%/*}/release" download ;; esac
"""


class Laptop:
    """A PATH with the usual tools, and stand-ins for Docker, kind, kubectl, Helm and sysctl."""

    def __init__(self, folder: Path) -> None:
        self.folder, self.programs = folder, folder / "bin"
        self.programs.mkdir()
        for tool in TOOLS.split():
            (self.programs / tool).symlink_to(str(shutil.which(tool)))
        self.has("docker", DOCKER)
        self.has("kind")
        self.has("helm", "echo v4.0.1")
        self.has("kubectl", 'case "$*" in *"-f -") cat ;; esac')
        self.has("sysctl", "echo 1000000")
        self.has("uname", "echo arm64")  # no build is pinned for it, so that no test asks conda-forge
        (folder / "calls").touch()

    def has(self, name: str, script: str = "") -> None:
        (self.programs / name).unlink(missing_ok=True)
        (self.programs / name).write_text(f'#!/bin/sh\necho "{name} $*" >>"{self.folder}/calls"\n{script}\n')
        (self.programs / name).chmod(0o755)

    def has_go(self, version: str, toolchain: str) -> None:
        self.has("go", f'case "$2" in GOVERSION) echo go{version} ;; GOTOOLCHAIN) echo {toolchain} ;; esac')

    def lacks(self, *names: str) -> None:
        for name in names:
            (self.programs / name).unlink()

    def can_download(self, content: bytes, checksum_of: bytes | None = None) -> None:
        self.has("curl", RELEASES)
        (self.programs / "release").write_bytes(content)
        (self.programs / "checksum").write_text(f"{hashlib.sha256(checksum_of or content).hexdigest()}  release\n")

    def run(self, script: str, *arguments: str, **variables: str) -> subprocess.CompletedProcess[str]:
        variables |= {"PATH": str(self.programs), "CHAOSBLINK_CACHE": str(self.folder / "cache")}
        command = [ROOT / script, *arguments]
        return subprocess.run(command, env=variables, cwd=self.folder, input="", capture_output=True, text=True)

    def calls(self, beginning: str) -> list[str]:
        return [line for line in (self.folder / "calls").read_text().splitlines() if line.startswith(beginning)]
