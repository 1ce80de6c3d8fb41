"""Generates the experiments for a user's platform file, and the promises that judge them. `resolver` calls it.

The file (`description`) lists the user's components, which are kinds of server, with bounds such as the accepted outage
`back_within`. It may also list *paths*: HTTP requests to the user's application. For a *managed* service, we see only
one endpoint. A *stock client* is a store's ordinary client library, and a *storm* is a series of random faults.

A *method* is a template for one fault, such as `kill`, and `experiments_from_methods` applies each to each component.

A *promise* is a limit that a run checks, and `promises_for` makes them from the engine's templates. In such a template,
`applies_to` and `needs` say which experiments it judges, and `for_each` repeats it for each store or path. Each `$word`
and the name of a bound are filled in from the experiment and the description.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping
from dataclasses import replace
from pathlib import Path
from string import Template
from typing import Any

from chaosblink.clients import stores
from chaosblink.clients.paths import LOGIN_PATH
from chaosblink.components import store_served_by
from chaosblink.components.other_servers import SERVERS_KEY
from chaosblink.experiments import experiment, experiment_parts, methods, storm_plan
from chaosblink.experiments.experiment import DEFAULT_TAG, Experiment
from chaosblink.history import READ_BACK_KEY, USER_LOCUSTFILE_PATH, USER_PATH_PREFIX, user_path_name
from chaosblink.judgement import experiment_selection, promise_entries
from chaosblink.judgement.checkers import checker_names_of_kind, get_checker
from chaosblink.judgement.checkers.facts import join_names
from chaosblink.judgement.checkers.finding import Kind
from chaosblink.judgement.promises import Promise
from chaosblink.platforms.file.method_settings import BOUNDS, FileSettings
from chaosblink.system import plugins, scalars

STORM = "storm"
STORM_S = 150
"""The length of a storm that is named as an experiment."""
WHY_UNCHECKED_IF_MANAGED = "an endpoint shows only the server that leads"
"""Why a managed service, of which we see one endpoint, leaves promises not run."""
UNCHECKED_IF_MANAGED = "the other servers' data, two leaders at once, the number of leader changes, and redundancy"
ENDPOINT_SENTENCES = {
    "nothing-acknowledged-is-lost": (
        "No acknowledged write is lost or duplicated behind the endpoint, and no refused write is stored"
    ),
    "fault-bites": "There is proof that the failover had an effect",
    "fault-is-gone": "The run leaves nothing on the service",
}
"""Narrower sentences for promises that one endpoint can show only in part."""
READING_METHODS = ("GET", "HEAD", "OPTIONS")
REPEATED_OUTAGES = {"rolling-restart", "every-pod-replaced", "many-switchovers"}
"""The faults and tags with which a single step interrupts service several times."""
ON_FOLLOWERS = "The other servers have every write that the leader has"


def experiments_from_methods(
    description: FileSettings, components: Iterable[str], storm_s: int = 0
) -> dict[str, Experiment]:
    """Return the experiment of each method for each of these components, and a storm through the described stores."""
    generated = []
    for component in components:
        for name, method in methods.shared_methods().items():
            is_for_managed_services = methods.MANAGED_SERVICE_TAG in method.tags
            if component in description.managed or not is_for_managed_services:
                generated += [_from_method(name, component, role, description) for role in method.roles(component)]
    if stormed_stores := list(storm_plan.victims_among(description.components)):
        generated.append(_storm(stormed_stores, description, storm_s or STORM_S))
    return {each.name: each for each in generated}


def _storm(store_names: list[str], description: FileSettings, seconds: int) -> Experiment:
    """Return the storm. A method takes one component, so we make it for the first store and then tag it with all."""
    slowest = max(description.settings(store, STORM).redundant_within for store in store_names)
    storm = _from_method(STORM, store_names[0], role="", description=description, redundant_within=slowest)
    storm = experiment.with_storm_length(storm, seconds)
    tags = (*store_names, STORM)
    return replace(storm, content=storm.content | {"tags": list(tags)}, tags=tags, rounds=1)


def _from_method(method: str, component: str, role: str, description: FileSettings, **settings: Any) -> Experiment:
    name, content = methods.generate_experiment(method, component, role, description, **settings)
    made = experiment.from_content(Path(name), content)
    return replace(
        made,
        rounds=made.rounds if made.sees_recovery else 1,  # otherwise we cannot tell when a second fault is safe
        called=name,
        method=method,
        set_number=1,  # an entry of a platform file is a single replica set
        only_if_named=methods.shared_methods()[method].only_if_named,
        back_within_s=description.settings(component, name).back_within,
    )


def promises_for(chosen: Iterable[Experiment], description: FileSettings, copies: Mapping[str, int]) -> list[Promise]:
    """Return the promises of these experiments; `copies` is the number of each store's servers."""
    binders = [_PromiseMaker(each, description, copies) for each in chosen]
    by_id: dict[str, Promise] = {}
    for template in promise_entries.builtin_entries():
        for binder in (each for each in binders if each.is_judged_by(template)):
            for promise in binder.promises(template):
                # Experiments share a promise, unless the file gives one of them a bound of its own.
                shared = by_id.get(promise.id)
                if shared is not None and shared.bound != promise.bound:
                    promise = replace(promise, id=f"{promise.id}-in-{binder.name}")
                by_id.setdefault(promise.id, promise).experiments.append(binder.name)
    return list(by_id.values())


def _labels_of_users_experiment(chosen: Experiment) -> experiment_selection.Labels:
    """Return the labels by which promises select a user's own experiment. Most of its own tags are ignored."""
    tags = (chosen.component, "own-file")
    if chosen.storm_s:
        return experiment_selection.Labels((*tags, STORM))
    actions = [step["provider"] for step in chosen.content.get("method", ()) if step.get("type") == "action"]
    fault_count = sum(map(_injects_a_fault, actions))
    has_several_outages = fault_count > 1 or REPEATED_OUTAGES & {*chosen.faults, *chosen.tags}
    return experiment_selection.Labels((*tags, "several-faults") if has_several_outages else tags)


def _injects_a_fault(provider: dict[str, Any]) -> bool:
    if provider.get("module") == "chaosblink.actions":
        return bool(provider["func"] != "revert")
    return experiment_parts.may_inject(provider)


class _PromiseMaker:
    """Selects the promise templates that judge one experiment, and fills in their words and bounds."""

    def __init__(self, chosen: Experiment, description: FileSettings, copies: Mapping[str, int]) -> None:
        self.name = chosen.name
        self._chosen = chosen
        self._description = description
        self._copies = copies
        self._store = store_served_by(chosen.component)
        """The store that is the component under fault, or is behind it."""
        self._hit = [chosen.component]
        """The components whose bounds apply: the one under fault, or all that a storm or a lost server may affect."""
        if chosen.storm_s:
            self._hit = [tag for tag in chosen.tags if tag in description.components]
        if chosen.component == SERVERS_KEY:
            self._hit = description.components or self._hit
        self._labels = (
            _labels_of_users_experiment(chosen)
            if chosen.has_file
            else experiment_selection.Labels(chosen.tags, chosen.method)
        )
        self._stores = {name: store for name in description.components if (store := stores.store_class_of(name))}
        self._safe_stores = [name for name in self._stores if not self._may_lose(name)]
        """The stores that must lose no acknowledged write."""

    def is_judged_by(self, template: dict[str, Any]) -> bool:
        """Return whether a promise applies to this kind of experiment, and the platform has what it needs."""
        facts = self._facts()
        for key, wanted in template.get("needs", {}).items():
            # A template asks either for a value, such as a store's name, or only whether there is one.
            if not (facts[key] == wanted or bool(facts[key]) is wanted):
                return False
        applies_to = template["applies_to"]
        return applies_to == experiment_selection.EVERY or bool(
            experiment_selection.matching_experiments(applies_to, {self.name: self._labels})
        )

    def _facts(self) -> dict[str, str | bool]:
        """Return the value of each key that a template's `needs` may ask for."""
        store = self._stores.get(self._store)
        hit = [self._stores[name] for name in self._hit if name in self._stores] if self._chosen.storm_s else [store]
        with_stock_clients = {name for name, each in self._stores.items() if each.stock_clients}
        with_stock_clients -= self._description.without_libraries
        return {
            "store": self._store if store else "",
            "described": self._chosen.component in self._description.components,
            "other_stores": any(name != self._store for name in self._stores),
            "safe_stores": bool(self._safe_stores),
            "may_lose": bool(store and self._may_lose(self._store)),
            "names_servers": all(each and each.names_servers for each in hit),  # an answer shows which server sent it
            "all_write": bool(store and store.server.all_write),
            "applications": self._store in with_stock_clients,
            "stock_clients": bool(with_stock_clients),
            "logins": plugins.load("paths", LOGIN_PATH).component in self._description.components,
        }

    def promises(self, template: dict[str, Any]) -> Iterator[Promise]:
        """Yield the promises of a template: one, or one for each store or path that its `for_each` selects."""
        if not template.get("for_each"):
            promise = self._filled(template, self._words(), self._bounds())
            pieces = _split_for_managed_service(promise) if self._description.managed else [promise]
            yield from map(self._with_scope, pieces)
        elif template["for_each"] in ("store", "lossy_store", "other_store"):
            yield from map(self._with_scope, self._for_each_store(template))
        else:
            yield from self._for_each_path(template)

    def _for_each_path(self, template: dict[str, Any]) -> Iterator[Promise]:
        """Yield a promise for each path of the user's application, with that path's own bounds."""
        for name, path in self._description.paths.items():
            # `for_each: path` selects every path. The other values select those whose writes we read back, by
            # whether some of these may be lost.
            kind_of_path = next((key for key in ("may_lose", READ_BACK_KEY) if key in path), "")
            if template["for_each"] in ("path", kind_of_path):
                bounds = {
                    key: scalars.parse_whole_duration(path[key]) for key in ("back_within", "may_lose") if key in path
                }
                words = self._words(name=name, path=user_path_name(name, path), application=USER_PATH_PREFIX + name)
                yield self._filled(template, words, self._bounds() | bounds)
        if self._description.has_locustfile and template["for_each"] == "path":
            yield self._filled(template, self._words(name="locustfile", path=USER_LOCUSTFILE_PATH), self._bounds())

    def _with_scope(self, promise: Promise) -> Promise:
        """Add to a promise about lost writes which clients it does not cover."""
        uncovered = []
        for name, path in self._description.paths.items():
            writes = str(path.get("method", "GET")).upper() not in READING_METHODS
            if writes and READ_BACK_KEY not in path:
                uncovered.append(f"the path {name}")
        if self._description.has_locustfile:
            uncovered.append("the locustfile")
        for store in self._stores.values():
            if not store.finds_stock_writes:
                uncovered += store.stock_clients
        if promise.checker not in checker_names_of_kind(Kind.LOSS) or not uncovered:
            return promise
        scope = f"; this covers the suite's own writers, but not {join_names(uncovered)}"
        return replace(promise, sentence=promise.sentence + scope, case_name=promise.case_name or promise.sentence)

    def _for_each_store(self, template: dict[str, Any]) -> Iterator[Promise]:
        for name, store in self._stores.items():
            settings = self._description.settings(name, self.name)
            is_selected = {"store": True, "lossy_store": settings.may_lose, "other_store": name != self._store}
            if is_selected[template["for_each"]]:
                words = self._words(name=name, path=f"{name}-1" if store.server.has_sets else name)
                yield self._filled(template, words, {key: getattr(settings, key) for key in BOUNDS})

    def _filled(self, template: dict[str, Any], words: dict[str, Any], bounds: dict[str, int]) -> Promise:
        """Return the promise of a template. `bounds` are in seconds, and a promise has milliseconds."""
        fields = {key: value for key, value in template.items() if key not in promise_entries.BUILTIN_ONLY_KEYS}
        fields = {"source": "the platform file", **_substituted(fields, words), "experiments": []}
        if fields["bound"] in BOUNDS:
            fields["bound"] = 1000 * bounds[fields["bound"]]
        return Promise(**fields)

    def _may_lose(self, store: str) -> int:
        """Return the seconds of writes that a store may lose. An experiment's own limit applies only if it is hit."""
        is_hit = self._store in (store, SERVERS_KEY) or self._chosen.storm_s
        return self._description.settings(store, self.name if is_hit else "").may_lose

    def _bounds(self) -> dict[str, int]:
        """Return the bounds in seconds. In a storm, the slowest store decides."""
        settings = [self._description.settings(name, self.name) for name in self._hit]
        longest = {key: max(getattr(each, key) for each in settings) for key in BOUNDS}
        return longest | {"may_lose": self._may_lose(self._store)}

    def _words(self, **more: str) -> dict[str, Any]:
        """Return the value of each `$word` in a template."""
        chosen = self._chosen
        is_default = DEFAULT_TAG in self._labels.tags
        we_undo_it = methods.HELD_TAG in self._labels.tags  # otherwise the fault ends by itself
        event = "the fault" if chosen.has_file else experiment_selection.chaosblink_extension(chosen.content)["event"]
        fault_name = chosen.name.removeprefix(f"{chosen.component}-")
        return more | {
            "component": STORM if chosen.storm_s else chosen.component,
            "store": self._store,
            "event": event,
            "it_happens": "the fault hits" if chosen.has_file else event,
            "origin": "we undo the fault" if we_undo_it else event,
            "suffix": "" if is_default else f"-after-{fault_name}",  # of the promise's id
            "since": "heal" if we_undo_it else "t0",  # a recovery counts from the undo, or from the hit
            "side": "before" if is_default and not self._description.managed else "around",  # where writes may be lost
            "safe_stores": ",".join(self._safe_stores),
            "copies": dict(self._copies),
        }


def _split_for_managed_service(promise: Promise) -> Iterator[Promise]:
    """Split a promise into the part that an endpoint shows and the rest, which is reported as not run."""
    unchecked = replace(promise, checker="not_run", arguments={"why": WHY_UNCHECKED_IF_MANAGED})
    if get_checker(promise.checker).needs_servers:
        yield unchecked
    elif promise.id in ENDPOINT_SENTENCES:
        yield replace(promise, sentence=ENDPOINT_SENTENCES[promise.id], case_name=None)
    else:
        yield promise
    if promise.checker in checker_names_of_kind(Kind.LOSS) and promise.arguments.get("stores") == "under-fault":
        yield replace(
            unchecked, id="followers-lose-nothing", sentence=ON_FOLLOWERS, case_name=None, bound=0, unit="writes"
        )


def _substituted(value: Any, words: dict[str, Any]) -> Any:
    """Replace each `$word` in a value. A text that is only one word takes that word's type."""
    if isinstance(value, dict):
        return {key: _substituted(each, words) for key, each in value.items()}
    if isinstance(value, list):
        return [_substituted(each, words) for each in value]
    if not isinstance(value, str):
        return value
    is_single_word = value.startswith("$") and value[1:] in words
    return words[value[1:]] if is_single_word else Template(value).substitute(words)
