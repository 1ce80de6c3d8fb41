"""Lists the experiments for `chaosblink run --list --platform FILE`.

A platform file describes the user's servers, and `parts` are its entries, one for each component.
"""

from __future__ import annotations

from pathlib import Path

from chaosblink.components.other_servers import SERVERS_KEY
from chaosblink.experiments import file_promises, resolver
from chaosblink.experiments.experiment import DEFAULT_TAG, Experiment
from chaosblink.experiments.file_choice import usable_entries
from chaosblink.platforms.file import platform_file
from chaosblink.platforms.file.platform_file import Parts
from chaosblink.platforms.hosts.target import HostsTarget


def experiments_table(file: Path, with_reasons: bool = True) -> str:
    """Return each experiment with what happens in it and the right that it needs, or with why it cannot be run.

    The experiments that can be run come first. `with_reasons` (`--all`) decides how the refused ones follow:

    - Without it, one line counts them all.
    - With it, each gets a row with its reason, except those for a component that the file lacks. One line counts these.
    """
    parts = platform_file.read(file)
    target = None if parts.in_cluster else HostsTarget.from_file(file, usable_entries(parts))
    offered = resolver.all_listed(parts, target, complain=lambda _: None)
    refused = offered.refusals  # the reason, by the experiment's name
    described_components = (*parts, SERVERS_KEY)  # SERVERS_KEY stands for the whole platform
    absent_component = {
        each.name: each.component for each in offered.experiments if each.component not in described_components
    }
    rows = {each.name: " ".join([each.title, *_listing_notes(each, parts)]) for each in offered.possible}
    if with_reasons:
        rows |= {name: why for name, why in refused.items() if name not in absent_component}
    width = max(map(len, rows), default=0)
    lines = [f"{name:{width}}  {text}" for name, text in rows.items()]
    if refused and not with_reasons:
        lines.append(f"{len(refused)} more cannot be run with this file; add --all to see why")
    elif left_out := [absent_component[name] for name in refused if name in absent_component]:
        kinds = ", ".join(sorted(set(filter(None, left_out))))
        lines.append(f"{len(left_out)} more are for components that the platform file lacks: {kinds}")
    return "\n".join(lines)


def _listing_notes(experiment: Experiment, parts: Parts) -> list[str]:
    """Return the remarks in brackets that follow an experiment's title."""
    notes = ["(default)"] if DEFAULT_TAG in experiment.tags else []
    if parts.in_cluster:
        from chaosblink.runs import from_job  # a cluster's client is slow to import

        notes += from_job.needed_rights_notes(experiment)
    if parts.managed:  # a managed service hides its servers
        notes.append(f"(not checked: {file_promises.UNCHECKED_IF_MANAGED})")
    return notes
