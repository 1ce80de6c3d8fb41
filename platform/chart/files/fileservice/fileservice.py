"""Serves the files of one folder over HTTP: PUT, GET (with ranges), HEAD and DELETE. A 2xx answer means on disk.

A file appears whole or not at all. With `If-None-Match: *` a PUT creates a file and never replaces one (412). Names are
flat. Clients send `Authorization: Bearer` with the key. `GET /` lists the names.
"""

from __future__ import annotations

import errno
import hmac
import mimetypes
import os
import re
import shutil
import sys
import tempfile
import threading
from collections.abc import Callable
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from socketserver import TCPServer
from typing import BinaryIO
from urllib.parse import unquote, urlsplit

NAME = re.compile(r"[A-Za-z0-9_-][A-Za-z0-9._-]{0,199}")
PIECE = 1 << 20
"""Bytes that are read or written at once."""
BROKEN = (errno.EIO, errno.EROFS, errno.ENOTCONN)
"""The connection to the volume was lost: the file system stays read-only until it is mounted again."""


def sync(folder: Path) -> None:
    """Return once the folder's names are on disk."""
    opened = os.open(folder, os.O_RDONLY)
    try:
        os.fsync(opened)
    finally:
        os.close(opened)


class Refused(Exception):
    """A request is answered with this status."""

    def __init__(self, status: int, **headers: str) -> None:
        super().__init__(status)
        self.status, self.headers = status, headers


class Handler(BaseHTTPRequestHandler):
    """One connection."""

    protocol_version = "HTTP/1.1"
    timeout = 60
    disable_nagle_algorithm = True
    folder: Path
    unfinished: Path
    key: bytes

    def do_PUT(self) -> None:
        """Store a file."""
        self._handle(self._put)

    def do_GET(self) -> None:
        """Read a file, or a part of it."""
        self._handle(self._get)

    do_HEAD = do_GET

    def do_DELETE(self) -> None:
        """Remove a file."""
        self._handle(self._delete)

    def _handle(self, act: Callable[[str], None]) -> None:
        """Check the key, call `act` with the file's name, and turn its errors into statuses."""
        length = self.headers.get("Content-Length", "")
        self._begun, self._unread = False, int(length) if length.isdecimal() else 0
        try:
            given = self.headers.get("Authorization", "").encode()
            if not hmac.compare_digest(given, b"Bearer " + self.key):
                raise Refused(401)
            act(unquote(urlsplit(self.path).path)[1:])
        except Refused as refused:
            self._answer(refused.status, b"", refused.headers)
        except FileNotFoundError:
            self._answer(404)
        except FileExistsError:
            self._answer(412)
        except ConnectionError:
            self.close_connection = True
        except OSError as error:
            print(f"{self.command}: {os.strerror(error.errno or 0)}", flush=True)
            self._answer(507 if error.errno == errno.ENOSPC else 500)
            if error.errno in BROKEN:
                threading.Thread(target=self.server.shutdown).start()

    def _file(self, name: str) -> Path:
        if not NAME.fullmatch(name):
            raise Refused(400)
        return self.folder / name

    def _put(self, name: str) -> None:
        place = self._file(name)
        if not self.headers.get("Content-Length", "").isdecimal():
            raise Refused(411)
        opened, part = tempfile.mkstemp(dir=self.unfinished)
        try:
            with os.fdopen(opened, "wb") as file:
                self._receive(file)
                file.flush()
                os.fsync(file.fileno())
            if self.headers.get("If-None-Match") == "*":
                os.link(part, place)
            else:
                os.replace(part, place)  # noqa: PTH105 - beside link
            sync(self.folder)
        finally:
            Path(part).unlink(missing_ok=True)
        self._answer(201)

    def _receive(self, file: BinaryIO) -> None:
        while self._unread:
            file.write(self._piece())

    def _piece(self) -> bytes:
        piece = self.rfile.read(min(self._unread, PIECE))
        if not piece:
            raise ConnectionError
        self._unread -= len(piece)
        return piece

    def _get(self, name: str) -> None:
        if not name:
            names = sorted(each.name for each in self.folder.iterdir() if each.is_file())
            return self._answer(200, "".join(f"{name}\n" for name in names).encode())
        with self._file(name).open("rb") as file:
            size = os.fstat(file.fileno()).st_size
            first, last, status, headers = 0, size - 1, 200, {"Accept-Ranges": "bytes"}
            if asked := re.fullmatch(r"bytes=(\d+)-(\d*)", self.headers.get("Range", "")):
                first, last = int(asked[1]), min(int(asked[2] or last), last)
                if first > last:
                    raise Refused(416, **{"Content-Range": f"bytes */{size}"})
                status, headers["Content-Range"] = 206, f"bytes {first}-{last}/{size}"
            headers["Content-Type"] = mimetypes.guess_type(name)[0] or "application/octet-stream"
            self._begin(status, last - first + 1, headers)
            if self.command == "GET":
                file.seek(first)
                self._send(file, last - first + 1)
        return None

    def _send(self, file: BinaryIO, left: int) -> None:
        while left:
            piece = file.read(min(left, PIECE))
            if not piece:
                raise ConnectionError
            self.wfile.write(piece)
            left -= len(piece)

    def _delete(self, name: str) -> None:
        self._file(name).unlink()
        sync(self.folder)
        self._answer(204)

    def _answer(self, status: int, body: bytes = b"", headers: dict[str, str] | None = None) -> None:
        """Send a complete response; once the body has begun, a failure can only truncate it.

        Read the request first, even if the disk is full. Otherwise the client would see a broken connection instead of
        a status.
        """
        self.close_connection = self.close_connection or status >= 400
        try:
            while self._unread:
                self._piece()
        except OSError:
            return
        if not self._begun:
            self._begin(status, len(body), headers or {})
            if self.command != "HEAD":
                self.wfile.write(body)

    def _begin(self, status: int, length: int, headers: dict[str, str]) -> None:
        self._begun = True
        self.send_response(status)
        if self.close_connection:
            self.send_header("Connection", "close")
        for name, text in {"Content-Length": str(length), **headers}.items():
            self.send_header(name, text)
        self.end_headers()

    def log_message(self, *_: object) -> None:
        """Do not log requests."""


class Server(ThreadingHTTPServer):
    """Ends without waiting for connections that are open, and starts without asking DNS for the machine's name."""

    server_bind = TCPServer.server_bind
    daemon_threads = True
    block_on_close = False
    request_queue_size = 128


def main(address: str, port: str, folder: str) -> None:
    """Serve until the process is ended, or the volume is gone."""
    Handler.folder, Handler.unfinished = Path(folder), Path(folder, ".unfinished")
    Handler.key = Path(os.environ["SECRETS"], "fileservice-key").read_bytes().strip()
    shutil.rmtree(Handler.unfinished, ignore_errors=True)
    Handler.unfinished.mkdir(parents=True)
    sync(Handler.folder)
    Server((address, int(port)), Handler).serve_forever()


if __name__ == "__main__":
    main(*sys.argv[1:])
