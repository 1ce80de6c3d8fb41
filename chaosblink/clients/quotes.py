"""Finds a server's own reason in an HTTP answer, and makes it safe to print."""

from __future__ import annotations

import json
import re
from collections.abc import Iterable, Mapping
from typing import Any
from urllib.parse import quote, quote_plus

import aiohttp

FIELDS = ("error", "error_description", "message", "detail")
"""The keys of a JSON error that hold its reason."""
LONGEST = 300
"""Characters of a quotation."""
TOKEN = r"(?=[\w.~+=-]*\d)[\w.~+=-]{32,}"
"""A word that may be a token or a code."""
POLICIES = "let the namespace chaosblink pass your NetworkPolicies"


def reason(body: bytes) -> str:
    """Return the reason in a JSON object, or a short plain text; nothing for a page."""
    try:
        content = json.loads(body)
    except (ValueError, RecursionError):
        text = body.decode(errors="replace").strip()
        return text if len(text) <= LONGEST and "<" not in text else ""
    return in_fields(content) if isinstance(content, dict) else ""


def in_fields(content: Mapping[str, Any]) -> str:
    """Return the fields in which OAuth and most APIs give their reason."""
    return ": ".join(content[name] for name in FIELDS if content.get(name) and isinstance(content[name], str))


def safe(text: str, secrets: Iterable[str]) -> str:
    """Return a text as one short line, without these secrets, possible tokens and control characters."""
    forms = {form for each in secrets if each for form in (each, quote(each), quote_plus(each), json.dumps(each)[1:-1])}
    for form in sorted((each for each in forms if each in text), key=len, reverse=True):
        text = re.sub(re.escape(form) if len(form) > 5 else rf"(?<!\w){re.escape(form)}(?!\w)", "***", text)
    text = "".join(each if each.isprintable() else " " for each in re.sub(TOKEN, "***", text))
    return " ".join(text.split())[:LONGEST]


def unanswered(error: Exception, about_tls: str) -> str:
    """Return why a request got no answer, without its URL, which may contain a secret."""
    if isinstance(error, aiohttp.ClientConnectorCertificateError):
        return f"{error.certificate_error}; {about_tls}"
    if isinstance(error, aiohttp.ClientConnectorDNSError):
        return f"the name {error.host} is unknown in the run's pod; write a Service as NAME.NAMESPACE"
    if isinstance(error, aiohttp.ClientConnectorError):
        if isinstance(error.os_error, ConnectionRefusedError):
            return f"{error.host} refuses connections to port {error.port}; check the port"
        return f"no connection to {error.host}: {error.os_error}"
    return f"the connection ended without a valid answer ({type(error).__name__})"
