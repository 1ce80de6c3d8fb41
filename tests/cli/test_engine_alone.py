"""The command line with nothing but the engine: every other package is hidden from one process that tries it all."""

import json
import subprocess
import sys
from pathlib import Path

import pytest

ALONE = """
import json, sys
from click.testing import CliRunner
from chaosblink.system import plugins

sys.modules["blinkchamber"] = None
own = [each for each in plugins._entry_points() if each.value.startswith("chaosblink.")]
plugins._entry_points = lambda: own
plugins._by_name.cache_clear()
from chaosblink.cli import main

results = {line: CliRunner().invoke(main, line.split(), catch_exceptions=False) for line in sys.argv[1:]}
print(json.dumps({line: (each.exit_code, each.output) for line, each in results.items()}))
"""
FILE = "postgresql: {namespace: shop, selector: app=orders, service: 'orders:5432', secret: orders}\n"
WORK = ("--help", "run --help", "completion bash", "run --list --platform my.yaml")
NEED_A_FILE = ("run", "run --context somewhere", "rollback", "check", "allow")
NEED_A_CLUSTER = ("run --platform my.yaml", "check --platform my.yaml", "allow --platform my.yaml", "disallow", "fetch")
Said = dict[str, tuple[int, str]]


@pytest.fixture(scope="module")
def said(tmp_path_factory: pytest.TempPathFactory) -> Said:
    folder = tmp_path_factory.mktemp("alone")
    (folder / "my.yaml").write_text(FILE)
    command = [sys.executable, "-c", ALONE, *WORK, *NEED_A_FILE, *NEED_A_CLUSTER]
    variables = {
        "HOME": str(folder),
        "CHAOSBLINK_STATE": str(folder / "state"),
        "PATH": str(Path(sys.executable).parent),
    }
    done = subprocess.run(command, cwd=folder, env=variables, capture_output=True, text=True, timeout=300)
    assert done.returncode == 0, done.stderr
    return json.loads(done.stdout)


@pytest.mark.parametrize("line", WORK)
def test_a_command_works(said: Said, line: str) -> None:
    assert said[line][0] == 0, said[line][1]


def test_the_help_offers_nothing_that_is_absent(said: Said) -> None:
    assert "your servers" in said["--help"][1]
    assert "BlinkChamber" not in said["--help"][1] + said["run --help"][1]
    assert "--keep" not in said["run --help"][1]


@pytest.mark.parametrize("line", NEED_A_FILE)
def test_without_a_platform_one_line_says_what_to_do(said: Said, line: str) -> None:
    code, output = said[line]
    assert (code, output.count("\n")) == (2, 1)
    assert "--platform FILE; `chaosblink describe` prints a first" in output


@pytest.mark.parametrize("line", NEED_A_CLUSTER)
def test_a_cluster_must_be_named(said: Said, line: str) -> None:
    assert said[line][0] == 2
    assert "a cluster is touched only if it is named" in said[line][1]
