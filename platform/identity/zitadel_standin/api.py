"""The routes of ZITADEL's v2 API in the stand-in. Each identifies its caller first.

Each handler has a path for Connect, the JSON form of gRPC, and most also have one for REST.
"""

from __future__ import annotations

from collections.abc import Awaitable, Callable

from starlette.requests import Request
from starlette.responses import JSONResponse
from starlette.routing import Route

from zitadel_standin import callers, machine_api, session_api, setup_api, user_api
from zitadel_standin.callers import Caller
from zitadel_standin.requests import node_of

Handler = Callable[[Request, Caller], Awaitable[JSONResponse]]

SESSION, USER = "/zitadel.session.v2.SessionService", "/zitadel.user.v2.UserService"
OIDC, PERMISSION = "/zitadel.oidc.v2.OIDCService", "/zitadel.internal_permission.v2.InternalPermissionService"
APPLICATION = "/zitadel.application.v2.ApplicationService"

METHODS: tuple[tuple[str, str, str, Handler], ...] = (
    ("POST", "/v2/sessions", f"{SESSION}/CreateSession", session_api.create_session),
    ("POST", "/v2/sessions/search", f"{SESSION}/ListSessions", session_api.list_sessions),
    ("PATCH", "/v2/sessions/{id}", f"{SESSION}/SetSession", session_api.set_session),
    ("GET", "/v2/sessions/{id}", f"{SESSION}/GetSession", session_api.get_session),
    ("DELETE", "/v2/sessions/{id}", f"{SESSION}/DeleteSession", session_api.delete_session),
    ("GET", "/v2/oidc/auth_requests/{id}", f"{OIDC}/GetAuthRequest", session_api.get_auth_request),
    ("POST", "/v2/oidc/auth_requests/{id}", f"{OIDC}/CreateCallback", session_api.create_callback),
    ("POST", "/v2/users", f"{USER}/ListUsers", user_api.list_users),
    ("POST", "/v2/users/human", f"{USER}/AddHumanUser", user_api.add_human_user),
    ("POST", "/v2/users/new", f"{USER}/CreateUser", user_api.create_user),
    ("GET", "/v2/users/{id}", f"{USER}/GetUserByID", user_api.get_user),
    ("DELETE", "/v2/users/{id}", f"{USER}/DeleteUser", user_api.delete_user),
    ("POST", "/v2/users/{id}/secret", f"{USER}/AddSecret", machine_api.add_secret),
    ("DELETE", "/v2/users/{id}/secret", f"{USER}/RemoveSecret", machine_api.remove_secret),
    ("POST", "/v2/users/{id}/keys", f"{USER}/AddKey", machine_api.add_key),
    ("DELETE", "/v2/users/{id}/keys/{key}", f"{USER}/RemoveKey", machine_api.remove_key),
    ("", "", f"{PERMISSION}/CreateAdministrator", machine_api.create_administrator),
    ("", "", f"{PERMISSION}/DeleteAdministrator", machine_api.delete_administrator),
    ("", "", "/zitadel.org.v2.OrganizationService/ListOrganizations", setup_api.list_organizations),
    ("", "", "/zitadel.project.v2.ProjectService/CreateProject", setup_api.exists),
    ("", "", f"{APPLICATION}/CreateApplication", setup_api.exists),
    ("", "", f"{APPLICATION}/ListApplications", setup_api.list_applications),
    ("", "", f"{APPLICATION}/GenerateClientSecret", setup_api.client_secret),
    ("", "", f"{USER}/AddPersonalAccessToken", setup_api.personal_token),
)
"""The REST method and path (empty where ZITADEL has none), the Connect path, and the handler."""


def _guarded(path: str, method: str, handler: Handler) -> Route:
    async def endpoint(request: Request) -> JSONResponse:
        if path.startswith("/v2/"):
            node_of(request).require_gateway()
        return await handler(request, await callers.identify(request))

    return Route(path, endpoint, methods=[method])


ROUTES = [_guarded(path, "POST", handler) for *_, path, handler in METHODS]
ROUTES += [_guarded(path, method, handler) for method, path, _, handler in METHODS if path]
