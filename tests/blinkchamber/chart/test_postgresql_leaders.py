"""Which server may become PostgreSQL's primary, and which of two primaries wins; the servers give canned answers."""

from __future__ import annotations

import os
import subprocess
from pathlib import Path

import pytest

from blinkchamber.locations import CHART

FILES = CHART / "files"
PSQL = """#!/bin/bash
# The server at this address says the same to every question; without a file it refuses.
# Its pg_sleep lasts until the next question arrives. With the file `later`, its stream ends when it is asked about.
host=$(grep -o 'host=[^ ]*' <<<"$*" | head -n 1)
cat "$DATA/says-${host#host=}" 2>/dev/null || exit 2
[[ $* == *" -c "* ]] || while read -r line; do
  echo "$line" >>"$DATA/heard-${host#host=}"
  [[ $line != '\\echo '* ]] || echo "${line#* }"
  [[ $line != "SELECT pg_sleep("* ]] || { until read -t 0; do sleep 0.05; done; echo late; continue; }
  [[ $line != *"ELSE 'attached' END;" ]] || { cat "$DATA/detached-${host#host=}" && continue; } || exit 2
  [[ $line != "SELECT EXISTS"* ]] || ! mv "$DATA/later" "$DATA/says-${host#host=}" || { echo f; continue; }
  [[ $line != *";" ]] || cat "$DATA/says-${host#host=}"
done
"""
PG_CTL = '#!/bin/bash\ntouch "$DATA/is-promoted"\n'
STOPPED_CLOCK = "unset SECONDS; SECONDS=0; "
"""Keeps a script's deadlines from expiring: SECONDS stops counting once it is unset."""


class Cluster:
    """Instance postgresql-0, its peers, and PgPool's follower; server N listens on 127.0.0.N+1."""

    def __init__(self, folder: Path, size: int = 3) -> None:
        self.folder, self.size = folder, size
        for name, text in {"psql": PSQL, "pg_ctl": PG_CTL}.items():
            (folder / name).write_text(text)
            (folder / name).chmod(0o755)

    def says(self, number: int, answer: str) -> None:
        (self.folder / f"says-127.0.0.{number + 1}").write_text(f"{answer}\n")
        self.says_once_detached(number, answer.partition(" ")[2])

    def says_once_detached(self, number: int, position: str) -> None:
        (self.folder / f"detached-127.0.0.{number + 1}").write_text(f"{position}\n")

    def has_timeline(self, number: int) -> None:
        (self.folder / "pgdata/pg_wal").mkdir(parents=True)
        (self.folder / f"pgdata/pg_wal/{number:08X}.history").touch()

    def bash(self, script: str, *parts: str) -> subprocess.CompletedProcess[str]:
        peers = " ".join(f"postgresql-{number}=127.0.0.{number + 1}" for number in range(self.size))
        given = {"INSTANCE": "postgresql-0", "ADDRESS": "127.0.0.1", "PEERS": peers, "BACKENDS": peers}
        folders = {name: str(self.folder) for name in ("DATA", "SECRETS", "PG_BIN")}
        return subprocess.run(
            ["bash", "-c", "set -euo pipefail; " + "".join(f"source {FILES}/{part}.sh; " for part in parts) + script],
            env=given | folders | {"FILES": f"{FILES}/postgresql", "PG_VOTE_TIMEOUT": "1"}
            | {"PATH": f"{self.folder}:{os.environ['PATH']}"},
            capture_output=True,
            text=True,
            check=False,
            timeout=60,
        )  # fmt: skip

    def promoted(self, gives_up_after_s: int | None = None) -> tuple[bool, str]:
        """Whether repmgrd's promote command promotes this instance, and what it says; by default it never times out."""
        clock = f"PG_VOTE_TIMEOUT={gives_up_after_s}; " if gives_up_after_s else STOPPED_CLOCK
        done = self.bash(f"{clock}source $FILES/promote.sh")
        happened = (self.folder / "is-promoted").exists()
        assert (done.returncode == 0) == happened, done.stderr
        return happened, done.stderr


@pytest.fixture
def cluster(tmp_path: Path) -> Cluster:
    return Cluster(tmp_path)


def test_a_standby_with_the_votes_of_a_majority_is_promoted(cluster: Cluster) -> None:
    cluster.says(0, "vote 4 1000")
    cluster.says(2, "vote 4 1000")
    promoted, said = cluster.promoted()
    assert promoted, said


def test_a_standby_whose_stream_outlasts_the_election_is_promoted_when_it_ends(cluster: Cluster) -> None:
    cluster.says(0, "streaming 4 1000")
    cluster.says(2, "vote 4 1000")
    (cluster.folder / "later").write_text("vote 4 1000\n")
    promoted, said = cluster.promoted()
    assert promoted, said


def test_a_standby_does_not_wait_for_its_stream_to_end_if_a_primary_answers(cluster: Cluster) -> None:
    cluster.says(0, "streaming 4 1000")
    cluster.says(2, "primary 4 1000")
    assert not cluster.promoted()[0]


def test_a_server_that_leads_already_asks_for_no_votes(cluster: Cluster) -> None:
    (cluster.folder / "pgdata").mkdir()
    (cluster.folder / "pgdata" / "postmaster.pid").touch()
    done = cluster.bash("bash $FILES/promote.sh")
    assert done.returncode == 0
    assert "is primary already" in done.stderr
    (cluster.folder / "pgdata" / "standby.signal").touch()
    assert not cluster.promoted(gives_up_after_s=1)[0]


def test_a_late_answer_is_not_taken_for_that_of_the_next_question(cluster: Cluster) -> None:
    cluster.says(1, "t")
    script = """ask_for_votes 'SELECT true' postgresql-1
        ask_voter postgresql-1 'SELECT pg_sleep(2)' 0 || echo none
        ask_voter postgresql-1 'SELECT true' 30; give_votes_back"""
    asked = cluster.bash(script, "postgresql/settings", "postgresql/peers", "postgresql/vote")
    assert asked.stdout.split() == ["none", "t"], asked.stderr


def test_the_other_standby_is_attached_as_part_of_the_promotion(cluster: Cluster) -> None:
    cluster.says(0, "vote 4 1000")
    cluster.says(2, "vote 4 1000")
    assert cluster.promoted()[0]
    assert "pg_create_physical_replication_slot('repmgr_slot_3'" in (cluster.folder / "heard-127.0.0.1").read_text()
    assert "'host=127.0.0.1'" in (cluster.folder / "heard-127.0.0.3").read_text()


def test_every_voter_leaves_the_old_primary_before_the_promotion(cluster: Cluster) -> None:
    cluster.says(0, "vote 4 1000")
    cluster.says(2, "vote 4 1000")
    assert cluster.promoted()[0]
    for host in ("127.0.0.1", "127.0.0.3"):
        assert "'host=/detached-for-an-election'" in (cluster.folder / f"heard-{host}").read_text()


@pytest.mark.parametrize(
    ("position", "why"), [("4 1001", "postgresql-2 has received more"), ("attached", "has not left the old primary")]
)
def test_a_vote_does_not_count_if_the_voter_returned_to_the_old_primary(
    cluster: Cluster, position: str, why: str
) -> None:
    cluster.says(0, "vote 4 1000")
    cluster.says(2, "vote 4 1000")
    cluster.says_once_detached(2, position)
    promoted, said = cluster.promoted(gives_up_after_s=4 if position == "attached" else None)
    assert not promoted
    assert why in said


@pytest.mark.parametrize(
    ("own", "peers", "chosen"),
    [
        (4, ["primary 4 9 true false", "standby 4 9 true false"], "postgresql-1"),
        (4, ["primary 5 9 true false"], "postgresql-1"),
        # The primary of timeline 5 is down, and its predecessor has thawed.
        (4, ["primary 4 9 true false", "standby 5 9 true false"], ""),
        (5, ["primary 4 9 true false"], ""),
        (5, ["primary 4 9 true false", "standby 4 9 true false"], ""),
        # No standby ever followed timeline 5, so it has no commits.
        (5, ["primary 4 9 true false", "standby 4 9 true true"], "postgresql-1"),
    ],
)
def test_no_server_gives_up_a_timeline_that_may_have_commits(
    cluster: Cluster, own: int, peers: list[str], chosen: str
) -> None:
    cluster.has_timeline(own)
    lines = "\n".join(f"postgresql-{number} {state}" for number, state in enumerate(peers, 1))
    asked = cluster.bash(f"primary_to_join '{lines}'", "postgresql/settings", "postgresql/peers")
    assert (asked.returncode, asked.stdout.strip()) == (0, chosen), asked.stderr


@pytest.mark.parametrize(
    ("own", "peers", "stops"),
    [
        (4, ["standby 5 9 true false"], True),
        (4, ["standby 4 9 true false"], False),
        (4, ["primary 5 9 true false", "standby 4 9 true true"], False),
        (5, ["primary 4 9 true false", "standby 4 9 true true"], True),
        (5, ["primary 4 9 true false", "standby 4 9 true false"], False),
    ],
)
def test_the_standbys_decide_which_primary_stops(cluster: Cluster, own: int, peers: list[str], stops: bool) -> None:
    cluster.has_timeline(own)
    cluster.says(0, f"primary {own} 9 true false")
    lines = "\n".join(f"postgresql-{number} {state}" for number, state in enumerate(peers, 1))
    guard = cluster.bash(f"replaced '{lines}'", "postgresql/settings", "postgresql/peers", "postgresql/guard")
    assert (guard.returncode == 0) == stops, guard.stderr


@pytest.mark.parametrize(("size", "needed"), [(2, 1), (3, 1), (4, 1), (5, 2), (7, 3)])
def test_every_majority_has_each_commit(tmp_path: Path, size: int, needed: int) -> None:
    parts = (f"postgresql/{part}" for part in ("settings", "peers", "configure"))
    assert Cluster(tmp_path, size).bash("synchronous_standby_names", *parts).stdout.startswith(f"ANY {needed} (")


@pytest.mark.parametrize(
    ("own", "other", "why"),
    [
        ("vote 4 1000", "primary 5 1000", "postgresql-2 is primary"),
        ("vote 4 1000", "streaming 5 1000", "no majority"),
        ("vote 4 1000", "taken 4 1000", "no majority"),
        ("vote 4 1000", "vote 4 1001", "postgresql-2 has received more"),
        ("vote 4 1000", "vote 5 900", "postgresql-2 has received more"),
        ("vote 4 1000", "", "no majority"),
        ("", "vote 4 1000", "no majority"),
        ("streaming 4 1000", "vote 4 1000", "streaming from a primary"),
    ],
)
def test_a_standby_is_not_promoted(cluster: Cluster, own: str, other: str, why: str) -> None:
    """A missing answer, for example after a slow login, does not count as a vote."""
    for number, answer in {0: own, 2: other}.items():
        if answer:
            cluster.says(number, answer)
    promoted, said = cluster.promoted(
        gives_up_after_s=1 if why in ("no majority", "streaming from a primary") else None
    )
    assert not promoted
    assert f"{why}" in said
    assert "not promoting" in said
    assert list(cluster.folder.glob("vote-*")) == []


@pytest.mark.parametrize(("other", "promoted"), [("", True), ("primary 4 1000", False), ("taken 4 1000", False)])
def test_with_two_instances_the_survivor_decides(tmp_path: Path, other: str, promoted: bool) -> None:
    cluster = Cluster(tmp_path, size=2)
    cluster.says(0, "vote 4 1000")
    if other:
        cluster.says(1, other)
    assert cluster.promoted(gives_up_after_s=1 if other.startswith("taken") else None)[0] == promoted


@pytest.mark.parametrize(
    ("timelines", "chosen"), [((4, 4, 4), 0), ((4, 5, 5), 1), ((4, 4, 5), 2), ((5, 4, 5), 0), ((9, 10, 9), 1)]
)
def test_all_scripts_choose_the_same_of_several_primaries(
    cluster: Cluster, timelines: tuple[int, ...], chosen: int
) -> None:
    lines = "\n".join(f"postgresql-{number} primary {each} 1000 true" for number, each in enumerate(timelines))
    assert cluster.bash(f"primary_among '{lines}'", "postgresql/settings", "postgresql/peers").stdout == (
        f"postgresql-{chosen}\n"
    )
    cluster.says(0, f"primary {timelines[0]} 1000 true")
    guard = cluster.bash(
        f"replaced '{lines.partition(chr(10))[2]}' && echo stops || echo stays",
        *(f"postgresql/{part}" for part in ("settings", "peers", "guard")),
    )
    assert guard.stdout == ("stays\n" if chosen == 0 else "stops\n"), guard.stderr
    for number, each in enumerate(timelines):
        cluster.says(number, f"{each:08X}")
    assert cluster.bash("real_primary", "pgpool/settings", "pgpool/follow").stdout == f"{chosen}\n"


@pytest.mark.parametrize(
    ("fails", "steps"),
    [
        ("nothing", "start joined"),
        ("register_standby", "start"),
        ("leads", ""),
        ("ensure_slot", ""),
        ("streaming_or_ended", "start stop clone start stop"),
    ],
)
def test_a_standby_is_cloned_only_if_it_cannot_stream_and_never_while_it_runs(
    cluster: Cluster, fails: str, steps: str
) -> None:
    (cluster.folder / "pgdata").mkdir()
    working = "same_cluster was_primary leads ensure_slot write_upstream streaming_or_ended register_standby"
    script = "".join(f"{name}() {{ {str(name not in (fails, 'was_primary')).lower()}; }}; " for name in working.split())
    script += """start_postgres() { echo start; POSTGRES=$$; }; stop_postgres() { echo stop; }; clone() { echo clone; }
        wait_until() { "${@:2}"; }; ! become_standby postgresql-1 || echo joined"""
    done = cluster.bash(script, "postgresql/settings", "postgresql/rejoin")
    assert done.stdout.split() == steps.split(), done.stderr


@pytest.mark.parametrize("deletion_ends", ["return 1", "exit"])
def test_a_clone_is_usable_if_the_old_data_is_only_half_deleted(cluster: Cluster, deletion_ends: str) -> None:
    (data := cluster.folder / "pgdata").mkdir()
    (data / "old").touch()
    script = f"""leads() {{ :; }}; ensure_slot() {{ :; }}; nice() {{ mkdir -p "$new/copied"; }}
        rm() {{ [[ ! -e $2/old ]] || {deletion_ends}; }}; clone postgresql-1 || true"""
    cluster.bash(script, "postgresql/settings", "postgresql/peers", "postgresql/rejoin")
    assert [each.name for each in data.iterdir()] == ["copied"]


@pytest.mark.parametrize(("follower", "paused"), [("postgresql-2", "6\n"), ("", "")])
def test_the_old_primary_lets_clients_return_first_unless_commits_wait_for_it(
    cluster: Cluster, follower: str, paused: str
) -> None:
    for number in range(3):
        cluster.says(number, "vote")
    steps = "was_primary stop_watching stop_postgres promoted turn_into_standby_of reserve_slots"
    script = f"""
        for step in {steps}; do eval "$step() {{ :; }}"; done
        streaming_standbys() {{ echo postgresql-1 {follower}; }}
        ask_voter() {{ :; }}
        {STOPPED_CLOCK}POSTGRES=1; hand_over
        pause() {{ echo "$1"; }}; let_clients_return; let_clients_return
    """
    done = cluster.bash(script, *(f"postgresql/{part}" for part in ("settings", "peers", "vote", "hand-over")))
    assert "handed over to postgresql-1" in done.stderr
    assert done.stdout == paused


def test_a_standbys_file_names_its_slot_at_every_moment_of_a_change(cluster: Cluster) -> None:
    """ALTER SYSTEM writes back what it has read, so a slot that is missing for a moment would stay lost."""
    (cluster.folder / "pgdata").mkdir()
    script = """
        write_upstream postgresql-1
        slot() { grep -c "^primary_slot_name = 'repmgr_slot_1'" "$PGDATA_DIR/postgresql.auto.conf" >&3 || :; }
        sed() { command sed "$@"; slot; }
        write_upstream postgresql-2 3>&1
        slot 3>&1
        stands_by_for postgresql-2
    """
    done = cluster.bash(script, "postgresql/settings", "postgresql/peers", "postgresql/configure")
    assert (done.returncode, done.stdout.split()) == (0, ["1", "1"]), done.stderr
