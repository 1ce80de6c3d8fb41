"""What all PostgreSQL clusters of one test process share: a data directory to copy, and Patroni 4."""

import shlex
import shutil
import subprocess
import tempfile
import venv
from functools import cache
from pathlib import Path

from tests.support.servers.patroni_servers import AS_POSTGRES, PATH

PATRONI_4 = "4.1.0"
"""It comes from PyPI, and uses the libraries of the installed Patroni 3."""


def as_postgres(command, folder, **options):
    words, variables = shlex.split(f"{AS_POSTGRES} {command}"), {"PATH": PATH, "HOME": str(folder)}
    done = subprocess.run(words, cwd=folder, env=variables, capture_output=True, text=True, check=False, **options)
    if done.returncode:
        raise ChildProcessError(f"{command}: {done.stdout}{done.stderr}")
    return done.stdout


def give_to_postgres(folder):
    if AS_POSTGRES:
        shutil.chown(folder, "postgres")


@cache
def template():
    """Return a folder with the one data directory of which every server gets a copy."""
    kept = tempfile.TemporaryDirectory(prefix="accuracy-")
    give_to_postgres(kept.name)
    as_postgres("initdb --no-sync --auth trust --username postgres --wal-segsize 1 --encoding UTF8 data", kept.name)
    script = "CREATE ROLE copier LOGIN REPLICATION\nCREATE TABLE orders (id int)\n"
    script += "ALTER DATABASE template0 IS_TEMPLATE false\nDROP DATABASE template0\n"  # fewer files to copy
    as_postgres("postgres --single -F -D data postgres", kept.name, input=script)
    return kept


@cache
def patroni_4():
    folder = Path(template().name)
    venv.create(folder / "pip", with_pip=True)  # tox's environments have none
    into = ["--quiet", "--no-deps", "--target", folder / "packages"]
    subprocess.run([folder / "pip/bin/pip", "install", *into, f"patroni=={PATRONI_4}"], check=True)
    return str(folder / "packages")
