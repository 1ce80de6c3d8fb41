"""Fixtures for the identity server of a running platform."""

from __future__ import annotations

from collections.abc import Generator, Iterator
from contextlib import suppress
from pathlib import Path

import pytest

from blinkchamber.clients.credentials import route_with_client_ids
from blinkchamber.components.identity import HOST, is_stand_in
from blinkchamber.conformance.exposure import does_not_apply
from chaosblink.clients.spec import read_secret_file
from chaosblink.platforms import Target
from suites.identity import sdk

for name in ("logins", "machines", "refusals", "parties"):
    pytest.register_assert_rewrite(f"suites.identity.contract_{name}")

from suites.identity.contract_machines import add_machine  # noqa: E402 - after the line that makes their assertions speak
from suites.identity.contract_parties import Issuer, Person  # noqa: E402 - after the line that makes their assertions speak
from suites.identity.name_resolution import resolving  # noqa: E402 - after the line that makes their assertions speak
from suites.identity.stand_in_only import instead  # noqa: E402 - after the line that makes their assertions speak


@pytest.hookimpl(wrapper=True)
def pytest_runtest_protocol(item: pytest.Item) -> Generator[None, object, object]:
    """Import the SDK before a test waits for its turn on the platform, and not afterwards."""
    if "issuer" in getattr(item, "fixturenames", ()) and item.path.parent == Path(__file__).parent:
        with suppress(ImportError):  # the test reports it
            sdk.load()
    return (yield)


@pytest.fixture
def stand_in(request: pytest.FixtureRequest, shared_platform: Target) -> None:
    """On ZITADEL itself, skip a test that describes only the stand-in."""
    case = request.node.callspec.params if hasattr(request.node, "callspec") else {}
    if not is_stand_in(shared_platform.settings) and (differs := instead(request.node.originalname, case)):
        does_not_apply(f"only for the stand-in: ZITADEL {differs}")


@pytest.fixture(scope="session")
def issuer(shared_platform: Target) -> Iterator[Issuer]:
    """Yield the issuer, reached through the edge with TLS."""
    route = route_with_client_ids(shared_platform)
    token = read_secret_file(route.login_client_token_file)
    api_secret = read_secret_file(route.api_secret_file) if route.api_secret_file else token
    ids = route.client_id, route.api_client_id, route.login_client_id
    with pytest.MonkeyPatch.context() as environment, resolving(HOST, *shared_platform.endpoint("identity")):
        # requests (in Authlib and the SDK) would prefer these variables to the given CA, and use a proxy.
        for variable in ("REQUESTS_CA_BUNDLE", "CURL_CA_BUNDLE"):
            environment.delenv(variable, raising=False)
        for variable in ("NO_PROXY", "no_proxy"):
            environment.setenv(variable, HOST)
        yield Issuer(f"https://{HOST}", token, api_secret, route.ca_file, *ids)


@pytest.fixture
def person(issuer: Issuer) -> Iterator[Person]:
    """Yield a user who can log in."""
    added = issuer.add_person()
    yield added
    issuer.remove_user(added.user_id)


@pytest.fixture
def machine(issuer: Issuer) -> Iterator[Person]:
    """Yield a machine user that can log in."""
    added = add_machine(issuer)
    yield added
    issuer.remove_user(added.user_id)
