"""Makes a copy of a chart that renders as if an earlier version were installed, so that no cluster is needed.

Without a cluster, Helm's `lookup` finds nothing. A chart that keeps its passwords with `lookup` would then look like
one that makes new ones. So in the copy, each

    lookup "v1" "Secret" .Release.Namespace "db"

becomes a call of a template of ours, which knows the earlier version's objects:

    list "v1" "Secret" .Release.Namespace "db" | include "chaosblink.lookup" | fromJson

`.Release.Revision` becomes 2, because `helm template` always says 1.
"""

from __future__ import annotations

import base64
import io
import json
import re
import tarfile
from collections import defaultdict
from collections.abc import Iterable
from typing import Any

from chaosblink.conformance.charts.objects import Object, mapping_at, text_at, texts_at

_QUOTED = r""""(?:\\.|[^"\\])*"|`[^`]*`|'(?:\\.|[^'\\])'|/\*.*?\*/"""
"""A string, a character or a comment in a template's action."""
_ACTION = re.compile(rf"\{{\{{(?:{_QUOTED}|.)*?\}}\}}", re.DOTALL)
_TOKEN = re.compile(rf"{_QUOTED}|\s+-\}}\}}|\}}\}}|\)[\w.]*|[\w.$]+|.", re.DOTALL)
_OUR_LOOKUP = ' | include "chaosblink.lookup" | fromJson'


def chart_that_finds(installed: Iterable[Object], archive: bytes) -> bytes:
    """Return a packaged chart in which `lookup` finds these objects."""
    return _rewritten(archive, {"templates/_chaosblink.tpl": _lookup_template(installed).encode()})


def _rewritten(archive: bytes, more_files: dict[str, bytes]) -> bytes:
    """Rewrite the templates of a packaged chart and of its sub-charts, and add files to it."""
    files = {}
    with tarfile.open(fileobj=io.BytesIO(archive)) as packed:
        for member in packed:
            if member.isfile() and (file := packed.extractfile(member)):
                files[member.name.partition("/")[2]] = file.read()
    result = io.BytesIO()
    with tarfile.open(fileobj=result, mode="w:gz", compresslevel=1) as copy:
        for name, original in files.items():
            files[name] = _rewritten_file(name, original)
        for name, content in (files | more_files).items():
            member = tarfile.TarInfo(f"chart/{name}")
            member.size = len(content)
            copy.addfile(member, io.BytesIO(content))
    return result.getvalue()


def _rewritten_file(name: str, content: bytes) -> bytes:
    if re.search(r"(^|/)charts/[^/]+\.tgz$", name):
        return _rewritten(content, {})
    if "templates/" in name and re.search(rb"lookup|\.Revision", content):
        # Latin-1 keeps every byte as it is.
        return _ACTION.sub(_rewritten_action, content.decode("latin-1")).encode("latin-1")
    return content


def _rewritten_action(action: re.Match[str]) -> str:
    """Rewrite one `{{ ... }}`. A call's arguments end at its closing parenthesis, at a pipe, or with the action."""
    parts = []
    depth = 0  # of parentheses
    open_lookups: list[int] = []  # the depth of each call whose arguments have not ended
    for token in _TOKEN.findall(action[0]):
        ends_arguments = token == "|" or token.startswith(")") or token.strip() in ("}}", "-}}")
        if ends_arguments and open_lookups[-1:] == [depth]:
            open_lookups.pop()
            parts.append(_OUR_LOOKUP)
        depth += (token == "(") - token.startswith(")")
        if token == "lookup":
            open_lookups.append(depth)
            parts.append("list")
        else:
            parts.append("2" if re.fullmatch(r"[\w.$]*\.Release\.Revision", token) else token)
    return "".join(parts)


def _lookup_template(installed: Iterable[Object]) -> str:
    """Return a template that takes the four arguments of `lookup`, and prints the answer as JSON."""
    answers: dict[str, Any] = {}
    lists: dict[str, list[Any]] = defaultdict(list)
    for resource in installed:
        if resource.kind == "CustomResourceDefinition":  # these are large, and Helm limits a file's size
            continue
        stored = _as_stored(resource)
        for namespace in (resource.namespace, ""):  # a chart names none for an object of the whole cluster
            prefix = f"{text_at(resource.data, 'apiVersion')}/{resource.kind}/{namespace}/"
            answers[prefix + resource.name] = stored
            lists[prefix].append(stored)  # without a name, `lookup` lists the objects
    answers |= {prefix: {"items": items} for prefix, items in lists.items()}
    encoded = _base64(json.dumps(answers, default=str))
    answer = f'get (b64dec "{encoded}" | fromJson) (join "/" .) | default dict | toJson'
    return '{{ define "chaosblink.lookup" }}{{ ' + answer + " }}{{ end }}"


def _as_stored(resource: Object) -> dict[str, Any]:
    """Return an object as the API server returns it: with its namespace, and a Secret's `stringData` in `data`."""
    stored = resource.data | {"metadata": mapping_at(resource.data, "metadata") | {"namespace": resource.namespace}}
    if resource.kind == "Secret":
        encoded = {key: _base64(text) for key, text in texts_at(stored, "stringData").items()}
        stored["data"] = mapping_at(stored, "data") | encoded
        stored.pop("stringData", None)
    return stored


def _base64(text: str) -> str:
    return base64.b64encode(text.encode()).decode()
