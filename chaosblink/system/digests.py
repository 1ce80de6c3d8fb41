"""Digests of data that may contain a password, and that anyone who has the data can compute again."""

from __future__ import annotations

import hashlib
from functools import cache

_COST = 2**17
"""scrypt's N, as OWASP recommends it for passwords: each guess takes 128 MiB."""


@cache
def slow_digest(text: str, salt: str) -> str:
    """Return a salted digest that makes guessing slow. The salt is public, and is stored beside the digest."""
    derived = hashlib.scrypt(text.encode(), salt=salt.encode(), n=_COST, r=8, p=1, maxmem=2**28, dklen=32)
    return f"scrypt:{derived.hex()}"
