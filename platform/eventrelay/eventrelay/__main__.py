"""`python -m eventrelay relay` or `python -m eventrelay consumer` runs one instance until SIGTERM."""

from __future__ import annotations

import logging
import os
import signal
import sys
import threading
from functools import partial

from eventrelay import connect
from eventrelay.consumer import Consumer
from eventrelay.delivery import Delivery
from eventrelay.lists import Lists
from eventrelay.relay import Relay
from eventrelay.settings import Settings, SettingsError, from_environment
from eventrelay.source import Source
from eventrelay.status import Status, serve

DATABASES = {"relay": "zitadel", "consumer": "chaos"}
"""Default name of each program's database and database user."""


def main() -> None:
    """Run until SIGTERM, then exit with 0; a wrong command or setting gets one line and exit code 2."""
    logging.basicConfig(level=logging.INFO, format="%(asctime)s %(levelname)s %(name)s: %(message)s")
    program = sys.argv[1] if len(sys.argv) == 2 else ""
    try:
        if program not in DATABASES:
            raise SettingsError(f"usage: python -m eventrelay {'|'.join(DATABASES)}")
        settings = from_environment(os.environ, DATABASES[program])
    except SettingsError as error:
        print(f"eventrelay: {error}", file=sys.stderr)
        sys.exit(2)
    stopping = threading.Event()
    for number in (signal.SIGTERM, signal.SIGINT):
        signal.signal(number, lambda *_: stopping.set())
    status = Status(settings)
    server = serve(status)
    create_program(program, settings, status).run(stopping)
    server.shutdown()


def create_program(program: str, settings: Settings, status: Status) -> Relay | Delivery:
    """Return the program, not connected yet."""
    dial, client = partial(connect.postgresql, settings), connect.redis(settings)
    if program == "relay":
        # Unique for each start, so that a restarted relay does not mistake its old lease for its own.
        return Relay(Source(dial), Lists(client), status, f"{settings.instance}@{os.urandom(4).hex()}")
    return Delivery(Consumer(client, settings.instance, settings.lease_ms), dial, status)


if __name__ == "__main__":
    main()
