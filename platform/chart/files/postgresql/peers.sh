#!/usr/bin/env bash
# Asks the cluster's instances for their state; sourced.

# The address of an instance in PEERS (stable, unlike ADDRESS on Kubernetes).
host_of() {
  local peer
  for peer in $PEERS; do
    [[ ${peer%%=*} == "$1" ]] && echo "${peer#*=}" && return 0
  done
  return 1
}

# The names of all other instances.
other_names() {
  local peer
  for peer in $PEERS; do
    [[ ${peer%%=*} == "$INSTANCE" ]] || echo "${peer%%=*}"
  done
}

# repmgr's number of an instance, which must not be 0.
node_id_of() { echo $((${1##*-} + 1)); }

conninfo_of() {
  echo "host=$(host_of "$1") port=$PG_PORT user=repmgr dbname=repmgr connect_timeout=$REPMGR_CONNECT_TIMEOUT $KEEPALIVES"
}

# sql NAME STATEMENT [SECONDS]: its unaligned answer; fails if the instance does not answer in time. The own server gets
# more time than a peer, which may be dead: on a busy machine it is only slow. libpq uses the last value of a keyword.
sql() {
  local patience=${3:-$REPMGR_CONNECT_TIMEOUT}
  [[ $1 != "$INSTANCE" ]] || patience=${3:-10}
  timeout $((patience + 3)) psql -XAtqw -v ON_ERROR_STOP=1 \
    -d "$(conninfo_of "$1") connect_timeout=$patience" -c "$2"
}

# SQL for "TIMELINE LSN". The timeline is that of the latest history file, which a standby fetches before it streams from
# a new primary; its control file changes much later. A standby's LSN is the last one it has safely received; the next
# primary must have the highest.
POSITION="greatest((SELECT timeline_id FROM pg_control_checkpoint()), (SELECT
    ('x' || max(left(name, 8)))::bit(32)::int FROM pg_ls_waldir() WHERE name ~ '^[0-9A-F]{8}[.]history$'))
  || ' ' || CASE WHEN pg_is_in_recovery()
    THEN greatest(pg_last_wal_receive_lsn(), pg_last_wal_replay_lsn()) - '0/0'::pg_lsn
    ELSE pg_current_wal_lsn() - '0/0'::pg_lsn END"

STREAMS="EXISTS (SELECT FROM pg_stat_wal_receiver WHERE status = 'streaming')"

# "primary|standby TIMELINE LSN REPMGRD(true|false) STREAMS(true|false)" of one instance.
state_of() {
  sql "$1" "SELECT CASE WHEN pg_is_in_recovery() THEN 'standby' ELSE 'primary' END
    || ' ' || $POSITION || ' ' || repmgr.repmgrd_is_running() || ' ' || $STREAMS" 2>/dev/null
}

name_and_state() {
  local state
  state=$(state_of "$1") && echo "$1 $state"
}

# One line "NAME ROLE TIMELINE LSN REPMGRD STREAMS" for every other instance that answers; all are asked in parallel.
ask_peers() {
  local name
  for name in $(other_names); do
    name_and_state "$name" &
  done
  wait
}

# The primary; empty if there is none. A commit needs a standby, so the standbys tell which timeline has commits. A
# primary is outdated if a standby knows a later timeline, even while that timeline's primary is down. Of two others, the
# one whose timeline a standby streams counts, or else the one with the latest timeline, or else the first by name.
primary_among() {
  awk '$2 == "primary" { timeline[$1] = $3 }
    $2 == "standby" && $3 > known { known = $3 }
    $2 == "standby" && $6 == "true" { streamed[$3] }
    END { for (name in timeline) if (timeline[name] >= known) print (timeline[name] in streamed), timeline[name], name }
  ' <<<"$1" | sort -k1,1nr -k2,2nr -k3,3V | head -n 1 | cut -d' ' -f3
}

# The primary that this instance may join; empty if there is none. Joining discards a later timeline, so the standbys
# that a commit needs must first prove, by streaming an earlier one, that they never confirmed a commit on it.
primary_to_join() {
  local primary
  primary=$(primary_among "$1")
  [[ -z $primary ]] || awk -v primary="$primary" -v own="$(own_timeline)" -v needed="$(standbys_per_commit)" '
    $1 == primary { timeline = $3 }
    $6 == "true" { streaming++ }
    END { if (timeline >= own || streaming >= needed) print primary }' <<<"$1"
}

# The latest timeline with a history file in this instance's data; the first timeline has none.
own_timeline() {
  local files=("$PGDATA_DIR"/pg_wal/????????.history) latest=00000001
  [[ ! -e ${files[-1]} ]] || latest=${files[-1]##*/}
  echo $((16#${latest:0:8}))
}

# The standbys' names.
standbys_among() {
  awk '$2 == "standby" { print $1 }' <<<"$1"
}

# The latest timeline that any of them knows; 0 without an answer.
latest_timeline_among() {
  awk '$3 > latest { latest = $3 } END { print latest + 0 }' <<<"$1"
}

# forget_departed [PRIMARY]: remove the instances that PEERS no longer names. They would count as absent in every election
# of repmgrd, and their slots hold back WAL. One that streams stays, because it may be newer than this instance's PEERS.
forget_departed() {
  local peer ids=""
  for peer in $PEERS; do
    ids+="${ids:+, }$(node_id_of "${peer%%=*}")"
  done
  ids="SELECT unnest(ARRAY[$ids])
    UNION SELECT node_id FROM repmgr.nodes JOIN pg_stat_replication ON application_name = node_name"
  sql "${1:-$INSTANCE}" "BEGIN;
    UPDATE repmgr.nodes SET upstream_node_id = NULL WHERE upstream_node_id NOT IN ($ids);
    DELETE FROM repmgr.nodes WHERE node_id NOT IN ($ids);
    COMMIT;
    SELECT pg_drop_replication_slot(slot_name) FROM pg_replication_slots WHERE NOT active
      AND slot_name ~ '^repmgr_slot_[0-9]+$' AND substr(slot_name, 13)::int NOT IN ($ids)" 10 >/dev/null
}

# The number of standbys that must confirm a commit, so that every majority has a server with that commit.
standbys_per_commit() {
  echo $((($(wc -w <<<"$PEERS") - 1) / 2))
}

# The number of answering peers that form a majority together with this instance.
peers_for_majority() {
  echo $(($(wc -w <<<"$PEERS") / 2))
}
