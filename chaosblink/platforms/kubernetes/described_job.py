"""The Job of a run on a described platform, with the user's files that it needs."""

from __future__ import annotations

import json
import secrets
import sys
from pathlib import Path

from chaosblink import plugins
from chaosblink.environment import DESCRIPTION
from chaosblink.instances import PlatformError
from chaosblink.platforms.kubernetes import names
from chaosblink.platforms.kubernetes.api import APPS, Api
from chaosblink.platforms.kubernetes.job import Job, pod_variables
from chaosblink.platforms.kubernetes.manifests import render, secret
from chaosblink.platforms.platform_file import Parts

FILES = names.MOUNTED / "values"
LARGEST = 900_000
"""Bytes of all files together; a Secret holds 1 MiB."""


class DescribedJob(Job):
    """A Job that gets the platform file and the agents' image."""

    def __init__(
        self,
        api: Api,
        parts: Parts,
        arguments: list[str],
        options: str,
        folder: str,
        command: str = "run",
        files: dict[str, bytes] | None = None,
    ) -> None:
        """`files` appear in the pod's folder `FILES`, by their relative paths."""
        name, image = f"chaosblink-{command}-{secrets.token_hex(4)}", agents_image(api)
        files = {"platform": json.dumps(parts.given).encode(), **_stores(parts), **(files or {})}
        if sum(map(len, files.values())) > LARGEST:
            raise PlatformError(f"a run takes at most {LARGEST // 1000} kB of your files along: name smaller ones")
        words = [command, "--platform", str(FILES / "platform"), *arguments]
        items = [{"key": str(number), "path": path} for number, path in enumerate(files)]
        pod = pod_variables(api, image, words, options, folder)
        pod["variables"] = {DESCRIPTION: str(FILES / "platform")}
        pod["volumes"] = {
            "secrets": {"emptyDir": {}},
            "ca": {"emptyDir": {}},
            "values": {"secret": {"secretName": name, "items": items}},
            "tmp": {"emptyDir": {"medium": "Memory"}},
        }
        contents = secret(name, {str(number): content for number, content in enumerate(files.values())})
        super().__init__(api, name, image, [contents, *render("job", name=name, **pod)])


def agents_image(api: Api) -> str:
    """Return the image that `chaosblink allow` gave the agents."""
    agents = api.ask("get the agents", f"{APPS}/namespaces/{names.NAMESPACE}/daemonsets/chaosblink-agent")
    return str(agents["spec"]["template"]["spec"]["containers"][0]["image"])


def _stores(parts: Parts) -> dict[str, bytes]:
    """Return each store of another package that is a single module, with its entry point."""
    files, lines = {}, [f"[{plugins.PREFIX}stores]"]
    for point in (plugins.installed("stores")[kind] for kind in parts if kind not in plugins.installed("components")):
        source = Path(sys.modules[point.module].__file__ or "")
        if source.name == f"{point.module}.py":
            files[source.name] = source.read_bytes()
            lines.append(f"{point.name} = {point.value}")
    about = {"entry_points.txt": "\n".join(lines), "METADATA": "Name: brought\nVersion: 0\n"}
    return files | {f"brought-0.dist-info/{name}": text.encode() for name, text in about.items()}
