"""A chart's load follows what is deployed, and the machine."""

import json

import pytest

from blinkchamber.own_chart import load
from chaosblink.conformance.charts import documents
from chaosblink.conformance.charts.release import Release
from chaosblink.experiments.options import Options


def deployment(component, image, replicas, limit):
    container = {"name": "a", "image": image, "args": ["start"], "resources": {"limits": {"cpu": limit}}}
    pod = {"metadata": {"labels": {"app.kubernetes.io/component": component}}, "spec": {"containers": [container]}}
    spec = {"replicas": replicas, "template": pod}
    return json.dumps({"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": component}, "spec": spec})


def chosen(cores, image="zitadel:v4", replicas=2, limit=None, cost="10", login=None, more=None, **options):
    """`login` is the CPU limit of Login v2."""
    texts = [deployment("start", image, replicas, limit), deployment("login", "page:1", 2, login)]
    release = Release(documents.parse("\n---\n".join(texts), "the test").objects)
    identity = {"bcrypt_cost": cost} | ({"login_service": "login:3000"} if login else {})
    return load.choose(release, {"identity": identity} | (more or {}), Options(**options), cores)


@pytest.mark.parametrize(
    ("cores", "deployed", "per_second", "reason"),
    [
        (2, {"image": "zitadel-stand-in:1", "cost": "4"}, 0, ""),
        (2, {}, 10, "1.2 of this machine's 2 cores"),
        (2, {"replicas": 3, "limit": 2}, 4, "1.6 of"),
        (2, {"login": 4}, 4, "3.0 of"),
        (4, {"replicas": 3, "limit": 2}, 0, ""),
        (4, {"cost": "14"}, 4, "6.8 of"),
        (32, {"limit": "500m"}, 4, "limit of Deployment start leaves 0.5 cores"),
        (32, {"limit": "500m", "replicas": 3}, 10, "leaves 1 cores"),
        (32, {"login": "200m"}, 4, "limit of Deployment login"),
    ],
)
def test_the_load_fits_and_the_note_says_why(cores, deployed, per_second, reason):
    found = chosen(cores, **deployed)
    assert found.applied_to(Options()).load == (str(per_second) if per_second else None)
    assert [reason in note for note in found.notes] == ([True] if reason else [])
    assert ("logins" in found.rates) == (per_second == 4)


@pytest.mark.parametrize("given", [{"load": "50"}, {"baseline_rates": "{}"}, {"more": {"rates": {"users": "2"}}}])
def test_the_users_load_wins(given):
    found = chosen(2, replicas=3, **given)
    assert (found.per_second, found.notes) == (0, ())


def test_the_users_paths_take_nothing_from_the_logins():
    assert chosen(2, more={"paths": {"cart": {}}}).per_second == 20
