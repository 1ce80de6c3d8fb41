"""A server that is a container of Docker or Podman."""

from __future__ import annotations

import datetime
from collections.abc import Iterator

from chaosblink.instances import Lifetime, PlatformError
from chaosblink.platforms.hosts import engine
from chaosblink.platforms.hosts.server import HostedServer, Location, resolved
from chaosblink.platforms.hosts.shell import Host, assigned, script
from chaosblink.platforms.place_keys import CONTAINERS

ADDRESSES = ("IPAddress", "GlobalIPv6Address")


class Container(HostedServer):
    """Its entry has `engine` and `ssh` as `engine.find` returns them."""

    @property
    def host(self) -> Host:
        return Host(self.entry["ssh"], self.entry.get("ssh_config", ""), self.entry.get("sudo", False))

    def functions(self) -> str:
        return assigned(engine=self.entry["engine"], container=self.name) + script("timer") + script("container")

    def inspected(self) -> engine.Inspected:
        """Return what the engine tells about it now."""
        [found] = engine.inspect(self.shell, self.entry["engine"], [self.name])
        if found["Name"].lstrip("/") != self.name:  # an engine also takes the beginning of an id
            raise PlatformError(f"{self.name} is the id of {found['Name'].lstrip('/')}: write the container's name")
        return found

    def locate(self) -> Location:
        """Prefer the file's address, then a published port, then the container's own address."""
        found, port = self.inspected(), self.entry["port"]
        own = engine.of_networks(found, *ADDRESSES)
        known_as = (self.name, found["Config"]["Hostname"], *own, *engine.of_networks(found, "Aliases"))
        if written := self.written_address(CONTAINERS):
            return Location(*written, known_as)
        if found["HostConfig"]["NetworkMode"] == "host":
            return Location(resolved(self.host.hostname()), port, known_as)
        if outer := engine.published(found, port):
            return Location(self._from_here(outer[0]), outer[1], known_as)
        if not _is_up(found):
            return Location("", port, known_as)
        if self.host.destination or not own or self._is_rootless():
            remedy = f"publish it, or write {{{self.name}: ADDRESS:PORT}} in `containers`"
            raise PlatformError(f"this machine cannot reach port {port} of {self.name}: {remedy}")
        return Location(own[0], port, known_as)

    def lifetime(self) -> Lifetime | None:
        found = self.inspected()
        if not _is_up(found):
            return None
        started = datetime.datetime.fromisoformat(found["State"]["StartedAt"]).timestamp()
        return Lifetime(found["State"]["Pid"], started, found["Id"])

    def described(self) -> str:
        return f"the {self.entry['engine']} container {self.name} on {self.host}"

    def cannot(self, fault: str) -> str:
        found = self.inspected()
        if fault in ("kill", "stop"):
            if found["HostConfig"].get("AutoRemove"):
                return f"{fault} would remove {self.name} for good: start it without --rm"
            if "com.docker.swarm.task.id" in (found["Config"].get("Labels") or {}):
                return f"{fault} would make Swarm replace {self.name}"
        if fault == "pause" and self._is_rootless() and self._told("{{.Host.CgroupsVersion}}") == "v1":
            return "rootless Podman freezes containers only with cgroup v2"
        mode = found["HostConfig"]["NetworkMode"]
        if fault == "isolate" and mode.partition(":")[0] in ("host", "container", "ns"):
            return f"isolate would also cut off others, because {self.name} has no network of its own"
        return ""

    def network(self) -> dict[str, str]:
        for way in self._ways():
            if tool := self.firewall_tool(**way):
                return way | {"tool": tool}
        if image := self.entry.get("tools_image"):
            raise PlatformError(f"isolate needs sh and nft or iptables in {image}, and that image on {self.host}")
        raise PlatformError(
            f"isolate found no nft or iptables for {self.name}: name an image with one in `tools_image`"
        )

    def gateways(self) -> list[str]:
        """A published port's connections come from the network's gateway, or without root from the container itself."""
        return engine.of_networks(self.inspected(), "Gateway", "IPv6Gateway", *ADDRESSES)

    def _ways(self) -> Iterator[dict[str, str]]:
        """Yield the ways into the container's network (scripts/container.sh), the simplest first."""
        if image := self.entry.get("tools_image"):
            yield {"way": "image", "image": image}
            return
        yield {"way": "unshare" if self._is_rootless() else "nsenter"}
        image = self.inspected()["Image"]
        yield from ({"way": way, "image": image} for way in ("image", "host"))

    def _from_here(self, address: str) -> str:
        if self.host.destination and (address.startswith("127.") or address == "::1"):
            remedy = f"forward the port, and write {{{self.name}: ADDRESS:PORT}} in `containers`"
            raise PlatformError(f"{self.name} publishes its port only inside {self.host}: {remedy}")
        return address or resolved(self.host.hostname())

    def _is_rootless(self) -> bool:
        return self.entry["engine"] == "podman" and self.shell.run("id -u") != "0" and self._told(ROOTLESS) == "true"

    def _told(self, template: str) -> str:
        return self.shell.run(f'{assigned(template=template)}podman info --format "$template" 2>/dev/null')


ROOTLESS = "{{.Host.Security.Rootless}}"


def _is_up(container: engine.Inspected) -> bool:
    return container["State"]["Status"] in ("running", "paused")
