"""`zitadel.program=release` downloads ZITADEL, here from a mirror on loopback, and never falls back to the stand-in."""

from __future__ import annotations

import threading
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from http.server import HTTPServer, SimpleHTTPRequestHandler
from pathlib import Path

import pytest

from blinkchamber.cluster import images
from blinkchamber.local import zitadel
from blinkchamber.local.layout import load_values
from chaosblink.environment import CALLERS
from chaosblink.platforms import PlatformError
from tests.support.claims import free_port
from tests.support.zitadel_release import MIRROR, NAME, PROGRAM, VERSION, publish


@pytest.fixture
def archive(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Path]:
    """Yield the archive that the mirror serves. The cache is empty."""
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path / "my cache"))
    monkeypatch.setitem(CALLERS, "no_proxy", "*")
    with HTTPServer(("127.0.0.1", 0), partial(SimpleHTTPRequestHandler, directory=tmp_path)) as server:
        threading.Thread(target=server.serve_forever, args=(0.01,), daemon=True).start()
        monkeypatch.setenv(MIRROR, f"http://me:hush@127.0.0.1:{server.server_port}/")
        yield publish(tmp_path)
        server.shutdown()


def chosen() -> tuple[Path, list[str]]:
    lines: list[str] = []
    return zitadel.program(load_values(("zitadel.program=release",)), True, lines.append), lines


def test_the_release_is_downloaded_once_and_its_licence_is_named(archive: Path) -> None:
    program, said = chosen()
    assert (program.read_bytes(), program.stat().st_mode & 0o777) == (PROGRAM, 0o755)
    assert said == [f"downloading ZITADEL {VERSION} (licence AGPL-3.0) to {program}"]
    archive.unlink()
    assert chosen() == (program, [])


@pytest.mark.usefixtures("archive")
def test_kinds_image_gets_the_release() -> None:
    found = images.variables("kind-try", ("zitadel.program=release", "vault.product=openbao"))
    assert Path(found["ZITADEL"]).read_bytes() == PROGRAM


@pytest.mark.usefixtures("archive")
def test_several_runs_may_download_at_once() -> None:
    with ThreadPoolExecutor() as pool:
        assert [*pool.map(lambda _: chosen()[0].read_bytes(), range(3))] == [PROGRAM] * 3


@pytest.mark.usefixtures("archive")
def test_a_damaged_program_or_another_version_is_replaced() -> None:
    program = chosen()[0]
    program.write_bytes(PROGRAM.replace(b"echo", b"exit"))
    assert chosen()[0].read_bytes() == PROGRAM
    record = program.with_name(".zitadel-release")
    record.write_text(record.read_text().replace(VERSION, "v4.0.0"))
    assert chosen()[1]


@pytest.mark.usefixtures("archive")
@pytest.mark.parametrize("folder", ["./", ".artifacts/pack/", "*"])
def test_the_checksums_may_name_the_archive_by_a_path(tmp_path: Path, folder: str) -> None:
    publish(tmp_path, listed_as=f"{folder}{NAME}.tar.gz")
    assert chosen()[0].read_bytes() == PROGRAM


@pytest.mark.parametrize("problem", ["does not match", "checksums.txt;", "HTTP 404", "be unpacked", "no connection"])
def test_a_bad_download_is_refused_in_one_line_and_leaves_nothing(
    archive: Path, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, problem: str
) -> None:
    {
        "does not match": lambda: archive.write_bytes(archive.read_bytes() + b"x"),
        "checksums.txt;": lambda: publish(tmp_path, listed_as="another.tar.gz"),
        "HTTP 404": archive.unlink,
        "be unpacked": lambda: publish(tmp_path, member="README.md"),
        "no connection": lambda: monkeypatch.setenv(MIRROR, f"http://me:hush@127.0.0.1:{free_port()}"),
    }[problem]()
    with pytest.raises(PlatformError, match=f"^ZITADEL's release cannot be fetched: .*{problem}.*$") as raised:
        chosen()
    assert "hush" not in str(raised.value)
    assert [*(tmp_path / "my cache/chaosblink/zitadel").iterdir()] == []
