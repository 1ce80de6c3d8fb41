"""The figures of runs that are compared."""

from chaosblink.recording.snapshot import Experiment, Figure, Snapshot

SOUND = [4500, 4650, 4520, 4580, 4490, 4610]
SLOW = [ms + 1000 for ms in SOUND]


def run(*figures, verdict="pass", minute=0, **conditions):
    """A run of one experiment with a promise for each list of rounds."""
    experiment = Experiment("A kill", {}, **{"configured_ms": 5500, "pace": 1, "others": 0} | conditions)
    named = {f"kill/{n}": Figure("kill", "Back", "ms", 6000, verdict, each, True) for n, each in enumerate(figures)}
    values = {"redis.replicaCount": "3", "redis.env.DOWN_AFTER": "2000"}
    wall = f"2026-01-01T00:{minute:02}:00+00:00"
    return Snapshot(str(minute), wall, "1", "local", "abc", {"redis": "7"}, values, {}, {}, {"kill": experiment}, named)
