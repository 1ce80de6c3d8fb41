"""Runs one node: `python -m zitadel_standin`, configured by its environment (see settings)."""

from __future__ import annotations

import asyncio
import logging
import os
import signal
import socket
import sys
from types import FrameType
from typing import cast

import uvicorn
from starlette.applications import Starlette

from zitadel_standin import app
from zitadel_standin.node import Node
from zitadel_standin.settings import SettingsError, from_environment


class Server(uvicorn.Server):
    """Leaves the edge before it stops, because a request that arrives during the shutdown would be lost.

    This stands in for an ingress controller, which drops a terminating pod while its preStop hook waits.
    """

    def handle_exit(self, sig: int, frame: FrameType | None) -> None:
        """Start to leave at once: uvicorn notices a signal up to 0.1 s late."""
        if self.started:
            self._node.leaving = True
        super().handle_exit(sig, frame)

    async def shutdown(self, sockets: list[socket.socket] | None = None) -> None:
        """Fail the edge's checks for the delay, then finish the open requests."""
        self._node.leaving = True
        await asyncio.sleep(self._node.settings.stop_delay)
        await super().shutdown(sockets)

    @property
    def _node(self) -> Node:
        return cast("Node", cast("Starlette", self.config.app).state.node)


def main() -> None:
    """Serve until SIGTERM; exit code 2 and one line for a wrong setting. On SIGHUP, reload the certificate."""
    logging.basicConfig(level=logging.INFO, format="%(asctime)s %(levelname)s %(name)s: %(message)s")
    try:
        settings = from_environment(os.environ)
    except SettingsError as error:
        print(f"zitadel-standin: {error}", file=sys.stderr)
        sys.exit(2)
    certificate, key = settings.certificate or (None, None)
    config = uvicorn.Config(
        app.create(settings),
        host=settings.address,
        port=settings.port,
        loop="uvloop",
        http="httptools",
        log_config=None,
        access_log=False,
        server_header=False,
        proxy_headers=False,
        timeout_keep_alive=75,
        timeout_graceful_shutdown=5,
        ssl_certfile=certificate,
        ssl_keyfile=key,
    )
    config.load()
    if certificate and (context := config.ssl):
        signal.signal(signal.SIGHUP, lambda *_: context.load_cert_chain(certificate, key))
    Server(config).run()


if __name__ == "__main__":
    main()
