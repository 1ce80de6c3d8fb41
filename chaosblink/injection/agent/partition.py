"""Isolates a pod or node, or makes it refuse connections, with an nftables table in its own network namespace."""

from __future__ import annotations

import json
import subprocess
from collections.abc import Callable
from pathlib import Path

import psutil

from chaosblink.platforms import PlatformError

TABLE = "inet chaosblink"


def own_addresses() -> list[str]:
    """Return the addresses of this process's host.

    For an agent, these are its node's. The kubelet probes its pods from there, even on an isolated node.
    """
    own = [
        a.address.split("%")[0] for each in psutil.net_if_addrs().values() for a in each if a.family.name != "AF_PACKET"
    ]
    return sorted(set(own))


class Partition:
    """Isolates pods of one node; a pod is identified by any of its processes. PlatformError if nft fails."""

    def __init__(self, spared: Callable[[], list[str]] = own_addresses) -> None:
        self._spared = spared

    def cut(self, pid: int, inbound: bool, outbound: bool, also_spared: list[str] | None = None) -> None:
        """Drop and count every packet to or from the pod, except on its loopback, with its node and with `spared`."""
        spared = sorted({*self._spared(), *(also_spared or [])})
        lines = []
        if inbound:
            lines += _chain("in", "input", "iif", _accepting("saddr", spared))
        if outbound:
            lines += _chain("out", "output", "oif", _accepting("daddr", spared))
        _replace_table(pid, lines)

    def refuse(self, pid: int) -> None:
        """Refuse every connection to the pod, including probes, and drop what it sends, as if no server ran there."""
        refusing = _chain("in", "input", "iif", ["meta l4proto tcp counter reject with tcp reset"])
        _replace_table(
            pid, refusing + _chain("out", "output", "oif", ["tcp flags & rst == rst accept"])
        )  # the refusals themselves must get out

    def mend(self, pid: int) -> None:
        """Remove all rules; no error if there are none."""
        if self.dropped(pid) is not None:
            _nft(pid, ["delete", "table", *TABLE.split()])

    def dropped(self, pid: int) -> int | None:
        try:
            said = json.loads(_nft(pid, ["-j", "list", "table", *TABLE.split()]))["nftables"]
        except _NoTable:
            return None
        rules = [each["rule"] for each in said if "rule" in each]
        counters = [part["counter"]["packets"] for rule in rules for part in rule["expr"] if "counter" in part]
        return sum(counters) if counters else None


class Uplink(Partition):
    """Isolates whole nodes at their own interface, which also carries their pods' packets to other nodes."""

    INTERFACE = "eth0"
    """The only external interface of a kind node."""

    def cut(self, pid: int, inbound: bool, outbound: bool, also_spared: list[str] | None = None) -> None:
        """Drop and count every packet that enters or leaves the node; its pods can still reach each other."""
        if also_spared:
            raise PlatformError("the isolation of a node cannot spare any address")
        lines = []
        for chosen, hook, way in ((inbound, "prerouting", "iifname"), (outbound, "postrouting", "oifname")):
            if chosen:
                lines.append(f"add chain {TABLE} {hook} {{ type filter hook {hook} priority -300; policy accept; }}")
                lines.append(f'add rule {TABLE} {hook} {way} "{self.INTERFACE}" counter drop')
        _replace_table(pid, lines)


class _NoTable(PlatformError):
    """Not supported for nodes."""


def _replace_table(pid: int, lines: list[str]) -> None:
    """Replace the table's contents with these chains and rules in one step."""
    if Path(f"/proc/{pid}/ns/net").exists() and Path(f"/proc/{pid}/ns/net").samefile("/proc/self/ns/net"):
        raise PlatformError("the victim uses its node's network, so the whole node would be cut off")
    reset = [f"add table {TABLE}", f"delete table {TABLE}", f"add table {TABLE}"]
    _nft(pid, ["-f", "-"], "\n".join([*reset, *lines]))


def _chain(name: str, hook: str, interface: str, exceptions: list[str]) -> list[str]:
    """Return a chain that drops and counts everything except loopback packets and what these rules accept."""
    chain = f"{TABLE} {name}"
    rules = [f"{interface} lo accept", *exceptions, "counter drop"]
    made = f"add chain {chain} {{ type filter hook {hook} priority -300; policy accept; }}"
    return [made, *(f"add rule {chain} {rule}" for rule in rules)]


def _accepting(address: str, spared: list[str]) -> list[str]:
    """Return the rules that accept packets whose `saddr` or `daddr` is one of these."""
    families = {family: [one for one in spared if (":" in one) == (family == "ip6")] for family in ("ip", "ip6")}
    return [f"{family} {address} {{ {', '.join(own)} }} accept" for family, own in families.items() if own]


def _nft(pid: int, arguments: list[str], script: str = "") -> str:
    command = ["nsenter", f"--net=/proc/{pid}/ns/net", "nft", *arguments]
    try:
        done = subprocess.run(command, input=script, capture_output=True, text=True, check=False)
    except FileNotFoundError as error:
        raise PlatformError(f"{error.filename} is not installed here") from None
    if "list" in arguments and "No such file or directory" in done.stderr:
        raise _NoTable("there is no table")
    if done.returncode:
        raise PlatformError(f"nft refused: {' '.join(done.stderr.split())[:300]}")
    return done.stdout
