"""Completes an experiment from a method in `experiments/methods/` and the platform's description.

A method, such as `kill`, is written once for all components. Its file has the steps that inject the fault, and says
how the fault ends. The steady state, the hold, the revert and the wait for redundancy are added here
(experiments/README.md). The *hold* is the time for which the fault stays. The description is a platform file or a
plug-in's equivalent. It has each component's bounds, such as the accepted outage `back_within`, and all timeouts follow
from them. A component is a kind of server, and it is *redundant* when it can lose a server again.

`Content` is an experiment or a step as the Chaos Toolkit reads it. `extension(content)` returns our settings in it.
"""

from __future__ import annotations

import json
import zlib
from collections.abc import Iterator
from copy import deepcopy
from dataclasses import dataclass, field, replace
from functools import cache
from typing import Any

from chaoslib import substitute

from chaosblink import components
from chaosblink.faults.kill import BACK_OFF_S
from chaosblink.instances import PlatformError
from chaosblink.judgement.experiment_selection import METHODS, chaosblink_extension
from chaosblink.platforms.file.method_settings import (
    CONVERTERS,
    HOLD_FACTOR,
    SETTINGS_SCHEMA,
    FileSettings,
    Settings,
    convert_settings,
)
from chaosblink.probes import FAILOVER_S, LONGEST_FAILOVER_S
from chaosblink.system import plugins, scalars, yaml_files
from chaosblink.system.locations import EXPERIMENTS_FOLDER
from chaosblink.system.schemas import did_you_mean

__all__ = [
    "SETTINGS_SCHEMA",
    "FileSettings",
    "add_steps_in_place",
    "generate_experiment",
    "shared_methods",
    "with_all_steps",
]

Content = dict[str, Any]
BY_ITSELF = "by-itself"
AFTER_STEPS = "after-its-steps"
AFTER_A_WHILE = "after-a-while"
AFTER_FAILOVER = "after-the-failover"
AFTER_RESTART = "after-the-restart"
_AFTER_SERVICE = "after-the-clients-are-served"
"""Like AFTER_FAILOVER, but it also waits for the clients if no leader is hit, because the undo would end a hang."""
ENDINGS = (BY_ITSELF, AFTER_STEPS, AFTER_A_WHILE, AFTER_FAILOVER, AFTER_RESTART, _AFTER_SERVICE)
"""The values of `ends`, which says when a method's fault is undone."""
HELD_TAG, HEALS_TAG = "held-then-undone", "heals-itself"
"""The tags of an experiment whose fault we undo, and of one whose fault ends by itself."""
UNTIL_SERVED_TAG = "held-until-served"
"""The tag of an experiment that undoes its fault only when the clients are served without the victim."""
MANAGED_SERVICE_TAG = "through-endpoint"
"""The tag of a method for managed services."""
BOTH_LEAD_S = 5
"""Seconds for which a fault outlasts the failover, so that two leaders would both acknowledge writes."""
DEFAULT_HOLD_S = 10
"""Seconds for which a fault lasts that causes no failover, unless the description says otherwise."""
REDUNDANCY_GRACE_S = 5
"""Seconds by which the wait for redundancy outlasts twice its bound, so that a miss is proven on any machine."""
TTL_MARGIN_S = 60
"""Seconds that a fault's time to live adds to its steps. After that time, a fault undoes itself."""
LONGEST_TTL_S = 3600
"""The longest time to live that our agents in a cluster accept."""
_LONGEST_ESTIMATE_S = 900
"""The most seconds of a time to live that count for the estimate of a round's duration."""
CONTRIBUTIONS = {"reliability": "high", "availability": "high"}
OUR_CONTROL = {"type": "python", "module": "chaosblink.controls"}
"""The provider of our Chaos Toolkit control."""
WRITTEN_OUT = ("steady-state-hypothesis", "method", "rollbacks")
"""The parts of its shared method that a default experiment's file repeats, so that a reader can see them."""
_CHECKSUM = "written_out"
"""The key in such a file's extension with the checksum of these parts."""


@dataclass(frozen=True, slots=True)
class Method:
    """A file in `experiments/methods/`, or the steps of an experiment's own file."""

    steps: list[Content]
    ends: str
    name: str = "${component}-own"
    """The name of its experiments, by which a description's settings are found."""
    event: str = "the fault"
    description: str = ""
    hits: list[str] = field(default_factory=list)
    """`leader`, `follower`, or `server` of a component without a leader: every platform has these experiments."""
    only_for: list[str] = field(default_factory=list)
    not_for: list[str] = field(default_factory=list)
    only_if_named: bool = False
    """Whether `--all` leaves it out, because it takes long or may destroy data."""
    kills: bool = False
    """Whether the fault ends by itself on a platform whose servers restart at once."""
    tags: list[str] = field(default_factory=list)
    leader_tags: list[str] = field(default_factory=list)
    other_tags: list[str] = field(default_factory=list)
    configuration: Content = field(default_factory=dict)

    def roles(self, component: str) -> list[str]:
        """Return the roles of a component for which it makes an experiment."""
        if component in self.not_for or (self.only_for and component not in self.only_for):
            return []
        kind = components.SERVER_CLASSES[component]
        if not kind.leading:
            return ["any" for each in self.hits if each == "server"]
        roles = {"leader": kind.leading, "follower": kind.working[-1]}  # the product's own words for them
        return [roles[each] for each in self.hits if each in roles]


@cache
def shared_methods() -> dict[str, Method]:
    """Return every method by the name of its file."""
    return {
        file.stem: Method(**yaml_files.read_yaml(file))
        for file in sorted((EXPERIMENTS_FOLDER / METHODS).glob("*.yaml"))
    }


@cache
def installed_description() -> FileSettings:
    """Return the description for runs without a platform file, which the plug-in of that platform brings."""
    files = [each.DESCRIPTION for each in plugins.load_all("promises").values()]
    return FileSettings({key: value for file in files for key, value in yaml_files.read_yaml(file).items()})


def generate_experiment(
    method: str, component: str, role: str, description: FileSettings, **settings: Any
) -> tuple[str, Content]:
    """Return the name and the content of the experiment that applies a method to a component's role."""
    content: Content = {
        "tags": [component],
        "extensions": [{"name": "chaosblink", "method": method, "role": role, **settings}],
        "controls": [{"name": "chaosblink", "provider": OUR_CONTROL}],
    }
    applied = _AppliedMethod(content, description)
    content |= {
        "title": applied.event[0].upper() + applied.event[1:],
        "description": applied.method.description,
        "tags": applied.tags,
    }
    if "kubernetes" in applied.tags:  # a pod is reported ready only seconds after it serves, so do not check again
        content["runtime"] = {"hypothesis": {"strategy": "before-method-only"}}
    return applied.name, with_all_steps(content, description)


def with_all_steps(content: Content, description: FileSettings | None = None) -> Content:
    """Return an experiment with all its steps; one that names no `method` and no way it `ends` is complete already."""
    if not {"method", "ends"} & chaosblink_extension(content).keys():
        return content
    content = _without_written_out(content)
    applied = _AppliedMethod(content, description or installed_description())
    used_up = ("method", "ends", _CHECKSUM, *CONVERTERS)  # these settings have gone into the steps
    other_settings = {key: value for key, value in chaosblink_extension(content).items() if key not in used_up}
    extended = {
        "round_takes_s": applied.longest_s,
        **other_settings,
        "event": applied.event,
        "redis_wait": applied.settings.redis_wait,
    }
    result = {
        "contributions": CONTRIBUTIONS,
        "steady-state-hypothesis": applied.steady_state(),
        **content,
        "method": list(applied.steps()),
    }
    result["extensions"] = [extended if each["name"] == extended["name"] else each for each in content["extensions"]]
    # The experiment's own values override those of the description, which override the method's defaults.
    values = {**applied.method.configuration, **applied.settings.configuration, **content.get("configuration", {})}
    if values:
        result["configuration"] = values
    return result


def add_steps_in_place(experiment: Content, configuration: Content) -> None:
    """Complete in place the experiment that the Chaos Toolkit has loaded, with its configuration."""
    whole = dict(with_all_steps(experiment))
    experiment.clear()
    experiment.update(whole)
    for name, value in experiment.get("configuration", {}).items():
        configuration.setdefault(name, value)


def _without_written_out(content: Content) -> Content:
    """Drop the steps that were written out for one platform; PlatformError if that would discard a user's changes.

    The rollback is left to our control, which never undoes the faults of another run that holds the platform.
    """
    if not {"method", _CHECKSUM} <= chaosblink_extension(content).keys():
        return content
    if chaosblink_extension(content)[_CHECKSUM] != checksum(content):
        raise PlatformError(
            "its steps, hypothesis or rollbacks were changed, but it still names a shared method: "
            "remove `method` from its `extensions`, or edit the output of `chaosblink show` instead"
        )
    return {key: value for key, value in content.items() if key not in WRITTEN_OUT}


def checksum(content: Content) -> str:
    """Return the checksum of an experiment's written-out steps, by which a user's changes to them are noticed."""
    parts = scalars.with_yaml_meanings({key: content.get(key) for key in WRITTEN_OUT})
    return f"{zlib.crc32(json.dumps(parts, sort_keys=True, default=str).encode()):08x}"


class _AppliedMethod:
    """One method, applied to one component of one platform."""

    def __init__(self, content: Content, description: FileSettings) -> None:
        self._content = content
        own = chaosblink_extension(content)
        self._component = str(next(iter(content.get("tags", ())), ""))
        if self._component not in components.SERVER_CLASSES:
            raise PlatformError(
                f"its first tag must be the component under fault: {', '.join(components.SERVER_CLASSES)}"
            )
        self._kind = components.SERVER_CLASSES[self._component]
        self.method = _method_of(content)
        self._role = str(own.get("role") or self._kind.leading or "any")
        self._hits_leader = self._role == self._kind.leading
        self.name: str = substitute(self.method.name, self._names(), None)
        self.event: str = substitute(self.method.event, self._names(), None)
        self.settings: Settings = replace(description.settings(self._component, self.name), **convert_settings(own, ""))
        self._components = list(dict.fromkeys([self._component, *self.settings.redundant_with]))

    @property
    def ends(self) -> str:
        """How the fault ends for this role on this platform."""
        # Only a local platform lets the first victim of a staged fault restart (injection/staged.py).
        may_restart = "staged" not in self.method.tags or "local" in self._content["tags"]
        if self.method.kills and self.settings.restarts_at_once and may_restart:
            return BY_ITSELF
        if self.method.ends == AFTER_FAILOVER and not self._hits_leader:
            return AFTER_A_WHILE
        if self.method.ends == _AFTER_SERVICE and self._hits_leader:
            return AFTER_FAILOVER
        return self.method.ends

    @property
    def tags(self) -> list[str]:
        """The tags by which promises find it."""
        of_role = self.method.leader_tags if self._hits_leader else self.method.other_tags
        if self._kind.all_write and "default" in self.method.leader_tags:  # any server stands for the leader
            of_role = ["default", *of_role]
        ending = HEALS_TAG if self.ends == BY_ITSELF and HELD_TAG not in self.method.tags else HELD_TAG
        served = [UNTIL_SERVED_TAG] if self.ends in (AFTER_FAILOVER, _AFTER_SERVICE) else []
        return list(dict.fromkeys([self._component, *self.method.tags, *of_role, ending, *served]))

    @property
    def longest_s(self) -> int:
        """How long a round may take, if its file does not say how long it usually takes."""
        return min(self._ttl, _LONGEST_ESTIMATE_S) + self._redundant_within

    @property
    def _healthy_word(self) -> str:
        """The word for a healthy component in the names of steps. An endpoint shows no redundancy."""
        return "in service" if MANAGED_SERVICE_TAG in self.method.tags else "redundant"

    @property
    def _redundant_within(self) -> int:
        return max(HOLD_FACTOR * self.settings.redundant_within, self.settings.back_within) + REDUNDANCY_GRACE_S

    @property
    def _ttl(self) -> int:
        """A time that outlasts the failover and, after a kill, a kubelet's back-off."""
        tags = self.method.tags
        settings = self.settings
        if {"kubernetes", "switchover", "failover"} & {*tags}:  # the cluster or the store decides how long these take
            return settings.ttl or LONGEST_TTL_S
        failover = FAILOVER_S if "staged" in tags else LONGEST_FAILOVER_S  # a stage is awaited for all this time
        back_off = BACK_OFF_S if "kill" in tags else 0
        held = max(HOLD_FACTOR * settings.back_within, settings.hold_for, failover)
        return settings.ttl or int(held + TTL_MARGIN_S + back_off)

    def _names(self) -> Content:
        """Return the value of each `${name}` in a method's name and event."""
        kind = self._kind
        if self._role == "any":
            noun = kind.noun or kind.title
            server = kind.name
        else:
            noun = f"{kind.title} {self._role}"
            server = f"{kind.name}-{self._role}"
        indefinite_article = "an" if noun[0] in "aeiouAEIOU" else "a"
        article = "the" if self._hits_leader else indefinite_article
        return {"component": kind.name, "title": kind.title, "server": server, "the_server": f"{article} {noun}"}

    def _words(self) -> Content:
        """Return the value of each `${name}` in a method's steps."""
        settings = self.settings
        # If the experiment has a setting for the replica set, the toolkit fills that in later, as in `@2`.
        in_set = "@${set}" if "set" in self._content.get("configuration", {}) else ""
        return self._names() | {
            "victim": settings.victim or f"{self._component}/{self._role}{in_set}",
            "follower": f"{self._component}/{self._kind.working[-1]}{in_set}",
            "ttl": self._ttl,
            "stays_down": self.ends != BY_ITSELF,
            "back_within": settings.back_within,
            "redundant_within": settings.redundant_within,
            "recovers_within": settings.redundant_within + (0 if settings.restarts_at_once else BACK_OFF_S),
        }

    def steady_state(self) -> Content:
        """Return the hypothesis: every component involved is redundant, and a login succeeds."""
        verb = "is" if len(self._components) == 1 else "are"
        title = f"{', '.join(self._components)} {verb} {self._healthy_word}, logins succeed"
        probes = [_probe(title, "steady", components=self._components)]
        for each in self.settings.cluster_probes if "kubernetes" in self._content["tags"] else ():
            probes.append(_step("probe", each["name"], each["module"], each["func"], each.get("arguments", {})))
        return {"title": title, "probes": [probe | {"tolerance": True} for probe in probes]}

    def steps(self) -> Iterator[Content]:
        """Yield the steps that inject the fault, hold it, end it, and wait for redundancy."""
        steps = deepcopy(self.method.steps)
        is_shared_method = "method" in chaosblink_extension(self._content)
        if is_shared_method:
            steps = substitute([_expanded_step(step) for step in steps], self._words(), None)
        if self.ends in (AFTER_A_WHILE, _AFTER_SERVICE) or (self.ends == AFTER_FAILOVER and self.settings.hold_for):
            steps[-1]["pauses"] = {"after": self.settings.hold_for or DEFAULT_HOLD_S}
        yield from steps
        if self.ends == AFTER_RESTART:
            yield _probe("every killed server has been restarted", "runs_again")
        if self.ends == AFTER_FAILOVER:
            arguments = {"component": self._component, "within": self.settings.back_within}
            failover = _probe("another server leads, or no failover comes", "fails_over", **arguments)
            if "leader-returns" in self.tags:
                failover["pauses"] = {"after": BOTH_LEAD_S}
            yield failover
        if self.ends in (AFTER_FAILOVER, _AFTER_SERVICE):
            yield _probe("the clients are served, or the bound has passed", "clients_are_served")
        if self.ends != BY_ITSELF:
            yield _step("action", "end the fault", "chaosblink.actions", "revert", {})
        for name in self._components:
            yield _probe(
                f"{name} is {self._healthy_word} again",
                "becomes_redundant",
                component=name,
                within=self._redundant_within,
            )


def _method_of(content: Content) -> Method:
    """Return the method that an experiment names, or its own steps; PlatformError if it is not clear which."""
    own = chaosblink_extension(content)
    steps = content.get("method") or []
    if "method" not in own:
        if own["ends"] not in ENDINGS or not steps:
            raise PlatformError(f"`ends` takes {', '.join(ENDINGS)}, and needs steps in `method`")
        return Method(steps, own["ends"])
    if (name := str(own["method"])) not in shared_methods():
        raise PlatformError(
            f"there is no method {name}{did_you_mean(name, shared_methods()) or f' in {EXPERIMENTS_FOLDER / METHODS}'}"
        )
    if steps or "ends" in own:
        raise PlatformError(f"it names the method {name} and has its own steps or `ends`: remove one of them")
    return shared_methods()[name]


def _expanded_step(step: Content) -> Content:
    """Return a step of a shared method, which only names its `action` or `probe`, as the Chaos Toolkit needs it."""
    kind = "action" if "action" in step else "probe"
    full = _step(kind, step["name"], step.get("module", f"chaosblink.{kind}s"), step[kind], step.get("arguments", {}))
    return full | {"pauses": step["pauses"]} if "pauses" in step else full


def _probe(name: str, function: str, **arguments: Any) -> Content:
    return _step("probe", name, "chaosblink.probes", function, arguments)


def _step(kind: str, name: str, module: str, function: str, arguments: Content) -> Content:
    provider = {"type": "python", "module": module, "func": function, "arguments": deepcopy(arguments)}
    return {"type": kind, "name": name, "provider": provider}
