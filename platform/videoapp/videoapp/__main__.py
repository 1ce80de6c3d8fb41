"""`python -m videoapp` runs one instance until SIGTERM."""

from __future__ import annotations

import logging
import sys

import uvicorn

from videoapp.app import App
from videoapp.settings import from_environment


def main() -> None:
    """Serve until SIGTERM; a missing setting gets one line and exit code 2."""
    logging.basicConfig(level=logging.WARNING, format="%(asctime)s %(levelname)s %(name)s: %(message)s")
    try:
        settings = from_environment()
    except (KeyError, OSError, ValueError) as error:
        print(f"videoapp: {type(error).__name__}: {error}", file=sys.stderr)
        sys.exit(2)
    uvicorn.run(
        App(settings).create_asgi(),
        host=settings.address,
        port=settings.port,
        log_config=None,
        access_log=False,
        server_header=False,
        proxy_headers=False,
        timeout_keep_alive=75,
        timeout_graceful_shutdown=5,
    )


if __name__ == "__main__":
    main()
