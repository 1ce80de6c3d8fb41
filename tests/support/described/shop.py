"""Objects in the namespace `shop` of a fake API, for models of what charts and operators create."""

from __future__ import annotations

import base64
from pathlib import Path

import yaml
from click.testing import CliRunner

from chaosblink.cli import main
from chaosblink.platforms.file import platform_file
from chaosblink.platforms.file.label_selectors import selects
from chaosblink.platforms.kubernetes import file_objects
from chaosblink.platforms.kubernetes.api import api_for_context
from tests.support.kubernetes.fake_api import CONTEXT

HERE = "/api/v1/namespaces/shop"
SLICES = "/apis/discovery.k8s.io/v1/namespaces/shop/endpointslices"
VALUE = "value-of-"


def box(name, *ports, env=(), mounts=(), **more):
    """Return a container. A port is a number or `name:number`; a variable is text or (Secret, key)."""
    declared = [str(port).rpartition(":") for port in ports]
    variables = [
        {"name": key, "value": value}
        if isinstance(value, str)
        else {"name": key, "valueFrom": {"secretKeyRef": {"name": value[0], "key": value[1]}}}
        for key, value in dict(env).items()
    ]
    listed = [{"containerPort": int(number)} | ({"name": label} if label else {}) for label, _, number in declared]
    return {"name": name, "ports": listed, "env": variables, "volumeMounts": list(mounts), **more}


class Shop:
    def __init__(self, api, folder: Path):
        self.api, self.file = api, folder / "shop.yaml"
        self.pods, self.services, self.slices, self.secrets = [], [], [], []
        lists = {"/api/v1/services": self.services, SLICES: self.slices, f"{HERE}/secrets": self.secrets}
        api.objects |= {path: {"items": items} for path, items in lists.items()}
        api.objects |= dict.fromkeys(("/api/v1/pods", f"{HERE}/pods"), self._selected)

    def _selected(self, query):
        selector = query.get("labelSelector", [""])[0]
        return {"items": [pod for pod in self.pods if selects(selector, pod["metadata"]["labels"])]}

    def pod(self, name, owner, labels, *boxes, volumes=(), address="", node="worker"):
        address = address or f"127.1.0.{len(self.pods) + 1}"
        metadata = {"namespace": "shop", "name": name, "labels": labels}
        metadata["ownerReferences"] = [dict(zip(("kind", "name"), owner.split(), strict=True))]
        spec = {"nodeName": node, "containers": list(boxes), "volumes": list(volumes)}
        status = {"phase": "Running", "podIP": address, "conditions": [{"type": "Ready", "status": "True"}]}
        self.pods.append({"metadata": metadata, "spec": spec, "status": status})
        return address

    def three(self, name, labels, *boxes, each=({}, {}, {}), volumes=()):
        """Add a StatefulSet's pods, `each` with labels of its own, and return their addresses."""
        own = [{"statefulset.kubernetes.io/pod-name": f"{name}-{n}", "controller-revision-hash": "7"} for n in range(3)]
        return [
            self.pod(f"{name}-{n}", f"StatefulSet {name}", labels | own[n] | each[n], *boxes, volumes=volumes)
            for n in range(3)
        ]

    def service(self, name, selector, ports, address="127.2.0.1", labels=(), endpoint=""):
        """Add a Service; `ports` maps each port to its target."""
        spec = {"clusterIP": address, "ports": [{"port": port, "targetPort": to} for port, to in ports.items()]}
        made = {"metadata": {"namespace": "shop", "name": name, "labels": dict(labels)}, "spec": spec}
        spec |= {"selector": selector} if selector else {}
        self.services.append(made)
        self.api.objects[f"{HERE}/services/{name}"] = made
        if endpoint:
            metadata = {"labels": {"kubernetes.io/service-name": name}}
            self.slices.append({"metadata": metadata, "endpoints": [{"addresses": [endpoint]}]})

    def secret(self, name, *keys, **values):
        values = {key: VALUE + key for key in keys} | values
        data = {key: base64.b64encode(value.encode()).decode() for key, value in values.items()}
        self.secrets.append({"metadata": {"name": name}, "data": data})
        self.api.objects[f"{HERE}/secrets/{name}"] = self.secrets[-1]

    def describe(self):
        """Write the file and return its entries without their namespace."""
        result = CliRunner().invoke(main, ["describe", "--context", CONTEXT], catch_exceptions=False)
        assert result.exit_code == 0, result.output
        assert VALUE not in result.output
        assert {method for method, _ in self.api.asked} == {"GET"}
        self.file.write_text(result.stdout)
        entries = yaml.safe_load(result.stdout) or {}
        assert all(entry.pop("namespace") == "shop" for entry in entries.values())
        return entries

    def comment(self, key):
        [line] = [line for line in self.file.read_text().splitlines() if line.startswith(f"  {key}:")]
        return line.partition("  # ")[2]

    def used(self, kind):
        """Check the file as `allow` does, and return an entry's containers by pod, and its account."""
        api, parts = api_for_context(CONTEXT), platform_file.read(self.file)
        file_objects.check_objects_exist(api, parts)
        boxes = {
            member.instance.name: member.container_name for member in file_objects.selected_members(api, parts[kind])
        }
        held = file_objects.read_account(api, parts[kind])
        return boxes, {name: value.removeprefix(VALUE) for name, value in held.items()}
