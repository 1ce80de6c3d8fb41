"""Asks the user's application over HTTP for each write that it has acknowledged, to find the lost ones.

An answer counts only if the application is shown to tell the truth, because a proxy may answer 404 for a server that
is down, and a front page may answer 200 to anything. So before and after each pass over the ids, a new write must be
found, and an id that was never written must be missing. A list may show only its first page, and entries may expire.
So a missing write is lost only if an older one is still found.
"""

from __future__ import annotations

import asyncio
import time
from dataclasses import replace
from pathlib import Path

import aiohttp
import tenacity

from chaosblink.clients import quotes
from chaosblink.clients.connections import Attempt, Refused
from chaosblink.clients.https.http_path import HttpPath
from chaosblink.clients.https.request import LONGEST_ANSWER, new_id
from chaosblink.clients.spec import PathSpec, Spec
from chaosblink.history import OWN_PATH, READ_BACK, FinalRead, Operation, read_operations, store_of
from chaosblink.platforms.file.path_keys import FINDS_OLD, GONE
from chaosblink.recording.files import HISTORY

AT_ONCE = 4
"""Requests that may be open at the same time."""
AGAIN_S = 0.5
"""Seconds before a request is repeated."""
LATE_S = 5.0
"""A missing write is lost only after this many seconds in which no other has turned up: a queue may still hold it."""
NO_ANSWER = (aiohttp.ClientError, OSError, ValueError)
BY_SERVER = 'if the server assigns the id, write "{answer.id}" or "{location}" as in docs/guides/your-application.md'
TOO_OLD = (
    "but so are all older ones, as in a paged list or after an expiry. Let `read_back` ask for one write, perhaps by "
    f'"{{answer.id}}"; if it does, and nothing expires, add `{FINDS_OLD}: true` to it'
)
OTHER_ANSWER = (
    "but their answers differed from those of all stored writes, and may have been errors. Add `contains` to the path, "
    "with a text that only a success has"
)


class Unreadable(Exception):
    """The application's answers show neither that a write is there nor that it is missing."""


class ReadBack:
    """The `read_back` of one path. Each request is repeated for up to `patience_s` until its answer is clear."""

    def __init__(self, client: HttpPath, path: PathSpec, patience_s: float) -> None:
        assert client.read_back
        self._client, self._request, self._deadline_s = client, client.read_back, path.deadline_ms / 1000
        self._gone = [int(self._request.settings["missing"])] if "missing" in self._request.settings else GONE
        self._notes = client.account.notes()
        self._answers: dict[str, str] = {}
        self._retrying = tenacity.AsyncRetrying(
            retry=tenacity.retry_if_exception_type(Unreadable),
            stop=tenacity.stop_after_delay(patience_s),
            wait=tenacity.wait_fixed(AGAIN_S),
            reraise=True,
        )

    async def prove(self) -> None:
        """Raise Unreadable unless it finds a new write, and no write that was never made."""
        written: str = await self._retrying.copy()(self._write)
        self._notes, never = self._client.account.notes(), new_id()
        self._notes[never] = self._notes.get(written, {})
        await self._retrying.copy()(self._expect, written, True)
        await self._retrying.copy()(self._expect, never, False)

    async def held(self, ids: list[str]) -> list[str]:
        """Return those of the ids that the application has; Unreadable if that is unclear for any."""
        await self.prove()
        missing, changed = ids, time.monotonic()
        while True:
            began, before = time.monotonic(), missing
            missing = await self._missing(before)
            await self.prove()
            if len(missing) < len(before):
                changed = time.monotonic()
            if not missing or began - changed >= LATE_S:
                lost = set(missing)
                return [each for each in ids if each not in lost]
            await asyncio.sleep(LATE_S / 2)  # the pace of the passes

    async def unproven(self, writes: list[Operation], held: set[str]) -> dict[str, list[str]]:
        """Return the missing writes that need not be lost, by the reason: they are too old, or were answered oddly."""
        stored, missing = [op for op in writes if op.id in held], [op for op in writes if op.id not in held]
        oldest, too_old = min(stored, key=lambda op: op.end, default=None), []
        if missing and self._request.settings.get(FINDS_OLD) != "yes":
            if oldest and await self._missing([oldest.id]):  # it has left the list while we were reading
                oldest = None
            too_old = [op.id for op in missing if not oldest or op.start < oldest.end]
        words = {op.id: {*self._notes.get(op.id, {}).get("words", ())} for op in writes}
        usual = set.intersection(*(words[op.id] for op in stored)) if stored else set()
        unusual = [op.id for op in missing if not usual <= words[op.id] and op.id not in too_old]
        return {why: ids for why, ids in ((TOO_OLD, too_old), (OTHER_ANSWER, unusual)) if ids}

    def example(self, write_id: str) -> str:
        """Return a missing write's id, what the server called it, and the last answer to its `read_back`."""
        values, secrets = self._notes.get(write_id, {}).get("values", {}), self._client.account.secrets
        given = [f"{key} was {quotes.safe(value.partition('?')[0], secrets)}" for key, value in values.items()]
        return f"{write_id}: {', '.join([*given, f'`{READ_BACK}` got {self._answers[write_id]}'])}"

    async def _missing(self, ids: list[str]) -> list[str]:
        waiting, missing = iter(ids), list[str]()

        async def ask() -> None:
            for write_id in waiting:
                if not await self._retrying.copy()(self._has, write_id):
                    missing.append(write_id)

        try:
            async with asyncio.TaskGroup() as group:
                for _ in range(AT_ONCE):
                    group.create_task(ask())
        except ExceptionGroup as errors:
            raise errors.exceptions[0] from None
        return missing

    async def _write(self) -> str:
        attempt = Attempt("", 0, 0, self._deadline_s)
        try:
            await asyncio.wait_for(self._client.operate(attempt), self._deadline_s)
        except Refused:
            raise Unreadable(f"a new write was refused: {self._client.last_refusal}") from None
        except NO_ANSWER as error:
            raise Unreadable(f"a new write got no answer ({type(error).__name__})") from None
        return attempt.id

    async def _expect(self, write_id: str, is_stored: bool) -> None:
        if await self._has(write_id) == is_stored:
            return
        if is_stored:
            hint = 'its answer must show the field with "{id}"' if self._client.assigned else BY_SERVER
            raise Unreadable(
                f"it does not find a write that was just acknowledged; check its url and `contains`; {hint}"
            )
        raise Unreadable("it finds an id that was never written; set `contains` to a text that only a stored write has")

    async def _has(self, write_id: str) -> bool:
        """Return whether the application has a write; Unreadable if its answer shows neither."""
        values = self._notes.get(write_id, {}).get("values", {})
        if self._client.assigned and not values:
            raise Unreadable("the id that the server gave a write was not recorded")
        try:
            reply = await asyncio.wait_for(
                self._client.ask(READ_BACK, Attempt(write_id, 0, 0, 0), values), self._deadline_s
            )
        except Refused:
            raise Unreadable(self._client.last_refusal) from None
        except NO_ANSWER as error:  # its text may have the URL, and with it a secret
            raise Unreadable(f"it got no answer ({type(error).__name__})") from None
        if reply.status in self._gone:
            self._answers[write_id] = self._client.wrong_status(self._request, reply)
            return False
        if reply.status != self._request.status:
            raise Unreadable(self._client.wrong_status(self._request, reply))
        is_ours = not values or write_id.encode() in reply.text.lower()  # a new leader assigns a lost write's id again
        is_stored = is_ours and replace(self._request, values=values).has_text(reply, write_id)
        if not is_stored and len(reply.text) >= LONGEST_ANSWER:
            raise Unreadable("its answer is too long to be searched; ask for one write only")
        if not is_stored:
            lacking = "the text of `contains`" if is_ours else "that id"
            self._answers[write_id] = f"status {reply.status} and {len(reply.text)} bytes without {lacking}"
        return is_stored


async def problem(client: HttpPath, path: PathSpec) -> str:
    """Return why a path's `read_back` cannot show which writes are lost; empty if it can, or if there is none."""
    try:
        if client.read_back:
            await ReadBack(client, path, LATE_S).prove()
    except Unreadable as error:
        return f"{READ_BACK}: {error}"
    return ""


def final_reads(spec: Spec, path: PathSpec) -> list[FinalRead]:
    """Return what the application holds of a round's acknowledged writes; nothing for a path without `read_back`."""
    client, store = HttpPath(spec, path), store_of(path.path)
    if not client.read_back:
        return []
    written = read_operations(Path(spec.folder, HISTORY))
    acknowledged = [op for op in written if op.path == path.path and op.outcome == "ok"]
    reader = ReadBack(client, path, spec.final_read_deadline_s)
    try:
        with asyncio.Runner() as loop:
            ids, why = loop.run(reader.held([op.id for op in acknowledged])), ""
            unproven = loop.run(reader.unproven(acknowledged, {*ids}))
    except Unreadable as error:
        ids, why, unproven = [], f"{READ_BACK}: {error}", {}
    read = FinalRead(store, store.removeprefix(OWN_PATH), "active", time.monotonic_ns(), ids, not why, why)
    doubts = "; ".join(
        f"{len(missing)} of {len(acknowledged)} writes are missing (such as {reader.example(missing[0])}), {reason}"
        for reason, missing in unproven.items()
    )
    return [replace(read, removed=[each for missing in unproven.values() for each in missing], removed_why=doubts)]
