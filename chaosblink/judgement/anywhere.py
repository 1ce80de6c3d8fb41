"""Selects the promises for a described platform from `platform/promises.yaml`, and fills in the file's bounds."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from dataclasses import dataclass, replace
from string import Template
from typing import Any

from chaosblink.judgement import kinds
from chaosblink.judgement.promises import PROMISES, Promise, entries


@dataclass(frozen=True, slots=True)
class Subject:
    """An experiment with its tags, the words for `$name` in an entry, and the bounds in ms by their keys."""

    experiment: str
    tags: tuple[str, ...]
    words: Mapping[str, str]
    bounds: Mapping[str, float]
    beside: bool = False
    """Whether it is only a part of an experiment, to which the promises for every experiment do not apply again."""


def promised(subjects: Iterable[Subject], copies: Mapping[str, int]) -> list[Promise]:
    """Return the promises of these subjects; `copies` is the number of each store's servers."""
    found: dict[str, Promise] = {}
    every = list(subjects)
    for entry in (each for each in entries(PROMISES) if "anywhere" in each):
        for subject in (each for each in every if _applies(entry["anywhere"], each)):
            promise = _filled(entry, subject, copies)
            found.setdefault(promise.id, promise).experiments.append(subject.experiment)
    return list(found.values())


def _applies(kind: Any, subject: Subject) -> bool:
    return not subject.beside if kind == kinds.EVERY else bool(kinds.matching(kind, {"": subject.tags}))


def _filled(entry: dict[str, Any], subject: Subject, copies: Mapping[str, int]) -> Promise:
    def filled(value: Any) -> Any:
        if isinstance(value, dict):
            return {key: dict(copies) if key == "copies" else filled(each) for key, each in value.items()}
        if isinstance(value, list):
            return list(map(filled, value))
        return Template(value).substitute(subject.words) if isinstance(value, str) else value

    given = {key: filled(value) for key, value in entry.items() if key not in ("anywhere", "applies_to")}
    given["experiments"] = []
    promise = Promise(**given)
    if entry["anywhere"] == kinds.EVERY or not (key := entry["anywhere"].get("bound")):
        return promise
    promise = replace(promise, bound=subject.bounds[key], in_cluster=None)
    if "$" in entry["id"]:
        return promise
    # The entry's own name and reason are about our platform's bound.
    named = f"{subject.words['component']}-{promise.id}"
    return replace(promise, id=named, case_name=None, case_name_in_cluster=None, reason=key, source="the platform file")
