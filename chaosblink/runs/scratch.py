"""Removes the test data (scratch data) that our clients wrote to the user's stores, and reports any that stays.

A run wraps each experiment in `cleaning_up_afterwards`. `scratch_ledger` keeps a `ScratchNote` on disk for each store
(database) that a client process writes to, and we delete the note once that data is gone. So a later run also removes
the data of a killed one. Removal needs a leader, so it is retried while the store recovers.

A `Spec` holds the settings of one client process. Each round (one injection of the fault) has its own writers, and the
background clients run across the rounds.
"""

from __future__ import annotations

import json
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import replace
from functools import partial
from pathlib import Path

import tenacity

from chaosblink import components
from chaosblink.clients import stores, workload
from chaosblink.clients.paths import Logins, logins_of
from chaosblink.clients.spec import PathSpec, Spec
from chaosblink.instances import Instance, PlatformError, one_line
from chaosblink.maintenance import unseen_stores
from chaosblink.platforms import Target
from chaosblink.recording import round_facts
from chaosblink.recording.files import LEFT_BEHIND
from chaosblink.recording.round_facts import UnseenStore
from chaosblink.runs import scratch_ledger
from chaosblink.runs.background_clients import BackgroundClients
from chaosblink.runs.scratch_ledger import ScratchNote
from chaosblink.system.interrupts import interrupts_ignored
from chaosblink.waiting import repeating_in_background

QUICK_CLEAN_WITHIN_S = 45.0
"""Seconds to wait for a leader that removes the data after an interrupt: half of the pod's grace period."""
USUAL_CLEAN_WITHIN_S = 180.0
"""Seconds to wait for a leader that removes the data after an experiment that was not interrupted."""
POLICY_CHECK_EVERY_S = 2.0
"""Seconds between two looks at what a store deletes by itself."""
RETRY_ADVICE = "`chaosblink rollback --platform FILE` or the next run tries again"


@contextmanager
def cleaning_up_afterwards(
    target: Target, background: BackgroundClients, progress: Callable[[str], None]
) -> Iterator[list[Spec]]:
    """Yield a list to which each round adds its writers' spec. On exit, remove their data and the background clients'.

    Data that cannot be removed is printed and reported, and counts as residue of the last round's fault. Sessions
    do not count, because they expire.
    """
    writer_specs: list[Spec] = []
    within = USUAL_CLEAN_WITHIN_S
    record_deletions = partial(_record_policy_deletions, target, background, writer_specs)
    try:
        # This chore ignores every exception, because client libraries raise their own types.
        with repeating_in_background(record_deletions, POLICY_CHECK_EVERY_S, Exception):
            yield writer_specs
    except KeyboardInterrupt:
        within = QUICK_CLEAN_WITHIN_S
        raise
    finally:
        if background.spec:  # otherwise no client was ever started
            _clean_up(target, writer_specs, background.spec, within, progress)


def _clean_up(
    target: Target, writer_specs: list[Spec], background_spec: Spec, within: float, progress: Callable[[str], None]
) -> None:
    """Remove an experiment's data and end its sessions. Ctrl-C has to wait for that."""
    with interrupts_ignored():
        # `chaosblink watch` runs the user's own maintenance in place of a fault. That may move a store to new servers,
        # or lock us out of it. Such a store is *unseen*, and after an ordinary fault there is none.
        unseen = _unseen_stores(writer_specs)
        specs = [*writer_specs, background_spec]
        leftovers = _remove_from_moved_stores(target, specs, unseen)
        if unseen:  # waiting would not help, so try once what the ledger still lists
            leftovers += remove_data(target, [], within=0)
        else:
            leftovers += remove_data(target, specs, within)
        leftover_sessions = _end_sessions(logins_of(background_spec))
        leftover_data = [f"{line}; {RETRY_ADVICE}" for line in leftovers]
        run_folder = Path(background_spec.folder).parents[1]
        _report_leftovers(run_folder, leftover_data + leftover_sessions, progress)
    if leftovers and writer_specs:
        _add_residue(Path(writer_specs[-1].folder), leftovers)


def _add_residue(round_folder: Path, leftovers: list[str]) -> None:
    """Add the leftovers to a round's residue: the list in round.json of what its fault has left behind."""
    if round_facts.exists(round_folder):
        residue = round_facts.read(round_folder).get("residue", [])
        round_facts.update(round_folder, {"residue": residue + leftovers})


def end_last_sessions(target: Target, progress: Callable[[str], None]) -> None:
    """End the sessions of the login prober, which outlasts the clean-up of a run's last experiment."""
    for line in _end_sessions(workload.platform_logins(target)):
        progress(f"could not remove {line}")


def _end_sessions(logins: Logins) -> list[str]:
    return [f"{line}; end them at the provider, or let them expire" for line in logins.end_remaining()]


def _unseen_stores(writer_specs: list[Spec]) -> dict[str, UnseenStore]:
    """Return the stores that a maintenance has moved or locked us out of. Waiting for their servers would not help."""
    return round_facts.read(Path(writer_specs[-1].folder)).get("unseen", {}) if writer_specs else {}


def _remove_from_moved_stores(target: Target, writer_specs: list[Spec], unseen: dict[str, UnseenStore]) -> list[str]:
    """Remove these clients' data where their service has moved to, and return a line for each leftover."""
    leftovers: dict[str, None] = {}  # an ordered set
    new_leaders = unseen_stores.servers_to_read(listed=[], unseen=unseen)
    for leader in new_leaders:
        servers = components.for_target(target, leader.component)
        roles = {servers.role(each) for each in servers.instances()}
        # `servers` are the old ones, which the user's platform file lists. If some answer and none leads, they follow
        # the new leader, and the removal reaches them too. Otherwise they keep the data, so the note must stay.
        old_servers_follow = any(roles) and servers.leading not in roles
        notes = (
            note
            for spec in writer_specs
            for note in scratch_ledger.notes_for_clients(target, spec)
            if note.component == servers.name
        )
        for note in notes:
            try:
                _clean_via_leader(target, note, leader)
                if old_servers_follow:
                    scratch_ledger.delete_note(target, note)
            except Exception as error:  # client libraries raise their own types
                leftovers[f"{describe_data(note)} on {leader.name} ({one_line(error)})"] = None
    return list(leftovers)


def _report_leftovers(run: Path, leftovers: list[str], progress: Callable[[str], None]) -> None:
    """Print the leftovers and overwrite the run's list of them, because each clean-up retries earlier leftovers too."""
    for line in leftovers:
        progress(f"  could not remove {line}")
    (run / LEFT_BEHIND).unlink(missing_ok=True)
    if leftovers:
        (run / LEFT_BEHIND).write_text(json.dumps(leftovers, indent=1))


def remove_data(target: Target, writer_specs: list[Spec], within: float = QUICK_CLEAN_WITHIN_S) -> list[str]:
    """Remove the data of these clients and of earlier ones from every store. Return a line for each leftover."""
    own = [note for spec in writer_specs for note in scratch_ledger.notes_for_clients(target, spec)]
    return remove_noted_data(target, own + [note for note in notes_on_platform(target) if note not in own], within)


def notes_on_platform(target: Target) -> list[ScratchNote]:
    """Return the notes about data on this platform."""
    return [note for note in scratch_ledger.read_notes(target.state) if note.is_on(target)]


def remove_noted_data(target: Target, notes: list[ScratchNote], within: float) -> list[str]:
    """Remove this data, retrying each store for `within` seconds. Return a line with the reason for each leftover."""
    leftovers: dict[str, None] = {}
    for store in dict.fromkeys(note.store for note in notes):
        notes_to_do = [note for note in notes if note.store == store]
        # Each attempt shortens that list, so only what is left is retried or reported.
        retrying = tenacity.Retrying(stop=tenacity.stop_after_delay(within), wait=tenacity.wait_fixed(1), reraise=True)
        try:
            retrying(_clean_store, target, notes_to_do)
        except Exception as error:  # client libraries raise their own types
            leftovers |= dict.fromkeys(f"{describe_data(note)} ({one_line(error)})" for note in notes_to_do)
    return list(leftovers)


def describe_data(note: ScratchNote) -> str:
    """Return what the data is, and where."""
    store = stores.store_class_of(note.component) or stores.Store
    return f"{store.scratch.format(run=note.run)} in {note.component}"


def other_platform_warning(note: ScratchNote) -> str:
    """Return a sentence about data on servers that the present platform file does not describe."""
    entry = note.platform[note.component]
    place = ", ".join(f"{key} {entry[key]}" for key in note.place_keys if key in entry)
    advice = "use `chaosblink rollback` with its platform file"
    return f"an earlier run may have left {describe_data(note)} ({place}); {advice}"


def _clean_store(target: Target, notes_to_do: list[ScratchNote]) -> None:
    """Remove the data of one store, and take each note off the list when it is done."""
    servers = components.for_target(target, notes_to_do[0].component)
    leading_role = servers.leading or "active"  # in a store without a leader, every working server is `active`
    leaders = [each for each in servers.instances() if servers.role(each) == leading_role]
    can_write = len(leaders) == 1 or (leaders and servers.all_write)
    if not can_write:
        raise PlatformError(f"{len(leaders)} servers say that they lead")
    for note in list(notes_to_do):
        _clean_via_leader(target, note, leaders[0])
        scratch_ledger.delete_note(target, note)
        notes_to_do.remove(note)


def _clean_via_leader(target: Target, note: ScratchNote, leader: Instance) -> None:
    paths = [PathSpec(path, interval_ms=0, deadline_ms=0) for path in note.paths]  # only their names matter
    spec = workload.client_spec(target, note.run, target.state, paths)
    stores.store_named(spec, note.store).clean(leader)


def _record_policy_deletions(target: Target, background: BackgroundClients, writer_specs: list[Spec]) -> None:
    """Let each store record what its own policy removes, such as evictions, so that this does not count as loss."""
    running_clients = (*writer_specs[-1:], background.spec)
    for spec in running_clients:
        if spec and Path(spec.folder).exists():
            up_to_date = replace(spec, instances=target.instances())
            for name in stores.names_on_platform(up_to_date):
                stores.store_named(up_to_date, name).watch_policy()
