"""Defines the experiment that watches a maintenance: its content, its bounds and its own promises."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import replace
from typing import Any

from chaosblink import components
from chaosblink.clients import stores, workload
from chaosblink.clients.paths import LOGIN_PATH, logins_of
from chaosblink.clients.spec import Spec
from chaosblink.components.other_servers import SERVERS
from chaosblink.experiments import methods
from chaosblink.history import store_of
from chaosblink.judgement.promises import Promise
from chaosblink.platforms.file.method_settings import Description, Settings
from chaosblink.platforms.file.platform_file import Parts
from chaosblink.system import plugins, yaml_files

NAME = "watched-maintenance"
LONGEST_S = 3600
"""Seconds for which a maintenance is watched at most, because its whole recording is judged in memory."""


def content(description: Description) -> dict[str, Any]:
    """Return the experiment as the Chaos Toolkit reads it."""
    bounds = widest(description)
    arguments = {"longest_s": LONGEST_S, "redundant_within": bounds.redundant_within + methods.LATE_S}
    provider = {"type": "python", "module": "chaosblink.maintenance.steps", "func": "watch", "arguments": arguments}
    own = {"event": "the maintenance", "rounds": 1, "round_takes_s": LONGEST_S}
    return {
        "title": "Your maintenance",
        "description": "The clients go on while your own procedure runs. BlinkChaos injects no fault.",
        "tags": [SERVERS, "every-pod-replaced"],  # by that tag, each outage of a path is judged by itself
        "extensions": [{"name": "chaosblink", **own}],
        "runtime": {"hypothesis": {"strategy": "before-method-only"}},
        "controls": [{"name": "chaosblink", "provider": methods.CONTROL}],
        "method": [{"type": "action", "name": "watch the maintenance", "provider": provider}],
    }


def promises(spec: Spec, description: Description, copies: dict[str, int]) -> list[Promise]:
    """Return the promises that only a maintenance has; `copies` is the number of each store's servers."""
    found = [_promise("maintenance-succeeds", "The maintenance succeeds", "maintenance_succeeds", 0, "failures")]
    paths = [each.path for each in workload.allowed(spec, workload.every_stores_paths(spec))]
    for name in dict.fromkeys(store.partition("-")[0] for store in stores.written_to(spec)):
        own = [path for path in paths if store_of(path).partition("-")[0] == name and not path.endswith("/read")]
        found += [replace(each, component=name) for each in _of_store(name, own, description, copies)]
    bounds = widest(description)
    if logins_of(spec).offered:
        promise = _outages("logins", "Logins", "each_outage", bounds.back_within, paths=[LOGIN_PATH])
        found.append(replace(promise, component=logins_of(spec).component))
    if ms := 1000 * description.settings(SERVERS, NAME).total_outage:
        sentence = "All interruptions together last at most {bound}"
        total = _promise("total-outage-during-maintenance", sentence, "total_outage", ms, "ms")
        found.append(replace(total, reason="total_outage"))
    sentence = "Every server is back in service within {bound} after the maintenance"
    whole = _promise("redundant-again", sentence, "redundancy", 1000 * bounds.redundant_within, "ms", since="heal")
    found.append(replace(whole, reason="The longest redundant_within"))
    return found


def _of_store(name: str, paths: list[str], description: Description, copies: dict[str, int]) -> Iterator[Promise]:
    store, title, settings = stores.kind(name), components.KNOWN[name].title, description.settings(name, NAME)
    assert store
    read = {"stores": name, "copies": copies}
    if ms := 1000 * settings.may_lose:
        sentence = f"{title} loses only writes that it acknowledged within {{bound}} of an interruption or a failover"
        loss = _promise(f"{name}-loss-is-bounded", sentence, "bounded_loss", ms, "ms", side="around", **read)
        yield replace(loss, reason=f"{name}.may_lose")
    else:
        sentence = f"{title} loses no write that it acknowledged to our clients"
        yield _promise(f"{name}-loses-nothing", sentence, "durability", 0, "writes", **read)
    yield _outages(f"{name}-writes", f"Writes to {title}", "each_outage", settings.back_within, paths=paths)
    if store.stock_clients:
        subject = f"Our stock clients of {title}"
        yield _outages(f"{name}-applications", subject, "each_stock_outage", settings.back_within, stores=name)
    if store.names_servers and not store.server.all_write:
        sentence = f"Two leaders of {title} never accept writes at the same time"
        yield _promise(f"{name}-one-leader-at-a-time", sentence, "leaders_take_turns", 0, "writes", stores=name)


def _outages(name: str, subject: str, checker: str, seconds: int, **arguments: Any) -> Promise:
    sentence = f"{subject} never stop for more than {{bound}} during the maintenance"
    made = _promise(f"{name}-during-maintenance", sentence, checker, 1000 * seconds, "ms at a time", **arguments)
    return replace(made, reason="back_within", bound_key="back_within")


def _promise(name: str, sentence: str, checker: str, bound: int, unit: str, **arguments: Any) -> Promise:
    reason, source = "Planned work should do no harm.", "docs/guides/maintenance.md"
    made = Promise(name, sentence, SERVERS, [NAME], checker, bound, unit, reason, source, arguments)
    return replace(made, case_name=sentence.replace("{bound}", "the limit"))


def description_of(parts: Parts | None) -> Description:
    """Return the platform file or, without one, the bounds that the installed platform has for a maintenance."""
    if parts is not None:
        return Description(parts.content)
    files = [each.MAINTENANCE for each in plugins.every("promises").values() if hasattr(each, "MAINTENANCE")]
    return Description({key: value for file in files for key, value in yaml_files.read_yaml(file).items()})


def widest(description: Description) -> Settings:
    """Return the longest bounds of all components, because a maintenance may touch any of them."""
    every = [description.settings(name, NAME) for name in description.components or [SERVERS]]
    return Settings(max(each.back_within for each in every), max(each.redundant_within for each in every))
