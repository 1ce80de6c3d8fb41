"""Tries a platform file without a fault. This is `chaosblink check`, and the first step of every run with a file.

The file lists the user's servers in one entry for each `kind` of server (`target.parts`). All of them must be healthy
and agree with the file. A store must then take a test write that can be removed again, and an identity server a login.
Last, we try the user's application: its *paths* (the HTTP requests that the file lists) and its locustfile.

Each problem becomes one line with a remedy. `spec` holds the settings of our clients, such as addresses and accounts.
"""

from __future__ import annotations

import asyncio
import re
import secrets
import socket
from collections import defaultdict
from collections.abc import Callable, Iterator
from dataclasses import dataclass, field, replace

import aiohttp

from chaosblink import components
from chaosblink.clients import budget as clients_budget
from chaosblink.clients import stores, workload
from chaosblink.clients.connections import Attempt, Refused
from chaosblink.clients.https import read_back
from chaosblink.clients.https.http_path import LOGINS_APART_S, HttpPath
from chaosblink.clients.paths import Logins, logins_of
from chaosblink.clients.quotes import why_unanswered
from chaosblink.clients.spec import PathSpec, Spec
from chaosblink.clients.stores import Obstacle, RunRequirements, Settings, Store
from chaosblink.components import passwords
from chaosblink.components.advice import PlaceAdvice
from chaosblink.components.other_servers import is_other_server
from chaosblink.experiments import server_groups
from chaosblink.history import USER_PATH_PREFIX, store_of
from chaosblink.instances import Instance, PlatformError, one_line, raise_if_any
from chaosblink.platforms import Target, in_cluster
from chaosblink.platforms.file.path_keys import LOGIN
from chaosblink.platforms.file.platform_file import parse_seconds
from chaosblink.platforms.file_target import FileTarget
from chaosblink.platforms.hosts.endpoint import require_single_leader
from chaosblink.runs import file_agreement, locustfiles, scratch, scratch_ledger
from chaosblink.runs.background_clients import users_locustfile
from chaosblink.waiting import Timeout

STEADY_WITHIN_S = 20.0
"""Seconds in which the servers must be healthy, and again in which they must know each other."""
CONNECTS_WITHIN_S = 3.0
"""Seconds for a plain TCP connection, which tells a blocked network from a silent server."""
STALE_CONNECTIONS = 10
"""How many server errors in a row a path may answer at first: each stale connection of its pool fails once."""
PRIVATE_CA = "to trust a private CA, add `account: {ca.crt: file:PATH}` to the path (in a cluster, secret:NAME/KEY)"
REMEDIES = {
    "certificate verify failed": "check ca.crt",
    "certificate required": "add tls.crt and tls.key",
    "wrong version number": "the server speaks no TLS, so leave out ca.crt",
    "HTTP request to an HTTPS server": "the server uses TLS, so add ca.crt to the account",
    "Connection refused|Connect call failed": "check the port",
    "servers lead": "the entry must name one leader and its followers, unless its store sets all_write",
    "is detached|is not ready|servers run|no new writes": "repair it, or leave it out of the platform file",
}
"""Messages of TLS libraries, the kernel and our checks that have one cause. A product's own remedies come first."""
SILENCE = re.compile(r"(?i)time ?out|timed out|unreachable|no route to host")
HANG_UP = re.compile(r"(?i)reset by peer|closed by server|closed the connection|disconnected|EOF|broken pipe")


@dataclass(slots=True)
class ComponentCheck:
    """The result for one kind of server: its version and settings, and a line for each problem and warning."""

    servers: int = 0
    version: str = ""
    settings: Settings = field(default_factory=dict)
    problems: list[str] = field(default_factory=list)
    warnings: list[str] = field(default_factory=list)
    removed: list[str] = field(default_factory=list)
    """The scratch data of earlier runs that the check has removed."""
    logins: bool = False
    """Whether logins were tried."""
    connection_budget: int = 0


@passwords.stop_at_first_refusal()
def check_platform(target: FileTarget, progress: Callable[[str], None], run_s: float = 0) -> dict[str, ComponentCheck]:
    """Check each kind of server and return the results; PlatformError with a line for each problem.

    Credentials must last for `run_s` seconds.
    """
    results: dict[str, ComponentCheck] = {}
    # Servers that elect another kind's leader come first. If they have problems, the other kind would only repeat them.
    for kind in sorted(target.parts, key=lambda kind: bool(components.SERVER_CLASSES[kind].elected_by)):
        electors = results.get(components.SERVER_CLASSES[kind].elected_by)
        if not (electors and electors.problems):
            results[kind] = _check_servers(target, kind, run_s)
    for kind, each in results.items():
        for line in _report_lines(kind, each):
            progress(line)
    for note in scratch_ledger.read_notes(target.state):
        if not note.is_on(target):
            progress(f"warning: {scratch.other_platform_warning(note)}")
    problems = [line for each in results.values() for line in each.problems]
    raise_if_any([*problems, *server_groups.unknown_names(target), *_check_application(target, progress)])
    return results


def _report_lines(kind: str, checked: ComponentCheck) -> Iterator[str]:
    yield from (f"removed what an earlier run had left: {data}" for data in checked.removed)
    if not checked.problems:
        line = f"{kind}: {checked.servers} in service"
        if stores.store_class_of(kind):
            line += "; writes reach the leader and can be removed"
        elif checked.logins:
            line += "; logins work"
        settings = ", ".join(f"{name} {value}" for name, value in checked.settings.items())
        yield f"{line} ({settings})" if settings else line
        if budget := checked.connection_budget:
            yield f"{kind}: our clients hold at most {budget} connections at each address (connection_budget)"
    yield from (f"warning: {warning}" for warning in checked.warnings)


def _check_servers(target: FileTarget, kind: str, run_s: float) -> ComponentCheck:
    """Check one kind of server. A later check runs only if the earlier ones found no problem."""
    instances = target.instances(kind)
    checked = ComponentCheck(servers=len(instances))
    servers = components.for_target(target, kind)
    if in_cluster(target):  # our agent injects the faults on each node
        without_agent = sorted({one.node for one in instances} - set(target.agent_addresses()))
        if without_agent:
            nodes = ", ".join(without_agent)
            checked.problems.append(f"{kind}: no agent is ready on {nodes}; run `chaosblink allow` again")
    try:
        if refused := file_agreement.unsupported_mode_problems(target, kind) or list(
            file_agreement.address_problems(target, kind)
        ):
            checked.problems += refused
            return checked
        troubles = file_agreement.lasting_troubles(target, kind, STEADY_WITHIN_S)
        member_problems, member_warnings = (
            ([], []) if troubles else file_agreement.membership_problems_and_warnings(target, kind, STEADY_WITHIN_S)
        )
        spec = workload.client_spec(target, f"check-{secrets.token_hex(4)}", target.state, [])
        if troubles or member_problems:
            checked.problems += member_problems or list(_grouped_by_remedy(target, kind, troubles))
        elif kind == logins_of(spec).component:
            _check_logins(logins_of(spec), checked)
        elif stores.store_class_of(kind):  # it is a store
            if servers.all_write:  # there is no leader, so any server will do
                [leader] = instances[:1]
            else:
                [leader] = (one for one in instances if servers.role(one) == servers.leading)
            if target.parts.managed:  # a managed service's endpoint must lead to its leader
                require_single_leader(servers, leader)
            _remove_leftover_data(target, kind, checked)
            demand = RunRequirements(run_s, parse_seconds(target.parts[kind].back_within))
            _check_store(target, spec, leader, demand, checked)
        if not checked.problems:
            checked.warnings += member_warnings
        checked.warnings += target.advice.warnings(kind)
    except Exception as error:  # client libraries raise their own types
        checked.problems.append(_error_line(target, kind, error))
    return checked


def _check_logins(logins: Logins, checked: ComponentCheck) -> None:
    """Log each test user in only once, because many wrong passwords could lock the users out."""
    checked.logins = True
    problems, checked.settings = logins.try_all()
    checked.problems += problems
    checked.warnings += logins.warnings(checked.settings)


def _remove_leftover_data(target: FileTarget, kind: str, checked: ComponentCheck) -> None:
    """Remove the data that a killed run has left in this store."""
    earlier = [note for note in scratch.notes_on_platform(target) if note.kind == kind]
    left = scratch.remove_noted_data(target, earlier, within=0)
    checked.warnings += [f"an earlier run has left {line}" for line in left]
    remaining = scratch.notes_on_platform(target)
    checked.removed += dict.fromkeys(scratch.describe_data(note) for note in earlier if note not in remaining)


def _check_store(
    target: FileTarget, spec: Spec, leader: Instance, demand: RunRequirements, checked: ComponentCheck
) -> None:
    """Check that writes are harmless to the store, and only then try one. `demand` is what the run will ask of it."""
    kind = leader.component
    [name] = [name for name in stores.names_on_platform(spec) if name.partition("-")[0] == kind]
    store = stores.store_named(spec, name)
    checked.connection_budget = clients_budget.connections_allowed(spec, name)
    concerns = dict.fromkeys(store.concerns(leader, demand))  # an Obstacle forbids the run; other concerns only warn
    checked.warnings += [f"{kind}: {each.text}" for each in concerns if not isinstance(each, Obstacle)]
    if obstacles := [f"{kind}: {each.text}" for each in concerns if isinstance(each, Obstacle)]:
        checked.problems += obstacles
        return
    # Note the test write beforehand, so that a later run removes it if this one is killed.
    noted = replace(spec, paths=[PathSpec(f"{name}/persistent", interval_ms=0, deadline_ms=0)])
    scratch_ledger.add_notes(target, noted, only=name)
    try:
        store.check(leader)
        _wait_for_followers(store, leader, spec.instances_of(kind))
    finally:
        notes = [note for note in scratch_ledger.notes_for_clients(target, noted) if note.store == name]
        left = scratch.remove_noted_data(target, notes, scratch.QUICK_CLEAN_WITHIN_S)
        checked.problems += [f"{kind}: could not remove {line}; {scratch.RETRY_ADVICE}" for line in left]
    checked.version, checked.settings = store.version(leader), store.settings(leader)


def _wait_for_followers(store: Store, leader: Instance, servers: list[Instance]) -> None:
    """Wait until every follower has the leader's last write; PlatformError otherwise."""
    position = store.position(leader)
    for follower in (each for each in servers if each.name != leader.name):
        try:
            store.wait(follower, position)
        except Timeout as timeout:
            step = "repair it, or leave it out of the platform file"
            raise PlatformError(f"{follower.name} receives no new writes: {timeout}; {step}") from None


def _grouped_by_remedy(target: FileTarget, kind: str, troubles: list[str]) -> Iterator[str]:
    """Yield one line for all servers that need the same remedy, and one for each server without a remedy."""
    by_remedy = defaultdict(list)
    for line in troubles:
        by_remedy[remedy_for(target, kind, line)].append(line)
    yield from (f"{kind}: {line}" for line in by_remedy.pop("", ()))
    for step, (first, *others) in by_remedy.items():
        more = f", and {len(others)} more" if others else ""
        yield f"{kind}: {first}{more}; {step}"


def _error_line(target: FileTarget, kind: str, error: Exception) -> str:
    if isinstance(error, PlatformError):
        return str(error) if str(error).startswith(kind) else f"{kind}: {error}"
    text = one_line(error)
    step = remedy_for(target, kind, f"{text} {type(error).__name__}")
    return f"{kind}: {text}; {step}" if step else f"{kind}: {text}"


def remedy_for(target: Target, kind: str, error_text: str) -> str:
    """Return the next step after an error of this kind's servers; empty if nothing shows the cause."""
    product_advice = components.SERVER_CLASSES[kind].advice()
    place_advice = target.advice  # it depends on where the servers run: containers, machines or a cluster
    for pattern, step in (*product_advice.remedies.items(), *REMEDIES.items()):
        if re.search(pattern, error_text, re.IGNORECASE):
            return step.replace("{accounts}", place_advice.accounts).replace("{clients}", place_advice.clients)
    # An error that begins with no server's name may be about any server, or about the address of their service.
    named = [each for each in target.instances(kind) if error_text.startswith(f"{each.name} ")]
    servers = named or target.instances(kind)
    if HANG_UP.search(error_text):
        return place_advice.if_it_hangs_up(servers) or product_advice.if_it_hangs_up
    if not SILENCE.search(error_text):
        return ""
    addresses = [(each.address, each.port) for each in servers]
    if not named and (service := target.services()[kind]).address:
        addresses.append((service.address, service.port))
    if all(_connects(*address) for address in addresses):
        return "its port accepts connections, so the network lets them pass"
    return f"no connection is made: {place_advice.if_unreachable}"


def _connects(address: str, port: int) -> bool:
    try:
        socket.create_connection((address, port), CONNECTS_WITHIN_S).close()
    except OSError:
        return False
    return True


def _check_application(target: FileTarget, progress: Callable[[str], None]) -> list[str]:
    """Try each path and the locustfile; return a line for each that fails."""
    problems = []
    if target.parts.paths:
        spec = workload.client_spec(target, "check", target.state, [])
        for path in workload.application_paths(spec):
            name = f"paths.{store_of(path.path).removeprefix(USER_PATH_PREFIX)}"
            if problem := asyncio.run(_user_request_problem(spec, path, target.advice)):
                problems.append(f"{name}: {problem}")
            else:
                progress(f"{name}: answers as expected")
    if locustfile := users_locustfile():
        outage_bounds_s = [
            parse_seconds(part.back_within) for kind, part in target.parts.items() if not is_other_server(kind)
        ]
        problems += locustfiles.trial_problems(locustfile, min(outage_bounds_s, default=30), progress)
    return problems


async def _send_with_retries(client: HttpPath, attempt: Attempt) -> None:
    """Send the request, and repeat it after a few answers with status 5xx."""
    for retries_left in reversed(range(STALE_CONNECTIONS + 1)):
        try:
            return await asyncio.wait_for(client.operate(attempt), attempt.deadline_s)
        except Refused as refusal:
            is_server_error = "status:5" in str(refusal)
            if not retries_left or not is_server_error:
                raise
            if str(refusal).startswith(LOGIN):  # the path's own login failed, and logins must stay this far apart
                await asyncio.sleep(LOGINS_APART_S)
    return None


async def _user_request_problem(spec: Spec, path: PathSpec, advice: PlaceAdvice) -> str:
    """Send one request of the user's application, and return what is wrong; empty if nothing is."""
    client = HttpPath(spec, path)
    for _ in range(2):  # one slow answer decides nothing
        attempt = Attempt("check", due=0, start=0, deadline_s=path.deadline_ms / 1000)
        try:
            await _send_with_retries(client, attempt)
        except TimeoutError:
            continue
        except Refused:
            return client.last_refusal
        except (aiohttp.ClientError, OSError, ValueError) as error:
            return why_unanswered(error, PRIVATE_CA)
        return await read_back.why_unusable(client, path)
    was_connected = attempt.step == "answer"  # the step in which the second attempt timed out
    if not was_connected:
        return f"no connection within {attempt.deadline_s:g} s; check url, and {advice.if_unreachable}"
    return f"the server accepts the connection, but does not answer within {attempt.deadline_s:g} s"
