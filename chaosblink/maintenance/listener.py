"""The round's side of the mailbox: lets the user's maintenance begin, and copies what it reports to the timeline.

The maintenance runs in another process, perhaps on another machine. It sends one message when it `begins`, one for each
`line` of its output, and one when it `ends`. We remove secrets from them, and convert their times to our clock.
"""

from __future__ import annotations

import time
from contextlib import suppress
from math import inf
from pathlib import Path

from chaosblink.history import MAINTENANCE, Tail
from chaosblink.injection.round_timeline import TO_USER, add_event
from chaosblink.instances import Services, one_line
from chaosblink.judgement.checkers.maintenance import OUTPUT_PREFIX
from chaosblink.maintenance import mailbox, output
from chaosblink.platforms import logs
from chaosblink.waiting import until

BEGINS_WITHIN_S = 300
"""Seconds for the first message to arrive. The maintenance may begin by restarting a cluster's API."""
MAX_LINE_CHARS = 300
"""Characters of a line that the timeline keeps."""
MAX_REASON_CHARS = 1000
"""Characters of the maintenance's name, and of why it failed. Helm's errors have their reason at the end."""


class MailboxListener:
    """Copies the messages of one maintenance to the timeline. Create it when the round is ready, then call `listen`."""

    def __init__(self, folder: Path, secrets: list[str], services: Services) -> None:
        self._services = services
        self._folder = folder
        self._secrets = secrets
        self._messages = Tail(folder / mailbox.MESSAGES)
        self._clock_offset_ns: int | None = None
        """What turns the sender's clock into ours; None before its first message."""
        self._ended = False
        self.ready_at_ns = time.monotonic_ns()
        """When the round became ready for the maintenance (ns)."""

    def listen(self, longest_s: float) -> None:
        """Say that the round is ready, and return when the maintenance has ended or is overdue."""
        recording_error = ""

        def is_over() -> bool:
            nonlocal recording_error
            limit_s = BEGINS_WITHIN_S if self._clock_offset_ns is None else longest_s
            if time.monotonic_ns() - self.ready_at_ns > 1e9 * limit_s:
                return True
            try:
                self._copy_new_messages()
            except Exception as error:  # `until` would hide it, and go on without these messages
                recording_error = f"the maintenance could not be recorded: {type(error).__name__}: {one_line(error)}"
            return self._ended or bool(recording_error)

        (self._folder / mailbox.READY).touch()
        try:
            until(is_over, inf, "the maintenance ends", every=0.2)
        finally:
            with suppress(OSError):
                (self._folder / mailbox.READY).rename(self._folder / mailbox.CLOSED)
        text = "the maintenance has ended"
        if not self._ended:
            if recording_error:
                text = recording_error
            elif self._clock_offset_ns is None:
                text = "the maintenance did not report its start"
            else:
                text = f"the maintenance was still running after {longest_s / 60:g} minutes, the limit of a watch"
            add_event(MAINTENANCE, {"unfinished": text})
        add_event("mark", {"text": f"{text}; checking the servers and the data", TO_USER: True})

    def _copy_new_messages(self) -> None:
        messages = list(self._messages.new_lines(skip_torn=False))
        if messages:  # the command may have replaced a secret
            self._secrets = [*{*self._secrets, *logs.secrets_of(self._services)}]
        # Each message has one of these keys, whose value is its text.
        keys = [next(key for key in ("begins", "line", "ends") if key in each) for each in messages]
        texts = output.sanitized([each[key] for each, key in zip(messages, keys, strict=True)], self._secrets)
        for message, key, text in zip(messages, keys, texts, strict=True):
            now = time.monotonic_ns()
            if self._clock_offset_ns is None:
                # The first message has the sender's time of day, which tells its age. Two machines' clocks may differ,
                # but it was surely sent between our signal and now.
                age_ns = time.time_ns() - message["wall"]
                sent_at = min(max(self.ready_at_ns, now - age_ns), now)
                self._clock_offset_ns = sent_at - message["at"]
            at = min(now, message["at"] + self._clock_offset_ns)
            if key == "line":
                add_event("mark", {"text": OUTPUT_PREFIX + text[:MAX_LINE_CHARS]}, at)
            else:
                add_event(MAINTENANCE, {key: text[:MAX_REASON_CHARS]}, at)
            self._ended |= key == "ends"
