"""Tells from the rows of pg_hba_file_rules whether a server would let a standby log in for replication."""

from __future__ import annotations

from ipaddress import ip_address, ip_network

from chaosblink.products.postgresql.readings import (
    Row,
)


def hba_may_admit(lines: list[Row], user: str, address: str) -> bool:
    """Return whether pg_hba.conf may admit a standby. Groups, patterns and host names get the benefit of the doubt."""
    for line in lines:
        if line["error"] or "replication" not in line["database"]:
            continue
        is_named = bool({"all", user} & {*line["user_name"]})
        has_group_or_pattern = any(name.startswith(("+", "/")) for name in line["user_name"])
        if user and not is_named and not has_group_or_pattern:
            continue
        is_comparable = bool(address and line["netmask"])
        if is_comparable and ip_address(address) not in ip_network(network_of(line), strict=False):
            continue
        if line["auth_method"] != "reject":
            return True
        surely_rejects = is_named and line["type"] == "host" and (is_comparable or line["address"] == "all")
        if surely_rejects:
            return False
    return False


def network_of(line: Row) -> str:
    """Return the address of a line of pg_hba.conf, with its prefix."""
    address: str = line["address"]
    if not line["netmask"]:
        return address
    prefix_length = int(ip_address(line["netmask"])).bit_count()
    return f"{address}/{prefix_length}"
