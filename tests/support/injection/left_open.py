"""Injects a fault without a guardian and leaves it open, with whichever release is first on Python's path."""

import json
import sys
from dataclasses import asdict, replace
from pathlib import Path

import chaosblink
from chaosblink.faults.effect import snapshot_victim
from chaosblink.injection import journal
from chaosblink.injection.agent.subjects import Pod
from chaosblink.injection.injection import inject_planned
from tests.support.injection.two_servers import TwoServers, node_of
from tests.support.user_commands import in_use, inject


def main(place: str, where: str, fault: str, arguments: str) -> None:
    if place == "file":
        with in_use(Path(where)) as target:
            inject(target, fault, "redis/master", **json.loads(arguments))
        return
    pair = TwoServers.of(Path(where))
    platform, victim = pair, snapshot_victim(pair, pair.victim)
    if place == "pod":
        platform = node_of(pair)
        pod = platform.register(Pod(name="pod", uid="uid", component="redis", namespace="shop", server="redis"))
        victim = replace(snapshot_victim(platform, pod), place=asdict(platform.subject(pod)))
    entry = journal.plan(platform, fault, json.loads(arguments), "", [victim], 120)
    inject_planned(platform, entry, lambda _: None)


if __name__ == "__main__":
    main(*sys.argv[1:])
    print(chaosblink.__file__)
