"""`describe` writes a file that `allow` takes, for models of what each chart and operator creates."""

import pytest

from chaosblink.components.installers import COMPONENT_LABEL, INSTANCE_LABEL, NAME_LABEL
from chaosblink.products.identity.entry import ZITADEL_ACCOUNT_KEYS
from chaosblink.products.postgresql.description import CRUNCHY_LABEL_PREFIX
from tests.support.described.shop import HERE, SLICES, box

SQL, HEADLESS = {5432: 5432}, "None"


def helm(chart, part=""):
    return {NAME_LABEL: chart, INSTANCE_LABEL: "a"} | ({COMPONENT_LABEL: part} if part else {})


def selector(labels):
    return ",".join(f"{key}={value}" for key, value in sorted(labels.items()))


def servers(name, container):
    return {f"{name}-{number}": container for number in range(3)}


@pytest.mark.parametrize("in_a_file", [False, True])
def test_bitnami_postgresql_ha_is_reached_through_pgpool(shop, in_a_file):
    data, pool = helm("postgresql-ha", part="postgresql"), helm("postgresql-ha", part="pgpool")
    env = {"POSTGRES_USER": "clerk", "POSTGRES_DB": "orders"}
    env |= {"POSTGRES_PASSWORD_FILE": "/secrets/password"} if in_a_file else {"POSTGRES_PASSWORD": ("pg", "password")}
    mount = {"name": "creds", "mountPath": "/secrets/password", "subPath": "password"}
    server = box("postgresql", "postgresql:5432", env=env, mounts=[mount])
    shop.three("pg", data | {"role": "data"}, server, volumes=[{"name": "creds", "secret": {"secretName": "pg"}}])
    shop.pod("witness-0", "StatefulSet a-witness", data | {"role": "witness"}, box("postgresql", 5432))
    shop.pod("pgpool-x", "ReplicaSet pgpool", pool, box("pgpool", "postgresql:5432"))
    shop.service("a-pgpool", pool, {5432: "postgresql"})
    shop.service("a-postgresql", data | {"role": "data"}, {5432: "postgresql"})
    shop.secret("pg", "password", "repmgr-password")
    found = shop.describe()
    assert (found["postgresql"]["service"], found["pooler"]["port"]) == ("a-pgpool:5432", 5432)
    assert shop.used("pooler")[0] == {"pgpool-x": "pgpool"}
    boxes, account = shop.used("postgresql")
    assert boxes == servers("pg", "postgresql")
    assert account.items() >= {"username": "clerk", "password": "password", "dbname": "orders"}.items()


def cloudnative_pg(shop):
    own = {"cnpg.io/cluster": "orders"}
    for number, role in enumerate(("replica", "primary", "replica")):
        labels = own | {"cnpg.io/podRole": "instance", "cnpg.io/instanceRole": role}
        shop.pod(f"orders-{number}", "Cluster orders", labels, box("postgres", "postgresql:5432", 9187))
    shop.service("orders-r", own | {"cnpg.io/podRole": "instance"}, SQL)
    shop.service("orders-ro", own | {"cnpg.io/instanceRole": "replica"}, SQL)
    shop.service("orders-rw", own | {"cnpg.io/instanceRole": "primary"}, SQL)
    shop.secret("orders-app", "username", "user", "password", "dbname")


def pooler(shop, name, cluster):
    labels = {"cnpg.io/cluster": cluster, "cnpg.io/podRole": "pooler", "cnpg.io/poolerName": name}
    shop.pod(f"{name}-x", f"ReplicaSet {name}", labels, box("pgbouncer", "pgbouncer:5432"))
    shop.service(name, {"cnpg.io/poolerName": name}, {5432: "pgbouncer"})


def test_cloudnative_pg_is_reached_through_its_own_pooler_for_writes(shop):
    cloudnative_pg(shop)
    pooler(shop, "a-pooler-ro", "orders")
    pooler(shop, "another-pooler-rw", "another")
    assert shop.describe()["postgresql"]["service"] == "orders-rw:5432"
    assert not shop.comment("service")
    pooler(shop, "pooler-rw", "orders")
    assert shop.describe()["postgresql"]["service"] == "pooler-rw:5432"
    assert "orders-rw:5432" in shop.comment("service")
    assert "# pooler:\n#   namespace: shop\n#   selector: cnpg.io/poolerName=pooler-rw\n" in shop.file.read_text()
    assert shop.used("postgresql")[0] == servers("orders", "postgres")


def test_a_secret_that_cannot_be_listed_is_a_guess(shop):
    cloudnative_pg(shop)
    shop.api.refused.add(f"{HERE}/secrets")
    assert shop.describe()["postgresql"]["secret"] == "orders-app"
    assert "a guess" in shop.comment("secret")


@pytest.mark.parametrize("endpoints", [True, False])
def test_zalandos_service_for_writes_has_no_selector(shop, endpoints):
    own = {"application": "spilo", "cluster-name": "orders"}
    roles = [{"spilo-role": role} for role in ("replica", "master", "replica")]
    at = shop.three("orders", own | {"team": "shop"}, box("postgres", 8008, 5432, 8080), each=roles)
    shop.service("orders", None, SQL, labels=own | roles[1], endpoint=at[1])
    shop.service("orders-repl", own | roles[0], SQL, labels=own | roles[0])
    for user in ("postgres", "standby", "clerk"):
        shop.secret(f"{user}.orders.credentials.postgresql.acid.zalan.do", "password", username=user)
    shop.api.refused |= set() if endpoints else {SLICES}
    assert shop.describe()["postgresql"]["service"] == "orders:5432"
    assert ("a guess" in shop.comment("service")) != endpoints
    account = {"username": "postgres", "password": "password", "dbname": "postgres"}
    assert shop.used("postgresql") == (servers("orders", "postgres"), account)
    assert shop.comment("dbname") == "a guess"


@pytest.mark.parametrize("user", ["clerk", "postgres"])
def test_patronis_superuser_is_proposed_only_without_an_applications_secret(shop, user):
    own = {"application": "patroni", "cluster-name": "orders"}
    pool = own | {"application": "pgbouncer"}
    env = {"PATRONI_SUPERUSER_USERNAME": "postgres", "PATRONI_SUPERUSER_PASSWORD": ("orders", "superuser-password")}
    at = shop.three("orders", own, box("patroni", 8008, 5432, env=env))
    shop.pod("pooler-x", "ReplicaSet pooler", pool, box("pgbouncer", 6432))
    shop.service("orders", None, SQL, labels=own, endpoint=at[1])
    shop.service("orders-pooler", pool, {5432: 6432})
    shop.secret("orders", "superuser-password")
    if user == "clerk":
        shop.secret("orders-app", "password", "dbname", username=user)
    assert shop.describe()["postgresql"]["service"] == "orders-pooler:5432"
    boxes, account = shop.used("postgresql")
    assert (boxes, account["username"]) == (servers("orders", "patroni"), user)


def test_crunchys_statefulsets_are_one_entry(shop):
    own, at = {f"{CRUNCHY_LABEL_PREFIX}cluster": "orders"}, []
    for tag, role in (("a", "replica"), ("b", "master")):
        labels = own | {
            f"{CRUNCHY_LABEL_PREFIX}data": "postgres",
            f"{CRUNCHY_LABEL_PREFIX}instance": tag,
            f"{CRUNCHY_LABEL_PREFIX}role": role,
        }
        at.append(shop.pod(f"{tag}-0", f"StatefulSet {tag}", labels, box("database", "postgres:5432"), box("copy")))
    shop.pod("repo-0", "StatefulSet repo", own | {f"{CRUNCHY_LABEL_PREFIX}data": "pgbackrest"}, box("pgbackrest"))
    shop.service("orders-ha", None, {5432: "postgres"}, labels=own, endpoint=at[1])
    shop.service("orders-primary", None, {5432: "postgres"}, HEADLESS, own, endpoint="127.2.0.1")
    shop.service("orders-replicas", own | {f"{CRUNCHY_LABEL_PREFIX}role": "replica"}, {5432: "postgres"})
    shop.secret("orders-pguser-admin", "user", "password")
    shop.secret("orders-pguser-clerk", "user", "password", "dbname")
    entry = shop.describe()["postgresql"]
    assert (entry["service"], entry["secret"]) == ("orders-ha:5432", "orders-pguser-clerk")
    boxes, account = shop.used("postgresql")
    assert (boxes, account["username"]) == ({"a-0": "database", "b-0": "database"}, "user")


@pytest.mark.parametrize(("chart", "master"), [("redis", "mymaster"), ("valkey", "myprimary")])
def test_bitnamis_redis_and_valkey_use_their_password_and_certificate(shop, chart, master):
    labels, start = helm(chart, part="node"), chart.upper()
    env = {f"{start}_PASSWORD_FILE": f"/secrets/{chart}-password"}
    tls = {f"{start}_TLS_{name}_FILE": f"/certs/{key}" for name, key in (("CA", "ca"), ("CERT", "crt"), ("KEY", "key"))}
    mounts = [{"name": name, "mountPath": f"/{name}/"} for name in ("secrets", "certs")]
    item = {"key": f"{chart}-password", "path": f"{chart}-password"}
    volumes = [
        {"name": "secrets", "secret": {"secretName": "cache", "items": [item]}},
        {"name": "certs", "secret": {"secretName": "cache-crt"}},
    ]
    boxes = box(chart, 6379, env=env | tls, mounts=mounts), box("sentinel", 26379, env=env, mounts=mounts)
    shop.three("node", labels, *boxes, box("metrics", 9121), volumes=volumes)
    shop.secret("cache", f"{chart}-password")
    shop.secret("cache-crt", "ca", "crt", "key")
    assert shop.describe()["sentinel"]["master"] == master
    found, account = shop.used("redis")
    assert found == servers("node", chart)
    assert [account[key] for key in ("password", "ca.crt", "tls.crt", "tls.key")] == [item["key"], "ca", "crt", "key"]
    assert shop.used("sentinel")[1]["password"] == item["key"]


def test_the_sentinels_of_redis_ha_need_no_password(shop):
    own, env = {"release": "a", "app": "redis-ha"}, {"AUTH": ("a-redis-ha", "auth")}
    boxes = box("redis", "redis:6379", env=env), box("sentinel", "sentinel:26379", env=env), box("split-brain-fix")
    shop.three("server", own | {"a-redis-ha": "replica"}, *boxes)
    shop.pod("haproxy-x", "ReplicaSet haproxy", own | {"app": "redis-ha-haproxy"}, box("haproxy", "redis:6379"))
    shop.service("announce-0", own | {"statefulset.kubernetes.io/pod-name": "server-0"}, {6379: "redis"})
    shop.secret("a-redis-ha", "auth")
    assert shop.describe() == {
        "redis": {"selector": selector(own), "secret": "a-redis-ha", "keys": {"password": "auth"}},
        "sentinel": {"selector": selector(own), "master": "mymaster"},
    }
    assert shop.used("redis")[1]["password"] == "auth"


def test_the_ot_operators_containers_declare_no_port(shop):
    data = {"app": "cache", "redis_setup_type": "replication", "role": "replication"}
    roles = [{"redis-role": role} for role in ("master", "slave", "slave")]
    server = box("cache", env={"REDIS_PASSWORD": ("redis-secret", "password")})
    shop.three("cache", data, server, box("redis-exporter", 9121), each=roles)
    watchers = {"app": "cache-sentinel", "redis_setup_type": "sentinel", "role": "sentinel"}
    env = {"MASTER_GROUP_NAME": "myMaster", "MASTER_PASSWORD": ("redis-secret", "password")}
    shop.three("cache-sentinel", watchers, box("cache-sentinel", env=env))
    shop.secret("redis-secret", "password")
    assert shop.describe()["sentinel"] == {
        "selector": "app=cache-sentinel,redis_setup_type=sentinel",
        "master": "myMaster",
    }
    assert shop.used("redis") == (servers("cache", "cache"), {"password": "password"})


@pytest.mark.parametrize(("chart", "prefix"), [("vault", "VAULT"), ("openbao", "BAO")])
def test_vault_and_openbao_are_reached_through_the_active_service(shop, chart, prefix):
    own = helm(chart) | {"component": "server"}
    env = {f"{prefix}_ADDR": "https://127.0.0.1:8200", f"{prefix}_CACERT": "/tls/ca.pem"}
    server = box(chart, 8200, 8201, 8202, env=env, mounts=[{"name": "tls", "mountPath": "/tls"}])
    roles = [{f"{chart}-active": active} for active in ("false", "true", "false")]
    shop.three(chart, own, server, each=roles, volumes=[{"name": "tls", "secret": {"secretName": "tls"}}])
    for name, chosen in (("", {}), ("-active", roles[1]), ("-standby", roles[0]), ("-ui", {})):
        shop.service(f"{chart}{name}", own | chosen, {8200: 8200})
    shop.secret("tls", "ca.pem")
    entry = shop.describe()["vault"]
    assert (entry["selector"], entry["service"]) == (selector(own), f"{chart}-active:8200")
    assert "token: create it" in shop.comment("secret")
    shop.secret(entry["secret"], "token")
    assert shop.used("vault") == (servers(chart, chart), {"token": "token", "ca.crt": "ca.pem"})


@pytest.mark.parametrize(
    ("env", "port", "issuer"),
    [
        ({"KC_HOSTNAME": "id.shop.test"}, 8443, "https://id.shop.test/realms/master"),
        (
            {"KC_HOSTNAME": "https://id.test/auth/", "KC_HTTP_RELATIVE_PATH": "/auth"},
            8080,
            "https://id.test/auth/realms/master",
        ),
        ({}, 8080, "http://a-service.shop.svc:8080/realms/master"),
    ],
)
def test_keycloak_needs_only_a_test_user(shop, env, port, issuer):
    own = {"app": "keycloak", INSTANCE_LABEL: "a"}
    shop.three("a", own | {COMPONENT_LABEL: "server"}, box("keycloak", "https:8443", "http:8080", 9000, env=env))
    shop.pod("import-x", "Job import", own, box("keycloak", 8080))
    shop.service("a-service", own, {port: port, 9000: 9000})
    shop.service("a-discovery", own, {7800: 7800}, HEADLESS)
    entry = shop.describe()["identity"]
    assert (entry["service"], entry.get("port", 8080), entry["issuer"]) == (f"a-service:{port}", port, issuer)
    assert ("ca.crt" in shop.comment("secret")) == (port == 8443)
    assert "a guess" in shop.comment("issuer")
    shop.secret(entry["secret"], "username", "password", "client_id")
    assert shop.used("identity")[0] == servers("a", "keycloak")


@pytest.mark.parametrize(
    ("place", "file", "realm"),
    [("import/shop-realm.json", "", "shop"), ("import", "shop-realm.json", "shop"), ("old", "a-realm.json", "master")],
)
def test_keycloaks_issuer_names_the_imported_realm(shop, place, file, realm):
    mount = {"name": "realm", "mountPath": f"/opt/keycloak/data/{place}"}
    volume = {"name": "realm", "configMap": {"items": [{"key": "realm", "path": file}] if file else []}}
    shop.three("a", {"app": "keycloak"}, box("keycloak", 8080, mounts=[mount]), volumes=[volume])
    shop.service("a", {"app": "keycloak"}, {80: 8080})
    assert shop.describe()["identity"]["issuer"] == f"http://a.shop.svc:80/realms/{realm}"


def test_zitadels_issuer_comes_from_its_probe_and_its_login_pods_are_found(shop):
    own = helm("zitadel", part="start")
    probe = {"httpGet": {"httpHeaders": [{"name": "Host", "value": "id.shop.test"}]}}
    shop.three("a", own, box("sidecar"), box("zitadel", "http2-server:8080", readinessProbe=probe))
    shop.pod("login-x", "ReplicaSet login", helm("zitadel-login", part="login"), box("login", 3000))
    shop.service("a-zitadel", own, {80: "http2-server"})
    shop.service("a-zitadel-login", helm("zitadel-login", part="login"), {3000: 3000})
    entry = shop.describe()["identity"]
    assert (entry["login_service"], shop.comment("login_service")) == (
        "a-zitadel-login:3000",
        "the login page: login-x",
    )
    assert (entry["service"], entry["issuer"]) == ("a-zitadel:80", "https://id.shop.test")
    assert "login_client_token" in shop.comment("secret")
    shop.secret(entry["secret"], "username", "password", "client_id", *ZITADEL_ACCOUNT_KEYS)
    assert shop.used("identity")[0] == servers("a", "zitadel")


def test_an_unknown_installation_is_found_through_its_service(shop):
    at = shop.three("db", {"app": "db"}, box("patroni"))
    shop.pod("bouncer-x", "ReplicaSet bouncer", {"app": "db", "part": "pool"}, box("main", image="x/pgbouncer:1"))
    shop.service("db-all", {"app": "db"}, SQL)
    assert shop.describe()["postgresql"]["selector"] == "app=db,part!=pool"
    assert "also leads to standbys" in shop.comment("service")
    shop.service("db", None, {5000: 5432}, endpoint=at[2])
    assert shop.describe()["postgresql"]["service"] == "db:5000"


def test_a_service_of_the_standbys_is_never_proposed(shop):
    shop.three("db", {"app": "db"}, box("db", 5432), each=[{"role": role} for role in ("master", "replica", "replica")])
    shop.service("others", {"app": "db", "role": "replica"}, SQL)
    assert shop.describe() == {}
    assert "no Service with a cluster IP leads to the server that accepts writes" in shop.file.read_text()


def test_the_redis_with_sentinels_is_chosen(shop):
    shop.three("a", {"app": "a"}, box("redis", 6379))
    shop.three("b", {"app": "b"}, box("redis", "redis:7000"), box("sentinel", 26379))
    found = shop.describe()
    assert (found["redis"]["selector"], found["redis"]["port"], found["sentinel"]["selector"]) == (
        "app=b",
        7000,
        "app=b",
    )
