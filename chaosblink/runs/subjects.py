"""Tells the list of promises what each experiment on a described platform is, and which bounds the file sets."""

from __future__ import annotations

from collections.abc import Iterator

from chaosblink.clients import stores
from chaosblink.history import BEHIND, OWN_LOAD, OWN_PATH
from chaosblink.judgement.anywhere import Subject
from chaosblink.platforms.platform_file import BOUNDS, LOCUSTFILE, LOSS, Part, Parts, seconds
from chaosblink.runs.experiment import DEFAULT, Experiment


def of(chosen: Experiment, parts: Parts) -> Iterator[Subject]:
    """Yield the experiment itself, and then each path of the user's application during it."""
    store = BEHIND.get(chosen.component, chosen.component)
    hit = [parts[name] for name in (chosen.tags if chosen.storm_s else [chosen.component]) if name in parts]
    bounds = {key: 1000 * max(seconds(getattr(part, key)) for part in hit) for key in BOUNDS}
    if store in parts and parts[store].may_lose:
        bounds[LOSS] = 1000 * seconds(parts[store].may_lose)
    tags = (chosen.component, *_tags(chosen, store, parts))
    own = "own-file" in tags
    words = {
        "component": "storm" if chosen.storm_s else chosen.component,
        "store": store,
        "event": "the fault" if own else chosen.content["extensions"][0]["event"],
        "suffix": "" if DEFAULT in tags else f"-after-{chosen.name.removeprefix(f'{chosen.component}-')}",
        "since": "heal" if "held-then-undone" in tags else "t0",
        "side": "before" if DEFAULT in tags else "around",
        "safe_stores": ",".join(name for name in parts if _is_safe(parts[name])),
    }
    yield Subject(
        chosen.name,
        (*tags, *["hits-safe-stores"] * bool(words["safe_stores"] and {"storm", "every-store"} & {*tags})),
        words,
        bounds,
    )
    paths = {name: (f"{OWN_PATH}{name}/read", path.get("back_within")) for name, path in parts.paths.items()}
    for name, (path, own_bound) in (paths | ({LOCUSTFILE: (OWN_LOAD, None)} if parts.locustfile else {})).items():
        bound = {"back_within": 1000 * seconds(own_bound)} if own_bound else bounds
        kind = "own-path-in-waves" if {"storm", "every-pod-replaced", "own-file"} & {*tags} else "own-path"
        yield Subject(chosen.name, (name, kind), words | {"name": name, "path": path}, bound, beside=True)


def _tags(chosen: Experiment, name: str, parts: Parts) -> Iterator[str]:
    """Yield an experiment's own tags, and those for what the platform has."""
    tags = chosen.tags if chosen.file.suffix == "" else ("own-file",)
    hit = [stores.kind(each) for each in (tags if chosen.storm_s else [name])]
    store, others = stores.kind(name), [each for each in parts if each != name and stores.kind(each)]
    yield from (tag for tag in tags if store or not tag.startswith("leader-"))
    facts = {
        "with-logins": "identity" in parts,
        "logins-in-a-storm": "identity" in parts and chosen.storm_s,
        "logins-while-replaced": "identity" in parts and "every-pod-replaced" in tags,
        "logins-while-restarted": "identity" in parts and "restarted" in tags,
        "of-a-store": store and not chosen.storm_s,
        f"in-{name}": True,
        "with-applications": store and store.stock_clients and not chosen.storm_s,
        "with-bystanders": others and not chosen.storm_s and "every-store" not in tags,
        "may-lose": store and parts[name].may_lose and not chosen.storm_s,
        "nameless": not store or not all(each.names_servers for each in hit if each),
        "storeless": not store,
    }
    yield from (tag for tag, holds in facts.items() if holds)


def _is_safe(part: Part) -> bool:
    store = stores.kind(part.kind)
    return bool(store and not store.may_lose and not part.may_lose)
