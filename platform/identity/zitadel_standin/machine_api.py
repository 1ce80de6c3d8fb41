"""UserService and InternalPermissionService of the v2 API: secrets and keys of machines, roles of administrators."""

from __future__ import annotations

import base64
import datetime

import msgspec
from starlette.requests import Request
from starlette.responses import JSONResponse

from zitadel_standin import errors, events, machines
from zitadel_standin.callers import ROLES, Caller
from zitadel_standin.errors import ApiError
from zitadel_standin.events import INSTANCE_ID, Event
from zitadel_standin.requests import json_body, node_of
from zitadel_standin.searching import moment

NEVER = "9999-12-31T23:59:59Z"
"""Expiry of a key without a date, as in ZITADEL."""


class IdBody(msgspec.Struct, rename="camel"):
    """Every procedure about a secret or key; the ids are in the body for Connect only."""

    user_id: str | None = None
    key_id: str | None = None
    expiration_date: str | None = None
    public_key: str | None = None


async def add_secret(request: Request, caller: Caller) -> JSONResponse:
    """POST /v2/users/{id}/secret: the only time the secret is shown."""
    caller.require("user.write")
    secret, row = await machines.set_secret(node_of(request), _id(request, await json_body(request, IdBody)))
    answer = {"creationDate": row["event_at"].isoformat(), "clientSecret": secret}
    return JSONResponse(answer, headers={"cache-control": "no-store"})


async def remove_secret(request: Request, caller: Caller) -> JSONResponse:
    """DELETE /v2/users/{id}/secret."""
    caller.require("user.write")
    user_id = _id(request, await json_body(request, IdBody))
    _, row = await machines.set_secret(node_of(request), user_id, remove=True)
    return JSONResponse({"deletionDate": row["event_at"].isoformat()})


async def add_key(request: Request, caller: Caller) -> JSONResponse:
    """POST /v2/users/{id}/keys: the only time a private key made here is shown."""
    caller.require("user.write")
    body = await json_body(request, IdBody)
    expires = moment(body.expiration_date or NEVER)
    if expires <= datetime.datetime.now(datetime.UTC):
        raise ApiError(errors.INVALID_ARGUMENT, "expirationDate must lie in the future")
    public = machines.decoded_key(body.public_key) if body.public_key else ""
    key_id, content, row = await machines.add_key(node_of(request), _id(request, body), expires, public)
    answer = {"creationDate": row["event_at"].isoformat(), "keyId": key_id}
    if content:
        answer["keyContent"] = base64.b64encode(content).decode()
    return JSONResponse(answer, headers={"cache-control": "no-store"})


async def remove_key(request: Request, caller: Caller) -> JSONResponse:
    """DELETE /v2/users/{id}/keys/{key}."""
    caller.require("user.write")
    body = await json_body(request, IdBody)
    key_id = request.path_params.get("key") or body.key_id or ""
    row = await machines.remove_key(node_of(request), _id(request, body), key_id)
    return JSONResponse({"deletionDate": row["event_at"].isoformat()})


def _id(request: Request, body: IdBody) -> str:
    return request.path_params.get("id") or body.user_id or ""


_SET_ROLES = events.with_events("""
changed AS (
    UPDATE identity.users SET roles = %(roles)s, changed_at = now()
    WHERE id = %(id)s AND (roles = '{}') = %(adding)s RETURNING id, %(caller)s::text AS creator
)""")
_EXISTS = "SELECT 1 FROM identity.users WHERE id = %(id)s"


class Resource(msgspec.Struct):
    """What the roles are for; only the instance is supported."""

    instance: bool | None = None


class AdministratorBody(msgspec.Struct, rename="camel"):
    """CreateAdministrator and DeleteAdministrator."""

    user_id: str
    resource: Resource
    roles: list[str] | None = None


async def create_administrator(request: Request, caller: Caller) -> JSONResponse:
    """Make a user administrator of the instance with the given roles."""
    caller.require("iam.member.write")
    body = await json_body(request, AdministratorBody)
    if not body.roles or not set(body.roles) <= set(ROLES):
        raise ApiError(errors.INVALID_ARGUMENT, f"roles must be some of {', '.join(sorted(ROLES))}")
    event = Event("instance", INSTANCE_ID, "instance.member.added", {"userId": body.user_id, "roles": body.roles})
    return JSONResponse({"creationDate": await _set_roles(request, caller, body, event, body.roles)})


async def delete_administrator(request: Request, caller: Caller) -> JSONResponse:
    """Remove a user's roles on the instance."""
    caller.require("iam.member.delete")
    body = await json_body(request, AdministratorBody)
    event = Event("instance", INSTANCE_ID, "instance.member.removed", {"userId": body.user_id})
    return JSONResponse({"deletionDate": await _set_roles(request, caller, body, event, [])})


async def _set_roles(request: Request, caller: Caller, body: AdministratorBody, event: Event, roles: list[str]) -> str:
    """Store a user's roles with their event, and return the time of the change."""
    if not body.resource.instance:
        raise ApiError(errors.INVALID_ARGUMENT, "only resource.instance is supported by the ZITADEL stand-in")
    database = node_of(request).database
    row = {"id": body.user_id, "roles": roles, "adding": bool(roles), "caller": caller.user_id}
    changed = await database.change(_SET_ROLES, [event], row)
    if changed is None and await database.one(_EXISTS, row) and roles:
        raise ApiError(errors.ALREADY_EXISTS, "User is an administrator already")
    if changed is None:
        raise ApiError(errors.NOT_FOUND, "User or administrator could not be found")
    return str(changed["event_at"].isoformat())
