"""Signs a decision together with the digests of a run's files, using `ssh-keygen -Y`, and finds later changes."""

from __future__ import annotations

import hashlib
import os
import shutil
import stat
import subprocess
import unicodedata
from dataclasses import dataclass
from datetime import UTC, date, datetime
from pathlib import Path

from chaosblink.instances import PlatformError
from chaosblink.signoff import snapshot

STATEMENT, SIGNATURE = "signoff.json", "signoff.json.sig"
NAMESPACE = "chaosblink"
"""Keeps a signature that was made for another purpose, such as a commit, from counting here."""
FOLDER, SPECIAL = "folder", "link or special file"
"""In place of a digest."""
USUAL_KEYS = ("id_ed25519", "id_ecdsa", "id_rsa")


class NotVerified(PlatformError):
    """A run has no valid signature."""


@dataclass(frozen=True, slots=True)
class Waiver:
    """A promise (`promise` or `experiment/promise`) that may be broken up to and including a day, in UTC."""

    promise: str
    until: date
    reason: str

    def covers(self, key: str) -> bool:
        """Return whether the waiver is about this `experiment/promise`."""
        return self.promise in (key, key.partition("/")[2])

    @property
    def expired(self) -> bool:
        """Whether its last day is over."""
        return self.until < datetime.now(UTC).date()


@dataclass(frozen=True, slots=True)
class Decision:
    """Who accepted or rejected a run, when, and under which conditions; `key` is a fingerprint."""

    by: str
    key: str
    wall: str
    accepted: bool
    waivers: list[Waiver]
    note: str = ""

    @property
    def word(self) -> str:
        """The decision as the box on the page words it."""
        return "release" + " with the exceptions noted" * bool(self.waivers) if self.accepted else "do not release"


@dataclass(frozen=True, slots=True)
class Statement:
    """What is signed: the decision, and the SHA-256 of every file by its path in the run's folder."""

    decision: Decision
    files: dict[str, str]


def is_text(character: str) -> bool:
    """Return whether a character is no control; no-break spaces and the joiners in names and emoji are text."""
    return character.isprintable() or unicodedata.category(character) == "Zs" or character in "\u200c\u200d"


def is_signed(run: Path) -> bool:
    """Return whether a folder holds a signature or a part of one, valid or not."""
    return any(os.path.lexists(run / name) for name in (STATEMENT, SIGNATURE))


def check_unsigned(run: Path) -> None:
    """Raise PlatformError if writing into the folder would break a signature."""
    if is_signed(run):
        raise PlatformError(f"{run} is signed and must not change: use a copy without {STATEMENT} and {SIGNATURE}")


def digest(path: Path) -> str:
    """Return a file's SHA-256; links are not followed, and pipes and devices are not opened."""
    mode = path.lstat().st_mode
    if not stat.S_ISREG(mode):
        return FOLDER if stat.S_ISDIR(mode) else SPECIAL
    with path.open("rb") as file:
        return hashlib.file_digest(file, "sha256").hexdigest()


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


def changes(run: Path, statement: Statement) -> list[tuple[str, str]]:
    """List each path that was changed, added or removed; not removed empty folders, which archives often drop."""
    then, now = statement.files, digests(run)
    found = [("changed" if name in then else "added", name) for name in now if now[name] != then.get(name)]
    return found + [("removed", name) for name in then if name not in now and then[name] != FOLDER]


def usual_key() -> Path:
    """Return the user's default SSH key."""
    for name in USUAL_KEYS:
        if (key := Path.home() / ".ssh" / name).exists():
            return key
    raise PlatformError("there is no key in ~/.ssh: name one with --key, or make one with `ssh-keygen -t ed25519`")


def describe(key: Path) -> tuple[str, str]:
    """Return a key's fingerprint and its comment, which is usually its owner's address."""
    done = _ssh_keygen("-l", "-f", str(key.absolute()))
    if done.returncode:
        raise PlatformError(f"{key} is not a usable SSH key ({_said(done)}): name another with --key")
    _bits, fingerprint, *words, _kind = done.stdout.decode(errors="replace").split("\n")[0].split()
    return fingerprint, "" if words == ["no", "comment"] else " ".join(words)


def sign(folder: Path, statement: Statement, key: Path) -> None:
    """Write the statement and its signature into a folder; ssh-keygen itself asks for a passphrase."""
    snapshot.write(folder / STATEMENT, statement)
    file = str((folder / STATEMENT).absolute())
    done = _ssh_keygen("-Y", "sign", "-n", NAMESPACE, "-f", str(key.absolute()), file)
    if done.returncode:
        raise PlatformError(f"ssh-keygen cannot sign with {key} ({_said(done)}): check the key, or name another")
    verified(folder)


def verified(run: Path, signers: Path | None = None) -> Statement:
    """Return the statement if its signature is valid, else raise NotVerified; `changes` checks the files.

    Only `signers`, a file of allowed signers, ties the key to the name. Without it, any key is accepted.
    """
    for name in (STATEMENT, SIGNATURE):
        if (run / name).is_symlink() or not (run / name).is_file():
            raise NotVerified(f"{run} is not signed: it has no file {name}")
    content, common = (run / STATEMENT).read_bytes(), ("-n", NAMESPACE, "-s", str((run / SIGNATURE).absolute()))
    done = _ssh_keygen("-Y", "check-novalidate", *common, given=content)
    if done.returncode:
        raise NotVerified(f"{run / STATEMENT} does not match its signature")
    statement = snapshot.read(run / STATEMENT, Statement)
    by, key = statement.decision.by, statement.decision.key
    if done.stdout.split()[-1:] != [key.encode()]:
        raise NotVerified(f"{run / STATEMENT} was not signed with the key that it names")
    if signers and _ssh_keygen("-Y", "verify", *common, "-f", str(signers), "-I", by, given=content).returncode:
        raise NotVerified(f"{signers} does not allow the key {key} to sign as {by!r}")
    return statement


def _ssh_keygen(*arguments: str, given: bytes | None = None) -> subprocess.CompletedProcess[bytes]:
    if not shutil.which("ssh-keygen"):
        raise PlatformError("signatures need ssh-keygen: install OpenSSH's client (Debian: openssh-client)")
    return subprocess.run(["ssh-keygen", *arguments], input=given, capture_output=True, check=False)


def _said(done: subprocess.CompletedProcess[bytes]) -> str:
    return done.stderr.decode(errors="replace").strip().rpartition("\n")[2].rstrip(".")
