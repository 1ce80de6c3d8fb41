"""The observer's questions to a PostgreSQL server that is slow to log it in."""

import asyncio

from chaosblink.components.asking import reply_or_error
from chaosblink.components.questions import Known
from chaosblink.instances import Instance
from chaosblink.products.postgresql.server import Sql


def test_questions_that_time_out_share_one_login():
    async def logins():
        accepted = asyncio.Queue()
        async with await asyncio.start_server(lambda *ends: accepted.put_nowait(ends), "127.0.0.1", 0) as silent:
            server = Instance("db", "postgresql", 0, *silent.sockets[0].getsockname(), "")
            link = Sql(b"SELECT 1").link(server, Known(str, str, list))
            for _ in range(3):
                assert isinstance((await reply_or_error(link, 0.05))[1], TimeoutError)
            _, first = await accepted.get()
            await link.close()
            first.close()
        return 1 + accepted.qsize()

    assert asyncio.run(logins()) == 1
