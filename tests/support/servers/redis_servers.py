"""Real Redis servers with Sentinels: on machines that are network namespaces with an sshd each, or on loopback."""

import os
import secrets
import signal
import subprocess
from contextlib import ExitStack, contextmanager, suppress
from pathlib import Path

import redis

from chaosblink.waiting import until
from tests.support.claims import claimed, free_port
from tests.support.user_commands import call

NAMES = ("r1", "r2", "r3")
PASSWORD = f"pw-{secrets.token_hex(8)}"
SSH_PORT = 2222
NETWORKS = range(2, 64)
"""The third octets in 198.19.0.0/16 that kind, the tests of Docker and local platforms do not use."""
LOGIN = """
mount --bind {folder}/passwd /etc/passwd && mount --bind {folder}/sudoers /etc/sudoers
exec /usr/sbin/sshd -D -e -f {folder}/sshd_config
"""
"""Only the sshd's own mount namespace gets the user `tester` and that user's right to sudo."""


def configure(folder, addresses, sentinel_ports, settings=""):
    """Write each server's and Sentinel's configuration, and return the keys that find and start them."""
    first = next(iter(addresses.values()))
    for (name, (host, port)), sentinel_port in zip(addresses.items(), sentinel_ports, strict=True):
        (folder / name).mkdir()
        both = f"bind {host}\ndir {folder / name}\nprotected-mode no\n"
        follows = "" if (host, port) == first else f"replicaof {first[0]} {first[1]}\n"
        (folder / name / "redis.conf").write_text(
            f"{both}port {port}\npidfile {folder / name}/redis.pid\nrequirepass {PASSWORD}\nmasterauth {PASSWORD}\n"
            f"repl-diskless-sync-delay 0\n{follows}{settings}\n"
        )
        (folder / name / "sentinel.conf").write_text(
            f"{both}port {sentinel_port}\npidfile {folder / name}/sentinel.pid\n"
            f"sentinel monitor mymaster {first[0]} {first[1]} 2\nsentinel auth-pass mymaster {PASSWORD}\n"
            "sentinel down-after-milliseconds mymaster 2000\nsentinel failover-timeout mymaster 5000\n"
        )
    (folder / "password").write_text(f"{PASSWORD}\n")
    return {
        "redis": {
            "pid_file": f"{folder}/{{name}}/redis.pid",
            "start": f"redis-server {folder}/{{name}}/redis.conf",
            "account": {"password": f"file:{folder}/password"},
        },
        "sentinel": {
            "pid_file": f"{folder}/{{name}}/sentinel.pid",
            "start": f"redis-server {folder}/{{name}}/sentinel.conf --sentinel",
        },
    }


def start(folder, name, *prefix):
    for arguments in (["redis.conf"], ["sentinel.conf", "--sentinel"]):
        words = [*prefix, "setsid", "-f", "redis-server", folder / name / arguments[0], *arguments[1:]]
        subprocess.run(words, stdout=subprocess.DEVNULL, check=True)


def until_steady(sentinels):
    def steady():
        with suppress(redis.RedisError):
            for address in sentinels:
                with redis.Redis(*address, socket_timeout=2, decode_responses=True) as link:
                    master, replicas = link.sentinel_masters()["mymaster"], link.sentinel_slaves("mymaster")
                linked = [each for each in replicas if each["flags"] == "slave" and each["master-link-status"] == "ok"]
                if (master["flags"], master["num-other-sentinels"], len(linked)) != ("master", 2, 2):
                    return False
            return True

    until(steady, 120, "every Sentinel knows all servers", every=0.5)


@contextmanager
def on_loopback(folder, settings=""):
    """Yield a platform file's content, and the Sentinels' addresses. The servers differ only in their ports."""
    addresses, ports = {name: ("127.0.0.1", free_port()) for name in NAMES}, [free_port() for _ in NAMES]
    content = configure(folder, addresses, ports, settings)
    content["redis"]["processes"] = {name: f"127.0.0.1:{port}" for name, (_, port) in addresses.items()}
    content["sentinel"]["processes"] = {name: f"127.0.0.1:{port}" for name, port in zip(NAMES, ports, strict=True)}
    try:
        for name in NAMES:
            start(folder, name)
        yield content, [("127.0.0.1", port) for port in ports]
    finally:
        for file in folder.glob("*/*.pid"):
            with suppress(ProcessLookupError):
                os.kill(int(file.read_text()), signal.SIGKILL)


class Machines:
    """Three network namespaces on a bridge, in the address range for benchmarks."""

    def __init__(self, folder):
        self.folder, self.bridge = folder, f"cbh{secrets.token_hex(3)}"
        networks = (f"198.19.{number}" for number in claimed(NETWORKS))
        self.network = next(each for each in networks if not call("ip", "route", "show", "root", f"{each}.0/24"))
        self.addresses = {name: f"{self.network}.{number}" for number, name in enumerate(NAMES, 11)}
        self.sentinels = [(address, 26379) for address in self.addresses.values()]
        self.content = configure(folder, {name: (host, 6379) for name, host in self.addresses.items()}, [26379] * 3)
        for entry in self.content.values():
            entry |= {"machines": list(NAMES), "ssh_config": str(folder / "ssh_config"), "sudo": True}

    def inside(self, name):
        return ["ip", "netns", "exec", f"{self.bridge}-{name}"]

    def rules(self, name):
        return call(*self.inside(name), "nft", "list", "ruleset")

    @contextmanager
    def running(self):
        self._write_logins()
        with ExitStack() as stack:
            call("ip", "link", "add", self.bridge, "up", "type", "bridge")
            stack.callback(call, "ip", "link", "delete", self.bridge)
            call("ip", "address", "add", f"{self.network}.1/24", "dev", self.bridge)
            for name in NAMES:
                self._boot(name, stack)
            yield self

    def _boot(self, name, stack):
        space, inside = f"{self.bridge}-{name}", self.inside(name)
        call("ip", "netns", "add", space)
        stack.callback(_remove, space)
        call("ip", "link", "add", space, "up", "master", self.bridge, "type", "veth", "peer", "eth0", "netns", space)
        commands = f"address add {self.addresses[name]}/24 dev eth0\nlink set eth0 up\nlink set lo up\n"
        call(*inside, "ip", "-batch", "-", input=commands)
        with (self.folder / name / "sshd.log").open("w") as log:
            call_words = [*inside, "setsid", "-f", "sh", "-ec", LOGIN.format(folder=self.folder)]
            subprocess.run(call_words, stdout=log, stderr=log, check=True)
        start(self.folder, name, *inside)

    def _write_logins(self):
        folder = self.folder
        folder.chmod(0o755)  # sshd reads the user's key as that user
        Path("/run/sshd").mkdir(exist_ok=True)
        for key in ("host_key", "user_key"):
            call("ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", folder / key)
        (folder / "passwd").write_text(f"{Path('/etc/passwd').read_text()}tester:*:61234:65534::/:/bin/sh\n")
        (folder / "sudoers").write_text(
            "Defaults !fqdn, !pam_acct_mgmt, !pam_session\ntester ALL=(ALL) NOPASSWD: ALL\n"
        )
        (folder / "sudoers").chmod(0o440)
        (folder / "sshd_config").write_text(
            f"Port {SSH_PORT}\nHostKey {folder}/host_key\nAuthorizedKeysFile {folder}/user_key.pub\nStrictModes no\n"
            "PidFile none\nUsePAM no\nPasswordAuthentication no\nAllowUsers tester\n"
        )
        (folder / "known_hosts").write_text(f"machine {(folder / 'host_key.pub').read_text()}")
        aliases = "".join(f"Host {name}\n  HostName {address}\n" for name, address in self.addresses.items())
        (folder / "ssh_config").write_text(
            f"{aliases}Host *\n  User tester\n  Port {SSH_PORT}\n  IdentityFile {folder}/user_key\n"
            f"  UserKnownHostsFile {folder}/known_hosts\n  HostKeyAlias machine\n  KexAlgorithms curve25519-sha256\n"
        )


def _remove(space):
    for pid in call("ip", "netns", "pids", space).split():
        with suppress(ProcessLookupError):
            os.kill(int(pid), signal.SIGKILL)
    call("ip", "netns", "delete", space)
