"""Finds and reads experiments: Chaos Toolkit files in `experiments/` or anywhere else.

An `Experiment` holds a file's content, and what a run must know about it beforehand, such as its faults and the
component (kind of server) that they hit. In a file, a step's `provider` says which function or command the step runs,
and its `victim` selects the servers, as in `COMPONENT/primary`. Our own settings are in the file's `extensions`.

A *shared method* is a template for a file's steps (`methods`). A *storm* injects waves of random faults. A *staged*
action acts a second time at a stage of the failover. A *local* platform is one that we have started on this machine.
"""

from __future__ import annotations

import json
import re
from collections.abc import Callable
from copy import deepcopy
from dataclasses import dataclass, replace
from functools import cache
from pathlib import Path
from typing import Any

from chaoslib.experiment import ensure_experiment_is_valid

from chaosblink import actions, components, faults
from chaosblink.clients.workload import deadlines_of_optional_paths
from chaosblink.experiments import experiment_parts, methods
from chaosblink.experiments.experiment_environment import (
    carrier_variables,
    move_secrets_to_environment,
    with_shell_variables_restored,
    with_variables,
)
from chaosblink.experiments.methods import OUR_CONTROL, FileSettings
from chaosblink.experiments.options import Options
from chaosblink.experiments.storm_plan import LONGEST_STORM_S, WAVE_S
from chaosblink.experiments.variables import check_used
from chaosblink.faults.effect import int_argument
from chaosblink.injection.staged import REVERT, StagedPlan
from chaosblink.judgement import experiment_selection, promises
from chaosblink.platforms import PlatformError
from chaosblink.platforms.file.place_keys import FAILOVER
from chaosblink.system import scalars, text_files, yaml_files
from chaosblink.system.locations import EXPERIMENTS_FOLDER, ROOT
from chaosblink.system.schemas import did_you_mean
from chaosblink.system.terminal import align_columns

DEFAULT_TAG = "default"
"""The tag of the experiments that run if the user names none."""
DEFAULT_ROUNDS = 3
NEEDS_CLUSTER = "needs a cluster"
STORM_MODULE = "chaosblink.runs.storm"
"""The module of the step that injects a storm: waves of random faults."""
STORM_IS_LOCAL = "a storm needs a local platform"
ANY_STATE = {"title": "The platform may be in any state", "probes": []}
"""The steady state of an experiment that has none and does not use our control."""
_BLINKCHAMBER_ACTIONS = re.compile(
    "clock_jump|disk_loss|injector_down|kill_mid_batch|node_(isolate|kill|pause)|replace_ca|scale|token_revoke|upgrade"
)
"""The actions that BlinkChamber's plug-in adds. The manual lists them, so users of the engine alone try them too."""


@dataclass(frozen=True, slots=True)
class Experiment:
    """An experiment's file and what it declares; `broken` is why it cannot be used."""

    name: str
    file: Path
    content: dict[str, Any]
    title: str = ""
    tags: tuple[str, ...] = ()
    component: str = ""
    """The component under fault: the first tag that names one, or else the first action's victim."""
    faults: frozenset[str] = frozenset()
    """The action `pod_delete` injects `pod-delete`, `kill_mid_batch` injects `kill`, and `lag_then_kill` both."""
    set_number: int = 0
    """The replica set (`@2` in a selector) that the first action hits; 0 if the plan chooses it."""
    seconds: int = 0
    """The usual duration of a round, 0 if its `extensions` do not say."""
    rounds: int = DEFAULT_ROUNDS
    """How many rounds a run has by default."""
    also_used: tuple[str, ...] = ()
    """Further client paths, besides those of the stores and of the component under fault."""
    broken: str = ""
    storm_s: int = 0
    """The length of its storm, 0 if it has none."""
    redis_wait: bool = False
    """Whether extra writers send `WAIT` after each write. Only their writes must then survive."""
    staging: StagedPlan | None = None
    """What its first staged action does at which stage of the failover."""
    hunt_at: tuple[str, ...] = ()
    """The values of its setting `stage` that `chaosblink hunt` tries."""
    called: str = ""
    """The name that the user typed, if it differs from the file's path in this process."""
    back_within_s: int = 0
    """The outage that a platform file accepts, which a round must wait for."""
    kind_cores: int = 0
    """The cores that it needs on kind, where all nodes share one machine."""
    local_because: str = ""
    """Why it runs only on a local platform, if its faults do not say so."""
    method: str = ""
    """The shared method from which it was made for a platform file."""
    only_if_named: bool = False
    """Whether `--all` leaves it out."""
    file_lacks: str = ""
    """What the platform file lacks for it; the resolver notes this."""

    @property
    def has_file(self) -> bool:
        """Whether it was read from a file. For a generated experiment, `file` is only its name."""
        return bool(self.file.suffix)

    @property
    def takes_a_node(self) -> bool:
        """Whether it breaks a whole node with everything that runs there."""
        return any(map(faults.takes_a_node, self.faults))

    @property
    def needs_cluster(self) -> bool:
        """Whether it breaks or relies on what only a cluster has."""
        return "cluster-only" in self.tags or any(map(faults.needs_cluster, self.faults))

    @property
    def needs_local(self) -> bool:
        """Whether its file says that it breaks or reads what only a local platform has."""
        return "local" in self.tags

    @property
    def sees_recovery(self) -> bool:
        """Whether the platform shows when it can take the next fault. A managed service does not."""
        return FAILOVER not in self.faults

    @property
    def argument(self) -> str:
        """Its name on a command line, valid in any current folder."""
        if self.called:
            return self.called
        is_installed = installed_files().get(self.name) == self.file
        return self.name if is_installed else str(self.file)

    def write(self, file: Path) -> Path:
        """Write it for one run of the Chaos Toolkit, with this product's control and rollbacks that always run."""
        # If this process has dropped variables of the user's shell, the experiment's commands must get them back.
        content = with_shell_variables_restored(self.content) if carrier_variables() else dict(self.content)
        if OUR_CONTROL not in [control.get("provider") for control in content.get("controls", ())]:
            ours = {"name": "keep off a platform that is not ready", "provider": OUR_CONTROL}
            content = {
                "steady-state-hypothesis": ANY_STATE,
                **content,
                "controls": [ours, *content.get("controls", ())],
            }
        # Ours comes first, because it gives the others their secrets.
        content["controls"] = sorted(content["controls"], key=lambda control: control.get("provider") != OUR_CONTROL)
        if "rollbacks" in content:
            content["runtime"] = {**content.get("runtime", {}), "rollbacks": {"strategy": "always"}}
        file.write_text(json.dumps(content, indent=1, default=str), encoding="utf-8")
        return file

    @property
    def restarts_in_partition(self) -> bool:
        """Whether it kills a server that it has cut off."""
        steps = [step.get("provider", {}) for step in self.content.get("method", ())]
        return any(step.get("func") == "isolate" and step.get("arguments", {}).get("restart") for step in steps)


@cache
def read(
    file: Path,
    variables: tuple[str, ...] = (),
    var_files: tuple[str, ...] = (),
    description: FileSettings | None = None,
) -> Experiment:
    """Return the experiment of a file. If it cannot be used, its `broken` says why.

    `description` completes a shared method; by default it is that of the installed platform.
    """
    try:
        content = text_files.read_json(file) if file.suffix == ".json" else yaml_files.read_yaml(file, written=True)
        # YAML values are read with their original text. `scalars.with_yaml_meanings` returns what they mean, None for
        # an empty one.
        if not isinstance(content, dict) or not content:
            what = "is not a mapping of keys" if scalars.with_yaml_meanings(content) else "is empty"
            raise PlatformError(f"{file} {what}: an experiment has a `title`, a `description` and a `method`")
        content = {key: value for key, value in content.items() if scalars.with_yaml_meanings(value) is not None}
        experiment_parts.rename_old_controls(content)
        content = _with_method_steps(file, content, description)
        return from_content(file, with_variables(content, variables, var_files))
    except PlatformError as error:
        return Experiment(file.stem, file, {}, broken=str(error))
    except (AttributeError, KeyError, TypeError, ValueError) as error:
        wrong = f"{error} is missing" if isinstance(error, KeyError) else error
        why = f"{file} is not an experiment ({wrong}): run `chaos validate {file}` for details"
        return Experiment(file.stem, file, {}, broken=why)


def _with_method_steps(file: Path, content: dict[str, Any], description: FileSettings | None) -> dict[str, Any]:
    try:
        return methods.with_all_steps(content, description)
    except PlatformError as error:
        raise PlatformError(f"{file}: {error}") from None


def from_content(file: Path, content: dict[str, Any]) -> Experiment:
    """Return the experiment with this content; PlatformError, which names `file`, if it cannot be used."""
    tags = tuple(map(str, content.get("tags", ())))
    our_actions = _our_actions(file, content)
    content = move_secrets_to_environment(content, file)  # moves its secrets into environment variables
    victims, configuration = experiment_parts.checked_victims_and_configuration(file, content, our_actions)
    content = experiment_parts.with_corrected_title(content, our_actions, configuration)
    component = _component_under_fault(file, tags, victims)
    stagings = [
        experiment_parts.checked_staging(file, each["arguments"], configuration)
        for each in our_actions
        if each["func"] == "staged"
    ]
    extensions = experiment_selection.chaosblink_extension(content)
    also_used = _also_used(file, extensions)
    if not isinstance(redis_wait := extensions.get("redis_wait", False), bool):
        raise PlatformError(f"{file}: redis_wait takes true or false, not {redis_wait!r}")
    providers = [step["provider"] for step in experiment_parts.method_steps(file, content)]
    storm_lengths = [each["arguments"]["seconds"] for each in providers if each.get("module") == STORM_MODULE]
    in_set = re.search(r"@(\d+)", victims[0]) if victims else None
    return Experiment(
        file.stem,
        file,
        content,
        title=str(content["title"]),
        tags=tags,
        component=component,
        faults=_injected_faults(our_actions, stagings),
        set_number=int(in_set[1]) if in_set else 0,
        seconds=experiment_parts.number_setting(file, extensions, "round_takes_s", scalars.parse_whole_duration, 0),
        rounds=experiment_parts.number_setting(
            file, extensions, "rounds", scalars.parse_whole_number, DEFAULT_ROUNDS, least=1
        ),
        kind_cores=experiment_parts.number_setting(file, extensions, "kind_cores", scalars.parse_whole_number, 0),
        local_because=str(extensions.get("local_because", "")),
        also_used=also_used,
        storm_s=int_argument(f"{file}: seconds", storm_lengths[0], WAVE_S, LONGEST_STORM_S) if storm_lengths else 0,
        redis_wait=redis_wait,
        staging=next(iter(stagings), None),
        hunt_at=tuple(map(str, extensions.get("hunt_at", ()))),
    )


def _our_actions(file: Path, content: dict[str, Any]) -> list[dict[str, Any]]:
    """Return the providers of the steps that inject one of our faults; PlatformError if no step can inject any."""
    providers = [step["provider"] for step in experiment_parts.method_steps(file, content) if step["type"] == "action"]
    ours = [each for each in providers if each.get("module") == "chaosblink.actions" and each["func"] != "revert"]
    if not ours and not any(map(experiment_parts.may_inject, providers)):
        wanted = "{type: python, module: chaosblink.actions, func: kill, arguments: {victim: COMPONENT/ROLE}}"
        alone = f"to run it without load and verdicts: `chaos run {file}`"
        raise PlatformError(f"{file} has no action whose fault can be proven, as {wanted} has; {alone}")
    return ours


def _injected_faults(our_actions: list[dict[str, Any]], stagings: list[StagedPlan]) -> frozenset[str]:
    """Return the faults that these actions inject, which their functions' names tell."""
    names: set[str] = set()
    for action in our_actions:
        names.update(action["func"].replace("_", "-").split("-then-"))  # `lag_then_kill` injects two
    names.discard("staged")  # this action takes its faults as arguments
    names |= {fault for staging in stagings for fault in (staging.fault, staging.then) if fault != REVERT}
    # Any other action begins with its fault's name, as `pause_briefly` does.
    return frozenset(name if name in faults.names() else name.partition("-")[0] for name in names)


def _also_used(file: Path, extensions: dict[str, Any]) -> tuple[str, ...]:
    """Return the further client paths that an experiment asks for; PlatformError for an unknown one."""
    paths = tuple(map(str, extensions.get("also_used", ())))
    if unknown := [path for path in paths if path not in deadlines_of_optional_paths()]:
        raise PlatformError(
            f"{file}: no client can use {unknown[0]!r}; also_used takes {', '.join(deadlines_of_optional_paths())}"
        )
    return paths


def _component_under_fault(file: Path, tags: tuple[str, ...], victims: list[str]) -> str:
    """Return the component under fault: the first that a tag names, or else a victim."""
    words = [*tags, *(victim.partition("/")[0] for victim in victims)]
    component = next((name for name in words if name in components.SERVER_CLASSES), "")
    if not component:
        wanted = f"of which the first is the component under fault: {', '.join(components.SERVER_CLASSES)}"
        raise PlatformError(f"{file} has no `tags`, {wanted}")
    return component


def installed_files() -> dict[str, Path]:
    """Return name and file of every experiment in `experiments/`."""
    return experiment_selection.experiment_files(EXPERIMENTS_FOLDER)


def read_installed(complain: Callable[[str], None]) -> list[Experiment]:
    """Return every experiment in `experiments/`; `complain` gets a line about each broken one."""
    experiments = [read(file) for file in installed_files().values()]
    for each in experiments:
        if each.broken:
            complain(each.broken)
    return experiments


def find(
    name_or_path: str,
    variables: tuple[str, ...] = (),
    var_files: tuple[str, ...] = (),
    description: FileSettings | None = None,
) -> Experiment:
    """Return the experiment with this name or file; PlatformError if it cannot be run."""
    files = installed_files()
    path = Path(name_or_path)
    candidates = [files.get(name_or_path, path), ROOT / path, EXPERIMENTS_FOLDER / path]
    file = next((each.absolute() for each in candidates if each.is_file()), None)
    if file is None:
        hint = did_you_mean(path.stem, files) or "; `chaosblink run --list` lists all"
        if "://" in name_or_path:
            hint = ": download it and name the file"
        raise PlatformError(f"no experiment {name_or_path!r}{hint}")
    text_files.check_path_encoding(file.name)
    experiment = read(file, variables, var_files, description)
    if experiment.broken:
        raise PlatformError(experiment.broken)
    _check_actions(experiment)
    try:
        ensure_experiment_is_valid(experiment.content)
    except Exception as error:  # from the toolkit, its modules or its store of secrets
        raise PlatformError(f"{file} cannot be run: {' '.join(str(error).split()) or type(error).__name__}") from None
    return experiment


def _check_actions(experiment: Experiment) -> None:
    """Raise PlatformError for an action that is not installed; the toolkit's own words would not say what to do."""
    for provider in (step["provider"] for step in experiment_parts.method_steps(experiment.file, experiment.content)):
        name = str(provider.get("func"))
        if provider.get("module") == actions.__name__ and not hasattr(actions, name):
            installed = vars(actions)["__all__"]
            hint = did_you_mean(name, installed) or f"; there are {', '.join(installed)}"
            if _BLINKCHAMBER_ACTIONS.fullmatch(name):
                hint = f", because it is for BlinkChamber only; use one of {', '.join(installed)}"
            raise PlatformError(f"{experiment.file} cannot be run: there is no action {name!r}{hint}")


def choose_installed(options: Options, complain: Callable[[str], None]) -> list[Experiment]:
    """Return the experiments of a run: those that are named, else all, else those with the tag `default`.

    A broken file that has promises stays in the run, so that those promises cannot pass untested.
    """
    check_vars_have_experiment(options)
    if seconds := requested_storm_s(options):
        return [with_storm_length(find("storm"), seconds)]
    if not options.experiments:
        promised = {name for promise in promises.load() for name in promise.experiments}

        def is_wanted(each: Experiment) -> bool:
            if each.broken:
                return each.name in promised
            return options.everything or DEFAULT_TAG in each.tags

        return list(filter(is_wanted, read_installed(complain)))
    experiments = find_named(options, lambda name_or_path: find(name_or_path, options.variables, options.var_files))
    check_used(options.variables, [each.file for each in experiments], complain, options.var_files)
    return experiments


def check_vars_have_experiment(options: Options) -> None:
    """Raise PlatformError if the options set values but name no experiment."""
    if (options.variables or options.var_files) and not options.experiments:
        raise PlatformError("--var and --var-file set values of an experiment's file: name the file")


def requested_storm_s(options: Options) -> int:
    """Return the seconds of the storm that was asked for, 0 without one; PlatformError for contradicting options."""
    if options.storm is not None and (options.experiments or options.everything):
        raise PlatformError("--storm draws its own faults: leave out --all and the names of experiments")
    return 0 if options.storm is None else int_argument("--storm", options.storm, WAVE_S, LONGEST_STORM_S)


def find_named(options: Options, lookup: Callable[[str], Experiment]) -> list[Experiment]:
    """Return each experiment that the options name, once."""
    if options.everything:
        raise PlatformError("--all runs every experiment: leave out either --all or the names")
    by_file = {each.file: each for each in map(lookup, options.experiments)}
    names = [each.name for each in by_file.values()]
    if twice := {name for name in names if names.count(name) > 1}:
        raise PlatformError(f"two files are called {twice.pop()}: rename one, because results are stored by name")
    return list(by_file.values())


def with_storm_length(usual: Experiment, seconds: int) -> Experiment:
    """Return a storm with another length."""
    content = deepcopy(usual.content)
    content["method"][0]["provider"]["arguments"]["seconds"] = seconds
    scaled_round_s = usual.seconds * seconds // usual.storm_s
    return replace(usual, content=content, storm_s=seconds, seconds=scaled_round_s)


def table(complain: Callable[[str], None], experiments: list[Experiment] | None = None) -> str:
    """Return a table of these experiments, by default of all that are installed."""
    rows = [("experiment", "default", "a round", "tags", "title")]
    for each in read_installed(complain) if experiments is None else experiments:
        if not each.broken:
            tags = ", ".join(tag for tag in each.tags if tag != DEFAULT_TAG)
            rows.append((each.name, "yes" if DEFAULT_TAG in each.tags else "", f"{each.seconds} s", tags, each.title))
    return "\n".join(align_columns(rows))
