"""Secrets are learnt where they enter, and removed where text leaves."""

import json

import pytest

from chaosblink.experiments import plan
from chaosblink.history import Event, append_records
from chaosblink.platforms.file import urls
from chaosblink.platforms.file.platform_file import Parts
from chaosblink.runs import evidence
from chaosblink.system import redaction, text_files

SECRET = "Example20Word"


@pytest.mark.parametrize(
    "command",
    [
        "redis-server --requirepass X --port 1",
        "sh -c 'PGPASSWORD=X psql'",
        "sh -c 'tool --password=X'",
        "psql 'host=db password=X'",
        "curl http://me:X@shop/a",
        "curl 'http://shop/a?token=X&b=1'",
        "curl -H 'Authorization: Bearer X' http://shop",
        'curl -H "X-Api-Key: X" http://shop',
        "curl -u me:X http://shop",
        'curl -d \'{"password": "X"}\' http://shop',
        "etcdctl --user root:X move-leader",
        "mysqladmin -u root -pX shutdown",
        "sshpass -p X ssh db",
        "docker login -u me -p X",
        "redis-cli AUTH X",
        "bao operator unseal -address=http://a X",
        "vault login -no-print X",
    ],
)
def test_a_secret_in_a_command_is_also_removed_where_it_stands_alone(command):
    command = command.replace("X-", "x-").replace("X", SECRET)
    assert SECRET not in redaction.redacted(command)
    redaction.learn_secrets_in_text(command)
    assert redaction.without_known_secrets(f"refused: {SECRET}.") == "refused: [left out]."


def test_a_password_in_a_url_may_have_a_slash():
    assert redaction.redacted("ping redis://:ab/cd+ef@db:6379/0") == "ping redis://[left out]@db:6379/0"
    for plain in ("http://shop:8080/users/a@b.test", "http://[::1]:80/a@b", "http://shop/a:b@c"):
        assert redaction.redacted(plain) == plain


@pytest.mark.parametrize("secret", ["redis-1", "round-01", "redis-master-kill"])
def test_a_secret_that_is_one_of_our_own_names_does_not_damage_a_recording(secret, tmp_path):
    redaction.remember_secret(secret)
    Parts({"redis": {"processes": {"a": "127.0.0.1:6379"}}})
    fields = dict.fromkeys(plan.PlannedRound.__dataclass_fields__, 1) | {"folder": "redis-master-kill/round-01"}
    plan.write([plan.PlannedRound(**fields)], 1, tmp_path)
    line = '{"path": "redis-1/persistent", "folder": "redis-master-kill/round-01"}'
    assert redaction.without_known_secrets(line) == line


@pytest.mark.parametrize("kind", ["env", "file"])
def test_a_secret_in_place_of_its_source_is_not_repeated(kind, tmp_path):
    with pytest.raises(ValueError, match=r"\[left out]") as refused:
        urls.read_source(f"{kind}:{SECRET}", str(tmp_path))
    assert SECRET not in str(refused.value)


def test_the_rest_of_a_command_stays_readable():
    shown = redaction.redacted("curl -H 'Authorization: Bearer abc' http://shop/failover")
    assert shown == redaction.redacted(shown) == "curl -H 'Authorization: [left out]' http://shop/failover"


def test_a_weak_password_is_removed_only_in_its_form():
    redaction.learn_secrets_in_text("redis-server --requirepass redis; git clone ssh://deploy@host; a basic cache")
    said = "redis is a basic cache; deploy it with --requirepass redis;"
    assert redaction.without_known_secrets(said) == "redis is a basic cache; deploy it with --requirepass [left out]"


def test_a_password_within_a_servers_name_leaves_the_name_whole():
    redaction.remember_secret("cluster1")
    redaction.protect_names(["cluster1-a"])
    assert redaction.without_known_secrets("cluster1-a") == "cluster1-a"


def test_the_place_of_a_secret_is_no_secret():
    values = {"redis": {"secret": "cache-1", "keys": {"password": "key-1"}, "account": {"password": "env:PW1"}}}
    redaction.learn_secrets_in_values(values)
    redaction.learn_from_caller(["allow", "--pull-secret", "cache-1"])
    assert redaction.redacted_values(values) == values


def test_files_get_no_secret_and_stay_valid(tmp_path):
    redaction.remember_secret(secret := 'Ex"am\\ple<20')
    text_files.write_text(tmp_path / "a.json", json.dumps({"text": secret}))
    append_records(tmp_path / "b.jsonl", [Event(1, "mark", {"text": secret})])
    (tmp_path / "c.json").write_text(json.dumps({"text": secret}))
    evidence.remove_secrets([tmp_path / "c.json"])
    a, b, c = (json.loads(file.read_text()) for file in sorted(tmp_path.iterdir()))
    assert a == b["data"] == c == {"text": "[left out]"}
