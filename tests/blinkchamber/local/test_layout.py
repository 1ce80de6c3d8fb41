"""A local platform has room for every number of servers that the values allow, and opens with invalid values too."""

from blinkchamber import components
from blinkchamber.local import unpacked
from blinkchamber.local.layout import Layout, group_of, load_values
from chaosblink.components import Server


def layout(*sets):
    return Layout("try", load_values(sets), "198.18.0", namespaces=True)


def test_the_largest_platform_has_an_address_for_each_server():
    largest = layout(
        "zitadel.replicaCount=20,vault.server.ha.replicas=7,edge.replicaCount=9,eventrelay.replicaCount=9",
        "postgresql-ha.postgresql.replicaCount=9,postgresql-ha.pgpool.replicaCount=9,redis.master.replicaCount=9",
        "redis.replica.replicaCount=18,redis.sentinel.replicaCount=7,eventrelay.consumer.replicaCount=9",
    ).instances()
    assert len({instance.address for instance in largest}) == len(largest) >= 106
    relays = {group_of(instance).stem for instance in largest if instance.component == "eventrelay"}
    assert relays == {"eventrelay", "eventconsumer"}


def test_every_redis_master_has_its_replicas():
    assert [one.name for one in layout("redis.master.replicaCount=5").redis_set(5)] == [
        "redis-master-4",
        "redis-replica-4",
    ]
    second = layout("redis.replica.replicaCount=6").redis_set(2)
    assert [one.name for one in second] == ["redis-master-1", "redis-replica-1", "redis-replica-4"]


def test_a_platform_with_invalid_stored_values_can_be_inspected():
    values = load_values() | {"edge": {"replicaCount": "three"}, "zitadel": {}}
    assert len(Layout("old", values, "198.18.0", namespaces=True).instances()) == len(layout().instances())


def test_additional_servers_get_their_own_addresses_and_settings(monkeypatch):
    class One(Server):
        name, port = "one", 1000

    class Two(Server):
        name, port = "two", 2000

    monkeypatch.setattr(components, "COMPONENT_CLASSES", components.COMPONENT_CLASSES | {"one": One, "two": Two})
    entries = {"one": {"replicaCount": 2, "secrets": ["key"], "reaches": ["edge:5432"]}, "two": {"replicaCount": 1}}
    laid = Layout("try", load_values() | {"servers": entries}, "198.18.0", namespaces=True)
    ones, twos = laid.instances("one"), laid.instances("two")
    assert [one.address for one in ones + twos] == ["198.18.0.200", "198.18.0.201", "198.18.0.202"]
    assert laid.secrets(ones[0]) == ("key",)
    assert (laid.uses_edge("one"), laid.uses_edge("two")) == (True, False)


def test_a_platform_that_is_older_than_a_component_has_none_of_it(monkeypatch):
    class New(Server):
        name, port = "new", 1000

    monkeypatch.setattr(components, "COMPONENT_CLASSES", components.COMPONENT_CLASSES | {"new": New})
    assert layout().instances("new") == []


def test_a_part_is_left_out_where_the_packages_of_one_of_its_servers_cannot_be_seen(monkeypatch):
    mail = {"dovecot", "mailfront", "postfix", "webmail"}

    def run(namespaces):
        return mail & {each.component for each in Layout("x", load_values(), "198.18.0", namespaces).instances()}

    assert run(namespaces=False) == set()
    monkeypatch.setattr(unpacked, "supports_this_debian", lambda name: name != "dovecot")
    assert run(namespaces=True) == set()
    monkeypatch.setattr(unpacked, "supports_this_debian", lambda _name: True)
    assert run(namespaces=True) == mail
