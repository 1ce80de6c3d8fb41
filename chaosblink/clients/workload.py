"""Chooses which clients run in a round, and how often.

A path is one kind of client of one store, such as `etcd/fresh`. The store under fault is in focus, and gets all its
paths at full rate. Every other store is a bystander with one slow writer. A patient path waits for every answer.
"""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import replace
from pathlib import Path

from chaosblink import components
from chaosblink.clients import extras, stores
from chaosblink.clients.paths import LOGIN_PATH, Logins, logins_of
from chaosblink.clients.spec import PathSpec, Spec
from chaosblink.history import CONFIRMED, DIRECT, OWN_PATH, PLAIN, THROUGH_EDGE, kind_of, own_path, store_of
from chaosblink.platforms import Target
from chaosblink.system import scalars

LOGIN = BYSTANDER = 200
"""Milliseconds between two logins, and between two operations of a path that is not under fault."""
EVERY_STORE = 100
"""The shortest interval in ms while a fault may hit any store."""
DEADLINE, LOGIN_DEADLINE = 2000, 5000
"""Milliseconds after which a bystander's write, and a login, time out."""
PATIENT_PACE = {THROUGH_EDGE: (500, 2), DIRECT: (300, 3), PLAIN: (30, 3), CONFIRMED: (30, 3)}
"""The interval of each connection in ms, and the connections. The last two are as frequent as the timed ones."""
LAST_ANSWER = 1000
"""Milliseconds that the end of a round waits for a patient write."""


def clients(
    target: Target, run: str, folder: Path, paths: list[PathSpec], book: str = "", redis_wait: bool = False
) -> Spec:
    """Return the settings of a client process: login prober or writers, by their paths."""
    added = extras.of(target)
    return Spec(
        run,
        str(folder),
        paths,
        target.instances(),
        services=added.services(),
        confirmed=redis_wait,
        book=book,
        secrets=added.secrets,
    )


def logins(target: Target) -> Logins:
    """Return a platform's logins, for use outside a round."""
    return logins_of(clients(target, LOGIN_PATH, target.state, []))


def login_path() -> PathSpec:
    """Return the open-loop login at its usual rate, five a second."""
    return PathSpec(LOGIN_PATH, LOGIN, LOGIN_DEADLINE)


def login_paths(spec: Spec) -> list[PathSpec]:
    """Return that path if the platform has logins."""
    return [login_path()] if logins_of(spec).offered else []


def focus_paths(component: str, set_number: int) -> list[PathSpec]:
    """Return the paths of the component under fault, or of the store behind it, at full rate.

    Without any, the fault is measured by the logins.
    """
    kind = components.KNOWN.get(components.store_for(component))
    if kind is None:
        return []
    store = f"{kind.name}-{set_number}" if kind.has_sets else kind.name
    return [PathSpec(f"{store}/{client}", interval, kind.deadline_ms) for client, interval in kind.intervals.items()]


def every_stores_paths(spec: Spec) -> list[PathSpec]:
    """Return the paths of all stores, at a rate that they can have together."""
    named = [store.partition("-") for store in stores.written_to(spec)]
    paths = [path for kind, _, number in named for path in focus_paths(kind, int(number or 1))]
    return [replace(path, interval_ms=max(path.interval_ms, EVERY_STORE)) for path in paths]


def bystander_paths(focus: list[PathSpec], also_used: Iterable[str], every_store: Iterable[str]) -> list[PathSpec]:
    """Return a slow writer for every store that is not under fault, and a slow client of each path in `also_used`."""
    in_focus = {path.path.partition("/")[0] for path in focus}
    bystanders = [store for store in every_store if store not in in_focus]
    writers = [PathSpec(f"{store}/persistent", BYSTANDER, DEADLINE, connections=4) for store in bystanders]
    known = {path.path for path in (*focus, *writers)}
    return writers + [PathSpec(path, BYSTANDER, usable_paths()[path]) for path in also_used if path not in known]


def patient_paths(spec: Spec, focus: list[PathSpec]) -> list[PathSpec]:
    """Return the patient writers of the stores in focus. If there are several stores, they share the pace."""
    written = dict.fromkeys(store_of(path.path) for path in focus)
    hit = [stores.of(spec, store) for store in written if stores.is_store(store)]
    paces = {name: PATIENT_PACE[kind_of(name)] for store in hit for name in store.patient_paths()}
    return [PathSpec(name, ms * len(hit), LAST_ANSWER, connections) for name, (ms, connections) in paces.items()]


def usable_paths() -> dict[str, int]:
    """Return the paths that an experiment may add, and their deadlines. A store with sets always has writers."""
    kinds = [kind for kind in components.KNOWN.values() if not kind.has_sets]
    return {f"{kind.name}/{client}": kind.deadline_ms for kind in kinds for client in kind.intervals}


def allowed(spec: Spec, paths: list[PathSpec]) -> list[PathSpec]:
    """Return the paths whose stores the platform has, as far as its accounts allow them."""
    present = stores.written_to(spec)

    def possible(path: PathSpec, store: str) -> bool:
        return not stores.is_store(store) or (store in present and stores.of(spec, store).serves(path))

    return [path for path in paths if possible(path, store_of(path.path))]


def own_paths(spec: Spec) -> list[PathSpec]:
    """Return the paths of the user's own application. A request may always take as long as its `limit` allows."""
    own = {
        own_path(name.removeprefix(OWN_PATH), service.settings): service
        for name, service in spec.services.items()
        if name.startswith(OWN_PATH)
    }
    limits = {name: scalars.duration(service.settings.get("limit", 0), "ms") for name, service in own.items()}
    return [PathSpec(name, BYSTANDER, max(LOGIN_DEADLINE, ms), limit_ms=ms) for name, ms in limits.items()]
