"""The Job of a command on the release, with its values and secrets."""

from __future__ import annotations

import secrets
import time

import yaml

from blinkchamber.cluster import chart_names, values
from blinkchamber.cluster.release_listing import namespaces
from blinkchamber.cluster.release_manifests import config_map, render
from chaosblink.platforms.kubernetes.api import Api
from chaosblink.platforms.kubernetes.job import Job, pod_variables
from chaosblink.platforms.kubernetes.manifests import Applier


class ReleaseJob(Job):
    """A Job with the release's image. A conformance run has its own account, which may run commands in pods."""

    def __init__(self, api: Api, arguments: list[str], options: str, folder: str = "", host: str = "") -> None:
        """`arguments` are those of `chaosblink`; `host` is the address of the driver of node faults."""
        name = f"chaosblink-{arguments[0]}-{time.strftime('%H%M%S')}-{secrets.token_hex(2)}"
        found = values.of_release(api)
        image = values.suite_image(found)
        pod = pod_variables(api, image, arguments, options, folder) | {"variables": {chart_names.HOST: host}}
        granted = []
        if arguments[0] == "conformance":
            pod["account"] = chart_names.CONFORMANCE_ACCOUNT
            granted = render("conformance", image=image, platform_namespaces=namespaces(api))
        Applier(api).apply([config_map(chart_names.VALUES, {"values.yaml": yaml.safe_dump(found)})])
        super().__init__(api, name, image, [*granted, *render("job", name=name, **pod)])
