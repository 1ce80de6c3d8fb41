"""Controls which of the caller's variables reach a process, and finds the package's files and its commit.

| for | function | sees of the caller's |
|---|---|---|
| a server of the platform | `minimal` | nothing |
| a process of the suite | `clean` | `PASSED`, `CHAOSBLINK_*`, `XDG_*` |
| a tool that needs the person's network and accounts (apt, pip, go, docker, kubectl) | `for_tools` | all |
| pip, for the first step of `make` | `for_pip` | all but where and how packages of other projects are installed |
| the libraries in this very process | `isolate`, `forget_network` | all but what they would use by mistake |
"""

from __future__ import annotations

import ast
import atexit
import codecs
import contextlib
import functools
import io
import locale
import os
import subprocess
import sys
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from pathlib import Path

_INSTALLED = Path(__file__).resolve().with_name("data")
"""Where a wheel has them, see `pyproject.toml`."""
IN_CHECKOUT = not _INSTALLED.exists()

ROOT = Path(__file__).resolve().parents[1] if IN_CHECKOUT else _INSTALLED
"""The folder that holds `platform/`, `suites/`, `experiments/`, `loadtests/` and `scripts/`."""
PLATFORM = ROOT / "platform"
CHART = PLATFORM / "chart"
EXPERIMENTS = ROOT / "experiments"
SUITES = ROOT / "suites"
LOADTESTS = ROOT / "loadtests"
SCRIPTS = ROOT / "scripts"
DESCRIPTION = "CHAOSBLINK_DESCRIPTION"
"""Variable in a run's pod: the platform file. The user's other files are in the same folder."""
RUNS = (ROOT if IN_CHECKOUT else Path()) / "reports" / "runs"
"""Where run folders are made: in the checkout, or in the folder from which an installed `chaosblink` is called."""


WRITTEN = Path(__file__).with_name("commit.txt")
"""What `hatch_build.py` puts into wheels and source distributions, which have no repository."""
UNKNOWN = "not from a repository"


@functools.cache
def commit() -> str:
    """Return the short commit, marked when tracked files differ from it; `UNKNOWN` without git or its repository."""
    if told := os.environ.get("CHAOSBLINK_COMMIT"):  # a pod gets it from the checkout that started it
        return told
    if WRITTEN.exists():
        return WRITTEN.read_text().strip()
    try:
        head = _git("rev-parse", "--short", "HEAD")
        return head + " with uncommitted changes" * bool(_git("status", "--porcelain", "--untracked-files=no"))
    except (OSError, subprocess.CalledProcessError):
        return UNKNOWN


def _git(*arguments: str) -> str:
    """Ask this checkout's repository, even if another user owns it, and never one that surrounds the checkout."""
    root = Path(__file__).resolve().parents[1]
    # without the lock, status does not rewrite the owner's index
    command = ["git", "--no-optional-locks", f"--git-dir={root / '.git'}", f"--work-tree={root}", *arguments]
    return subprocess.run(command, cwd=root, capture_output=True, text=True, check=True).stdout.strip()


SYSTEM_FOLDERS = ("/usr/local/sbin", "/usr/local/bin", "/usr/sbin", "/usr/bin", "/sbin", "/bin")
LANGUAGE = {"LC_ALL": "C.UTF-8"}
"""Programs answer in English, and in UTF-8: scripts read some of these answers."""

PASSED = (
    "HOME",
    "KUBECONFIG",
    "KUBERNETES_SERVICE_HOST",
    "KUBERNETES_SERVICE_PORT",
    "SUDO_GID",
    "SUDO_UID",
    "SUDO_USER",
    "TERM",
    "TMPDIR",
    "TZ",
)
PASSED_PREFIXES = ("CHAOSBLINK_", "XDG_")
"""What a process of the suite sees of the caller's environment, beside `PASSED`."""

FOREIGN = ("PYTEST_ADDOPTS", "PYTEST_DISABLE_PLUGIN_AUTOLOAD", "PYTEST_PLUGINS", "SSLKEYLOGFILE")
FOREIGN_PREFIXES = ("BAO_", "PG", "VAULT_")
"""Meant for the caller's own servers and tests; libpq, hvac, pytest and ssl would use it by mistake."""

NETWORK = ("CURL_CA_BUNDLE", "NETRC", "REQUESTS_CA_BUNDLE", "SSL_CERT_DIR", "SSL_CERT_FILE")
"""The caller's network settings, besides the variables whose names end in `_proxy`."""

CALLERS = dict(os.environ)
"""The caller's environment when this process began, with all that `isolate` and `forget_network` drop."""


def minimal(**extra: str) -> dict[str, str]:
    """Return the environment of a platform's server: a full PATH, the language and `extra`."""
    folders = [str(Path(sys.executable).parent), *SYSTEM_FOLDERS, *_callers_folders()]
    return {"PATH": _joined(folders), **LANGUAGE, **extra}


def clean(**extra: str) -> dict[str, str]:
    """Return the environment of a process of the suite: no proxy, nor anything meant for the caller's own servers."""
    passed = {name: value for name, value in os.environ.items() if name in PASSED or name.startswith(PASSED_PREFIXES)}
    return {**passed, **minimal(), **extra}


def for_tools(**extra: str) -> dict[str, str]:
    """Return the caller's environment for a tool, with the system's folders in PATH and answers in English."""
    callers = {name: value for name, value in os.environ.items() if name != "LANGUAGE"}
    return {**callers, "PATH": _joined([*_callers_folders(), *SYSTEM_FOLDERS]), **LANGUAGE, **extra}


PACKAGE_SOURCES = (
    *("cache-dir", "cert", "client-cert", "constraint", "default-timeout", "extra-index-url", "find-links"),
    *("index-url", "keyring-provider", "no-cache-dir", "no-index", "proxy", "retries", "timeout", "trusted-host"),
)
"""Settings of pip that hold for every project on a machine, unlike `user`, `target` or `require-hashes`."""


def for_pip(python: Path) -> dict[str, str]:
    """Return the environment in which this Python's pip installs into its own environment, whatever its settings."""
    callers = {name: value for name, value in os.environ.items() if not name.startswith(("PIP_", "PYTHON"))}
    kept = {name: value for name, value in pip_settings(python).items() if name in PACKAGE_SOURCES}
    settings = {f"PIP_{name.upper().replace('-', '_')}": value for name, value in kept.items()}
    return {**callers, "PIP_CONFIG_FILE": os.devnull, "PIP_DISABLE_PIP_VERSION_CHECK": "1", **settings}


def pip_settings(python: Path | str = sys.executable) -> dict[str, str]:
    """Return the settings of `pip install` from its files and variables, as pip itself merges them."""
    command = [python, "-I", "-m", "pip", "config", "list"]
    asked = subprocess.run(command, capture_output=True, text=True, check=False)
    lines = [line.partition("=") for line in asked.stdout.splitlines()]
    return {
        key.removeprefix(f"{section}."): ast.literal_eval(value)
        for section in ("global", "install", ":env:")  # the last one counts
        for key, _, value in lines
        if key.startswith(f"{section}.")
    }


def isolate() -> None:
    """Drop variables that this process's libraries would use by mistake; proxies stay for a cluster."""
    _keep({name: value for name, value in for_tools().items() if not _foreign(name)})
    if os.path.expanduser("~") == "~":  # noqa: PTH111 - a user without a home: Path.home() would raise
        os.environ["HOME"] = "/"


def forget_network() -> None:
    """Drop proxies and other network settings from this process: a local platform is on this machine.

    Exceptions in `no_proxy` are not enough, since httpx ignores networks there.
    """
    _keep({name: value for name, value in os.environ.items() if not _of_network(name)})
    os.environ["NETRC"] = os.devnull  # else requests sends the passwords of ~/.netrc


SPELLED = {"\N{CHECK MARK}": "ok", "\N{BALLOT X}": "no", "\N{EN DASH}": "-", "\N{HORIZONTAL ELLIPSIS}": "..."}
"""Replacements for characters that a terminal's encoding lacks; others become a question mark."""

ENCODING = "CHAOSBLINK_ENCODING"
"""Environment: the terminal's encoding, if this process uses another one."""


def use_utf8() -> None:
    """Read and write files in UTF-8 in this process, whatever the locale, and print any text on any terminal."""
    with contextlib.suppress(locale.Error):
        locale.setlocale(locale.LC_CTYPE, LANGUAGE["LC_ALL"])
    codecs.register_error("spelled", _spelled)
    encoding = os.environ.pop(ENCODING, "")
    for stream in (sys.stdout, sys.stderr):
        if isinstance(stream, io.TextIOWrapper):
            stream.reconfigure(encoding=encoding or stream.encoding, errors="spelled")


def _spelled(error: UnicodeError) -> tuple[str, int]:
    if not isinstance(error, UnicodeEncodeError):
        raise error
    return "".join(SPELLED.get(sign, "?") for sign in error.object[error.start : error.end]), error.end


@contextmanager
def as_called() -> Iterator[None]:
    """Restore the caller's whole environment inside the block, for a request to the caller's own servers."""
    ours = dict(os.environ)
    os.environ.update(CALLERS)
    try:
        yield
    finally:
        _keep(ours)


@contextmanager
def usual_umask() -> Iterator[None]:
    """Make files that are written inside the block readable for the servers' users, whatever the caller's umask."""
    callers = os.umask(0o022)
    try:
        yield
    finally:
        os.umask(callers)


def _foreign(name: str) -> bool:
    return name in FOREIGN or name.startswith(FOREIGN_PREFIXES)


def _of_network(name: str) -> bool:
    return name in NETWORK or name.lower().endswith("_proxy")


def _keep(wanted: Mapping[str, str]) -> None:
    """Set this process's environment to the wanted one; a variable that stays is never missing, even for a moment."""
    for name in set(os.environ) - set(wanted):
        del os.environ[name]
    os.environ.update(wanted)


def _callers_folders() -> list[str]:
    """Return the folders of the caller's PATH; relative ones would differ from process to process."""
    return [folder for folder in os.environ.get("PATH", "").split(os.pathsep) if folder.startswith("/")]


def _joined(folders: list[str]) -> str:
    return os.pathsep.join(dict.fromkeys(folders))


def give_back_at_exit(checkout: Path, part: str = "") -> None:
    """Call `give_back` when this process ends, if it runs under sudo."""
    if os.geteuid() == 0 and os.environ.get("SUDO_UID", "0") != "0":
        atexit.register(give_back, checkout, int(os.environ["SUDO_UID"]), int(os.environ.get("SUDO_GID", -1)), part)


def give_back(checkout: Path, uid: int, gid: int, part: str = "") -> None:
    """Give root's files in the checkout, or in this folder of it, to the user, if the user owns the checkout."""
    if checkout.stat().st_uid != uid or (checkout / part).is_symlink():
        return
    for folder, folders, files in os.walk(checkout / part):
        for name in (".", *folders, *files):
            path = os.path.join(folder, name)  # noqa: PTH118 - a hundred thousand files
            with contextlib.suppress(OSError):  # gone meanwhile, or on a disk that is read-only
                if os.lstat(path).st_uid == 0:
                    os.lchown(path, uid, gid)
