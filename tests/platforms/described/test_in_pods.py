"""What happens inside the user's pods: `after_start`, and passwords in files that Vault's agent injects."""

import subprocess
import time
from types import SimpleNamespace

import pytest
import yaml

from chaosblink.discovery import pods as inventory
from chaosblink.injection import after_start
from chaosblink.instances import PlatformError
from chaosblink.platforms.file import platform_file
from chaosblink.platforms.kubernetes import described, described_rights, file_objects, names, read_only
from chaosblink.platforms.kubernetes.api import api_for_context
from chaosblink.platforms.kubernetes.manifests import render
from chaosblink.report.overview import scope
from chaosblink.system.text_files import FileError
from chaosblink.waiting import until
from tests.support.described.shop import HERE, box
from tests.support.kubernetes import local_pods
from tests.support.kubernetes.fake_api import CONTEXT

AGENT = "vault.hashicorp.com/"
ENTRY = {"namespace": "shop", "selector": "app"}
ZITADEL = {"app.kubernetes.io/name": "zitadel", "app.kubernetes.io/component": "start"}


@pytest.fixture
def pods():
    subprocess.run(["true"], check=True)  # `make check` skips the test here; it cannot do so from another thread
    with local_pods.serving() as made:
        for name in ("a", "b"):
            made.pod(name, "127.0.0.1", {"app": ""}, box("redis", 6379))
        made.secret("unseal", {"keys": "first-of-the-keys\nsecond-of-the-keys"})
        yield made


def parts_of(folder, **content):
    (folder / "file.yaml").write_text(yaml.safe_dump(content))
    return platform_file.read(folder / "file.yaml")


def helped(pods, folder, command):
    entry = ENTRY | {"after_start": command, "keys": {"after_start_input": "unseal/keys"}}
    return described.DescribedTarget(pods.api, "mine", parts_of(folder, redis=entry), folder)


def test_only_a_restarted_server_is_helped_and_reads_its_secret(pods, tmp_path):
    target, timeline = helped(pods, tmp_path, f"tee -a {tmp_path}/{{name}}-{{address}}"), tmp_path / "timeline"
    with after_start.running_for_new_containers(target, timeline):
        pods.started("b", "second")
        until(timeline.exists, 20, "the suite helps")
    assert (tmp_path / "b-127.0.0.1:6379").read_text() == "first-of-the-keys\nsecond-of-the-keys\n"
    assert len(pods.commands) == 1
    assert "of-the-keys" not in f"{pods.commands} {timeline.read_text()}"


def test_a_rollback_helps_its_restarted_victims_once_and_hides_what_the_command_repeats(
    pods, tmp_path, monkeypatch, caplog
):
    monkeypatch.setattr(after_start, "until", lambda ended, _within, what, every: until(ended, 0, what, every))
    pods.started("b", "second", time.strftime("%Y-%m-%dT%H:%M:%S%z"))
    target = helped(pods, tmp_path, "sh -c 'cat >&2; exit 3'")
    fault = SimpleNamespace(victims=[SimpleNamespace(instance=name) for name in "ab"], wall="2021-01-01T00:00:00+0000")
    for _ in range(2):
        after_start.run_for_restarted_pods(target, fault)
    assert caplog.messages == ["after_start of b has failed: sh in b ended with 3: [left out] [left out]"]


def test_an_input_needs_a_command(tmp_path):
    with pytest.raises(FileError, match="add the command that reads it"):
        parts_of(tmp_path, redis=ENTRY | {"keys": {"after_start_input": "unseal/keys"}})


def test_a_password_is_read_from_a_file_in_the_pod(pods, tmp_path):
    entry = ENTRY | {"service": "db:5432", "username": "a", "dbname": "b", "keys": {"password": f"{tmp_path}/db"}}
    part = parts_of(tmp_path, postgresql=entry)["postgresql"]
    with pytest.raises(PlatformError, match=r"postgresql\.keys\.password: .*/db cannot be read \(cat in b ended"):
        file_objects.read_account(pods.api, part)
    (tmp_path / "db").write_text("injected\n")
    assert file_objects.read_account(pods.api, part) == {"username": "a", "dbname": "b", "password": "injected"}


@pytest.mark.parametrize("more", [{}, {"after_start": "true"}, {"keys": {"password": "/vault/secrets/a"}}])
def test_only_these_entries_get_and_need_the_right_to_start_commands(shop, tmp_path, more):
    parts = parts_of(tmp_path, redis=ENTRY | more)

    def guard(entered):
        objects = render("described", named={"shop": {}}, also=[], nodes=[], entered=entered)
        role = f"{described_rights.RBAC}/namespaces/shop/roles/{described_rights.ROLE}"
        shop.api.objects[role] = next(each for each in objects if each["kind"] == "Role")
        described_rights.require_allowed(api_for_context(CONTEXT), parts, "")
        return "pods/exec" in str(objects)

    shop.api.objects[HERE] = {"metadata": {"labels": {names.CHAOS_LABEL: names.ALLOWED}}}
    assert guard(described_rights._namespaces_with_exec(parts)) == bool(more)
    if more:
        with pytest.raises(PlatformError, match="does not allow chaos for this file"):
            guard([])


@pytest.mark.parametrize(
    ("variables", "annotations", "source"),
    [
        ({"REDIS_PASSWORD_FILE": "/vault/secrets/db"}, {"agent-inject-template-db": "."}, "/vault/secrets/db"),
        ({}, {"agent-inject-template-REDIS_PASSWORD": ".", "secret-volume-path": "/run"}, "/run/REDIS_PASSWORD"),
        (
            {"REDIS_PASSWORD_FILE": "/own/word"},
            {"agent-inject-template-db": ".", "agent-inject-file-db": "word", "secret-volume-path-db": "/own"},
            "/own/word",
        ),
        ({}, {"agent-inject-template-other": "."}, "auth"),
        ({}, {"agent-inject-secret-REDIS_PASSWORD": "without/template"}, "auth"),
    ],
)
def test_describe_prefers_an_injected_password(shop, variables, annotations, source):
    shop.pod("a", "Pod a", {"app": "a"}, box("redis", 6379, env={"REDIS_PASSWORD": ("cache", "auth")} | variables))
    shop.pods[0]["metadata"]["annotations"] = {AGENT + key: value for key, value in annotations.items()}
    assert shop.describe()["redis"]["keys"] == {"password": source}
    assert platform_file.read(shop.file)["redis"].secrets == (["cache"] if source == "auth" else [])


def test_describe_says_why_pods_are_pending(shop):
    shop.three("cache", {"app": "cache"}, box("redis", 6379))
    unscheduled = {"type": "PodScheduled", "status": "False", "message": "0/3 nodes\nare available"}
    shop.pods[1]["status"] = {"phase": "Pending", "conditions": [unscheduled]}
    shop.pods[2]["status"] = {"phase": "Pending"}
    shop.api.objects[f"{HERE}/events"] = {"items": [{"message": 'secret "tls" not found'}]}
    assert [
        line for line in inventory.propose_platform_file(api_for_context(CONTEXT)).splitlines() if "Pending" in line
    ] == [
        "# cache-1 is Pending: not on a node: 0/3 nodes are available",
        '# cache-2 is Pending: secret "tls" not found',
    ]


def test_conformance_names_every_missing_secret(pods, tmp_path):
    redis = ENTRY | {"secret": "one", "keys": {"ca.crt": "two/ca.crt"}}
    parts = parts_of(tmp_path, redis=redis, sentinel=ENTRY | {"secret": "three"})
    with pytest.raises(PlatformError, match=r"(?s)shop/one .* no Secret two.*shop/three "):
        read_only._Forwarded(pods.api, parts, tmp_path)


def test_allow_and_describe_ask_for_the_same_keys_of_zitadel(shop):
    shop.pod("id", "Deployment id", ZITADEL, box("zitadel", 8080))
    shop.service("id", ZITADEL, {8080: 8080})
    shop.describe()
    keys = "username, password, client_id, login_client_token, login_client_id, redirect_uri"
    assert f"a Secret with {keys}:" in shop.comment("secret")
    with pytest.raises(PlatformError, match=f"with {keys}$"):
        shop.used("identity")


def test_the_report_says_that_the_suite_has_unsealed_the_servers():
    values = {"vault": {"after_start": "vault write sys/unseal key=-"}, "redis": ENTRY, "locustfile": "load.py"}
    assert list(scope._servers_helped_to_return(SimpleNamespace(facts_with_shards=[{"values": values}]))) == [
        "The suite unsealed each restarted server of Vault with `after_start`, so none had to return alone."
    ]
