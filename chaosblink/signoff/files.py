"""Takes the digests of a run's files, and tells real changes from what archives, git and file managers do to them."""

from __future__ import annotations

import hashlib
import re
import stat
import unicodedata
from collections.abc import Mapping
from pathlib import Path

from chaosblink.instances import PlatformError

STATEMENT, SIGNATURE = "signoff.json", "signoff.json.sig"
FOLDER, SPECIAL = "folder", "link or special file"
"""In place of a digest."""
CHANGED, ADDED, REMOVED = "changed", "added", "removed"
IGNORED, LINE_ENDS = "ignored", "other line ends"
HARMLESS = (IGNORED, LINE_ENDS)
LITTER = re.compile(
    r"\.DS_Store|\._.+|\.localized|Icon\r"  # macOS
    r"|(eh)?thumbs\.db|desktop\.ini|.+[:\uf03a]Zone\.Identifier"  # Windows
    r"|\.directory|\.git(attributes|ignore|keep)"  # KDE, git
    r"|\.\d+\.part",  # a write that was cut short
    re.IGNORECASE,
)
"""Names of files that tools leave in a folder, and that no report reads."""
ARCHIVE_LITTER = re.compile(r"__MACOSX(/(?!round-).*)?")
"""The folders in which macOS zips its `._` files; `round-` directly below would be judged as a round."""


def digest(path: Path) -> str:
    """Return a file's SHA-256; links are not followed, and pipes and devices are not opened."""
    mode = path.lstat().st_mode
    if not stat.S_ISREG(mode):
        return FOLDER if stat.S_ISDIR(mode) else SPECIAL
    with path.open("rb") as file:
        return hashlib.file_digest(file, "sha256").hexdigest()


def digest_with_lf(path: Path) -> str:
    """Return the SHA-256 of a regular file with LF in place of CRLF; empty for a binary one, which git leaves alone."""
    found = hashlib.sha256()
    with path.open("rb") as file:
        for line in file:
            if b"\0" in line:
                return ""
            found.update(line.replace(b"\r\n", b"\n"))
    return found.hexdigest()


def digests(run: Path) -> dict[str, str]:
    """Return the digest of everything in a folder except the signature's own two files."""
    found, waiting = {}, [run]
    try:
        while waiting:
            for path in waiting.pop().iterdir():
                kind = found[path.relative_to(run).as_posix()] = digest(path)
                if kind == FOLDER:
                    waiting.append(path)
    except OSError as error:
        raise PlatformError(f"{error.filename} cannot be read: {error.strerror}; check its permissions") from None
    return {name: found[name] for name in sorted(found) if name not in (STATEMENT, SIGNATURE)}


def digests_with_lf(run: Path, found: Mapping[str, str]) -> dict[str, str]:
    """Return `digest_with_lf` of those files among `found` that contain CRLF."""
    every = {name: digest_with_lf(run / name) for name, kind in found.items() if kind not in (FOLDER, SPECIAL)}
    return {name: each for name, each in every.items() if each not in ("", found[name])}


def is_litter(name: str, kind: str) -> bool:
    """Return whether a path with this digest was left by a tool, and so is neither signed nor a change."""
    if kind == FOLDER:
        return bool(ARCHIVE_LITTER.fullmatch(name))
    return kind != SPECIAL and bool(LITTER.fullmatch(name.rpartition("/")[2]))


def differences(run: Path, then: Mapping[str, str], with_lf: Mapping[str, str]) -> list[tuple[str, str]]:
    """List how each path differs from the signed ones; not removed empty folders, which archives often drop."""
    now, found = digests(run), []
    gone = {name: kind for name, kind in then.items() if name not in now}
    respelt = {_composed(name): name for name in gone}
    for name, kind in now.items():
        signed = name if name in then else respelt.pop(_composed(name), name)
        gone.pop(signed, None)
        if kind == then.get(signed):
            continue
        if is_litter(name, kind):
            found.append((IGNORED, name))
        elif signed not in then:
            found.append((ADDED, name))
        elif kind not in (FOLDER, SPECIAL) and digest_with_lf(run / name) == with_lf.get(signed, then[signed]):
            found.append((LINE_ENDS, name))
        else:
            found.append((CHANGED, name))
    return found + [(REMOVED, name) for name, kind in gone.items() if kind != FOLDER and not is_litter(name, kind)]


def _composed(name: str) -> str:
    """Return a name with each accented letter as one character; macOS may store it as two."""
    return unicodedata.normalize("NFC", name)
