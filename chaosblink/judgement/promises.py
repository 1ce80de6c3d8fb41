"""Reads and checks promises: the release gates, such as "writes are back within 8 s".

A promise names a checker, gives it a bound, and applies to some experiments. An *entry* is a promise as a file has it.
It may inherit keys from another entry with `like`, and select its experiments with `applies_to`. Entries come from
three places:

- The engine's own files hold templates that suit every platform (`of_engine`).
- A platform's file holds its promises of today (`load`).
- A run keeps a copy of those that it was first judged by (`keep`, `of_run`).

A *run* is the folder of one test run. `report --promises FILE` *asks* for other promises, which then judge the run in
place of its *own*. A run's *target* is where the platform ran: `local`, a Kubernetes cluster, or other hosts.
"""

from __future__ import annotations

import inspect
from collections.abc import Iterator, Mapping
from copy import deepcopy
from dataclasses import asdict, dataclass, field, replace
from functools import cache
from pathlib import Path
from typing import Any

from chaosblink.judgement import kinds
from chaosblink.judgement.checkers import UnknownChecker, checker
from chaosblink.recording import stored_promises
from chaosblink.recording.files import PROMISES
from chaosblink.recording.run_facts import is_cluster
from chaosblink.system import plugins, text_files, yaml_files
from chaosblink.system.locations import EXPERIMENTS_FOLDER
from chaosblink.system.schemas import Schema, did_you_mean, schema_problems

OF_ENGINE_ONLY = ("name", "applies_to", "needs", "for_each")
"""The keys of the engine's entries that say where a promise applies, and are not part of it."""
REPLACES = {
    "like": ("name", "source"),
    "sentence": ("case_name", "case_name_in_cluster"),
    "checker": ("arguments",),
    "bound": ("in_cluster", "on_hosts"),
    "reason": ("bound_key",),
    "applies_to": ("experiments",),
    "experiments": ("applies_to",),
}
"""If an entry states one of these keys, it does not inherit the listed keys through `like`."""

# The JSON schema of an entry, and its parts
TEXT: Schema = {"type": "string", "minLength": 1, "description": "a text"}
OPTIONAL: Schema = TEXT | {"type": ["string", "null"]}
NAMES: Schema = {"type": "array", "items": TEXT, "minItems": 1, "description": "a list of at least one experiment"}
AMOUNT: Schema = {
    "type": ["integer", "null"],
    "minimum": 0,
    "description": "a whole number in the promise's `unit`, as in 8000: no quotes, unit, point or comma",
}
ENTRY: Schema = {
    "type": "object",
    "additionalProperties": False,
    "required": ["id", "sentence", "component", "checker", "bound", "unit", "reason", "source"],
    "properties": {
        **dict.fromkeys(("id", "sentence", "component", "checker", "unit", "reason", "source"), TEXT),
        "applies_to": kinds.KIND,
        "experiments": NAMES,
        "bound": AMOUNT,
        "in_cluster": AMOUNT,
        "on_hosts": AMOUNT,
        "needs_set": {"type": ["integer", "null"], "minimum": 1, "description": "the number of a set, as in 1"},
        **dict.fromkeys(("case_name", "case_name_in_cluster", "bound_key"), OPTIONAL),
        "arguments": {"type": "object", "description": "the checker's arguments, as in {paths: [login]}"},
    },
}
_CHECKED: dict[str, list[dict[str, Any]]] = {}
"""The entries of each valid file by its text, because a report reads the same promises several times."""


class PromiseError(text_files.FileError):
    """A file of promises is invalid; the message names the file, the promise and what is wrong."""


@dataclass(frozen=True, slots=True)
class Promise:
    """One release gate; `bound` (in `unit`) is None when it is computed from the live configuration."""

    id: str
    sentence: str
    component: str
    experiments: list[str]
    """The names of all experiments in which it is judged, including those that its `applies_to` selects."""
    checker: str
    bound: float | None
    unit: str
    reason: str
    source: str
    arguments: dict[str, Any] = field(default_factory=dict)
    in_cluster: float | None = None
    """The bound on Kubernetes, None where it is the same."""
    case_name: str | None = None
    """The name of its test case in junit.xml, None where it is the sentence."""
    case_name_in_cluster: str | None = None
    """The name on Kubernetes, None where it is `case_name`."""
    on_hosts: float | None = None
    """The bound on containers, machines and processes, None where it is the same."""
    needs_set: int | None = None
    """The set (shard) that it is about. A fault in another set can break it, but not keep it."""
    bound_key: str | None = field(default=None, compare=False)
    """The key of a platform file that sets the bound."""

    def on(self, target: str) -> Promise:
        """Return the promise with the bound of a run's target, which also appears in its sentence."""
        bound = self.bound
        case_name = self.case_name
        if is_cluster(target):
            if self.in_cluster is not None:
                bound = self.in_cluster
            case_name = self.case_name_in_cluster or case_name
        elif target != "local" and self.on_hosts is not None:
            bound = self.on_hosts
        sentence = self.sentence.replace("{bound}", _as_time(bound))
        return replace(self, bound=bound, sentence=sentence, case_name=case_name)


def _as_time(ms: float | None) -> str:
    if ms is None:
        return ""
    return f"{ms:g} ms" if 0 < ms < 100 else f"{ms / 1000:g} s"


@cache
def _engines_files() -> list[dict[str, Any]]:
    products = sorted(Path(__file__).parents[1].glob("products/*/promises.yaml"))
    own = [Path(__file__).with_name(name) for name in ("promises.yaml", "taken_away.yaml")]
    return [yaml_files.read_yaml(file) for file in (*own, *products)]


def of_engine() -> list[dict[str, Any]]:
    """Return the entries that hold for every platform. They may have placeholders that a platform file fills in."""
    by_name: dict[str, dict[str, Any]] = {}
    for file in _engines_files():
        for entry in file.get("promises", ()):
            model = by_name[entry["like"]] if "like" in entry else {}
            by_name[_name_of(entry)] = _merged(model, entry)
    return list(by_name.values())


def _name_of(entry: Mapping[str, Any]) -> str:
    """Return the name by which `like` refers to one of the engine's entries."""
    return entry.get("name", entry["id"])


def _merged(model: Mapping[str, Any], written: Mapping[str, Any]) -> dict[str, Any]:
    """Return an entry with the keys that it inherits through `like`."""
    replaced_keys = {other for key in written for other in REPLACES.get(key, ())}
    inherited = {key: value for key, value in model.items() if key not in replaced_keys}
    return inherited | {key: value for key, value in written.items() if key not in ("like", "anywhere")}


def for_own_experiments() -> list[Promise]:
    """Return the extra promises for an experiment that no promise names."""
    written = [entry for entry in of_engine() if entry["id"] == "own-steady-state"]
    written += [entry for file in _engines_files() for entry in file.get("for_own_experiments", ())]
    return [Promise(**{key: entry[key] for key in entry if key != "applies_to"}, experiments=[]) for entry in written]


def load(path: Path | None = None) -> list[Promise]:
    """Return every promise of a file, by default that of the installed platform.

    PromiseError if one names an unknown experiment or applies to none.
    """
    files = [path] if path else [each.PROMISES for each in plugins.load_all("promises").values()]
    return [
        promise for file in files for promise in _promises(entries(file), file, kinds.labels_in(EXPERIMENTS_FOLDER))
    ]


def read(path: Path) -> list[Promise]:
    """Return every promise of a file, whether the experiments that it names exist or not; PromiseError if invalid.

    A run's copy only names experiments, so it is read without their files.
    """
    return _promises(entries(path), path, known=None)


def _promises(written: list[dict[str, Any]], path: Path, known: Mapping[str, kinds.Labels] | None) -> list[Promise]:
    """Return the promises of a file, with each `applies_to` replaced by the names of experiments.

    `known` has the tags and method of each experiment that exists. With None, an entry may name any experiment.
    """
    labels = known or {}
    if known is None and any("applies_to" in entry for entry in written):
        labels = kinds.labels_in(EXPERIMENTS_FOLDER)

    for_every_experiment = []
    for entry in written:
        selection = entry.pop("applies_to", None)
        named = entry.get("experiments", [])
        missing = [name for name in named if known is not None and name not in known]
        mistakes = [f"there is no experiment {name}{did_you_mean(name, list(labels))}" for name in missing]
        if selection == kinds.EVERY:
            for_every_experiment.append(entry)
        elif selection:
            mistakes += kinds.mistakes(selection, labels)
            named = [*named, *(name for name in kinds.matching(selection, labels) if name not in named)]
        if mistakes:
            raise PromiseError(f"{path}: {entry['id']}: {mistakes[0]}")
        entry["experiments"] = named

    # `every` means each experiment that another promise names or selects, so it is resolved last.
    promised = sorted({name for entry in written for name in entry["experiments"]})
    for entry in for_every_experiment:
        entry["experiments"] = list(promised)
    if unused := [entry["id"] for entry in written if not entry["experiments"]]:
        raise PromiseError(f"{path}: {unused[0]}: it applies to no experiment; change `applies_to` or remove it")
    return [Promise(**entry) for entry in written]


def entries(path: Path) -> list[dict[str, Any]]:
    """Return the entries of a file with all their keys; PromiseError for an invalid one."""
    text = text_files.read_text(path)
    if text not in _CHECKED:
        _CHECKED[text] = _checked(yaml_files.parse_yaml(text, path), path)
    return deepcopy(_CHECKED[text])


def _checked(content: Any, path: Path) -> list[dict[str, Any]]:
    """Return a file's entries with their inherited keys; PromiseError for the first one that is invalid."""
    if not isinstance(content, dict) or not isinstance(content.get("promises"), list):
        raise PromiseError(f"{path}: it has no list `promises`")
    is_copy_in_a_run = path.name == PROMISES
    valid: dict[str, dict[str, Any]] = {}
    models = {_name_of(entry): _for_a_file(entry) for entry in of_engine()}  # the entries that `like` may name
    for number, entry in enumerate(content["promises"], 1):
        name = f"promise {number}"
        if isinstance(entry, dict):  # the schema rejects anything else
            name = str(entry.get("id") or name)
            if _is_off(entry):
                continue
            inheriting = _merged(_model_for(entry, name, models, path), entry)
            models[name] = inheriting
            entry = _defaults(inheriting, content.get("sources")) | inheriting
            if is_copy_in_a_run:
                _check_installed(entry, path.parent)
        if name in valid:
            raise PromiseError(f"{path}: {name}: it is listed more than once")
        if problem := next(_problems(entry), ""):
            raise PromiseError(f"{path}: {name}: {problem}")
        valid[name] = entry
    return list(valid.values())


def _model_for(entry: dict[str, Any], name: str, models: dict[str, dict[str, Any]], path: Path) -> dict[str, Any]:
    """Return the entry that this one inherits from: the one that `like` names or, lacking a checker, its namesake."""
    if "like" not in entry:
        return {} if "checker" in entry else models.get(name, {})
    like = str(entry["like"])
    if like not in models:
        unknown = f"neither the engine nor an entry above has {like}{did_you_mean(like, models)}"
        raise PromiseError(f"{path}: {name}: like: {unknown}")
    return models[like]


def _check_installed(entry: dict[str, Any], run: Path) -> None:
    """Raise PromiseError if a stored promise needs a checker that is not installed. It was when the run began."""
    try:
        checker(str(entry.get("checker")))
    except UnknownChecker:
        raise PromiseError(
            f"{run} needs the checker `{entry.get('checker')}`, which is not installed: use the packages that made "
            "the run (for BlinkChamber, .tox/chaos/bin/chaosblink in its checkout)"
        ) from None


def _for_a_file(entry: dict[str, Any]) -> dict[str, Any]:
    """Return an engine's entry without the keys that depend on a platform file or on the fault."""
    # A platform file fills in the placeholders with `$`, and the round's fault fills in `{component}`.
    fixed = {key: value for key, value in entry.items() if "$" not in str(value) and value != "{component}"}
    return {key: value for key, value in fixed.items() if key not in ("name", "needs", "for_each")}


def _is_off(entry: dict[str, Any]) -> bool:
    """Return whether an entry applies to nothing. Earlier files list the engine's promises too, as `anywhere`."""
    only_anywhere = "anywhere" in entry and not {"applies_to", "experiments"} & entry.keys()
    return only_anywhere or entry.get("applies_to") == kinds.NONE


def _defaults(entry: dict[str, Any], sources: Any) -> dict[str, Any]:
    """Return defaults for an entry's `component` and `source`. `sources` is the file's source for each component."""
    selection = entry.get("applies_to")
    selected = selection.get("components") if isinstance(selection, dict) else None
    defaults = {"component": "{component}"}  # the verdict replaces this with the component under fault
    if isinstance(selected, list) and len(selected) == 1:
        defaults["component"] = selected[0]
    component = str(entry.get("component", defaults["component"]))
    if isinstance(sources, dict) and component in sources:
        defaults["source"] = sources[component]
    return defaults


def _problems(entry: Any) -> Iterator[str]:
    """Yield what is wrong with an entry. The caller must stop at the first, because later tests rely on the schema."""
    yield from schema_problems(entry, ENTRY)
    if not {"applies_to", "experiments"} & {*entry}:
        yield "it needs `applies_to` (a kind of experiment) or `experiments` (their names)"
    name = entry["checker"]
    bound = entry["bound"]
    arguments = entry.get("arguments", {})
    try:
        signature = inspect.signature(checker(name).judge)
        signature.bind(None, bound, **arguments)  # raises TypeError if they do not fit; None stands for the round
        for path in arguments.get("paths", []):  # a client's route, which may hold only these placeholders
            path.format(store="", component="", set="")
    except (UnknownChecker, TypeError) as error:
        yield f"checker {name}: {error}"
    except (AttributeError, LookupError, ValueError) as error:
        yield f"arguments.paths: {error}; a path may hold {{store}}, {{component}} and {{set}}"
    else:
        if bound is None and not _bound_is_optional(signature):
            yield f"bound: the checker {name} needs one"


def _bound_is_optional(signature: inspect.Signature) -> bool:
    """Return whether a checker's type annotation lets its bound be None."""
    return "None" in str(signature.parameters["bound"].annotation)


def keep(run: Path) -> None:
    """Store today's promises in a run that has none. If it already has verdicts, their bounds stay."""
    if stored_promises.own_file(run) or not (today := load()):
        return
    bounds = stored_promises.bounds_in_verdicts(run)

    def as_judged(promise: Promise) -> Promise:
        if promise.id not in bounds or promise.bound is None:
            return promise
        return replace(promise, bound=bounds[promise.id], in_cluster=None, on_hosts=None)

    store(run, [*map(as_judged, today)])


def store(run: Path, own: list[Promise]) -> None:
    """Store the promises of a new run in its folder."""
    stored_promises.write_own(run, [*map(asdict, own)])


def ask(run: Path, file: Path | None) -> None:
    """Judge a run by another file of promises from now on, or by its own again."""
    if file:
        stored_promises.write_asked(run, [*map(asdict, load(file))], file)
    else:
        stored_promises.remove_asked(run)


def of_run(run: Path) -> list[Promise]:
    """Return the promises by which a run is judged: those asked for, its own, or today's before it was judged."""
    file = stored_promises.asked_file(run) or stored_promises.own_file(run)
    if file and (stored := _stored(file)):
        return stored
    if today := load():
        return today
    raise PromiseError(f"{run} has no {PROMISES}, and no installed platform has promises: name a file with --promises")


def replaced(run: Path) -> list[Promise]:
    """Return a run's own promises if it is judged by others, and otherwise none."""
    own = stored_promises.own_file(run)
    return _stored(own) if own and stored_promises.asked_file(run) else []


def _stored(file: Path) -> list[Promise]:
    """Return the promises in a run's file, which an older release may have written."""
    return _promises([stored_promises.upgraded(entry) for entry in entries(file)], file, known=None)


def judged_by(run: Path, target: str) -> str:
    """Return, for a run's page, which promises judge it and which of them have changed since."""
    if source := stored_promises.asked_from(run):
        return f"{source}, as asked for; the run's own are in {PROMISES}"
    try:
        today = {promise.id: promise.on(target).bound for promise in load()}
    except text_files.FileError:
        today = {}
    bounds = {promise.id: promise.on(target).bound for promise in of_run(run)}
    changed = [f"{name} ({today[name]}, not {was})" for name, was in bounds.items() if today.get(name, was) != was]
    return f"the run's own; changed since: {', '.join(changed)}" if changed else "the run's own"
