"""`delay_line.py DEVICE ADDRESS MS` holds back every packet that this namespace sends to the platform's network.

Packets are routed into a TUN device, so the kernel needs no netem. The device and its routes end with this process.
"""

from __future__ import annotations

import contextlib
import fcntl
import os
import select
import socket
import struct
import subprocess
import sys
import time
from collections import deque
from ipaddress import IPv4Network
from pathlib import Path

TUNSETIFF, IFF_TUN, IFF_NO_PI = 0x400454CA, 0x0001, 0x1000  # from linux/if_tun.h
QUEUE = 20_000
"""Packets held at most, 30 MB. Further ones are dropped, as by a router."""


def divert(device: str, address: str) -> int:
    """Route the /24 of `address` into a new device, and return the descriptor from which its packets are read."""
    tun = os.open("/dev/net/tun", os.O_RDWR)
    fcntl.ioctl(tun, TUNSETIFF, struct.pack("16sH22x", device.encode(), IFF_TUN | IFF_NO_PI))
    # Replies still arrive on eth0, which a strict reverse path filter would refuse.
    Path("/proc/sys/net/ipv4/conf/eth0/rp_filter").write_text("2")
    halves = IPv4Network(f"{address}/24", strict=False).subnets()  # more specific than the route of eth0
    script = [f"link set {device} up qlen {QUEUE}", *(f"route add {to} dev {device} src {address}" for to in halves)]
    subprocess.run(["ip", "-batch", "-"], input="\n".join(script), text=True, check=True)
    return tun


def main(device: str, address: str, ms: str) -> None:
    """Send each diverted packet through eth0 when it is due."""
    wire = socket.socket(socket.AF_INET, socket.SOCK_RAW | socket.SOCK_NONBLOCK, socket.IPPROTO_RAW)
    wire.setsockopt(socket.SOL_SOCKET, socket.SO_BINDTODEVICE, b"eth0")
    tun = divert(device, address)
    delay_s = float(ms) / 1000
    print("ok", flush=True)  # the fault waits for this line
    held: deque[tuple[float, bytes]] = deque()  # when each packet is due, and the packet
    while True:
        until_next_due_s = max(0.0, held[0][0] - time.monotonic()) if held else None
        readable, _, _ = select.select([tun], [], [], until_next_due_s)
        if readable:
            packet = os.read(tun, 2048)
            is_ipv4 = packet[0] >> 4 == 4
            if is_ipv4 and len(held) < QUEUE:
                held.append((time.monotonic() + delay_s, packet))
        while held and held[0][0] <= time.monotonic():
            _, packet = held.popleft()
            with contextlib.suppress(OSError):
                destination = socket.inet_ntoa(packet[16:20])
                wire.sendto(packet, (destination, 0))


if __name__ == "__main__":
    try:
        main(*sys.argv[1:])
    except OSError as error:
        sys.exit(str(error))
