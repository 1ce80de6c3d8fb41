"""Sound settings of Redis, and how a user pastes a fix."""

import re

from chaosblink.waiting import until
from tests.support.servers.declared_servers import undisturbed

PATIENT = "sentinel down-after-milliseconds mymaster 25000"
HARDENED = {
    "logins": {"redis": ("default", "example")},
    "settings": {
        "redis": [
            "requirepass example\nmasteruser copier\nmasterauth copies\nuser copier on >copies +psync +replconf +ping",
            "user watcher on >watches &* +multi +slaveof +ping +exec +subscribe +config|rewrite +publish +info +client",
        ],
        "sentinel": ["sentinel auth-user mymaster watcher", "sentinel auth-pass mymaster watches", PATIENT],
    },
}


def commands(fix):
    """Yield each command of a fix with a server that it is for."""
    for clause in fix.split("; "):
        where = re.search(r"on (([rs]\d(, )?)+)", clause)
        assert where or "`" not in clause, f"it names no server: {clause}"
        for name in re.findall(r"[rs]\d", where[1]) if where else ():
            yield from ((name, each) for each in re.findall("`(.+?)`", clause))


def paste(servers, fix, between=lambda _name: True):
    pasted = list(commands(fix.replace("PASSWORD", "copies").replace("RULES", "on >x +get")))
    assert pasted, fix
    with undisturbed(servers):
        for name, command in pasted:
            servers.do(f"{name}: {command}")
            until(lambda: between(name), 60, "the next command may follow")  # noqa: B023
