#!/usr/bin/env bash
# Votes: only the instance with the votes of a majority may make a server primary; sourced.
#
# A vote is an advisory lock, which PostgreSQL also grants on standbys ("Hot Standby"), and lasts as long as its session.
# repmgrd, a guard, a former primary and one that hands over do not know each other's plans, but any two of them need the
# vote of at least one common server.

VOTE=7365
# By instance: the session's input and process. Its answers are in `$DATA/vote-$$-INSTANCE`.
declare -A VOTERS=() VOTER_PIDS=()

# A server that streams from a primary gives no vote. Its timeline and LSN follow, because a server with less data must
# not lead.
VOTE_OF_ORPHAN="SELECT CASE WHEN NOT pg_is_in_recovery() THEN 'primary'
  WHEN $STREAMS THEN 'streaming'
  WHEN pg_try_advisory_lock($VOTE) THEN 'vote' ELSE 'taken' END || ' ' || $POSITION"

# ask_for_votes STATEMENT NAMES: in parallel, in sessions that stay open until `give_votes_back`.
ask_for_votes() {
  local name
  open_voters "$2"
  for name in $2; do
    tell "$name" "$1" || true
  done
}

# open_voters NAMES: begin to log in to each of them.
open_voters() {
  local name server session
  # Writing to an ended session must return an error, not end this shell.
  trap '' PIPE
  for name in $1; do
    : >"$DATA/vote-$$-$name"
    server="$(conninfo_of "$name") connect_timeout=$PG_VOTE_TIMEOUT"
    exec {session}> >(exec psql -XAtqw -d "$server" >>"$DATA/vote-$$-$name" 2>/dev/null)
    VOTERS[$name]=$session VOTER_PIDS[$name]=$!
  done
}

# tell NAME STATEMENT: send it in the voter's session; false if that has ended.
tell() { { echo "$2;" >&"${VOTERS[$1]}"; } 2>/dev/null; }

# ask_voter NAME STATEMENT SECONDS: its answer; false if the session ended or has none within SECONDS.
# The session repeats a label before it answers, so that a late answer to an earlier question is not taken for this one.
ask_voter() {
  local said="" label="question $EPOCHREALTIME"$'\n' deadline=$((SECONDS + $3))
  tell "$1" "\\echo $label$2" || return 1
  until [[ $said == *"$label"?* ]]; do
    ((SECONDS <= deadline)) && kill -0 "${VOTER_PIDS[$1]}" 2>/dev/null || return 1
    pause 0.02
    read -rd '' said <"$DATA/vote-$$-$1" || true
  done
  echo "${said#*"$label"}"
}

# hear NAME: set SAID to its answer: empty while there is none, "ended" if the session is over, which also voids its vote.
# It starts no process, because it is polled while an outage lasts.
hear() {
  SAID=ended
  ! kill -0 "${VOTER_PIDS[$1]}" 2>/dev/null || read -r SAID <"$DATA/vote-$$-$1" || true
}

# One line "NAME ANSWER" for each voter.
every_answer() {
  local name
  for name in "${!VOTERS[@]}"; do
    hear "$name"
    echo "$name $SAID"
  done
}

# The names of the servers that have given their vote.
voters() {
  local name
  for name in "${!VOTERS[@]}"; do
    hear "$name"
    [[ $SAID != vote* ]] || echo "$name"
  done
}

# majority_for OWN NAMES: whether OWN votes and those of the servers NAMES are a majority of the cluster.
majority_for() {
  ask_for_votes "$VOTE_OF_ORPHAN" "$2"
  wait_for_majority "$1"
}

# wait_for_majority OWN: true as soon as there is a majority, false as soon as there can be none, without waiting for a
# frozen server. In a cluster of two, one instance decides alone once the other is known to be gone.
wait_for_majority() {
  local name all needed votes denied open deadline=$((SECONDS + PG_VOTE_TIMEOUT + 1))
  all=$(wc -w <<<"$PEERS")
  while ((SECONDS <= deadline)); do
    votes=$1 denied=0 open=0
    for name in "${!VOTERS[@]}"; do
      hear "$name"
      case $SAID in
        vote*) votes=$((votes + 1)) ;;
        primary* | streaming* | taken*) denied=$((denied + 1)) ;;
        "") open=$((open + 1)) ;;
      esac
    done
    needed=$((all / 2 + 1))
    ((all != 2 || denied + open > 0)) || needed=1
    ((votes < needed)) || return 0
    ((votes + open >= needed)) || return 1
    pause 0.02
  done
  return 1
}

# reserve_slots PRIMARY STANDBYS: create the standbys' replication slots on the voter that is about to lead.
reserve_slots() {
  local name slot
  for name in $2; do
    slot=repmgr_slot_$(node_id_of "$name")
    ask_voter "$1" "SELECT count(pg_create_physical_replication_slot('$slot', true))
      WHERE NOT EXISTS (SELECT FROM pg_replication_slots WHERE slot_name = '$slot')" 1 >/dev/null || true
  done
}

# upstream HOST: psql's commands that make a standby stream from this host.
upstream() {
  echo "SELECT format('ALTER SYSTEM SET primary_conninfo = %L',
    regexp_replace(current_setting('primary_conninfo'), '^host=\S+', 'host=$1')) \gexec
    SELECT pg_reload_conf()"
}

# A socket directory that does not exist, so a standby that streams from it fails at once.
NOWHERE=/detached-for-an-election
# True once the server has read its new upstream, and has no WAL receiver that may have started with the old one.
DETACHED="current_setting('primary_conninfo') LIKE 'host=$NOWHERE %' AND NOT EXISTS (SELECT FROM pg_stat_activity
  WHERE backend_type = 'walreceiver' OR wait_event = 'RecoveryWalStream')"

# detach VOTERS: cut them off from the old primary, and print "NAME TIMELINE LSN" for each; false if one does not answer.
# A WAL receiver keeps trying to connect. If the old primary thawed or the network healed, it would confirm commits that
# the new primary never gets. If no promotion follows, the voters' guards attach them again.
detach() {
  local name reached deadline=$((SECONDS + PG_VOTE_TIMEOUT))
  for name in $1; do
    tell "$name" "$(upstream "$NOWHERE")" || return 1
  done
  for name in $1; do
    reached=attached
    while [[ $reached == attached ]]; do
      ((SECONDS <= deadline)) || return 1
      reached=$(ask_voter "$name" "SELECT CASE WHEN $DETACHED THEN $POSITION ELSE 'attached' END" "$PG_VOTE_TIMEOUT") ||
        return 1
    done
    echo "$name $reached"
  done
}

# attach PRIMARY STANDBYS: make these voters stream from the new primary at once, because its commits wait for a standby.
# repmgrd would need more than a second for that; it still does the rest, and takes over if this fails.
attach() {
  local name
  for name in $2; do
    ask_voter "$name" "$(upstream "$(host_of "$1")")" 3 >/dev/null || log "$name could not be told to follow $1"
  done
}

give_votes_back() {
  local name
  for name in "${!VOTERS[@]}"; do
    close_voter "$name"
  done
}

# Kill the session: closing it is not enough, because a server started meanwhile has inherited its other end.
close_voter() {
  local session=${VOTERS[$1]}
  kill "${VOTER_PIDS[$1]}" 2>/dev/null || true
  exec {session}>&-
  rm -f "$DATA/vote-$$-$1"
  unset "VOTERS[$1]" "VOTER_PIDS[$1]"
}
