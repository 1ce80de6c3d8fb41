"""Secrets are found in every encoding."""

from __future__ import annotations

import base64
import json
import os
import urllib.parse
from pathlib import Path
from types import SimpleNamespace
from typing import cast

import pytest

from blinkchamber.conformance import secret_search
from chaosblink.platforms import Target

SECRET = "s3cr3t/with+marks=and-some-length"


@pytest.fixture
def target(tmp_path: Path) -> Target:
    """A minimal platform for the search."""
    folder = tmp_path / "secrets"
    folder.mkdir()
    (folder / "redis-password").write_text(SECRET)
    (folder / "seal-key").write_bytes(bytes(range(32)))
    (folder / "done").write_text("2026-11-24T00:00:00Z")
    (folder / "init.json").write_text(
        json.dumps({"recovery_keys_base64": ["c2hhcmUtb25lLW9mLWZpdmUtb2YtdGhlLXNlYWw="]})
    )
    return cast(Target, SimpleNamespace(kind="local", secret_file=lambda name: folder / name))


def test_every_secret_is_searched_for(target: Target) -> None:
    assert set(secret_search.secret_forms(target).values()) == {"redis-password", "seal-key", "init.json"}


@pytest.mark.parametrize("user", ["", "a", "ab", "abc", "chaos"])
def test_base64_is_found_at_any_offset(target: Target, user: str) -> None:
    header = b"Authorization: Basic " + base64.b64encode(f"{user}:{SECRET}@example".encode())
    assert secret_search.secrets_named_in(header, secret_search.secret_forms(target)) == ["redis-password"]


def test_url_and_hexadecimal_are_found(target: Target) -> None:
    secrets = secret_search.secret_forms(target)
    assert secret_search.secrets_named_in(urllib.parse.quote(SECRET, safe="").encode(), secrets) == ["redis-password"]
    assert secret_search.secrets_named_in(b"key=" + bytes(range(32)).hex().encode(), secrets) == ["seal-key"]


def test_unrelated_text_contains_no_secret(target: Target) -> None:
    assert secret_search.secrets_named_in(base64.b64encode(os.urandom(4096)), secret_search.secret_forms(target)) == []
