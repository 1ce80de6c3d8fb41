"""What a store of another package gets without asking, shown with the example and mock etcd servers."""

import json
import threading
import time
from contextlib import ExitStack
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

import pytest

from chaosblink import components
from chaosblink.clients import stores, workload
from chaosblink.clients.spec import Spec
from chaosblink.instances import Instance, PlatformError, Service
from chaosblink.waiting import until
from tests.support.clients.patient import LAST_ANSWER_MS, succeed, write
from tests.support.process_state import forget_entry_points
from tests.support.servers.loopback import HERE


@pytest.fixture
def example(tmp_path, monkeypatch):
    """The example as an installed package."""
    (about := tmp_path / "chaosblink_etcd-1.dist-info").mkdir()
    (about / "METADATA").write_text("Name: chaosblink-etcd\n")
    (about / "entry_points.txt").write_text("[chaosblink.stores]\netcd = chaosblink_etcd:Etcd\n")
    for folder in (tmp_path, Path(__file__).parents[2] / "examples/etcd"):
        monkeypatch.syspath_prepend(folder)
    forget_entry_points()
    yield stores.store_class_of("etcd")
    forget_entry_points()


class Member(ThreadingHTTPServer):
    """Counts puts, and holds them while it is frozen."""

    def __init__(self, leads):
        super().__init__((HERE, 0), Gateway)
        self.leads, self.refuses, self.puts, self.thawed = leads, False, [], threading.Event()
        self.thawed.set()


class Gateway(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    server: Member

    def do_POST(self):
        member, asked = self.server, self.rfile.read(int(self.headers["content-length"]))
        is_put = self.path.endswith("/put")
        if is_put:
            member.puts.append(asked)
            member.thawed.wait()
        body = json.dumps({"header": {"member_id": "me"}, "leader": "me" if member.leads else "another"}).encode()
        self.send_response(503 if is_put and member.refuses else 200)
        self.send_header("content-length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, *_):
        pass


@pytest.fixture
def cluster(example, tmp_path):  # noqa: ARG001
    """A follower, which is also the service, a leader, and their spec."""
    with ExitStack() as stack:
        members = [stack.enter_context(Member(leads)) for leads in (False, True)]
        for member in members:
            threading.Thread(target=member.serve_forever, args=(0.05,), daemon=True).start()
            stack.callback(member.shutdown)
            stack.callback(member.thawed.set)
        servers = [Instance(f"etcd-{n}", "etcd", n, HERE, each.server_port, "") for n, each in enumerate(members)]
        yield *members, Spec("run", str(tmp_path), [], servers, services={"etcd": Service(HERE, servers[0].port)})


def test_it_knows_its_servers_and_has_patient_paths(cluster):
    *_, spec = cluster
    assert stores.store_named(spec, "etcd").servers == spec.instances
    paths = workload.allowed_paths(spec, workload.patient_paths(spec, workload.focus_paths("etcd", 1)))
    assert [path.path for path in paths] == ["etcd/patient", "etcd/patient-direct"]


def test_a_patient_write_goes_through_the_service(cluster):
    service, leader, spec = cluster
    write(spec, "etcd/patient", succeed)
    assert service.puts
    assert not leader.puts


def test_a_direct_writer_stays_with_a_frozen_leader_until_it_refuses(cluster):
    new, old, spec = cluster

    def fail_over(counts):
        until(lambda: len(old.puts) == 3, 20, "three writes wait", every=0.02)
        old.leads, new.leads = False, True
        time.sleep(2 * LAST_ANSWER_MS / 1000)  # longer than the path's deadline
        old.thawed.set()
        succeed(counts)
        assert (counts["unknown"], new.puts) == (0, [])
        old.refuses = True
        until(lambda: new.puts, 20, "the new leader gets writes", every=0.02)

    old.thawed.clear()
    assert ("unknown", "http-503") in {(op.outcome, op.reason) for op in write(spec, "etcd/patient-direct", fail_over)}


def test_its_options_come_from_its_entry(example, monkeypatch):
    monkeypatch.setattr(example, "options", {"quorum": "all", "prefix": "chaos"})
    assert components.entry_class("etcd").settings["quorum"].default == "all"
    store = stores.store_named(Spec("run", "", [], [], services={"etcd": Service(settings={"quorum": "one"})}), "etcd")
    assert (store.option("quorum"), store.option("prefix")) == ("one", "chaos")


@pytest.mark.parametrize(
    ("of_server", "name", "value", "remedy"),
    [
        (False, "ids", stores.Store.ids, "add the method `ids`"),
        (True, "intervals", {"persistent": 50}, "add the path `fresh` to its server's `intervals`"),
        (True, "leading", "", "name the role that accepts writes"),
        (True, "name", "other", "give its entry point and its server one name"),
    ],
)
def test_an_incomplete_store_is_refused_with_its_entry(example, monkeypatch, of_server, name, value, remedy):
    monkeypatch.setattr(example.server if of_server else example, name, value)
    with pytest.raises(PlatformError, match=f"^the store etcd cannot be used: {remedy}"):
        components.entry_class("etcd")
