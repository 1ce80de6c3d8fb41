"""A user with a simple browser: two hosts behind one edge, cookies, and explicitly followed redirects."""

from __future__ import annotations

import re
from types import TracebackType
from urllib.parse import urlsplit

import httpx

from blinkchamber.components.identity import HOST as IDENTITY
from blinkchamber.components.videoapp import HOST as APP
from chaosblink.components import https
from chaosblink.platforms import Target


class Person:
    """A user of the video application."""

    def __init__(self, target: Target) -> None:
        place = target.endpoint("identity")
        self._hosts = {host: https.client(target, *place, host=host, timeout=30) for host in (APP, IDENTITY)}
        self.app = self._hosts[APP]

    def __enter__(self) -> Person:
        return self

    def __exit__(self, kind: type[BaseException] | None, error: BaseException | None, at: TracebackType | None) -> None:
        for client in self._hosts.values():
            client.close()

    def open(self, url: str) -> httpx.Response:
        """Open a page and follow its redirects."""
        return self._followed(self._client(url).get(_path(url)), url)

    def log_in(self, name: str, password: str) -> httpx.Response:
        """Submit the login form."""
        form = self.open(f"https://{APP}/")
        asked = re.search(r'name="authRequest" value="(\w+)"', form.text)
        assert asked, form.text
        url = f"https://{IDENTITY}/ui/v2/login/login"
        fields = {"authRequest": asked[1], "name": name, "password": password}
        return self._followed(self._client(url).post(_path(url), data=fields), url)

    def _followed(self, answer: httpx.Response, url: str) -> httpx.Response:
        for _ in range(10):
            if not answer.is_redirect:
                return answer
            url = str(httpx.URL(url).join(answer.headers["location"]))
            answer = self._client(url).get(_path(url))
        raise AssertionError(f"too many redirects, the last to {urlsplit(url).path}")

    def _client(self, url: str) -> httpx.Client:
        return self._hosts[urlsplit(url).netloc]


def _path(url: str) -> str:
    parts = urlsplit(url)
    return f"{parts.path}?{parts.query}" if parts.query else parts.path
