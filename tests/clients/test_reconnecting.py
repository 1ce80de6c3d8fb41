"""Our own clients do not all reconnect at once: after a failure, each waits for a random time."""

from __future__ import annotations

import asyncio

import pytest

from chaosblink.clients import applications
from chaosblink.clients.pool import Pool


def test_attempts_to_reconnect_are_spread_out(monkeypatch: pytest.MonkeyPatch) -> None:
    pauses, away = [], True

    async def sleep(seconds: float) -> None:
        pauses.append(seconds)

    async def connect() -> str:
        if away:
            raise ConnectionRefusedError
        return "a connection"

    async def take_ten() -> None:
        nonlocal away
        kept = Pool(connect, 8, backoff_s=0.1)
        for _ in range(10):
            with pytest.raises(ConnectionRefusedError):
                await kept.take()
        assert len(set(pauses)) == 9
        assert all(0.05 <= pause <= 0.15 for pause in pauses)
        away = False
        assert [await kept.take() for _ in range(8)] == ["a connection"] * 8
        assert len(pauses) == 10

    monkeypatch.setattr(asyncio, "sleep", sleep)
    asyncio.run(take_ten())


def test_an_operation_that_gives_up_leaves_its_connection_to_the_next() -> None:
    begun = []

    async def connect() -> str:
        begun.append(asyncio.get_running_loop().create_future())
        return str(await begun[-1])

    async def give_up_and_take() -> None:
        kept = Pool(connect, 1, backoff_s=0.1)
        impatient = asyncio.ensure_future(kept.take())
        while not begun:
            await asyncio.sleep(0)
        impatient.cancel()
        patient = asyncio.ensure_future(kept.take())
        await asyncio.sleep(0)
        begun[0].set_result("the first")
        assert await asyncio.wait_for(patient, 5) == "the first"
        assert len(begun) == 1

    asyncio.run(give_up_and_take())


def test_a_free_connection_goes_to_the_operation_with_the_most_time_left() -> None:
    served = []

    async def connect() -> str:
        return "the only one"

    async def operate(kept: Pool[str], name: str) -> None:
        connection = await kept.take()
        served.append(name)
        kept.give(connection)

    async def queue_up() -> None:
        kept = Pool(connect, 1)
        held = await kept.take()
        waiting = [asyncio.ensure_future(operate(kept, name)) for name in ("oldest", "older", "newest", "gave up")]
        await asyncio.sleep(0)
        waiting.pop().cancel()
        kept.give(held)
        await asyncio.wait_for(asyncio.gather(*waiting), 5)

    asyncio.run(queue_up())
    assert served == ["newest", "older", "oldest"]


def test_an_application_waits_longer_after_each_failure_and_never_for_long() -> None:
    assert applications.next_pause_s(0) == applications.WRITE_EVERY_S
    for failed in range(1, 2000):
        assert applications.WRITE_EVERY_S <= applications.next_pause_s(failed) <= applications.LONGEST_PAUSE_S
    assert max(applications.next_pause_s(1) for _ in range(100)) <= 2 * applications.WRITE_EVERY_S
    assert len({applications.next_pause_s(5) for _ in range(100)}) > 90
