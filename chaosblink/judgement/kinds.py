"""Finds the experiments that a promise applies to, by the tags in their files."""

from __future__ import annotations

import json
import os
import re
from collections.abc import Iterator, Mapping
from functools import cache
from pathlib import Path

from chaosblink import text_files, yaml_files
from chaosblink.schemas import Schema, did_you_mean

EVERY = "every"
"""As a promise's `applies_to`: all experiments that have another promise."""
SUFFIXES = (".yaml", ".yml", ".json")
WORDS: Schema = {
    "type": "array",
    "items": {"type": "string", "minLength": 1, "description": "a text"},
    "minItems": 1,
    "description": "a list of at least one word",
}
KIND: Schema = {
    "type": ["object", "string"],
    "pattern": f"^{EVERY}$",
    "additionalProperties": False,
    "required": ["tags"],
    "properties": dict.fromkeys(("tags", "components", "except"), WORDS),
    "description": f"`{EVERY}`, or a kind of experiment, as in {{tags: [leader-returns], components: [vault]}}",
}
ANYWHERE: Schema = KIND | {
    "properties": KIND["properties"] | {"bound": {"enum": ["back_within", "redundant_within", "may_lose"]}}
}
"""The same for a described platform, where `bound` may name a key of the platform file."""

Kind = Mapping[str, list[str]]
"""Experiments with one of `tags`, with one of `components` under fault, and without a name or tag in `except`."""
Tags = Mapping[str, tuple[str, ...]]
"""The tags of each experiment by its name. The first tag is the component under fault."""


def tags_in(folder: Path) -> Tags:
    """Return the tags of every experiment in a folder and below it, hidden files (an editor's) left out."""
    files = [file for file in folder.rglob("*") if file.suffix in SUFFIXES and not file.name.startswith(".")]
    return {file.stem: _tags(file) for file in sorted(files, key=lambda file: file.stem)}


def matching(kind: Kind, experiments: Tags) -> list[str]:
    """Return the names of the experiments of a kind."""
    return [
        name
        for name, tags in experiments.items()
        if {*tags} & {*kind["tags"]}
        and ("components" not in kind or tags[0] in kind["components"])
        and not {name, *tags} & {*kind.get("except", ())}
    ]


def mistakes(kind: Kind, experiments: Tags) -> Iterator[str]:
    """Yield a line for each word of a kind that fits no experiment, because a misspelt word would drop a promise."""
    tags = {tag for each in experiments.values() for tag in each}
    for key, what, known in (
        ("tags", "the tag", tags),
        ("components", "the first tag", {each[0] for each in experiments.values() if each}),
        ("except", "the name or tag", {*experiments, *tags}),
    ):
        for word in kind.get(key, ()):
            if word not in known:
                yield f"applies_to.{key}: no experiment has {what} {word}{did_you_mean(word, sorted(known))}"


def _tags(file: Path) -> tuple[str, ...]:
    """Return a file's tags. A broken file keeps those in its line `tags:`, so that its promises count as not kept."""
    try:
        text = text_files.read_text(file)
    except text_files.FileError:
        text = file.read_text("utf-8", "replace") if os.access(file, os.R_OK) and file.is_file() else ""
    return _tags_of(text, file)


@cache
def _tags_of(text: str, file: Path) -> tuple[str, ...]:
    for part in (text, *re.findall(r"(?m)^tags:.*", text)):
        try:
            content = json.loads(part) if file.suffix == ".json" else yaml_files.parsed(part, file)
        except ValueError:
            continue
        if isinstance(content, dict) and isinstance(content.get("tags"), list):
            return tuple(map(str, content["tags"]))
    return ()
