"""Reads the configuration of a Vault or OpenBao server from a Helm chart's rendered manifests.

The rules in `chart_rules.py` use it to judge a chart without installing it. The configuration is HCL or JSON, in a
mounted file or a variable. A block such as `storage "raft" { path = "/data" }` has the *key* `storage` and the *type*
`raft`, and is parsed to `{"storage": {"raft": {"path": "/data"}}}`.

`mapping_at(data, *keys)` and its like follow nested keys, and return an empty value if one is missing. A container's
`unseen_settings` names a ConfigMap or Secret that it uses, but that the manifests lack.
"""

from __future__ import annotations

import json
import re
from collections.abc import Iterator
from contextlib import suppress
from functools import cache, lru_cache
from typing import Any

from chaosblink.conformance.charts.input_limits import MOST_OBJECTS
from chaosblink.conformance.charts.objects import list_at, mapping_at, mappings_at, text_at
from chaosblink.conformance.charts.release import Container
from chaosblink.conformance.charts.rules import (
    HOLDS,
    ChartRelease,
    Undecided,
)

_REPEATABLE = re.compile(r'(?<![\w"])"?(listener|seal)"?[ \t]+"?(\w+)"?(?=\s*\{)')
"""The beginning of a block of which a configuration may have several of one type."""
_LONGEST = 100_000
"""The characters of the longest configuration that is parsed."""


@cache
def _hcl_parser() -> Any:
    """Return the one parser. `hcl.loads` would build its tables again for every text."""
    from hcl.parser import HclParser

    return HclParser()


@lru_cache(maxsize=MOST_OBJECTS)
def parse_config(content: str) -> dict[str, Any] | None:
    """Return a configuration in HCL 1 or JSON; None if it is invalid."""
    # The library keeps only the last of two blocks with the same type, so each type gets its position: `tcp#120`.
    content = _REPEATABLE.sub(lambda block: f'{block[1]} "{block[2]}#{block.start()}"', content)
    with suppress(ValueError, IndexError, TypeError, AttributeError, RecursionError):
        is_json = content.lstrip().startswith("{")
        return mapping_at(json.loads(content) if is_json else _hcl_parser().parse(content))
    return None


def config_texts(server: Container) -> list[str]:
    """Return the files and variables that hold a server's configuration."""
    found = [content for path, content in server.file_texts.items() if re.search(r"\.(hcl|json)$", path)]
    found.append(server.variable("(VAULT|BAO)_LOCAL_CONFIG"))
    return [text for text in found if text and len(text) < _LONGEST and not _is_policy(text)]


def _is_policy(text: str) -> bool:
    return bool(re.search(r'(?m)^path "', text))


def blocks_under(data: Any, key: str) -> list[dict[str, Any]]:
    """Return the blocks under a key. They are a list only if there are several."""
    return mappings_at(data, key) or ([mapping_at(data, key)] if key in mapping_at(data) else [])


def config_blocks(server: Container, key: str) -> list[tuple[str, dict[str, Any]]]:
    """Return the type and the settings of each block such as `listener "tcp"`."""
    blocks: list[tuple[str, dict[str, Any]]] = []
    for content in config_texts(server):
        for by_type in blocks_under(parse_config(content), key):
            for suffixed_type in by_type:
                block_type = str(suffixed_type).partition("#")[0]  # without the suffix from `parse_config`
                blocks += [(block_type, settings) for settings in blocks_under(by_type, suffixed_type)]
    return blocks


def storage_of(server: Container) -> tuple[str, dict[str, Any]]:
    """Return the storage's type and settings; an empty type if the manifests do not show it."""
    if "-dev" in " ".join(server.command_line).split():
        return "inmem", {}
    blocks = config_blocks(server, "storage") or config_blocks(server, "backend")  # `backend` is the older name
    return blocks[-1] if blocks else ("", {})


def listeners_of(server: Container) -> list[tuple[str, str]]:
    """Return the scheme and address of each TCP listener; none if a sidecar or unseen settings may add another."""
    if server.unseen_settings or any(
        container.ports for container in server.workload.containers if container is not server
    ):
        return []
    found = [one for kind, one in config_blocks(server, "listener") if kind == "tcp"]
    return [("http" if is_on(one, "tls_disable") else "https", text_at(one, "address")) for one in found]


def is_on(settings: dict[str, Any], key: str) -> bool:
    return text_at(settings, key).lower() in ("1", "true")


def states_failing_probe(server: Container, probe: str) -> list[str]:
    """Return the states of a running server in which a probe fails."""
    command = " ".join(map(str, list_at(server.spec, probe, "exec", "command")))
    if re.search(r"\b(vault|bao) status( -[\w=-]+)*$", command):
        return ["uninitialised", "sealed"]
    path = text_at(server.spec, probe, "httpGet", "path")
    if "sys/health" not in path:
        return []
    # The parameter with which the health page succeeds in each state.
    parameters = {"uninitialised": "uninitcode=2", "sealed": "sealedcode=2", "a standby": "standby(ok=[1tT]|code=2)"}
    return [state for state, parameter in parameters.items() if not re.search(f"[?&]{parameter}", path)]


def has_seal(server: Container) -> bool:
    """Return whether a server unseals itself."""
    is_written = any(kind != "shamir" and not is_on(one, "disabled") for kind, one in config_blocks(server, "seal"))
    return is_written or bool(server.variable("(VAULT|BAO)_SEAL_TYPE"))


def vault_servers(release: ChartRelease) -> Iterator[tuple[Container, Undecided | None]]:
    """Yield each Vault container, with the reason why no rule can judge it; HOLDS (None) if there is no such reason.

    Every configuration has a storage. If we see none, the real configuration is somewhere that we cannot read.
    """
    for server in release.servers_of_kind("vault"):
        is_invalid = any(parse_config(one) is None for one in config_texts(server))
        source = server.unseen_settings or ("a file that is no valid HCL" if is_invalid else "a script, or its image")
        storage_type, _ = storage_of(server)
        yield server, HOLDS if storage_type else Undecided(f"{server} gets its configuration from {source}")
