"""A power-off is silent where a kill resets connections: on machines behind a real sshd, and with real Patroni."""

import re
import socket
from contextlib import closing

import pytest

from chaosblink.faults.effect import FaultError
from chaosblink.faults.power_off import check_silent
from chaosblink.injection import driver
from chaosblink.instances import PlatformError
from chaosblink.platforms.hosts import consent
from chaosblink.platforms.selectors import resolve
from chaosblink.products.postgresql.description import ADVICE
from chaosblink.waiting import until
from tests.support import user_commands
from tests.support.hosts import over_ssh
from tests.support.servers import patroni_servers, redis_servers
from tests.support.user_commands import call, in_use, inject, injected, is_silent, one_round, written

pytestmark, machines, file = over_ssh.pytestmark, over_ssh.machines, over_ssh.file
BOTH = "redis/=redis-r3 and sentinel/=sentinel-r3"


def test_the_servers_of_a_machine_die_in_silence_and_start_again(file):
    with in_use(file) as target:
        victims = resolve(target, BOTH)
        with closing(socket.create_connection((victims[0].address, victims[0].port))) as link:
            with injected(target, "power-off", BOTH) as effect:
                assert not any(map(target.lifetime, victims))
                assert is_silent(link)
            assert not is_silent(link, 30)
        assert all(map(target.lifetime, victims))
    assert all(each["unreachable"] and each["gone_at"] for each in effect.proof["victims"])


@pytest.mark.long
def test_a_kill_does_not_pass_as_silence(file):
    with in_use(file) as target, injected(target, "kill", "redis/=redis-r3", stays_down=True) as effect:
        victim = over_ssh.hit(target, effect)
        with pytest.raises(FaultError, match="redis-r3 is not silent"):
            check_silent(victim)


def test_each_fault_needs_its_own_consent_once(file):
    with in_use(file) as target:
        consent.require_for_faults(target, yes=True, kinds=["kill", "isolate"])
        for fault in ("power-off", "delay"):
            with pytest.raises(PlatformError, match="--yes allows it"):
                consent.require_for_faults(target, yes=False, kinds=[fault])
            consent.require_for_faults(target, yes=True, kinds=[fault])
        consent.require_for_faults(target, yes=False, kinds=["power-off", "delay"])


@pytest.mark.long
@pytest.mark.parametrize("how", ["firewall", "supervisor"])
def test_it_does_not_count_if_something_ends_it_early(machines, file, how):
    with in_use(file) as target:
        inject(target, "power-off", BOTH)
        if how == "firewall":
            call(*machines.inside("r3"), "nft", "flush", "ruleset")
        else:
            redis_servers.start(machines.folder, "r3", *machines.inside("r3"))
            until(lambda: all(map(target.lifetime, resolve(target, BOTH))), 30, "both run")
        with pytest.raises(FaultError, match="did not stay off and silent"):
            driver.undo_all(target)
        driver.undo_all(target)
        assert not driver.residue(target)


@pytest.mark.long
def test_the_timer_ends_the_power_off_of_a_killed_run(machines, file):
    def is_off(victim):
        return "chaosblink" in machines.rules(victim.place["server"])

    user_commands.killed_in_a_fault(file, "redis/replica", is_off, "power_off", {})


@pytest.mark.long
@pytest.mark.parametrize("subject", ["redis-master-machine", "zone", "redis-replica"])
def test_a_round_proves_it(machines, file, subject):
    written(file.parent, machines.content | {"groups": {"zone": ["redis-r2", "sentinel-r3"]}})
    done, _, verdicts = one_round(file, f"{subject}-power-off")
    assert user_commands.is_proven(verdicts), done.stdout


@pytest.mark.long
@pytest.mark.skipif(bool(patroni_servers.MISSING), reason=f"needs {patroni_servers.MISSING}")
def test_it_hangs_the_clients_that_survive_a_kill_until_they_have_the_advised_settings(tmp_path):
    def stock_clients(fault, options=""):
        servers.until_synchronous()
        hosts = ",".join(servers.entry["processes"].values())
        url = f"postgresql://{hosts}/postgres?target_session_attrs=read-write&{options}".rstrip("&")
        own = written(tmp_path, {"postgresql": servers.entry | {"service": url, "back_within": "40s"}})
        done, _, verdicts = one_round(own, f"postgresql-primary-{fault}")
        print(done.stdout, flush=True)
        assert verdicts["fault-bites"] == verdicts["fault-is-gone"] == "pass"
        return verdicts["recovers-by-itself"], " ".join(done.stdout.split())

    advised = re.findall(r"\w+=\d+", ADVICE.if_silent)
    with patroni_servers.on_loopback(ttl=20, synchronous_mode=True) as servers:
        hung, said = stock_clients("power-off")
        cured, _ = stock_clients("power-off", "&".join(advised))
        killed, _ = stock_clients("kill")
    assert (killed, hung, cured) == ("pass", "fail", "pass")
    assert "SQLAlchemy, psycopg_pool hung" in said
    assert " ".join(advised) in said
