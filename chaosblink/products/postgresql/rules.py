"""PostgreSQL's conformance rules (docs/reference/rules.md)."""

from __future__ import annotations

import json
import re
from ipaddress import ip_address

from chaosblink.components.rules import (
    LOSS,
    SILENT,
    SUCCESSOR,
    TAKEOVER,
    Finding,
    Found,
    NotApplicable,
    NotChecked,
    Present,
    Servers,
    differences,
    rule,
)
from chaosblink.instances import Instance
from chaosblink.products.postgresql._readings import (
    ADMINISTRATOR,
    STUCK_S,
    Repmgr,
    Row,
    application,
    patroni_cluster,
    patroni_config,
    state,
)
from chaosblink.products.postgresql.description import PATRONI, STANDBYS, _to_synchronous
from chaosblink.products.postgresql.server import _why_asynchronous

_KILL = "postgresql-primary-kill"
_ALIKE = (
    "server_version",
    "max_connections",
    "max_prepared_transactions",
    "max_locks_per_transaction",
    "max_wal_senders",
    "max_replication_slots",
    "wal_level",
    "fsync",
    "full_page_writes",
    "ssl",
    "TimeZone",
    "DateStyle",
    "search_path",
    "standard_conforming_strings",
)
"""Settings that applications or standbys depend on. Those that only tune a server may differ."""


@rule(
    "postgresql-manager",
    TAKEOVER,
    "Patroni or repmgrd is ready to promote a standby",
    effect="automatic failover will not work",
    fix="start it",
    experiment=_KILL,
)
def manager(servers: Servers) -> Found:
    if not (name := _manager(servers)):
        if servers.had:  # it is then reported as gone
            return
        raise NotChecked("neither Patroni nor repmgrd has a session on the servers")
    yield Present(name)
    yield from (f"{name} has no session on {one}" for one, its in servers.each(state).items() if not its.manager)
    if name == PATRONI and _patroni(servers).get("pause"):
        yield Finding("Patroni is paused", "run `patronictl resume`")
    for one, node in _repmgr(servers).items():
        if node["paused"]:
            yield Finding(f"repmgrd is paused on {one}", "run `repmgr service unpause`")
    if (manual := {node["manual"] for node in _repmgr(servers).values()}) == {True}:
        yield Finding("repmgr's failover is manual", "set failover=automatic in repmgr.conf")
    elif None in manual:
        raise NotChecked("repmgr.conf cannot be read", ADMINISTRATOR)


@rule(
    "postgresql-candidate",
    TAKEOVER,
    "A standby may be promoted",
    effect="no standby can take over in time",
    fix="keep one standby up to date, and allow its promotion",
    experiment=_KILL,
)
def candidate(servers: Servers) -> Found:
    unfit = {one.name: _why_unfit(servers, one) for one in servers.followers}
    if all(unfit.values()):
        servers.need_all_listed()
        yield from [f"{one} {why}" for one, why in unfit.items()] or [f"{servers.leader.name} is the only server"]
    elif _manager(servers) == PATRONI:
        members = servers.read(patroni_cluster, servers.leader)["members"]
        tags = [each.get("tags", {}) for each in members if "leader" not in each["role"]]
        if tags and all(each.get("nofailover") or int(each.get("failover_priority", 1)) <= 0 for each in tags):
            yield Finding("every standby has Patroni's tag nofailover", "remove that tag, or a failover_priority of 0")


def _why_unfit(servers: Servers, standby: Instance) -> str:
    if servers.answers[standby].trouble:
        return "is not in service"
    its = servers.read(state, standby)
    if (delay := its.settings.get("recovery_min_apply_delay", "0")) != "0":
        return f"has a recovery_min_apply_delay of {delay}"
    if its.rows("pg_is_wal_replay_paused()"):
        return "has paused its replay"
    return "has priority 0 in repmgr" if _repmgr(servers).get(standby.name, {}).get("priority") == 0 else ""


@rule(
    "postgresql-synchronous",
    LOSS,
    "A commit waits until a standby has it",
    effect="a failover will lose the last committed writes",
    fix=_to_synchronous(STANDBYS),
    experiment="postgresql-primary-isolate",
)
def synchronous(servers: Servers) -> Found:
    if "may_lose" in servers.entry:
        raise NotApplicable
    settings = servers.read(application, servers.leader)
    if name := _why_asynchronous(settings):
        if name == STANDBYS and servers.is_endpoint:
            raise NotChecked("commits wait for no standby, but the provider may replicate the storage")
        why = f"commits wait for no standby ({name} is {settings[name] or 'empty'})"
        yield Finding(why, _to_synchronous(name, _manager(servers)))


@rule(
    "postgresql-unlogged",
    LOSS,
    "Every table is replicated",
    effect="those rows will be gone after a failover or a crash",
    fix="run `ALTER TABLE ... SET LOGGED`",
    experiment=_KILL,
)
def unlogged(servers: Servers) -> Found:
    if tables := servers.read(application, servers.leader)["unlogged"]:
        more = f" and {len(tables) - 5} more" if tables[5:] else ""
        yield f"{', '.join(tables[:5])}{more} {'are' if tables[1:] else 'is'} unlogged"


@rule(
    "postgresql-spare-standby",
    SUCCESSOR,
    "A new primary has enough standbys for its commits",
    effect="commits will hang until the old primary is back",
    fix="add a standby, or wait for fewer",
    experiment=_KILL,
)
def spare_standby(servers: Servers) -> Found:
    if not servers.followers:
        raise NotApplicable
    left = len(servers.followers) + servers.unlisted - 1
    if _manager(servers) == PATRONI:  # it rewrites the setting at a promotion
        if not left and _patroni(servers).get("synchronous_mode") and _patroni(servers).get("synchronous_mode_strict"):
            yield "synchronous_mode_strict is on, but a new primary has no standby"
        return
    for one, its in servers.each(state, servers.followers).items():
        number = re.match(r"(?i)\s*(?:any|first)?\s*(\d+)\s*\(", its.settings[STANDBYS])
        if not _why_asynchronous(its.settings) and (needed := int(number[1]) if number else 1) > left:
            yield f"{STANDBYS} of {one} waits for {needed}, but it would have {left}"


@rule(
    "postgresql-same-settings",
    SUCCESSOR,
    "All servers have the same version and settings",
    effect="applications will meet other limits or behaviour after a failover",
    fix="give all servers the same value",
    experiment=_KILL,
)
def same_settings(servers: Servers) -> Found:
    return differences({one: its.settings for one, its in servers.compared(state).items()}, _ALIKE)


@rule(
    "postgresql-libraries",
    SUCCESSOR,
    "All servers load the same libraries",
    effect="an extension will stop working after a failover",
    fix="install and preload the same libraries everywhere",
    experiment=_KILL,
)
def libraries(servers: Servers) -> Found:
    name, loaded = "shared_preload_libraries", {}
    for one, its in servers.compared(state).items():
        if name not in its.settings:
            raise NotChecked(f"the account may not read {name}", f"GRANT pg_read_all_settings TO {its.user}")
        loaded[one] = {name: ",".join(sorted(re.findall(r'[^\s,"]+', its.settings[name])))}
    return differences(loaded, [name])


@rule(
    "postgresql-hba",
    SUCCESSOR,
    "All servers admit the same clients",
    effect="a new primary will treat those clients differently",
    fix="copy the line, because pg_hba.conf is not replicated",
    experiment=_KILL,
)
def hba(servers: Servers) -> Found:
    lines = {
        one: {_hba_line(row) for row in its.rows("pg_hba_file_rules()") if not _is_for_a_server(servers, row)}
        for one, its in servers.compared(state).items()
    }
    for line in sorted(set().union(*lines.values())):
        if lacking := [one for one in lines if line not in lines[one]]:
            yield f"pg_hba.conf of {', '.join(lacking)} lacks `{line}`"


def _is_for_a_server(servers: Servers, row: Row) -> bool:
    """Return whether a line admits one of the servers, each of which may list only its peers."""
    return any(one.is_at(row["address"] or "") for one in servers.answers)


def _hba_line(row: Row) -> str:
    prefix = f"/{int(ip_address(row['netmask'])).bit_count()}" if row["netmask"] else ""
    names = " ".join(",".join(row[column]) for column in ("database", "user_name"))
    return f"{row['type']} {names} {row['address']}{prefix} {row['auth_method']}"


@rule(
    "postgresql-archiving",
    SILENT,
    "WAL is archived, whichever server leads",
    effect="newer commits cannot be restored from the archive",
    fix="set up archive_mode and archive_command on every server",
    experiment=_KILL,
)
def archiving(servers: Servers) -> Found:
    primary, states = servers.read(state, servers.leader), servers.each(state)
    modes = {one: _archive_mode(its.settings) for one, its in states.items()}
    if modes[servers.leader.name] == "off" and "on" not in modes.values():  # with `always`, a standby may do it alone
        raise NotApplicable
    yield Present("WAL archiving")
    yield from (f"WAL archiving is not set up on {one}" for one, mode in modes.items() if mode == "off")
    name, repair = servers.leader.name, "repair archive_command there; the server's log has the error"
    if failed := primary.rows("pg_stat_archiver"):
        yield Finding(f"WAL archiving fails on {name}, last for {failed[0]['last_failed_wal']}", repair)
    elif primary.answers.get("pg_ls_archive_statusdir()"):
        yield Finding(f"WAL archiving on {name} has been stuck for over {STUCK_S} s", repair)


def _archive_mode(settings: dict[str, str]) -> str:
    return settings["archive_mode"] if settings.get("archive_command") or settings.get("archive_library") else "off"


@rule(
    "postgresql-logical-slots",
    SILENT,
    "Every logical slot survives a failover",
    effect="its feed of changes ends with a failover",
    fix="list it in Patroni's `slots`, or use a failover slot with sync_replication_slots (PostgreSQL 17)",
    experiment=_KILL,
)
def logical_slots(servers: Servers) -> Found:
    if not (slots := [row["slot_name"] for row in servers.read(state, servers.leader).rows("pg_replication_slots")]):
        raise NotApplicable
    yield from (Present(f"the logical slot {slot}") for slot in slots)
    copies = {
        one: {row["slot_name"] for row in its.rows("pg_replication_slots") if row.get("wal_status") != "lost"}
        for one, its in servers.each(state, servers.followers).items()
    }
    for slot in slots:
        if lacking := [one for one in copies if slot not in copies[one]]:
            yield f"the logical slot {slot} has no copy on {', '.join(lacking)}"


def _manager(servers: Servers) -> str:
    return max((its.manager for its in servers.each(state).values()), default="")


def _patroni(servers: Servers) -> Row:
    """Return Patroni's dynamic configuration, from a server on which Patroni runs."""
    states = servers.each(state)
    server = next(one for one in servers.answers if one.name in states and states[one.name].manager)
    return json.loads(states[server.name].patroni_file or "{}") or servers.read(patroni_config, server)


def _repmgr(servers: Servers) -> dict[str, Row]:
    """Return what repmgr says on each standby, because the standbys decide; nothing without repmgr."""
    sessions = [row for its in servers.each(state).values() for row in its.rows("pg_stat_activity")]
    database = next((row["datname"] for row in sessions if row["application_name"] == "repmgr"), "")
    return servers.each(Repmgr(database), servers.followers) if database else {}
