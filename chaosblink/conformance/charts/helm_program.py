"""Finds the Helm with which a user's chart is rendered, or fetches one."""

from __future__ import annotations

import hashlib
import io
import platform
import shutil
import sys
import tarfile
import tempfile
from pathlib import Path

from chaosblink.instances import PlatformError, one_line
from chaosblink.system.helm import cached_program, find_helm, run_with_timeout

PINNED = "4.2.0"
"""The Helm that is fetched if the user has none."""
DOWNLOADS = "https://get.helm.sh"


def find_or_fetch_helm() -> str:
    """Return the user's Helm 3 or 4, or else the pinned one, which is fetched once."""
    if installed := find_helm(lambda major: major in (3, 4)):
        return installed
    cached = cached_program()
    print(f"fetching Helm {PINNED} into {cached.parent}", file=sys.stderr)
    try:
        cached.parent.mkdir(parents=True, exist_ok=True)
        with tempfile.TemporaryDirectory(dir=cached.parent) as folder:
            fetched = _install_from_conda_forge(Path(folder)) or _download_helm(Path(folder))
            fetched.replace(cached)
    except (OSError, tarfile.TarError, KeyError) as error:
        why = f"Helm is not installed, and cannot be fetched: {one_line(error)}"
        raise PlatformError(f"{why}; put Helm 3 or 4 on PATH (helm.sh/docs/intro/install)") from None
    return str(cached)


def _install_from_conda_forge(folder: Path) -> Path | None:
    if not (micromamba := shutil.which("micromamba")):
        return None
    options = ["--yes", "--quiet", "--no-deps", "--always-copy", "--override-channels", "--channel=conda-forge"]
    run_with_timeout([micromamba, "create", *options, f"--prefix={folder / 'conda'}", f"kubernetes-helm={PINNED}"])
    return made if (made := folder / "conda" / "bin" / "helm").exists() else None


def _download_helm(folder: Path) -> Path:
    import requests

    machine = {"x86_64": "amd64", "aarch64": "arm64"}.get(platform.machine(), platform.machine())
    url = f"{DOWNLOADS}/helm-v{PINNED}-{sys.platform}-{machine}.tar.gz"
    archive, checksum = (requests.get(url + suffix, timeout=30) for suffix in ("", ".sha256sum"))
    archive.raise_for_status()
    if checksum.text.split()[:1] != [hashlib.sha256(archive.content).hexdigest()]:
        raise OSError(f"{url} does not match its checksum")
    with tarfile.open(fileobj=io.BytesIO(archive.content)) as packed:
        member = packed.extractfile(f"{sys.platform}-{machine}/helm")
        (folder / "helm").write_bytes(member.read() if member else b"")
    (folder / "helm").chmod(0o755)
    return folder / "helm"
