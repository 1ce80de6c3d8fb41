"""Creates the virtual environment from which `make` runs tox: python3 -E install_tox.py FOLDER."""

from __future__ import annotations

import contextlib
import os
import subprocess
import sys
from importlib.util import find_spec
from pathlib import Path

ROOT = Path(__file__).resolve().parents[1]
TOX = ("tox>=4.28,<5", "tox-uv>=1.20,<2")
OLDEST_PYTHON = (3, 11)


def runs_programs(folder: Path) -> bool:
    """Return whether programs in this folder can be started; OSError if the folder is not writable."""
    trial = folder / f".trial-{os.getpid()}"
    try:
        trial.write_text("#!/bin/sh\n")
        trial.chmod(0o755)
        with contextlib.suppress(PermissionError):
            return subprocess.run([trial], check=False).returncode == 0
        return False
    finally:
        trial.unlink(missing_ok=True)


def main(folder: Path) -> None:
    """Create the environment; print one line and exit with code 2 if that is impossible."""
    if sys.version_info < OLDEST_PYTHON:
        refuse("this needs Python 3.11 or later: name one with `make PYTHON=python3.11`, or use `make chaos-container`")
    if not find_spec("ensurepip"):
        refuse("this Python cannot create a virtual environment: as root, apt-get install python3-venv")
    sys.path.insert(0, str(ROOT))
    from chaosblink.pip_settings import for_pip

    if folder.is_file() and folder.read_text().startswith(".tox/"):  # left by the user's own tox, for editors
        folder.unlink()
    for place in (next(each for each in (folder, *folder.parents) if each.is_dir()), ROOT):
        try:
            if not runs_programs(place):
                refuse(f"{place} is mounted noexec, so no program can be started there: move the checkout elsewhere")
        except OSError as error:
            refuse(f"nothing can be installed in {place}: {error.strerror}; move the checkout elsewhere")
    python = folder / "bin" / "python"
    made = subprocess.run([sys.executable, "-E", "-m", "venv", folder], check=False)
    if made.returncode == 0:
        lock = ROOT / os.environ.get("CHAOSBLINK_CONSTRAINTS", "constraints.txt")
        install = [str(python), "-m", "pip", "install", "-q", "--constraint", str(lock), *TOX]
        made = subprocess.run(install, env=for_pip(python), check=False)
    sys.exit(made.returncode)


def refuse(why: str) -> None:
    """Print one line and exit with code 2."""
    print(why, file=sys.stderr)
    sys.exit(2)


if __name__ == "__main__":
    main(Path(sys.argv[1]).absolute())
