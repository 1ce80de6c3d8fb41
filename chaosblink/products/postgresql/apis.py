"""Reads the HTTP APIs of Patroni and etcd, for the rules that predict a failover of PostgreSQL.

The user rarely says whether an API has TLS, so both schemes are tried. A login is sent only if the server asks for it.
`service` holds the settings and secrets of PostgreSQL's *entry* (its section of the user's platform file), under names
such as `patroni_password` or `etcd_ca.crt`. `product` is that prefix, and the *account* is the entry's list of secrets.
`NotChecked` tells the user which of them is missing.
"""

from __future__ import annotations

import importlib
import json
import ssl
from contextlib import suppress
from dataclasses import dataclass
from functools import partial
from typing import Any

import httpx

from chaosblink.components import passwords
from chaosblink.components.rules import NotChecked
from chaosblink.components.server import Server
from chaosblink.components.target import Target
from chaosblink.components.tls import system_certificates
from chaosblink.instances import Instance, PlatformError, Service, one_line
from chaosblink.platforms.file.place_keys import CONTAINERS, MACHINES
from chaosblink.products.postgresql import patroni_login

importlib.import_module("httpcore")  # httpx would load it at the first request, which counts as the server's time

Json = dict[str, Any]
CONNECT_TIMEOUT_S = 0.9
"""Seconds for a connection to an API. Firewalls often drop it, and the server's own host is asked next."""
_TIMEOUT = httpx.Timeout(2.0, connect=CONNECT_TIMEOUT_S)
_NO_KEEPALIVE = httpx.Limits(max_keepalive_connections=0)
"""A login gets a new connection, whose certificate is checked first."""
_PAGES = ("/patroni", "/cluster", "/config")
_PRINT_PAGES_SCRIPT = """import http.client as h, json, ssl, sys
def get(link, path): link.request('GET', path); return json.load(link.getresponse())
def pages(link): return {path: get(link, path) for path in sys.argv[2:]}
try: said = pages(h.HTTPConnection(sys.argv[1], timeout=2))
except Exception: said = pages(h.HTTPSConnection(sys.argv[1], timeout=2, context=ssl._create_unverified_context()))
print(json.dumps(said))"""
"""A script that prints Patroni's pages from within its container or machine, if we cannot reach its port.

It asks the loopback, for which no certificate is issued, and sends no secret.
"""


@dataclass(frozen=True)
class Address:
    """Where an API listens. Without a scheme, both are tried; without a host, it is the server's own."""

    port: int
    host: str = ""
    scheme: str = ""

    @classmethod
    def of(cls, written: str) -> Address:
        """Take a port, a host with its port, or a URL."""
        if written.isdigit():
            return cls(int(written))
        url = httpx.URL(written if "//" in written else f"//{written}")
        return cls(url.port or (443 if url.scheme == "https" else 80), url.host, url.scheme)


class EtcdNeedsLogin(NotChecked):
    """An etcd with users refuses an anonymous request, as its newer releases do for the list of members."""

    def __init__(self, at: Address) -> None:
        how = (
            "name it as `etcd` in the entry, with etcd_username and etcd_password in the account; "
            "for --from, set ETCDCTL_ENDPOINTS, ETCDCTL_USER and ETCDCTL_PASSWORD"
        )
        super().__init__(f"etcd on {at.host} lists its members only after a login", how)
        self.at = at
        """The address with the scheme that has answered."""


def configured_addresses(service: Service, key: str) -> list[Address]:
    """Return the addresses that a key of the entry lists."""
    return [Address.of(each) for each in service.value(key).replace(",", " ").split()]


def run_on_server(target: Any, server: Instance, *words: str) -> str:
    """Run a command in a server's own container or machine, and return its output; empty if that is not possible."""
    if (entries := target.parts) and entries[server.component].place in (CONTAINERS, MACHINES):
        with suppress(PlatformError):
            return str(target.output_of(server, list(words), 5))
    return ""


def fetch_json(service: Service, product: str, at: Address, *paths: str, method: str = "GET") -> dict[str, Json]:
    """Return the JSON of each path. NotChecked if the account lacks something, or else httpx.HTTPError."""
    errors: list[httpx.HTTPError] = []
    for scheme in [at.scheme] if at.scheme else _schemes(service, product):
        base = httpx.URL(scheme=scheme, host=at.host, port=at.port)
        try:
            with _client(service, product, base) as api:
                return {path: _request_json(api, method, path, service, product) for path in paths}
        except httpx.TimeoutException:
            raise  # the other scheme would time out too
        except httpx.HTTPError as error:
            message = str(error)  # httpx passes on OpenSSL's errors only as text
            if "CERTIFICATE" in message or "ALERT" in message:
                we_distrust_server = "VERIFY" in message  # otherwise, the server wants a client certificate
                needs = f"{product}_ca.crt" if we_distrust_server else f"{product}_cert and {product}_key"
                raise NotChecked(f"TLS to {base} fails: {one_line(error)}", f"add {needs} to the account") from None
            is_unreachable = isinstance(error, httpx.ConnectError) and "SSL" not in message
            if is_unreachable:
                raise
            errors.append(error)  # the scheme may be wrong, so try the other one
    raise errors[0]


def ask_etcd_as_user(service: Service, at: Address, path: str) -> Json:
    """Log in to etcd once, and return the JSON of a path. Like etcdctl, check the name in its certificate."""
    if at.scheme == "http" and service.has("etcd_cert"):
        raise NotChecked(f"etcd on {at.host} has no TLS, so it gets no password", "correct `etcd`, or remove etcd_cert")
    login = {"name": service.value("etcd_username"), "password": service.value("etcd_password")}
    how = "correct etcd_username and etcd_password; etcd 3.6.9 lists its members only for the role root"
    refused = partial(NotChecked, grant=how)
    with (
        passwords.guard_login(login["name"], login["password"], (at.host, at.port), refused),
        _client(service, "etcd", httpx.URL(scheme=at.scheme, host=at.host, port=at.port), checks_name=True) as api,
    ):
        try:
            answer = api.post("/v3/auth/authenticate", json=login)
        except httpx.ConnectError as error:
            how = "give `etcd` a name that its certificate has"
            raise NotChecked(f"no login to etcd on {at.host}: {one_line(error)}", how) from None
        with suppress(ValueError, LookupError, TypeError):  # a failed login has no token, and is judged below
            answer = api.post(path, headers={"Authorization": answer.json()["token"]})
            if answer.is_success:
                return dict(answer.json())
        if not answer.is_client_error:
            raise httpx.DecodingError(f"status {answer.status_code}")
        raise refused(f"etcd on {at.host} refuses the login")


def _client(service: Service, product: str, base: httpx.URL, checks_name: bool = False) -> httpx.Client:
    context = _tls_context(service, product) if base.scheme == "https" else ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname |= checks_name
    return httpx.Client(base_url=base, verify=context, timeout=_TIMEOUT, limits=_NO_KEEPALIVE, trust_env=False)


def _request_json(api: httpx.Client, method: str, path: str, service: Service, product: str) -> Json:
    """Return the JSON of one path. The login is sent only if the server asks for it."""
    url = api.base_url
    user_key, password_key = f"{product}_username", f"{product}_password"
    needs = f"{user_key} and {password_key}" if product == "patroni" else f"{product}_cert and {product}_key"
    refused = partial(NotChecked, grant=f"give the account a valid {needs}")
    answer = api.request(method, path)
    if answer.status_code == httpx.codes.UNAUTHORIZED and service.has(user_key):
        account = service.value(user_key), service.value(password_key)
        with passwords.guard_login(*account, (url.host, url.port or 0), refused):
            answer = api.request(
                method, path, auth=account, extensions=patroni_login.login_guard_extensions(url, service)
            )
            if answer.status_code == httpx.codes.UNAUTHORIZED:
                raise refused(f"{url} refuses the login")
    if product == "etcd" and answer.is_client_error and "user name is empty" in answer.text:
        raise EtcdNeedsLogin(Address.of(str(api.base_url)))
    if answer.status_code in (httpx.codes.UNAUTHORIZED, httpx.codes.FORBIDDEN):
        raise refused(f"{url} refuses the login")
    if answer.is_client_error:  # Patroni sends its usual page with a 503, so a server error is parsed below
        raise httpx.DecodingError(f"status {answer.status_code}")
    try:
        return dict(answer.json())
    except (ValueError, TypeError):
        raise httpx.DecodingError(f"status {answer.status_code} without JSON") from None


def _schemes(service: Service, product: str) -> tuple[str, ...]:
    """Return the schemes to try. An API that has a CA of its own never gets its login in plain text."""
    if service.has(f"{product}_ca.crt"):
        return ("https",)
    return ("https", "http") if service.ca_file else ("http", "https")


def _tls_context(service: Service, product: str) -> ssl.SSLContext:
    """Return the TLS context for an API. With the user's own CA any name is accepted, since we ask by address."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    files = service.files
    try:
        trusted = service.value(f"{product}_ca.crt") or service.value("ca.crt") or system_certificates()
        context.load_verify_locations(cadata=trusted)
        context.check_hostname = _is_system_bundle(trusted)
        if certificate := files.get(f"{product}_cert"):
            context.load_cert_chain(certificate, files.get(f"{product}_key"), password="")
    except (OSError, ValueError, TypeError) as error:
        raise NotChecked(
            f"the files for TLS cannot be used: {one_line(error)}", "name PEM files without a passphrase"
        ) from None
    return context


def _is_system_bundle(trusted: str) -> bool:
    with suppress(PlatformError):
        return trusted.strip() == system_certificates().strip()
    return False


@dataclass(frozen=True)
class PatroniReader:
    """A reader for one Patroni's status, its view of the cluster and its configuration. Silence gives no pages."""

    at: Address
    is_a_guess: bool = False
    """Whether it is only the usual port. At a shared address, that may be another program's."""

    def __call__(self, servers: Server, server: Instance) -> dict[str, Json]:
        return self.read(servers.target, servers.service, server, *_PAGES)

    def read(self, target: Target, service: Service, server: Instance, *paths: str) -> dict[str, Json]:
        """Return the pages by path. Try from this machine first, then from the server's own container or machine."""
        refusal = None
        try:
            with suppress(httpx.HTTPError):
                if direct := self._from_here(target, server):
                    return fetch_json(service, "patroni", direct, *paths)
        except NotChecked as error:
            refusal = error
        is_on_server = not self.at.host
        if is_on_server:
            with suppress(ValueError, TypeError):
                words = "python3", "-c", _PRINT_PAGES_SCRIPT, f"localhost:{self.at.port}", *paths
                return dict(json.loads(run_on_server(target, server, *words)))
        if refusal:
            raise refusal
        return {}

    def _from_here(self, target: Target, server: Instance) -> Address | None:
        """Return the API's address from this machine; None if another server's Patroni might answer there."""
        if self.at.host:
            return self.at
        forwarded = target.forwarded(server, self.at.port)
        is_shared = sum(instance.address == server.address for instance in target.instances(server.component)) > 1
        if self.is_a_guess and is_shared and not forwarded:
            return None
        return Address(forwarded or self.at.port, server.address, self.at.scheme)
