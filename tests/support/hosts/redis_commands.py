"""Sends a command to Redis servers."""

import redis

from tests.support.servers.redis_servers import PASSWORD


def client(content, name, kind="redis"):
    host, port = content[kind]["processes"][name].split(":")
    return redis.Redis(host, int(port), password=PASSWORD if kind == "redis" else None, decode_responses=True)


def send(content, names, command):
    for name in names:
        with client(content, name, "sentinel" if command.startswith("SENTINEL") else "redis") as link:
            link.execute_command(*(word.strip("'") for word in command.split()))
