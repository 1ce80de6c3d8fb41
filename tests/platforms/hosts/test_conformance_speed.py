"""The benchmark of `chaosblink conformance`: ten real servers, from the command's start to its end. `-s` prints it."""

import os
import re
import signal
import time

import pytest

from tests.support.servers import postgresql_servers, redis_servers
from tests.support.user_commands import chaosblink, written

WITHIN_S = 10


@pytest.mark.long
def test_ten_servers_are_read_within_ten_seconds_even_if_one_is_frozen(tmp_path, caller):
    def seconds(expected):
        began = time.monotonic()
        said = chaosblink("conformance", "--platform", file, "--output", tmp_path / "out").stdout
        assert "10 servers read" in said
        assert expected in said
        return round(time.monotonic() - began, 2)

    with redis_servers.on_loopback(tmp_path) as (content, sentinels), postgresql_servers.on_loopback(4) as postgresql:
        redis_servers.until_steady(sentinels)
        file = written(tmp_path, content | {"postgresql": postgresql.entry})
        usual = [seconds(" broken, 1 not checked") for _ in range(3)]
        caller("REDISCLI_AUTH", redis_servers.PASSWORD)
        url = f"postgresql://postgres@{','.join(postgresql.entry['processes'].values())}"
        began = time.monotonic()
        words = ["--from", url, "--from", f"redis://127.0.0.1:{sentinels[0][1]}", "--output", tmp_path / "out"]
        assert re.findall(r"(\d+) servers read", chaosblink("conformance", *words).stdout) == ["4", "6"]
        found = round(time.monotonic() - began, 2)
        os.kill(int((tmp_path / "r3/redis.pid").read_text()), signal.SIGSTOP)
        frozen = seconds("redis-r3 is silent")
    print(f"ten servers: {usual} s; from two addresses: {found} s; with a frozen one: {frozen} s")
    assert max(*usual, found, frozen) < WITHIN_S
