"""What `-f`, `--set` and `--set-string` give is read as Helm reads it, and refused before anything starts."""

import re
import socket

import pytest

from blinkchamber import helm
from blinkchamber.chart.alert_webhook import is_localhost, webhook_host
from blinkchamber.chart.chart_values import defaults_by_dotted_key, with_chart_defaults
from blinkchamber.chart.value_options import from_options
from blinkchamber.cluster.release_values import values_for_release
from blinkchamber.lifecycle.platform_life import unreachable_webhook
from blinkchamber.local.environment import start_script_variables
from blinkchamber.local.layout import Layout, load_values
from blinkchamber.locations import CHART
from chaosblink.platforms import PlatformError


def refused(*sets):
    with pytest.raises(PlatformError) as caught:
        with_chart_defaults(from_options((), sets, ()))
    assert "\n" not in str(caught.value)
    return str(caught.value)


@pytest.mark.parametrize(
    ("expression", "meant"),
    [
        ("edge.replicaCount=3,zitadel.replicaCount=4", {"edge": {"replicaCount": 3}, "zitadel": {"replicaCount": 4}}),
        ("imagePullSecrets={a,b}", {"imagePullSecrets": ["a", "b"]}),
        (r"redis.env.X=a\,b", {"redis": {"env": {"X": "a,b"}}}),
        (r"redis.env.a\.b=007", {"redis": {"env": {"a.b": "007"}}}),
        ("edge.enabled=False", {"edge": {"enabled": False}}),
        ("redis.env=null", {"redis": {"env": None}}),
    ],
)
def test_set_is_read_as_helm_reads_it(expression, meant):
    assert from_options((), (expression,), ()) == meant


@pytest.mark.parametrize("url", ["localhost:8000", "http://[::1/", "http:///x", "ftp://a.test/"])
def test_an_invalid_alert_address_is_refused_without_showing_its_secrets(url):
    with pytest.raises(PlatformError, match="write it as http://HOST:PORT/") as caught:
        webhook_host(load_values((f"servers.alertmanager.env.ALERT_WEBHOOK={url}",)))
    assert url not in str(caught.value)


@pytest.mark.parametrize("host", ["localhost", "x.localhost", "127.0.0.1", "[::1]", "0.0.0.0", socket.gethostname()])
def test_local_alert_addresses_are_distinguished_from_remote_ones(host):
    values = load_values((f"servers.alertmanager.env.ALERT_WEBHOOK=http://me:secret@{host}:8000/x",))
    assert is_localhost(webhook_host(values))
    assert not is_localhost("198.18.0.254")
    assert not is_localhost("alerts.test")
    assert not is_localhost(webhook_host(load_values()))


@pytest.mark.parametrize(("host", "reached"), [("198.18.1.254", True), ("198.18.0.254", False), ("alerts.test", False)])
def test_up_warns_of_an_alert_address_outside_the_platforms_network(host, reached):
    values = load_values((f"servers.alertmanager.env.ALERT_WEBHOOK=http://{host}:8000/",))
    assert ("at 198.18.1.254" not in unreachable_webhook(Layout("x", values, "198.18.1", namespaces=True))) == reached
    assert not unreachable_webhook(Layout("x", values, "127.18.1", namespaces=False))


def test_later_files_win_over_earlier_ones_and_set_over_all(tmp_path):
    (tmp_path / "a.yaml").write_text("edge: {replicaCount: 3, serviceType: NodePort}\nimagePullSecrets: [a, b]\n")
    (tmp_path / "b.yaml").write_bytes("edge: {replicaCount: 4}\r\n".encode("utf-16"))
    files = (tmp_path / "a.yaml", tmp_path / "b.yaml")
    assert from_options(files, (), ())["edge"] == {"replicaCount": 4, "serviceType": "NodePort"}
    chosen = from_options(files, ("edge.replicaCount=5", "imagePullSecrets[1]=c"), ("redis.env.REDIS_MAXMEMORY=1",))
    assert chosen["edge"]["replicaCount"] == 5
    assert chosen["imagePullSecrets"] == ["a", "c"]
    assert chosen["redis"]["env"] == {"REDIS_MAXMEMORY": "1"}


@pytest.mark.parametrize(
    ("expression", "said"),
    [
        ("vault.env.VAULT_AUTOUNSEAL=false", "did you mean vault.env.VAULT_AUTO_UNSEAL?"),
        ("zitadel.replicas=3", "did you mean zitadel.replicaCount?"),
        ("vault.replicas=3", "did you mean vault.server.ha.replicas?"),
        ("edge.replicaCount=three", 'edge.replicaCount="three": it takes a whole number from 1 to 9'),
        ("edge.replicaCount=", "it takes a whole number"),
        ("edge.enabled=yes", "edge.enabled=\"yes\": 'yes' is not of type 'boolean'"),
        ("edge.env.EDGE_HEALTH_CHECKS=yes", "it takes true or false"),
        ("vault.server.ha.replicas=4", "it takes 1, 3, 5 or 7"),
        ("redis.master=null", "redis: 'master' is a required property"),
        ("edge.replicaCount", "write it as key=value"),
        ("postgresql-ha.postgresql.replicaCount=1", "every write would wait for a standby"),
        ("redis.replica.replicaCount=4", "3 masters cannot share them evenly"),
    ],
)
def test_an_invalid_value_is_refused_in_one_line(expression, said):
    assert said in refused(expression)


def test_an_unknown_key_is_refused_and_its_file_named(tmp_path):
    (tmp_path / "mine.yaml").write_text("edge: {replicas: 3}\n")
    with pytest.raises(PlatformError, match=r"mine\.yaml: there is no edge\.replicas, did you mean edge\.replicaCount"):
        from_options((tmp_path / "mine.yaml",), (), ())


def test_one_postgresql_server_may_acknowledge_alone():
    with_chart_defaults(
        from_options(
            (),
            ("postgresql-ha.postgresql.replicaCount=1,postgresql-ha.postgresql.env.PG_SYNCHRONOUS_COMMIT=local",),
            (),
        )
    )


@pytest.mark.parametrize("setting", ["True", "false", "1000000", "12", "0.5", "a b"])
@pytest.mark.usefixtures("has_helm")
def test_a_start_script_gets_the_same_text_on_both_targets(tmp_path, setting):
    sets = (f"redis.env.PROBE={setting}",)
    texts = helm.render(
        CHART, values_for_release("elsewhere", sets, None) | {"tls": {"caBundle": ""}}, name="x", namespace="x"
    )
    (rendered,) = set(re.findall(r"name: PROBE, value: (.*)}", texts["blinkchamber/templates/redis.yaml"]))
    layout = Layout("x", load_values(sets), "198.18.0", namespaces=True)
    local = start_script_variables(layout, tmp_path, layout.instances("redis")[0])["PROBE"]
    assert rendered == f'"{local}"'
    assert local == {"True": "true"}.get(setting, setting)


SCRIPTS = {
    "vault.env": "vault/rotate.sh vault/start.sh vault/setup.sh",
    "postgresql-ha.postgresql.env": "postgresql/*.sh",
    "postgresql-ha.pgpool.env": "pgpool/*.sh",
    "redis.env": "redis/start.sh",
    "redis.sentinel.env": "sentinel/start.sh",
    "edge.env": "edge/start.sh",
    "zitadel.env": "identity/start.sh ../../identity/zitadel_standin/settings.py",
    "eventrelay.env": "eventrelay/start.sh ../../eventrelay/eventrelay/settings.py",
}
GIVEN_BY_THE_PLATFORM = """
    INSTANCE ADDRESS PEERS BACKENDS RUN_AS PROGRAM SETS SECRETS TLS APP_SERVICE_ACCOUNT SETUP_AUTH SETUP_KEEP K8S_HOST
    DATABASE_PASSWORD_FILE REDIS_PASSWORD_FILE MASTERKEY_FILE LOGIN_CLIENT_TOKEN_FILE USER_PASSWORD_FILE
    VAULT_PRODUCT CLIENTS_FILE KUBERNETES_SERVICE_PORT IDENTITY_ACCOUNT
"""
OF_THE_SCRIPT_ITSELF = {"LEADER", "POSTGRES", "SESSION_PID"}
WITHOUT_EFFECT = {
    "zitadel.env": {"STOP_DELAY_S"},
    "postgresql-ha.pgpool.env": {"PGPOOL_STUCK_TIMEOUT", "PGPOOL_SEARCH_PRIMARY_TIMEOUT"},
}
"""Still accepted, because earlier releases read them."""


@pytest.mark.parametrize("place", SCRIPTS)
def test_the_schema_names_the_variables_that_the_start_scripts_read(place):
    """A variable may be set when a script has a default for it, or when the program's settings name it."""
    files = [file for pattern in SCRIPTS[place].split() for file in (CHART / "files").glob(pattern)]
    files += [(CHART / "files" / name).resolve() for name in SCRIPTS[place].split() if name.startswith("..")]
    text = "\n".join(file.read_text() for file in files)
    read = set(re.findall(r"\$\{([A-Z][A-Z0-9_]+):[-=?]", text))
    read |= set(re.findall(r'read\.\w+\("([A-Z_]+)"', text))
    known = {key.rpartition(".")[2] for key in defaults_by_dotted_key() if key.rpartition(".")[0] == place}
    read |= WITHOUT_EFFECT.get(place, set())
    assert known == read - set(GIVEN_BY_THE_PLATFORM.split()) - OF_THE_SCRIPT_ITSELF


def from_file(folder, text):
    (folder / "mine.yaml").write_text(text)
    return with_chart_defaults(from_options((folder / "mine.yaml",), (), ()))


@pytest.mark.parametrize("text", ["no", "off", "Yes", "y", "1.10", "010", "1e3", "12:30", "0x1F", "2024-01-02", "true"])
def test_a_variable_without_quotes_reaches_the_server_as_it_was_written(tmp_path, text):
    values = from_file(tmp_path, f"redis:\n  env:\n    MINE: {text} # why\nimages: {{edge: {{tag: {text}}}}}")
    assert values["redis"]["env"]["MINE"] == values["images"]["edge"]["tag"] == text


def test_a_switch_and_a_number_stay_what_they_are(tmp_path):
    text = """
mail: {enabled: no}
vault: {env: {VAULT_AUTO_UNSEAL: yes}}
servers: {backup: {env: {VAULT_AUTO_UNSEAL: on, SIZE: 1_000_000}}}
zitadel: {replicaCount: 010, env: {SEED_USERS: 050}}
"""
    values = from_file(tmp_path, text)
    assert values["mail"]["enabled"] is False
    assert values["vault"]["env"]["VAULT_AUTO_UNSEAL"] == "true"
    assert values["servers"]["backup"]["env"].items() >= {"VAULT_AUTO_UNSEAL": "true", "SIZE": "1000000"}.items()
    assert (values["zitadel"]["replicaCount"], values["zitadel"]["env"]["SEED_USERS"]) == (10, "50")
    assert (
        with_chart_defaults(from_options((), ("zitadel.env.SEED_USERS=050",), ()))["zitadel"]["env"]["SEED_USERS"]
        == "50"
    )


@pytest.mark.parametrize(
    ("text", "said"),
    [
        ("redis:\n  # env: {}\n", r"mine\.yaml, line 1: redis has no values"),
        ("mail: {}\nredis:\n  env:\n    # A: b\n", r"mine\.yaml, line 3: redis\.env has no values"),
        ("redis: {env: {REDIS_APPENDFSYNC: off}}", "REDIS_APPENDFSYNC=off: the server takes always, everysec, no"),
    ],
)
def test_a_file_that_cannot_work_is_refused(tmp_path, text, said):
    with pytest.raises(PlatformError, match=said):
        from_file(tmp_path, text)


@pytest.mark.parametrize("text", ["", "# nothing yet\n", "---\n"])
def test_an_empty_file_changes_nothing(tmp_path, text):
    assert from_file(tmp_path, text) == with_chart_defaults({})
