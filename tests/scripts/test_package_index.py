"""pip's settings also apply to uv, which tox uses to install."""

from __future__ import annotations

import functools
import http.server
import json
import os
import ssl
import subprocess
import sys
import threading
import zipfile
from collections.abc import Iterator
from pathlib import Path

import pytest

from blinkchamber.chart.certificates import CertificateAuthority
from chaosblink.system import pip_settings

ROOT = Path(__file__).resolve().parents[2]
BIN = next((p.parent for p in (ROOT / ".venv/bin/uv", Path(sys.executable).parent / "uv") if p.exists()), None)
pytestmark = [pytest.mark.long, pytest.mark.skipif(not BIN, reason="tox is not installed here: make .venv/bin/tox")]
SHOWN = "import json, os, runpy; runpy.run_path('toxfile.py'); print(json.dumps(dict(os.environ)))"
STORE = "/etc/ssl/certs/ca-certificates.crt"
WITH_STORE = ["unshare", "--map-root-user", "--mount", "sh", "-c", f'mount --bind "$0" {STORE} && exec "$@"']


def settings(home: Path, **environment: str) -> dict[str, str]:
    """Return the environment in which tox starts uv."""
    clean = {"HOME": str(home), "PATH": os.environ["PATH"], **environment}
    done = subprocess.run([f"{BIN}/python", "-c", SHOWN], cwd=ROOT, env=clean, capture_output=True, check=True)
    return dict(json.loads(done.stdout))


@pytest.fixture
def home(tmp_path: Path) -> Path:
    """Return a home whose pip.conf names three indexes."""
    (tmp_path / ".config/pip").mkdir(parents=True)
    indexes = "index-url = https://a.test/simple\nextra-index-url =\n  https://b.test\n  https://c.test"
    (tmp_path / ".config/pip/pip.conf").write_text(f"[global]\n{indexes}\n")
    return tmp_path


@pytest.fixture
def index(tmp_path: Path) -> Iterator[str]:
    """Serve a package index with a certificate of `ca.crt`, which no machine trusts."""
    CertificateAuthority("a company").issue(tmp_path, ["127.0.0.1"], ["localhost"])
    (tmp_path / "simple/demo").mkdir(parents=True)
    with zipfile.ZipFile(tmp_path / "simple/demo/demo-1.0-py3-none-any.whl", "w") as wheel:
        wheel.writestr("demo.py", "")
        wheel.writestr("demo-1.0.dist-info/METADATA", "Metadata-Version: 2.1\nName: demo\nVersion: 1.0\n")
        wheel.writestr("demo-1.0.dist-info/WHEEL", "Wheel-Version: 1.0\nRoot-Is-Purelib: true\nTag: py3-none-any\n")
        wheel.writestr("demo-1.0.dist-info/RECORD", "")
    handler = functools.partial(http.server.SimpleHTTPRequestHandler, directory=str(tmp_path))
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(tmp_path / "tls.pem")
    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), handler) as server:
        server.socket = context.wrap_socket(server.socket, server_side=True)
        threading.Thread(target=server.serve_forever, daemon=True).start()
        yield f"https://localhost:{server.server_port}/simple"
        server.shutdown()


@pytest.mark.parametrize("tool", [["python", "-m", "pip"], ["uv", "pip"]], ids=["pip", "uv"])
def test_a_companys_index_and_certificate_apply_to_both(home: Path, index: str, tool: list[str]) -> None:
    (home / ".config/pip/pip.conf").write_text(f"[global]\nindex-url = {index}\ncert = {home}/ca.crt\n")
    command = [f"{BIN}/{tool[0]}", *tool[1:], "install", "--target", str(home / "installed"), "demo"]
    subprocess.run(command, env=settings(home), check=True)
    assert (home / "installed/demo.py").exists()


@pytest.mark.skipif(subprocess.call([*WITH_STORE, STORE, "true"], stderr=-3) != 0, reason="mounts nothing here")
def test_a_certificate_in_the_systems_store_applies_to_uv(home: Path, index: str) -> None:
    environment = settings(home, PIP_INDEX_URL=index, PIP_CONFIG_FILE=os.devnull)
    command = [f"{BIN}/uv", "pip", "install", "--target", str(home / "installed"), "demo"]
    subprocess.run([*WITH_STORE, f"{home}/ca.crt", *command], env=environment, check=True)
    assert (home / "installed/demo.py").exists()


def test_all_indexes_of_a_pip_conf_count(home: Path) -> None:
    found = settings(home)
    assert found["UV_DEFAULT_INDEX"] == "https://a.test/simple"
    assert found["UV_INDEX"] == "https://b.test https://c.test"
    assert found["UV_INDEX_STRATEGY"] == "unsafe-best-match"


def test_install_settings_for_other_projects_are_ignored(home: Path) -> None:
    found = settings(home, UV_SYSTEM_PYTHON="1", UV_REQUIRE_HASHES="1", UV_OFFLINE="1")
    assert {"UV_SYSTEM_PYTHON", "UV_REQUIRE_HASHES", "UV_OFFLINE", "UV_NO_CACHE"} & found.keys() == {"UV_OFFLINE"}
    assert settings(home, UV_CACHE_DIR="/proc/none")["UV_NO_CACHE"] == "true"


def test_pip_uses_the_given_target_and_the_configured_source(home: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    with (home / ".config/pip/pip.conf").open("a") as file:
        file.write("user = true\ntarget = /elsewhere\n")
    for name, value in {"HOME": str(home), "PIP_REQUIRE_HASHES": "1", "PYTHONPATH": "/nowhere"}.items():
        monkeypatch.setenv(name, value)
    for name in [name for name in os.environ if name.startswith("PIP_") and name != "PIP_REQUIRE_HASHES"]:
        monkeypatch.delenv(name)
    found = pip_settings.for_pip(Path(f"{BIN}/python"))
    assert {name for name in found if name.startswith(("PIP_", "PYTHON"))} == {
        *("PIP_CONFIG_FILE", "PIP_DISABLE_PIP_VERSION_CHECK", "PIP_EXTRA_INDEX_URL", "PIP_INDEX_URL")
    }
    assert found["PIP_EXTRA_INDEX_URL"].split() == ["https://b.test", "https://c.test"]


def test_pips_variables_win_over_its_file_and_uvs_own_over_both(home: Path) -> None:
    assert settings(home, PIP_INDEX_URL="https://d.test")["UV_DEFAULT_INDEX"] == "https://d.test"
    found = settings(home, PIP_INDEX_URL="https://d.test", UV_DEFAULT_INDEX="https://e.test")
    assert found["UV_DEFAULT_INDEX"] == "https://e.test"


@pytest.mark.skipif(os.geteuid() != 0, reason="only root can mount")
@pytest.mark.parametrize(("option", "why"), [("noexec", "mounted noexec"), ("ro", "Read-only file system")])
def test_a_folder_that_cannot_run_programs_is_refused_in_one_line(option: str, why: str) -> None:
    script = f'mount -t tmpfs -o {option} tmpfs /mnt; exec "$0" scripts/install_tox.py /mnt/.venv'
    command = ["unshare", "--mount", "sh", "-ec", script, sys.executable]
    done = subprocess.run(command, cwd=ROOT, capture_output=True, text=True, check=False)
    assert done.returncode == 2
    assert why in done.stderr
    assert done.stderr.count("\n") == 1
