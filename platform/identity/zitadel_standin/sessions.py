"""Starts, checks and ends sessions of the v2 API. Each check is recorded and changes the session's token."""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import Any

import msgspec
from psycopg.rows import DictRow

from zitadel_standin import errors, events, metrics, users
from zitadel_standin.callers import Caller
from zitadel_standin.errors import ApiError
from zitadel_standin.events import Event
from zitadel_standin.names import fingerprint, new_id, new_secret
from zitadel_standin.node import Node

_ADD = events.with_events("""
changed AS (
    INSERT INTO identity.sessions (id, token, creator, user_id, login_name, user_checked_at, password_checked_at,
        expires_at, user_agent, metadata)
    VALUES (%(id)s, %(token)s, %(caller)s, %(user)s::text, %(login_name)s,
        CASE WHEN %(user)s::text <> '' THEN now() END, CASE WHEN %(password)s THEN now() END,
        now() + make_interval(secs => %(lifetime)s), %(user_agent)s::jsonb,
        %(metadata)s::jsonb)
    RETURNING id, coalesce(user_id, creator) AS creator
)""")
_RENEW = events.with_events("""
changed AS (
    UPDATE identity.sessions SET token = %(token)s, changed_at = now(),
           user_id = coalesce(user_id, %(user)s::text), login_name = coalesce(login_name, %(login_name)s),
           user_checked_at = CASE WHEN %(user)s::text <> '' THEN now() ELSE user_checked_at END,
           password_checked_at = CASE WHEN %(password)s THEN now() ELSE password_checked_at END,
           expires_at = coalesce(now() + make_interval(secs => %(lifetime)s), expires_at),
           metadata = metadata || %(metadata)s::jsonb
    WHERE id = %(id)s AND coalesce(user_id = %(user)s::text, true)
    RETURNING id, coalesce(user_id, creator) AS creator
)""")
_END = events.with_events("""
ended AS (DELETE FROM identity.grants WHERE session_id = %(id)s),
changed AS (DELETE FROM identity.sessions WHERE id = %(id)s RETURNING id, coalesce(user_id, creator) AS creator)
""")
_STATE = """
SELECT s.creator AS owner, s.user_id AS id, u.password_hash, coalesce(s.expires_at <= now(), false) AS expired,
       s.token = %(token)s AS proven
FROM identity.sessions s LEFT JOIN identity.users u ON u.id = s.user_id WHERE s.id = %(session)s
"""
_HASH_OF_USER = "SELECT id, password_hash FROM identity.users WHERE id = %(id)s"


@dataclass(frozen=True, slots=True)
class SessionChange:
    """A call's changes to a session; missing fields stay as they are. `lifetime` in seconds from now."""

    login_name: str = ""
    user_id: str = ""
    password: str | None = field(default=None, repr=False)
    lifetime: float | None = None
    user_agent: dict[str, Any] | None = None
    metadata: dict[str, str] = field(default_factory=dict)


@dataclass(frozen=True, slots=True)
class Issued:
    """The result of a check: the session, its new token and the last event."""

    session_id: str
    token: str
    last_event: DictRow


async def create(node: Node, caller: Caller, change: SessionChange) -> Issued:
    """Start a session with the requested checks; ApiError, and no session, if one fails."""
    user = await _user_of(node, change)
    if change.password is not None:
        if user is None:
            raise ApiError(errors.FAILED_PRECONDITION, "User must be checked before the password")
        await _check_password(node, await node.database.one(_HASH_OF_USER, user), change.password)
    session_id = new_id()
    agent = {"userAgent": change.user_agent} if change.user_agent else {}
    row = {"caller": caller.user_id, "user_agent": _json(change.user_agent)}
    added = Event("session", session_id, "session.added", agent)
    return await _write(node, _ADD, session_id, user, change, [added], row, user["id"] if user else "")


async def update(node: Node, caller: Caller, session_id: str, change: SessionChange) -> Issued:
    """Make the requested checks and issue a new token; ApiError if one fails or there is no such session."""
    state = await _state(node, caller, session_id, "", "session.write")
    if state["expired"]:
        metrics.AUTH_FAILURES.labels("expired_session").inc()
        raise ApiError(errors.FAILED_PRECONDITION, "Session has expired")
    user = await _user_of(node, change)
    if user and state["id"] not in (None, user["id"]):
        raise ApiError(errors.FAILED_PRECONDITION, "the user of a session cannot be changed")
    if change.password is not None:
        known = await node.database.one(_HASH_OF_USER, user) if user and not state["id"] else state
        if known is None or not known["id"]:
            raise ApiError(errors.FAILED_PRECONDITION, "User must be checked before the password")
        await _check_password(node, known, change.password)
    user_id = state["id"] or (user["id"] if user else "")
    issued = await _write(node, _RENEW, session_id, user, change, [], {}, user_id)
    await node.cache.drop("session", session_id)
    return issued


async def terminate(node: Node, caller: Caller, session_id: str, token: str = "") -> DictRow:
    """End the session and every token issued for it; ApiError when there is none or the caller may not."""
    if not caller.may("session.delete"):
        await _state(node, caller, session_id, token, "session.delete")
    new_events = [Event("session", session_id, "session.terminated")]
    ended = await node.database.change(_END, new_events, {"id": session_id})
    if ended is None:
        raise ApiError(errors.NOT_FOUND, "Session could not be found")
    await node.cache.drop("session", session_id)
    return ended


async def _state(node: Node, caller: Caller, session_id: str, token: str, permission: str) -> DictRow:
    """Return the session's state if the caller has the permission, owns it or has its token; else ApiError."""
    state = await node.database.one(_STATE, {"session": session_id, "token": fingerprint(token)})
    if state is None:
        raise ApiError(errors.NOT_FOUND, "Session could not be found")
    if not state["proven"]:
        caller.require(permission, state["owner"], state["id"])
    return state


async def _user_of(node: Node, change: SessionChange) -> dict[str, Any] | None:
    """Return the user that the call names, None without one; ApiError if there is no such user."""
    if not (change.user_id or change.login_name):
        return None
    look_up = users.by_id(node, change.user_id) if change.user_id else users.by_login_name(node, change.login_name)
    user = await look_up
    if user is None or user["kind"] != "human":
        metrics.AUTH_FAILURES.labels("unknown_user").inc()
        raise ApiError(errors.NOT_FOUND, "User could not be found")
    return user


async def _write(
    node: Node,
    statement: str,
    session_id: str,
    user: dict[str, Any] | None,
    change: SessionChange,
    new_events: list[Event],
    row: dict[str, Any],
    user_id: str,
) -> Issued:
    """Write the checks, their events and a new token, all or nothing. `user_id` is the session's user."""
    token = f"{session_id}.{new_secret()}"
    new_events = [*new_events, *_events(session_id, user, change, user_id)]
    row |= {
        "id": session_id,
        "token": fingerprint(token),
        "user": user["id"] if user else None,
        "login_name": user["login_name"] if user else None,
        "password": change.password is not None,
        "lifetime": change.lifetime,
        "metadata": _json(change.metadata),
    }
    written = await node.database.change(statement, new_events, row)
    if written is None:
        raise ApiError(errors.NOT_FOUND, "Session could not be found")
    return Issued(session_id, token, written)


def _events(session_id: str, user: dict[str, Any] | None, change: SessionChange, user_id: str) -> list[Event]:
    new_events = []
    if user:
        new_events.append(Event("session", session_id, "session.user.checked", {"userID": user["id"]}))
    if change.password is not None:
        new_events.append(Event("user", user_id, "user.human.password.check.succeeded"))
        new_events.append(Event("session", session_id, "session.password.checked"))
    if change.metadata:
        new_events.append(Event("session", session_id, "session.metadata.set", {"metadata": change.metadata}))
    if change.lifetime is not None:
        new_events.append(
            Event("session", session_id, "session.lifetime.set", {"lifetime": round(change.lifetime * 1e9)})
        )
    return [*new_events, Event("session", session_id, "session.token.set")]


async def _check_password(node: Node, user: DictRow | None, password: str) -> None:
    """Check the password against the database's hash, never a cached one."""
    if user is None:
        raise ApiError(errors.NOT_FOUND, "User could not be found")
    if user["password_hash"] and await users.password_matches(password, user["password_hash"]):
        return
    metrics.AUTH_FAILURES.labels("wrong_password").inc()
    new_events = [Event("user", user["id"], "user.human.password.check.failed")]
    await node.database.change(events.EVENTS_ONLY, new_events, {"creator": user["id"]})
    raise ApiError(errors.INVALID_ARGUMENT, "Password is invalid")


def _json(value: Any) -> str | None:
    return None if value is None else msgspec.json.encode(value).decode()
