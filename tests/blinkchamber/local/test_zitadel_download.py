"""`zitadel.program=release` downloads ZITADEL, here from a mirror on loopback, and never falls back to the stand-in."""

from __future__ import annotations

import os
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
from chaosblink.platforms import PlatformError
from chaosblink.system.environment import CALLERS_ENVIRONMENT
from tests.support.claims import free_port
from tests.support.laptop import Laptop
from tests.support.zitadel_release import CHECKSUM, MIRROR, NAME, PROGRAM, VERSION, checksum, publish


@pytest.fixture
def archive(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Path]:
    """Yield the archive that the mirror serves. The cache is empty."""
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path / "my cache"))
    monkeypatch.setitem(CALLERS_ENVIRONMENT, "no_proxy", "*")
    with HTTPServer(("127.0.0.1", 0), partial(SimpleHTTPRequestHandler, directory=tmp_path)) as server:
        threading.Thread(target=server.serve_forever, args=(0.01,), daemon=True).start()
        monkeypatch.setenv(MIRROR, f"http://me:hush@127.0.0.1:{server.server_port}/")
        monkeypatch.setenv(CHECKSUM, checksum(file := publish(tmp_path)))
        yield file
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
    found = images.build_variables("kind-try", ("zitadel.program=release", "vault.product=openbao"))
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


@pytest.mark.parametrize(("folder", "code"), [("./", 0), (".artifacts/pack/", 0), ("*", 0), ("another-", 2)])
def test_githubs_archive_must_be_in_its_checksums(tmp_path: Path, folder: str, code: int) -> None:
    files = publish(tmp_path, listed_as=f"{folder}{NAME}.tar.gz").parent
    laptop = Laptop(tmp_path)
    laptop.has("uname", f"echo {os.uname().machine}")
    laptop.has("curl", f'for file; do :; done; cat >/dev/null; cp "{files}/${{file##*/}}" "$file"')
    assert laptop.run("scripts/fetch-zitadel.sh", "kept").returncode == code
    assert (tmp_path / "kept/zitadel").exists() == (code == 0)


@pytest.mark.usefixtures("archive")
def test_a_mirror_is_not_trusted_with_its_own_checksum(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.delenv(CHECKSUM)
    with pytest.raises(PlatformError, match=f"a mirror needs a checksum: set {CHECKSUM} to the SHA-256 of {NAME}"):
        chosen()


@pytest.mark.usefixtures("archive")
def test_the_cached_release_must_match_the_checksum_too(monkeypatch: pytest.MonkeyPatch) -> None:
    chosen()
    monkeypatch.setenv(CHECKSUM, "0" * 64)
    with pytest.raises(PlatformError, match="does not match"):
        chosen()


def test_kinds_program_is_for_linux_and_is_not_run_here(tmp_path: Path) -> None:
    (program := tmp_path / "zitadel").touch(0o755)
    values = (f"zitadel.program={program}", "vault.product=openbao")
    program.write_bytes(b"\x7fELF for another processor, from github.com/zitadel")
    assert images.build_variables("kind-try", values)["ZITADEL"] == str(program)
    for content in (b"\xcf\xfa\xed\xfe zitadel for macOS", b"\x7fELF another product", b""):
        program.write_bytes(content)
        with pytest.raises(PlatformError, match="is not ZITADEL's program for Linux"):
            images.build_variables("kind-try", values)


@pytest.mark.parametrize("problem", ["does not match", "64 lower-case", "HTTP 404", "be unpacked", "no connection"])
def test_a_bad_download_is_refused_in_one_line_and_leaves_nothing(
    archive: Path, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, problem: str
) -> None:
    {
        "does not match": lambda: archive.write_bytes(archive.read_bytes() + b"x"),
        "64 lower-case": lambda: monkeypatch.setenv(CHECKSUM, "hush"),
        "HTTP 404": archive.unlink,
        "be unpacked": lambda: monkeypatch.setenv(CHECKSUM, checksum(publish(tmp_path, member="README.md"))),
        "no connection": lambda: monkeypatch.setenv(MIRROR, f"http://me:hush@127.0.0.1:{free_port()}"),
    }[problem]()
    with pytest.raises(PlatformError, match=f"^ZITADEL's release cannot be fetched: .*{problem}.*$") as raised:
        chosen()
    assert "hush" not in str(raised.value)
    assert [*tmp_path.glob("my cache/chaosblink/zitadel/*")] == []
