"""Small servers and clients that the tests of partitions run inside a machine's network."""

import fcntl
import os
import socket
import struct
import sys
import threading
from contextlib import suppress

TUNSETIFF, PLAIN_TUN = 0x400454CA, 0x1001


def echo(port):
    """Answer over TCP and UDP, on all addresses of both families."""

    def datagrams():
        with socket.socket(socket.AF_INET6, socket.SOCK_DGRAM) as link:
            link.bind(("::", int(port)))
            while True:
                with suppress(OSError):
                    link.sendto(*link.recvfrom(100))

    threading.Thread(target=datagrams).start()
    with socket.create_server(("::", int(port)), family=socket.AF_INET6, dualstack_ipv6=True) as listener:
        while True:
            link, _ = listener.accept()
            threading.Thread(target=_copy, args=(link, link)).start()


def ask(*places):
    """Print each PROTOCOL/ADDRESS/PORT that answers."""

    def one(place):
        protocol, address, port = place.split("/")
        family = socket.AF_INET6 if ":" in address else socket.AF_INET
        kind = socket.SOCK_DGRAM if protocol == "udp" else socket.SOCK_STREAM
        with suppress(OSError), socket.socket(family, kind) as link:
            link.settimeout(1.5)
            link.connect((address, int(port)))
            link.send(b"hello\n")
            if link.recv(1):
                sys.stdout.write(f"{place}\n")

    for place in places:
        threading.Thread(target=one, args=(place,)).start()


def hold(address, port):
    """Keep one connection open, as a disk's driver does."""
    with socket.create_connection((address, port)) as link:
        link.recv(1)


def agent(address, port, ssh_port):
    """Connect to a relay, and pass each session on to this machine's sshd, as a cloud's agent does."""
    while True:
        outer = socket.create_connection((address, port))
        outer.recv(1, socket.MSG_PEEK)
        _join(outer, socket.create_connection(("127.0.0.1", ssh_port)))


def relay(address, for_agents, for_users):
    """Join each user's connection to one of an agent."""
    agents, users = (socket.create_server((address, int(port))) for port in (for_agents, for_users))
    while True:
        _join(agents.accept()[0], users.accept()[0])


def vpn(device, near, far, port):
    """Carry the packets of a tun device in UDP, as OpenVPN does."""
    tun = os.open("/dev/net/tun", os.O_RDWR)
    fcntl.ioctl(tun, TUNSETIFF, struct.pack("16sH22x", device.encode(), PLAIN_TUN))
    link = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
    link.bind((near, int(port)))

    def for_ever(step):
        while True:
            with suppress(OSError):
                step()

    threading.Thread(target=for_ever, args=(lambda: os.write(tun, link.recv(2000)),)).start()
    for_ever(lambda: link.sendto(os.read(tun, 2000), (far, int(port))))


def _join(one, other):
    for ends in ((one, other), (other, one)):
        threading.Thread(target=_copy, args=ends).start()


def _copy(source, sink):
    with suppress(OSError):
        while data := source.recv(2**16):
            sink.sendall(data)
        sink.shutdown(socket.SHUT_WR)


if __name__ == "__main__":
    globals()[sys.argv[1]](*sys.argv[2:])
