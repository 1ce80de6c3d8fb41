"""The client that probes the user's own application over HTTP during a fault.

The user describes each "path" to probe under `paths` in their platform file. A path has up to three requests:

- The main request is sent for each operation (`Attempt`). Its answer must have the expected status and text.
- `login` is sent first, and again whenever the application asks for it. `LoginSession` does that.
- `read_back` makes each operation a write. After the fault, `read_back.py` sends it to look for each write. It may use
  values that the server has assigned to the write, such as `{answer.id}`, so this client notes them.
"""

from __future__ import annotations

import re
from collections.abc import Mapping

from chaosblink.clients.connections import Attempt, Path, Refused
from chaosblink.clients.https.account import Account
from chaosblink.clients.https.login_session import LoginSession
from chaosblink.clients.https.path_requests import PathRequests, Session
from chaosblink.clients.https.request import (
    MAIN_REQUEST,
    STEP_ANSWER,
    Mismatch,
    Reply,
    Request,
    new_write_id,
)
from chaosblink.clients.spec import PathSpec, Spec
from chaosblink.history import READ_BACK_KEY, Outcome, store_of
from chaosblink.platforms.file.path_keys import ASSIGNED_ID_PLACEHOLDER, LOCATION_PLACEHOLDER

_TIME_OR_ID = re.compile(r"\d{6,}(\.\d+)?")
_MAX_SENDS = 3
"""How often a request is sent at most. The second try may have only a rotated cookie of the expired session."""


class HttpPath(Path):
    """The client of `http-NAME/read`, or of `http-NAME/write` if it has a `read_back`. It keeps no connection."""

    op = "read"

    def __init__(self, spec: Spec, path: PathSpec) -> None:
        """ValueError when the platform file has no such path."""
        if store_of(path.path) not in spec.services:
            raise ValueError(f"{path.path} needs an entry in `paths`")
        service = spec.services[store_of(path.path)]
        self.account = Account(service)
        self._requests = PathRequests(service, self.account)
        self.read_back = self._requests.by_key.get(READ_BACK_KEY)
        self.assigned_placeholders = self.read_back.placeholders(ASSIGNED_ID_PLACEHOLDER) if self.read_back else []
        """The placeholders of `read_back` that the answer to a write fills in."""
        self._login = LoginSession(self._requests, self.account)
        self._has_ever_echoed_id = False
        """Whether the application has ever repeated a write's id in its answer."""
        self.op = "write" if self.read_back else "read"
        self.last_refusal = ""
        """What was wrong with the last unexpected answer, as a sentence for the user."""

    async def operate(self, attempt: Attempt) -> None:
        """Send the main request with a new id; Refused unless the answer has the expected status and text."""
        attempt.id = new_write_id()
        main = self._requests.main
        reply = await self.send_logged_in(MAIN_REQUEST, attempt, assigned_values={})
        if mismatch := self._requests.mismatch(main, reply, attempt.id, self._login.current):
            raise self._note_refusal(attempt, mismatch)
        assigned_values = self._assigned_values(reply, attempt)
        if self.read_back:
            # Without an expected text, only its words can later show that this answer was really an error page.
            words = [] if "contains" in main.settings else reply.words()
            self.account.note(attempt.id, {"values": assigned_values, "words": words})

    def _assigned_values(self, reply: Reply, attempt: Attempt) -> dict[str, str]:
        """Return what the answer to a write has for each placeholder of `read_back`; Refused if it lacks one."""
        values = {}
        for placeholder in self.assigned_placeholders:
            if placeholder == LOCATION_PLACEHOLDER:
                values[placeholder] = self._requests.location_on_main_server(reply)
            else:
                values[placeholder] = reply.value_for(placeholder)
        echoes_id = attempt.id.encode() in reply.text.lower()
        self._has_ever_echoed_id |= echoes_id
        # A server that cannot load what it has just stored may answer with a blank record, whose number is 0.
        may_be_blank_record = self._has_ever_echoed_id and not echoes_id
        for placeholder, value in values.items():
            if not value or (value == "0" and may_be_blank_record):
                why = f"the answer has no {placeholder}, which `{READ_BACK_KEY}` needs"
                raise self._note_refusal(attempt, Mismatch("the id is missing", why))
        return values

    async def send_logged_in(self, key: str, attempt: Attempt, assigned_values: Mapping[str, str]) -> Reply:
        """Send the main request or `read_back`, and repeat it with a new session if the application asks for a login.

        Other operations run concurrently, and may replace the session while this one waits.
        """
        login = self._login
        if login.is_needed and not login.current:
            await self._renew_or_refuse(login.current, attempt)
        logins_before = login.successful_logins
        for try_number in range(1, _MAX_SENDS + 1):
            used_session = login.current
            session_is_from_new_login = login.successful_logins > logins_before
            request = self._requests.prepare(key, used_session, assigned_values)
            reply = await request.send(attempt)
            if not self._requests.asks_for_login(request, reply, attempt.id, login.current):
                login.take_rotated_cookies(used_session, request, reply)
                return reply
            if session_is_from_new_login:  # another login would not help
                break
            if used_session and try_number < _MAX_SENDS:
                await self._renew_or_refuse(used_session, attempt)
            if login.current is used_session:  # there is no other session to try
                break
        if reply.status == request.expected_status:  # the caller would take this redirect for a success
            why = "it is redirected to a login page; check its credentials, or name that page in `contains`"
            raise self._note_refusal(attempt, Mismatch("redirected to a login page", why))
        return reply

    async def _renew_or_refuse(self, expired: Session, attempt: Attempt) -> None:
        if failure := await self._login.renew(expired):
            raise self._note_refusal(attempt, failure)

    def describe_status(self, request: Request, reply: Reply) -> str:
        """Return what is wrong with an answer's status, without any secret of the path."""
        return self._requests.status_mismatch(request, reply, self._login.current).why

    def _note_refusal(self, attempt: Attempt, mismatch: Mismatch) -> Refused:
        """Note why an answer was wrong, and return the error for the history."""
        self.last_refusal = mismatch.why
        attempt.said = _TIME_OR_ID.sub("...", mismatch.servers_words)  # so that the report counts equal errors together
        return Refused(mismatch.code)

    def verdict(self, error: BaseException, attempt: Attempt) -> tuple[Outcome, str]:
        """Return `fail`, or `unknown` for a write that reached the application, which may have stored it."""
        reason = str(error) if isinstance(error, Refused | TimeoutError) else type(error).__name__
        reached_application = attempt.step == STEP_ANSWER
        if self.read_back and reached_application:
            return "unknown", reason
        return "fail", reason
