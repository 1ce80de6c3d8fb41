"""Client of the file service, which acknowledges a file only when it is on disk."""

from __future__ import annotations

import httpx

from videoapp.settings import Settings

PATIENCE_S = 20.0
"""Timeout: longer than a write waits for a replica that hangs."""


class FilesUnavailable(Exception):
    """The file service failed or did not answer; retry."""


class Files:
    """The process's only client of the file service."""

    def __init__(self, settings: Settings) -> None:
        headers = {"Authorization": f"Bearer {settings.files_key}"}
        limits = httpx.Limits(max_connections=20)
        self.client = httpx.AsyncClient(
            base_url=settings.files, headers=headers, timeout=PATIENCE_S, limits=limits, trust_env=False
        )

    async def write(self, name: str, data: bytes) -> None:
        """Create a file. An existing one has the same content, because names contain a checksum."""
        try:
            answer = await self.client.put(f"/{name}", content=data, headers={"If-None-Match": "*"})
        except httpx.HTTPError as error:
            raise FilesUnavailable(type(error).__name__) from None
        if answer.status_code not in (201, 412):
            raise FilesUnavailable(str(answer.status_code))

    async def read(self, name: str) -> bytes:
        """Return a whole file."""
        answer = await self.open(name, "")
        try:
            return await answer.aread()
        except httpx.HTTPError as error:
            raise FilesUnavailable(type(error).__name__) from None

    async def open(self, name: str, part: str) -> httpx.Response:
        """Return the response with the file or a part of it (a Range header); the caller reads and closes it."""
        try:
            request = self.client.build_request("GET", f"/{name}", headers={"Range": part} if part else {})
            answer = await self.client.send(request, stream=True)
        except httpx.HTTPError as error:
            raise FilesUnavailable(type(error).__name__) from None
        if answer.status_code not in (200, 206, 416):
            await answer.aclose()
            raise FilesUnavailable(str(answer.status_code))
        return answer

    async def remove(self, name: str) -> None:
        """Remove a file if it exists."""
        try:
            await self.client.delete(f"/{name}")
        except httpx.HTTPError as error:
            raise FilesUnavailable(type(error).__name__) from None


def chunk(film: str, number: int, sha256: str) -> str:
    """Return the name of a chunk's file."""
    return f"{film}.{number}.{sha256[:32]}"
