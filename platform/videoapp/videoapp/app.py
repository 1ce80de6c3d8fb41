"""The HTTP API of the video application, which stands for a tenant of the platform.

Users upload a film in chunks, an instance converts it, and they can play it. All requests are idempotent, so clients
may retry them.
"""

from __future__ import annotations

import asyncio
import hashlib
import json
import re
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager, suppress
from pathlib import Path

import psycopg
from psycopg_pool import PoolTimeout
from starlette.applications import Starlette
from starlette.background import BackgroundTask
from starlette.exceptions import HTTPException
from starlette.middleware import Middleware
from starlette.requests import Request
from starlette.responses import JSONResponse, RedirectResponse, Response, StreamingResponse
from starlette.routing import Route
from starlette.templating import Jinja2Templates
from starlette.types import ASGIApp, Message, Receive, Scope, Send

from videoapp import __version__
from videoapp.files import Files, FilesUnavailable, chunk
from videoapp.films import Conflict, Films
from videoapp.jobs import Jobs
from videoapp.login_page import PATH, LoginPage
from videoapp.mails import Mails
from videoapp.people import IdentityUnavailable, NotLoggedIn, People
from videoapp.settings import Settings

LARGEST_CHUNK, MOST_CHUNKS, LONGEST_TITLE = 1 << 20, 1000, 200
KEPT = 1000
"""Number of films whose number of chunks is cached."""
FILM_ID = re.compile(r"[A-Za-z0-9_-]{8,100}")
TEMPLATES = Jinja2Templates(Path(__file__).parent)
SECURITY_HEADERS = {
    "content-security-policy": "default-src 'self'; frame-ancestors 'none'; base-uri 'none'",
    "x-content-type-options": "nosniff",
    "referrer-policy": "no-referrer",
    "cache-control": "no-store",
}


class App:
    """One instance."""

    def __init__(self, settings: Settings) -> None:
        self._settings = settings
        self._films, self._files, self._people = Films(settings), Files(settings), People(settings)
        self._jobs, self._mails = Jobs(settings, self._films, self._files), Mails(settings, self._films)
        self._chunk_counts: dict[tuple[str, str], int] = {}

    def create_asgi(self) -> Starlette:
        """Return the ASGI application."""
        login = LoginPage(self._people.identity, self._settings.login_client_token, TEMPLATES)
        film = "/api/films/{film}"
        return Starlette(
            routes=[
                Route("/", self.page),
                Route("/page.js", self.script),
                Route("/login", self._people.begin),
                Route("/callback", self._people.finish),
                Route("/logout", self._people.leave, methods=["POST"]),
                Route(PATH, login.show),
                Route(PATH, login.check, methods=["POST"]),
                Route("/status", self.status),
                Route("/api/films", self.list),
                Route(film, self.show),
                Route(film, self.create, methods=["PUT"]),
                Route(film, self.remove, methods=["DELETE"]),
                Route(f"{film}/chunks/{{number:int}}", self.read_chunk),
                Route(f"{film}/chunks/{{number:int}}", self.store_chunk, methods=["PUT"]),
                Route(f"{film}/video", self.play),
            ],
            middleware=[Middleware(Headers)],
            exception_handlers={
                NotLoggedIn: _not_logged_in,
                Conflict: _conflict,
                **dict.fromkeys((FilesUnavailable, IdentityUnavailable, PoolTimeout, psycopg.Error), _unavailable),
            },
            lifespan=self._lifespan,
        )

    @asynccontextmanager
    async def _lifespan(self, _app: Starlette) -> AsyncIterator[None]:
        await self._films.pool.open()
        working = asyncio.gather(self._jobs.run(), self._mails.run(), return_exceptions=True)
        yield
        working.cancel()
        with suppress(asyncio.CancelledError):
            await working
        await self._jobs.close()
        await self._people.close()
        await self._files.client.aclose()
        await self._films.pool.close()

    async def page(self, request: Request) -> Response:
        """GET /."""
        await self._people.user_id(request)
        return TEMPLATES.TemplateResponse(request, "page.html")

    async def script(self, _request: Request) -> Response:
        """GET /page.js."""
        return Response(Path(__file__).with_name("page.js").read_bytes(), media_type="text/javascript")

    async def status(self, _request: Request) -> Response:
        """GET /status: 503 while the database is unavailable."""
        trouble = self._jobs.trouble
        return JSONResponse(
            {"version": __version__, "trouble": trouble, "lease_s": self._settings.lease_s}, 503 if trouble else 200
        )

    async def list(self, request: Request) -> Response:
        """GET /api/films?before=FILM: the caller's films, newest first, 200 per page."""
        owner = await self._people.user_id(request)
        return JSONResponse(await self._films.find(owner, before=request.query_params.get("before", "")))

    async def show(self, request: Request) -> Response:
        """GET /api/films/FILM: includes the stored chunks, so that a client can resume an upload."""
        return JSONResponse(await self._film(request))

    async def create(self, request: Request) -> Response:
        """PUT /api/films/FILM: start an upload with an id that the caller has generated."""
        owner, film = await self._people.user_id(request), request.path_params["film"]
        try:
            body = json.loads(await _body(request))
            title, chunks = body["title"], body["chunks"]
        except (ValueError, KeyError, TypeError):
            raise HTTPException(400, "title and chunks are needed") from None
        is_valid = isinstance(title, str) and type(chunks) is int and 0 < chunks <= MOST_CHUNKS and "\0" not in title
        if not is_valid or not FILM_ID.fullmatch(film) or len(title) > LONGEST_TITLE:
            raise HTTPException(400, f"a film has a title and 1 to {MOST_CHUNKS} chunks")
        await self._films.create(film, owner, title, chunks, await self._people.email(request))
        return Response(status_code=204)

    async def store_chunk(self, request: Request) -> Response:
        """PUT /api/films/FILM/chunks/NUMBER: 204 after it is on disk and recorded."""
        film, number = request.path_params["film"], request.path_params["number"]
        if number >= (chunks := await self._chunks(request)):
            raise HTTPException(400, f"this film has {chunks} chunks, counted from 0")
        data = await _body(request)
        if await request.is_disconnected():  # the client gave up and will retry
            return Response(status_code=204)
        sha256 = hashlib.sha256(data).hexdigest()
        await self._files.write(chunk(film, number, sha256), data)
        if await self._films.store(film, number, sha256):
            await self._jobs.announce(film)
        return Response(status_code=204)

    async def _chunks(self, request: Request) -> int:
        """Return the number of chunks of the caller's film, which never changes."""
        key = (await self._people.user_id(request), request.path_params["film"])
        if key not in self._chunk_counts:
            self._chunk_counts[key] = (await self._film(request))["chunks"]
            if len(self._chunk_counts) > KEPT:
                self._chunk_counts.pop(next(iter(self._chunk_counts)))
        return self._chunk_counts[key]

    async def read_chunk(self, request: Request) -> Response:
        """GET /api/films/FILM/chunks/NUMBER."""
        film, number = await self._film(request), request.path_params["number"]
        if str(number) not in film["stored"]:
            raise HTTPException(404)
        data = await self._files.read(chunk(film["id"], number, film["stored"][str(number)]))
        return Response(data, media_type="application/octet-stream")

    async def play(self, request: Request) -> Response:
        """GET /api/films/FILM/video: the whole film, or the range that a player requests."""
        film = await self._film(request)
        if film["state"] != "ready":
            raise HTTPException(404)
        answer = await self._files.open(film["result"], request.headers.get("range", ""))
        kept = ("content-length", "content-range", "content-type", "accept-ranges")
        headers = {name: answer.headers[name] for name in kept if name in answer.headers}
        return StreamingResponse(
            answer.aiter_raw(), answer.status_code, headers, background=BackgroundTask(answer.aclose)
        )

    async def remove(self, request: Request) -> Response:
        """DELETE /api/films/FILM. The converted film stays, because another film may have the same source."""
        film = await self._film(request)
        for number, sha256 in film["stored"].items():
            await self._files.remove(chunk(film["id"], int(number), sha256))
        await self._films.remove(await self._people.user_id(request), film["id"])
        return Response(status_code=204)

    async def _film(self, request: Request) -> dict:
        found = await self._films.find(await self._people.user_id(request), request.path_params["film"])
        if not found:
            raise HTTPException(404)
        return found[0]


async def _body(request: Request) -> bytes:
    body = b""
    async for piece in request.stream():
        body += piece
        if len(body) > LARGEST_CHUNK:
            raise HTTPException(413, f"a chunk has {LARGEST_CHUNK} bytes at most")
    return body


async def _not_logged_in(request: Request, _error: Exception) -> Response:
    if request.url.path.startswith("/api/"):
        return JSONResponse({"error": "log in first"}, 401, {"www-authenticate": "Bearer"})
    return RedirectResponse("/login", 303)


async def _conflict(_request: Request, _error: Exception) -> Response:
    return JSONResponse({"error": "this name is already in use"}, 409)


async def _unavailable(_request: Request, _error: Exception) -> Response:
    return JSONResponse({"error": "temporarily unavailable: try again"}, 503, {"retry-after": "1"})


class Headers:
    """Adds security headers, which restrict what a browser may load and run."""

    def __init__(self, app: ASGIApp) -> None:
        self._app = app

    async def __call__(self, scope: Scope, receive: Receive, send: Send) -> None:
        """Add the headers to each response."""

        async def sent(message: Message) -> None:
            if message["type"] == "http.response.start":
                message["headers"] = [
                    *message["headers"],
                    *((name.encode(), text.encode()) for name, text in SECURITY_HEADERS.items()),
                ]
            await send(message)

        await self._app(scope, receive, sent if scope["type"] == "http" else send)
