"""Builds a local platform's network, partitions it, and removes it again.

Each instance (one server) gets a network namespace, whose name is its `node`. All are joined by a bridge, where
nftables rules drop packets. The bridge has a namespace of its own, because a Docker daemon makes the host drop
bridged frames. A platform without namespaces uses loopback addresses instead.

A platform owns a /24, whose first three octets are its `prefix`. It comes from 198.18.0.0/15, which RFC 2544
reserves for testing; we avoid the parts that a proxy on this machine uses. A blackhole route for the /24 keeps its
packets from leaving by the host's default route.
"""

from __future__ import annotations

import contextlib
import json
import os
import subprocess
import zlib
from collections.abc import Callable, Iterator
from functools import partial
from ipaddress import IPv4Network
from pathlib import Path
from typing import Any

import psutil

from blinkchamber.local.layout import Layout
from chaosblink.instances import Instance, PlatformError
from chaosblink.platforms.hosts import rules
from chaosblink.system.environment import server_environment
from chaosblink.system.state import state_root

TABLE = "bridge chaosblink"
"""Family and name of the nftables table with the rules that drop packets."""
LOSS_COMMENT_SUFFIX = " loss"
"""Ends the comment of the rules that drop only a share of the packets."""
ADDRESS_RANGES = ("198.18.0.0/16", "198.19.192.0/18")
"""Ranges of the platforms' /24s. The second, unused by kind, serves if something else uses the first."""
FIRST_HOST_ADDRESS = "198.18.0.254"
"""The host's address in the first platform's network."""
INTERFACE_PREFIX = "blink"
"""Prefix of the host's interfaces into bridges."""
DEAD_END_ROUTES = ("blackhole", "prohibit", "throw", "unreachable")
"""Types of routes that lead to no network: a platform's own, and those of an office's packet filter."""
SHORTEST_PREFIX = 8
"""Length of the shortest prefix that counts as a network: VPNs often split their default route in two."""

KERNEL_FEATURES_SCRIPT = f"""
ip link add bridge type bridge
ip link add leg type veth peer name port
nft 'add table {TABLE}; add chain {TABLE} cut {{ type filter hook forward priority 0; }}'
nft 'add rule {TABLE} cut ip daddr 198.18.0.1 counter drop'
sysctl -qw net.ipv4.ip_unprivileged_port_start=0
mount --bind /etc/hosts /etc/hosts
[ -w /run ] || {{ echo /run is read-only >&2; false; }}
"""
"""Uses once each kernel feature that a platform with namespaces needs."""


def namespaces_possible() -> bool:
    """Return whether this user on this kernel can make a network namespace."""
    return error_in_scratch_namespace("true") == ""


def why_no_namespaces() -> str:
    """Return why no platform with namespaces can run here, empty if it can; tried in a temporary namespace."""
    if why := error_in_scratch_namespace("true"):
        return f"no network namespaces: {why}"
    if why := error_in_scratch_namespace(KERNEL_FEATURES_SCRIPT):
        return f"network namespaces without links, filters or mounts: {why}"
    return ""


def error_in_scratch_namespace(script: str) -> str:
    """Return the first error of a script in namespaces of its own; empty when it succeeds."""
    command = ["unshare", "--net", "--mount", "--ipc", "sh", "-ec", script]
    done = subprocess.run(command, env=server_environment(), capture_output=True, text=True, check=False)
    if done.returncode == 0:
        return ""
    return next(iter(done.stderr.splitlines()), f"exit code {done.returncode}")


def is_in_use(prefix: str) -> bool:
    """Return whether a platform's /24 is in use: a route of the host leads there, or a server listens there."""
    if prefix.startswith("127."):
        addresses = [socket.laddr.ip for socket in psutil.net_connections("tcp") if socket.laddr]
        return any(address.startswith(f"{prefix}.") for address in addresses)
    return _ip("route", "show", "root", f"{prefix}.0/24") != ""


def candidate_prefixes() -> Iterator[str]:
    """Yield the prefix of each /24 in those `ADDRESS_RANGES` that this machine uses for nothing else.

    One foreign route rules out a whole range: a proxy's tunnel has a route for one address, but maps web sites to
    all others of that range.
    """
    others = _foreign_networks(json.loads(_ip("-json", "-4", "route", "show", "table", "all")))
    for range_ in map(IPv4Network, ADDRESS_RANGES):
        if not any(range_.overlaps(other) for other in others):
            yield from (str(subnet).rpartition(".")[0] for subnet in range_.subnets(new_prefix=24))


def next_host_address() -> str:
    """Return the host's own address in the network of the next platform."""
    with contextlib.suppress(OSError, PlatformError):  # without `ip` there is none yet
        return next((f"{prefix}.254" for prefix in candidate_prefixes() if not is_in_use(prefix)), FIRST_HOST_ADDRESS)
    return FIRST_HOST_ADDRESS


def _foreign_networks(routes: list[dict[str, Any]]) -> list[IPv4Network]:
    """Return the networks of the routes that belong to no platform."""
    real = [
        route
        for route in routes
        if route.get("type") not in DEAD_END_ROUTES and not route.get("dev", "").startswith(INTERFACE_PREFIX)
    ]
    networks = [IPv4Network(route["dst"], strict=False) for route in real if route["dst"] != "default"]
    return [network for network in networks if network.prefixlen >= SHORTEST_PREFIX]


def claim_prefix(prefix: str) -> bool:
    """Add the blackhole route for a platform's /24; false if another platform was faster."""
    try:
        _ip("route", "add", "blackhole", f"{prefix}.0/24", "metric", "9999")
    except PlatformError:
        return False
    return True


def create(layout: Layout) -> None:
    """Create the bridge, a namespace per instance, and the host's interface to it; the /24 is already claimed."""
    bridge = bridge_namespace(layout)
    interface = host_interface(layout)
    _ip_batch(
        f"netns add {bridge}",
        f"link add {interface} type veth peer name host netns {bridge}",
        f"link set {interface} alias {_alias(layout)}",
        f"address add {host_address(layout)}/24 dev {interface}",
        f"link set {interface} up",
    )
    _ip_batch(
        "link add bridge type bridge forward_delay 0", "link set bridge up", *_attach_to_bridge("host"), node=bridge
    )
    for index, instance in enumerate(layout.instances()):
        node = instance.node
        port = f"port{index}"
        _ip_batch(f"netns add {node}", f"link add name {port} netns {bridge} type veth peer name eth0 netns {node}")
        _ip_batch(*_attach_to_bridge(port), node=bridge)
        _ip_batch("link set lo up", f"address add {instance.address}/24 dev eth0", "link set eth0 up", node=node)
        # The edge binds port 443 without root's rights.
        _run([*nsenter_prefix(node), "sysctl", "-qw", "net.ipv4.ip_unprivileged_port_start=0"])
    _nft(bridge, f"add table {TABLE}\nadd chain {TABLE} cut {{ type filter hook forward priority 0; policy accept; }}")


def _attach_to_bridge(port: str) -> tuple[str, str]:
    return f"link set {port} master bridge", f"link set {port} up"


def destroy(layout: Layout) -> None:
    """Remove what `create` made, even if it was interrupted; no error for anything that is already gone."""
    interface = host_interface(layout)
    commands = [f"netns delete {instance.node}" for instance in layout.instances()]
    if interface not in _interfaces_of_other_platforms(layout):  # another platform may have got our /24 since
        commands += [f"link delete {interface}", f"route delete blackhole {layout.prefix}.0/24 metric 9999"]
    commands.append(f"netns delete {bridge_namespace(layout)}")
    for command in commands:
        with contextlib.suppress(PlatformError):
            _ip(*command.split())


def _alias(layout: Layout) -> str:
    """Return the alias of a platform's interface. It tells platforms with different state folders apart."""
    return f"{layout.name}@{zlib.crc32(os.fsencode(state_root().resolve())):08x}"


def _interfaces_of_other_platforms(layout: Layout) -> dict[str, str]:
    """Return the interfaces of other platforms, each with the platform's name."""
    aliases = {}
    with contextlib.suppress(PlatformError):
        aliases = {link["ifname"]: link.get("ifalias", "") for link in json.loads(_ip("-json", "link", "show"))}
    others = {
        interface: alias
        for interface, alias in aliases.items()
        if interface.startswith(INTERFACE_PREFIX) and alias not in ("", _alias(layout))
    }
    return {interface: alias.partition("@")[0] for interface, alias in others.items()}


def name_is_reused(layout: Layout) -> bool:
    """Return whether the namespaces with this platform's names are another's, as may happen after a reboot."""
    return layout.name in _interfaces_of_other_platforms(layout).values()


def existing_namespaces(layout: Layout) -> list[str]:
    """Return the namespaces that exist with the names of a platform's instances."""
    return [instance.node for instance in layout.instances() if namespace_inode(instance.node)]


def bridge_namespace(layout: Layout) -> str:
    """Return the name of the namespace that holds the bridge."""
    return f"{layout.name}-fabric"


def has_namespaces(name: str) -> bool:
    """Return whether a platform of this name has namespaces on this machine, wherever its state is."""
    return namespace_inode(f"{name}-fabric") != 0


def host_address(layout: Layout) -> str:
    """Return the host's address in the instances' network, which the run's clients use."""
    return f"{layout.prefix}.254"


def host_interface(layout: Layout) -> str:
    """Return the name of the host's interface into the bridge, of at most 15 characters."""
    return INTERFACE_PREFIX + layout.prefix.removeprefix("198.18.").replace(".", "-")


def nsenter_prefix(node: str) -> list[str]:
    """Return the prefix that makes a command run in a namespace."""
    return ["nsenter", f"--net=/run/netns/{node}"]


def namespace_inode(node: str) -> int:
    """Return what identifies a namespace in /proc/PID/ns/net; 0 when the namespace is gone."""
    place = Path("/run/netns", node)
    return place.stat().st_ino if place.exists() else 0


def partition(layout: Layout, instance: Instance, inbound: bool, outbound: bool, clients: bool = True) -> None:
    """Drop and count the frames that cross the bridge to or from an instance; without `clients`, not the host's own."""
    spared = "" if clients else host_address(layout)
    drops = [rules.bridge_drop_rule(way, instance.address, spared) for way in rules.directions(inbound, outbound)]
    _add_rules(layout, drops, instance.name)


def lose_packets(layout: Layout, instance: Instance, percent: int) -> None:
    """Drop and count a random share of the frames to and from an instance."""
    drops = [rules.bridge_drop_rule(way, instance.address, percent=percent) for way in (rules.OUTBOUND, rules.INBOUND)]
    _add_rules(layout, drops, instance.name + LOSS_COMMENT_SUFFIX)


def _add_rules(layout: Layout, drops: list[str], comment: str) -> None:
    _nft(bridge_namespace(layout), "\n".join(f'add rule {TABLE} cut {drop} comment "{comment}"' for drop in drops))


def nft(instance: Instance, script: str) -> str:
    """Run nft in an instance's own namespace, and return its output."""
    return _run([*nsenter_prefix(instance.node), "nft", "-f", "-"], script)


def run_shell(instance: Instance, commands: str) -> str:
    """Run shell commands in an instance's own namespace, and return their output."""
    return _run([*nsenter_prefix(instance.node), "sh"], commands).strip()


def routes(instance: Instance) -> str:
    """Return the routing table of an instance."""
    return _ip("-netns", instance.node, "route")


def heal(layout: Layout, instance: Instance, comment_suffix: str = "") -> None:
    """Remove an instance's rules: those of `partition` or, with `LOSS_COMMENT_SUFFIX`, those of `lose_packets`."""
    prepare_heal(layout, instance, comment_suffix)()


def prepare_heal(layout: Layout, instance: Instance, comment_suffix: str = "") -> Callable[[], None]:
    """Look up the rules that `heal` removes, and return the function that removes them all in one step."""
    script = "\n".join(
        f"delete rule {TABLE} cut handle {rule['handle']}" for rule in _rules(layout, instance, comment_suffix)
    )
    return partial(_nft, bridge_namespace(layout), script) if script else lambda: None


def dropped_packets(layout: Layout, instance: Instance, comment_suffix: str = "") -> int | None:
    """Return how many packets an instance's rules have dropped; None without rules. The suffix is as in `heal`."""
    if not (its_rules := _rules(layout, instance, comment_suffix)):
        return None
    return sum(part["counter"]["packets"] for rule in its_rules for part in rule["expr"] if "counter" in part)


def _rules(layout: Layout, instance: Instance, comment_suffix: str) -> list[dict]:
    """Return an instance's rules, which are recognised by their comment."""
    listing = json.loads(
        _run([*nsenter_prefix(bridge_namespace(layout)), "nft", "-j", "list", "chain", *TABLE.split(), "cut"])
    )
    found = [entry["rule"] for entry in listing["nftables"] if "rule" in entry]
    return [rule for rule in found if rule.get("comment") == instance.name + comment_suffix]


def _nft(bridge: str, script: str) -> None:
    _run([*nsenter_prefix(bridge), "nft", "-f", "-"], script)


def _ip_batch(*commands: str, node: str = "") -> None:
    _run(["ip", *(["-netns", node] if node else []), "-batch", "-"], "\n".join(commands))


def _ip(*arguments: str) -> str:
    return _run(["ip", *arguments])


def _run(command: list[str], stdin: str = "") -> str:
    """Return what a command printed; PlatformError when it fails."""
    done = subprocess.run(command, env=server_environment(), input=stdin, capture_output=True, text=True, check=False)
    if done.returncode:
        raise PlatformError(f"{' '.join(command[:4])} failed: {' '.join(done.stderr.split())}")
    return done.stdout
