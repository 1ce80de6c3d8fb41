"""Lays out a mirror of ZITADEL's releases, whose program only tells its version."""

from __future__ import annotations

import hashlib
import io
import os
import tarfile
from pathlib import Path

import yaml

from chaosblink.system.locations import PLATFORM_FOLDER

MIRROR = "CHAOSBLINK_ZITADEL_RELEASES"
CHECKSUM = "CHAOSBLINK_ZITADEL_CHECKSUM"
VERSION = yaml.safe_load((PLATFORM_FOLDER / "upstream/zitadel.yaml").read_text())["image"]["tag"]
NAME = f"zitadel-linux-{'arm64' if os.uname().machine == 'aarch64' else 'amd64'}"
PROGRAM = f"#!/bin/sh\necho zitadel version {VERSION}\n".encode()


def checksum(archive: Path) -> str:
    return hashlib.sha256(archive.read_bytes()).hexdigest()


def publish(mirror: Path, member: str = f"{NAME}/zitadel", listed_as: str = f"{NAME}.tar.gz") -> Path:
    """Write the archive and checksums.txt, and return the archive."""
    file, entry = mirror / VERSION / f"{NAME}.tar.gz", tarfile.TarInfo(member)
    file.parent.mkdir(parents=True, exist_ok=True)
    entry.size = len(PROGRAM)
    with tarfile.open(file, "w:gz") as archive:
        archive.addfile(entry, io.BytesIO(PROGRAM))
    file.with_name("checksums.txt").write_text(f"{checksum(file)}  {listed_as}\n")
    return file
