"""What the errors and settings of Redis and Sentinel mean for the user."""

from __future__ import annotations

from collections.abc import Iterator, Mapping

from chaosblink.components.advice import WRONG_ACCOUNT, Advice, Failure


class RedisAdvice(Advice):
    """Also explains lost writes and a long outage."""

    def likely_settings(self, settings: Mapping[str, str], failure: Failure) -> Iterator[str]:
        """Name the Sentinels' wait only if the outage would have kept its bound without it."""
        if failure.lost_writes and settings.get("replication") == "asynchronous":
            yield (
                "Redis probably lost writes because its master acknowledges them before a replica has them; "
                f"min-replicas-to-write ({settings.get('min-replicas-to-write')}) can only limit that loss."
            )
        waited, worst = str(settings.get("down-after-milliseconds")), failure.measured.get("max")
        if not failure.promise.startswith("redis-writes-within") or not waited.isdecimal() or worst is None:
            return
        if 0 <= worst - int(waited) <= failure.bound < worst:
            yield (
                "Redis probably took too long because its Sentinels wait before a failover: "
                f"down-after-milliseconds is {waited}, and the bound is {failure.bound:g} ms."
            )


ADVICE = RedisAdvice(
    {
        "WRONGPASS|invalid username-password|NOAUTH|Authentication required": WRONG_ACCOUNT,
        "NOPERM|no permissions to": "allow the user ROLE, INFO, RPUSH, LRANGE and DEL on chaos:*",
    },
    "Redis closes a connection without a reason if it expects TLS: check ca.crt, tls.crt and tls.key",
)
