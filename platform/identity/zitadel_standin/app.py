"""Builds the stand-in's web application: its routes, its error answers, and the preparation of its database."""

from __future__ import annotations

import asyncio
import gc
import logging
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from typing import Any

import psycopg
from starlette.applications import Starlette
from starlette.exceptions import HTTPException
from starlette.middleware import Middleware
from starlette.requests import Request
from starlette.responses import JSONResponse, RedirectResponse, Response

from zitadel_standin import api, discovery, errors, health, logout, metrics, oauth, schema, setup_api
from zitadel_standin.authorization import with_parameters
from zitadel_standin.boundary import Boundary
from zitadel_standin.cache import Cache
from zitadel_standin.database import Database, Unavailable, one_line
from zitadel_standin.errors import ApiError, OAuthError, RedirectedError
from zitadel_standin.node import Node
from zitadel_standin.settings import Settings

log = logging.getLogger("zitadel_standin")

PREPARE_AGAIN_AFTER = 0.5
"""Seconds between two attempts to prepare an unavailable database."""
PREPARE_WITHIN = 20.0
"""Seconds of one attempt, which usually takes less than one: a hanging statement must not keep a node unready."""
GATEWAY_BACK_OFF = 1.5
"""Seconds for which a node that reports ready still answers 503 by REST. ZITADEL's gateway connects to its own port
before that is open, and gRPC tries again after 1 s, and then after 1.6 s."""


def create(settings: Settings) -> Starlette:
    """Return the ASGI application of a node."""
    metrics.BCRYPT_COST.set(settings.bcrypt_cost)
    app: Starlette = Starlette(
        routes=[*health.ROUTES, *discovery.ROUTES, *oauth.ROUTES, *logout.ROUTES, *api.ROUTES],
        middleware=[Middleware(Boundary, settings.instance, settings.external_url)],
        exception_handlers={
            ApiError: _refuse,
            OAuthError: _refuse,
            RedirectedError: _redirect,
            HTTPException: _not_served,
            psycopg.DataError: _bad_value,
            psycopg.errors.ForeignKeyViolation: _gone,
            Unavailable: _database_lost,
            psycopg.Error: _database_lost,
            RuntimeError: _not_prepared,
        },
        lifespan=_lifespan,
    )
    app.state.settings = settings
    return app


@asynccontextmanager
async def _lifespan(app: Starlette) -> AsyncIterator[None]:
    settings: Settings = app.state.settings
    node = Node(settings, Database(settings), Cache(settings))
    gc.freeze()  # these objects stay for good: the collector need not check them in every full collection
    app.state.node = node
    setup_api.write_token(settings)
    preparing = asyncio.create_task(prepare_until_done(node))
    yield
    preparing.cancel()
    await node.cache.close()
    await node.database.close()


async def prepare_until_done(node: Node) -> None:
    """Retry until the database is prepared; `/debug/ready` answers 412 meanwhile."""
    last_reason = ""
    while node.key is None:
        try:
            async with asyncio.timeout(PREPARE_WITHIN):
                node.key = await schema.prepare(node.database, node.settings)
        except Exception as error:
            if (why := f"{type(error).__name__}: {one_line(error)}") != last_reason:
                log.warning("the database cannot be prepared yet: %s", why)
                last_reason = why
            await asyncio.sleep(PREPARE_AGAIN_AFTER)
    log.info("ready: bcrypt cost %d", node.settings.bcrypt_cost)
    await asyncio.sleep(GATEWAY_BACK_OFF)
    node.gateway_connected = True


async def _refuse(request: Request, error: Exception) -> Response:
    """Answer a refusal in the format of the endpoint: OAuth's, Connect's or ZITADEL's REST."""
    if isinstance(error, OAuthError):
        headers = {"cache-control": "no-store"}
        if error.status == 401:
            bearer = error.error == "invalid_token"
            headers["www-authenticate"] = 'Bearer error="invalid_token"' if bearer else 'Basic realm="zitadel"'
        return JSONResponse({"error": error.error, "error_description": error.description}, error.status, headers)
    assert isinstance(error, ApiError)
    code: int | str = error.code
    if request.url.path.startswith("/zitadel."):
        code = errors.CONNECT_NAME[error.code]
    return JSONResponse({"code": code, "message": error.message, "details": []}, error.http_status)


async def _redirect(_: Request, error: Exception) -> Response:
    assert isinstance(error, RedirectedError)
    parameters = {"error": error.error, "error_description": error.description, "state": error.state}
    return RedirectResponse(with_parameters(error.redirect_uri, **parameters), 302)


async def _not_served(request: Request, error: Exception) -> Response:
    assert isinstance(error, HTTPException)
    code: int | str = errors.NOT_FOUND
    if request.url.path.startswith("/zitadel."):
        code = errors.CONNECT_NAME[errors.UNIMPLEMENTED]
    refusal: dict[str, Any] = {"code": code, "message": error.detail, "details": []}
    return JSONResponse(refusal, error.status_code, error.headers)


async def _bad_value(request: Request, _: Exception) -> Response:
    """A value the database cannot store, such as a NUL character, is the caller's mistake."""
    return await _shaped(request, errors.INVALID_ARGUMENT, "invalid_request", "a value has characters we do not accept")


async def _gone(request: Request, _: Exception) -> Response:
    """Another request has just removed what this one needs, such as its user."""
    return await _shaped(request, errors.FAILED_PRECONDITION, "invalid_grant", "what this refers to is gone")


async def _database_lost(request: Request, error: Exception) -> Response:
    """Fail the request and never retry it, because the outcome of its statement may be unknown."""
    log.warning("%s %s failed: %s: %s", request.method, _route(request), type(error).__name__, one_line(error))
    # ZITADEL reports a token that it cannot look up as an invalid one.
    if request.url.path == "/oauth/v2/introspect":
        return JSONResponse({"active": False}, headers=oauth.NO_STORE)
    if request.url.path == "/oidc/v1/userinfo":
        return await _refuse(request, oauth.invalid_token())
    # ZITADEL first looks up its instance, in the cache or else in the database.
    cached = isinstance(error, Unavailable) and await request.app.state.node.cache.answers()
    if isinstance(error, Unavailable | psycopg.errors.UndefinedTable) and not cached:
        return errors.no_instance(request.url.path)
    return await _shaped(request, errors.INTERNAL, "server_error", "database error")


async def _not_prepared(request: Request, error: Exception) -> Response:
    if request.app.state.node.key is not None:
        raise error
    return errors.no_instance(request.url.path)


async def _shaped(request: Request, code: int, oauth_error: str, message: str) -> Response:
    if request.url.path.startswith(("/oauth/", "/oidc/")):
        return await _refuse(request, OAuthError(oauth_error, message, errors.HTTP_STATUS[code]))
    return await _refuse(request, ApiError(code, message))


def _route(request: Request) -> str:
    """Return the route's pattern, to keep ids and queries out of the log."""
    return getattr(request.scope.get("route"), "path", "unknown route")
