"""The calls with which the installer sets ZITADEL up.

ZITADEL generates its clients' ids and secrets. The stand-in has them from its start, and answers with those.
"""

from __future__ import annotations

from pathlib import Path

from starlette.requests import Request
from starlette.responses import JSONResponse

from zitadel_standin import errors
from zitadel_standin.callers import Caller
from zitadel_standin.events import ORGANISATION_ID
from zitadel_standin.names import API_CLIENT, LOGIN_CLIENT
from zitadel_standin.requests import node_of
from zitadel_standin.settings import Settings

PERMISSION = "iam.write"


def write_token(settings: Settings) -> None:
    """Leave the administrator's token in a private file, as ZITADEL's `FirstInstance.PatPath` does."""
    if settings.admin_token_file:
        file = Path(settings.admin_token_file)
        file.touch(mode=0o600)
        file.write_text(settings.admin_token)


async def list_organizations(_: Request, caller: Caller) -> JSONResponse:
    """List the only organisation."""
    caller.require(PERMISSION)
    return JSONResponse({"result": [{"id": ORGANISATION_ID}]})


async def exists(_: Request, caller: Caller) -> JSONResponse:
    """Refuse another project or application."""
    caller.require(PERMISSION)
    raise errors.ApiError(errors.ALREADY_EXISTS, "The ZITADEL stand-in has its project and applications already")


async def list_applications(request: Request, caller: Caller) -> JSONResponse:
    """List the application that people log in to, and the API."""
    caller.require(PERMISSION)
    ids = node_of(request).settings.generated
    login = {"name": "login", "oidcConfiguration": {"clientId": ids.get("client_id", LOGIN_CLIENT)}}
    api = {"name": "api", "apiConfiguration": {"clientId": ids.get("api_client_id", API_CLIENT)}}
    return JSONResponse({"applications": [each | {"applicationId": each["name"]} for each in (login, api)]})


async def client_secret(request: Request, caller: Caller) -> JSONResponse:
    """Return the API's secret."""
    caller.require(PERMISSION)
    settings = node_of(request).settings
    return JSONResponse({"clientSecret": settings.generated.get("api_secret", settings.api_client_secret)})


async def personal_token(request: Request, caller: Caller) -> JSONResponse:
    """Return the login client's token."""
    caller.require(PERMISSION)
    return JSONResponse({"token": node_of(request).settings.login_client_token})
