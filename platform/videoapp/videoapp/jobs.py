"""Converts films, one at a time in each instance. A repeated job or a crash does no harm.

The jobs are in PostgreSQL. A list in Redis only wakes waiting instances, so a lost message only costs time. The result
is named after its source's checksum and the version of the settings, and created once.
"""

from __future__ import annotations

import asyncio
import hashlib
import logging
import os
import shutil
import tempfile
from contextlib import suppress
from pathlib import Path
from typing import Any

import psycopg
from psycopg_pool import PoolTimeout
from redis.asyncio import Redis
from redis.exceptions import RedisError

from videoapp.files import Files, FilesUnavailable, chunk
from videoapp.films import Films
from videoapp.settings import Settings

log = logging.getLogger("videoapp")

QUEUE, DATABASE = "videoapp:jobs", 1
"""The event queues use the same Redis database."""
LOOK_EVERY_S = 3
"""Maximum delay of a job whose message was lost."""
LONGEST_S = 120.0
VERSION = "v1"
# Only local files in containers that cannot refer to other files: a playlist could read this server's files.
READ = [
    *("-protocol_whitelist", "file"),
    *("-format_whitelist", "mov,mp4,m4a,3gp,3g2,mj2,matroska,webm,avi,ogg,mpegts"),
]
# One thread and no dates, so that the same source always gives the same bytes.
WRITE = [
    *("-threads", "1", "-c:v", "libx264", "-preset", "veryfast", "-pix_fmt", "yuv420p", "-c:a", "aac"),
    *("-vf", "scale=trunc(iw/2)*2:trunc(ih/2)*2", "-movflags", "+faststart", "-map_metadata", "-1"),
    *("-fflags", "+bitexact", "-flags:v", "+bitexact", "-flags:a", "+bitexact", "-f", "mp4"),
]


NOBODY = ("--reuid", "nobody", "--regid", "nogroup", "--clear-groups")
"""Uploads are untrusted, so ffmpeg runs without rights to other files."""


class Unusable(Exception):
    """The upload is not a film."""


class Jobs:
    """The job queue and its worker."""

    def __init__(self, settings: Settings, films: Films, files: Files) -> None:
        self._settings, self._films, self._files = settings, films, files
        self._redis = Redis(
            host=settings.redis_host,
            port=settings.redis_port,
            password=settings.redis_password,
            ssl=bool(settings.trusted_ca),
            ssl_ca_certs=settings.trusted_ca or None,
            db=DATABASE,
            socket_connect_timeout=2,
            socket_timeout=LOOK_EVERY_S + 2,
        )
        self.trouble = "no turn yet"
        """Why the database is unavailable; empty if it is available."""

    async def announce(self, film: str) -> None:
        """Wake an instance; without Redis, one finds the job at its next check."""
        with suppress(RedisError, OSError):
            await self._redis.rpush(QUEUE, film)

    async def run(self) -> None:
        """Work until cancelled."""
        while True:
            try:
                await self._films.prepare()
                while True:
                    job = await self._films.take()
                    self.trouble = ""
                    if job:
                        await self._process(job)
                    else:
                        await self._wait()
            except FilesUnavailable:  # not reported as trouble: users can still log in and list their films
                await asyncio.sleep(1)
            except (psycopg.Error, PoolTimeout, OSError) as error:
                if self.trouble != type(error).__name__:
                    log.warning("no jobs for now: %s", type(error).__name__)
                self.trouble = type(error).__name__
                await asyncio.sleep(1)

    async def close(self) -> None:
        """Close the connections."""
        await self._redis.aclose()

    async def _wait(self) -> None:
        try:
            await self._redis.blpop([QUEUE], timeout=LOOK_EVERY_S)
        except (RedisError, OSError):
            await asyncio.sleep(LOOK_EVERY_S)

    async def _process(self, job: dict[str, Any]) -> None:
        film = job["id"]
        keeping = asyncio.create_task(self._keep_lease(film))
        try:
            (record,) = await self._films.find(job["owner"], film)
            stored = sorted((int(number), sha256) for number, sha256 in record["stored"].items())
            source = b"".join([await self._files.read(chunk(film, *each)) for each in stored])
            name = f"{hashlib.sha256(source).hexdigest()}-{VERSION}.mp4"
            await self._files.write(name, await self._convert(source))
            result = await self._files.read(name)  # another instance may have created it first
            await self._films.end(film, "ready", name, hashlib.sha256(result).hexdigest())
        except Unusable as error:
            log.info("a film cannot be converted: %s", error)
            await self._films.end(film, "unusable")
        finally:
            keeping.cancel()

    async def _keep_lease(self, film: str) -> None:
        while True:
            await asyncio.sleep(self._settings.lease_s / 3)
            with suppress(psycopg.Error, PoolTimeout):
                await self._films.extend_lease(film)

    async def _convert(self, source: bytes) -> bytes:
        with tempfile.TemporaryDirectory(dir=self._settings.work) as folder:
            given, made = Path(folder, "source"), Path(folder, "film.mp4")
            given.write_bytes(source)
            if nobody := os.geteuid() == 0:
                for place in (folder, given):
                    shutil.chown(place, "nobody", "nogroup")
            command = [
                "ffmpeg",
                "-nostdin",
                "-loglevel",
                "error",
                *READ,
                "-threads",
                "1",
                "-i",
                str(given),
                *WRITE,
                str(made),
            ]
            process = await asyncio.create_subprocess_exec(
                *("setpriv", "--pdeathsig", "KILL", "--no-new-privs", *(NOBODY if nobody else ())),
                *("nice", "-n", "10", *command),
                stdout=asyncio.subprocess.DEVNULL,
                stderr=asyncio.subprocess.PIPE,
            )
            try:
                async with asyncio.timeout(LONGEST_S):
                    _, errors = await process.communicate()
            except TimeoutError:
                raise Unusable(f"it takes longer than {LONGEST_S:g} s") from None
            finally:
                if process.returncode is None:
                    process.kill()
            if process.returncode:
                raise Unusable(ascii(errors.decode(errors="replace")[-200:]))
            return made.read_bytes()
