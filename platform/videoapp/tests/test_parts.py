"""The parts that need no server."""

from __future__ import annotations

import asyncio
import subprocess
from pathlib import Path

import pytest
from videoapp import files, jobs


def ffmpeg(*arguments: str) -> subprocess.CompletedProcess[bytes]:
    return subprocess.run(["ffmpeg", "-nostdin", "-loglevel", "error", *arguments], capture_output=True, check=False)


@pytest.fixture
def source(tmp_path: Path) -> Path:
    made = tmp_path / "source.mp4"
    done = ffmpeg("-f", "lavfi", "-i", "testsrc=size=161x121:rate=10:duration=1", "-pix_fmt", "yuv444p", str(made))
    assert done.returncode == 0, done.stderr
    return made


def test_the_same_source_gives_the_same_bytes(source: Path, tmp_path: Path) -> None:
    made = [tmp_path / name for name in ("first", "second")]
    for each in made:
        done = ffmpeg(*jobs.READ, "-threads", "1", "-i", str(source), *jobs.WRITE, str(each))
        assert done.returncode == 0, done.stderr
    assert made[0].read_bytes() == made[1].read_bytes()


def test_a_playlist_that_names_other_files_is_not_read(source: Path, tmp_path: Path) -> None:
    playlist = tmp_path / "list"
    playlist.write_text(f"#EXTM3U\n#EXTINF:1,\n{source}\n#EXT-X-ENDLIST\n")
    done = ffmpeg(*jobs.READ, "-i", str(playlist), *jobs.WRITE, str(tmp_path / "made"))
    assert done.returncode != 0


def test_chunks_with_one_number_and_different_content_are_different_files() -> None:
    assert files.chunk("film", 1, "a" * 64) != files.chunk("film", 1, "b" * 64)


class Busy(jobs.Jobs):
    """Always finds a film to convert."""

    def __init__(self) -> None:
        self._films, self.trouble, self.seen = self, "no turn yet", []

    async def prepare(self) -> None:
        pass

    async def take(self) -> dict[str, str]:
        return {"id": "film"}

    async def _process(self, _job: dict[str, str]) -> None:
        self.seen.append(self.trouble)
        if len(self.seen) == 2:
            raise asyncio.CancelledError


def test_an_instance_that_is_always_busy_is_healthy() -> None:
    busy = Busy()
    with pytest.raises(asyncio.CancelledError):
        asyncio.run(busy.run())
    assert busy.seen == ["", ""]
