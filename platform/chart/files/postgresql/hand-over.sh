#!/usr/bin/env bash
# Hands the primary's role over to a standby on SIGUSR1, or before this instance stops (SIGTERM); sourced.
#
# The old primary stops first: a clean shutdown sends the last record to every streaming standby. So nothing is lost, and
# clients need not wait for the failure detector. Sessions are opened before, because logins are slow, and hold the votes
# of a majority until the successor leads: no other standby can be promoted meanwhile, however long it takes.
# If the old primary crashes instead, another standby may have commits that the successor lacks, so an election decides.

# These standbys may vote although they still stream from a primary.
VOTE_OF_STANDBY="SELECT CASE WHEN pg_try_advisory_lock($VOTE) THEN 'vote' ELSE 'taken' END"

# Seconds for which the old primary leaves the CPU to the returning clients, if its successor commits without it.
CLIENTS_FIRST=6
REJOIN_IN=0

# hand_over: stop the server and promote a standby; false, without any change, if no standby can lead.
hand_over() {
  local standbys successor="" other followers=""
  [[ -n $POSTGRES ]] && was_primary || return 1
  open_voters "$INSTANCE $(other_names)"
  if ! standbys=$(streaming_standbys) || [[ $standbys == none ]]; then
    give_votes_back
    return 1
  fi
  for other in $(other_names); do
    if [[ " $standbys " == *" $other "* ]]; then tell "$other" "$VOTE_OF_STANDBY" || true; else close_voter "$other"; fi
  done
  # The shutdown's own checkpoint then has little to write.
  tell "$INSTANCE" CHECKPOINT || true
  # Take the best standby that answers; one with slow logins would delay all clients.
  wait_for_answers "$REPMGR_CONNECT_TIMEOUT"
  for other in $standbys; do
    hear "$other"
    if [[ $SAID != vote ]]; then
      log "$other will follow by itself"
    elif [[ -z $successor ]]; then
      successor=$other
    else
      followers+=" $other"
    fi
  done
  if [[ -z $successor ]] || ! wait_for_majority 1; then
    log "not handing over: no majority of the servers answers, or another is about to lead"
    give_votes_back
    return 1
  fi
  log "handing over to $successor"
  reserve_slots "$successor" "$followers $INSTANCE"
  stop_watching
  tell_pgpools "$successor"
  stop_postgres INT
  if promoted "$successor" "$followers"; then
    restart_repmgrd "$successor $followers"
    [[ -z $followers ]] || (($(wc -w <<<"$followers") < $(standbys_per_commit))) || REJOIN_IN=$CLIENTS_FIRST
    # The successor has every record, so there is nothing to rewind.
    turn_into_standby_of "$successor"
    log "handed over to $successor"
  else
    log "$successor did not take over: leaving it to repmgrd"
  fi
  give_votes_back
  return 0 # a bare return would repeat the status of the interrupted command
}

# Rejoining takes a server's start and a dozen logins. On a busy machine they would delay PgPool's start by seconds.
let_clients_return() {
  ((REJOIN_IN == 0)) || pause "$REJOIN_IN"
  REJOIN_IN=0
}

# The peers that stream from this server, best first; "none" if there is none, or if it is not a primary.
streaming_standbys() {
  ask_voter "$INSTANCE" "SELECT coalesce(string_agg(application_name, ' ' ORDER BY flush_lsn DESC, application_name), 'none')
    FROM pg_stat_replication WHERE state = 'streaming' AND NOT pg_is_in_recovery()
    AND application_name = ANY (string_to_array('$(other_names | paste -sd ' ')', ' '))" 10
}

# wait_for_answers SECONDS: return when every voter has answered, or after SECONDS.
wait_for_answers() {
  local name deadline=$((SECONDS + $1))
  for name in "${!VOTERS[@]}"; do
    while hear "$name" && [[ -z $SAID ]] && ((SECONDS < deadline)); do pause 0.02; done
  done
}

# tell_pgpools SUCCESSOR: wake each PgPool's follower, which reads this session's name, every 25 ms until it leaves.
# The PgPools then wait at the successor, and their clients' new logins do not delay the shutdown.
tell_pgpools() {
  local followers="FROM pg_stat_activity WHERE usename = 'pgpool' AND application_name LIKE '%-follower'"
  ask_voter "$INSTANCE" "SET application_name = 'hand-over to ${1##*-}';
    DO \$\$ BEGIN FOR i IN 1 .. 100 LOOP
      PERFORM pg_stat_clear_snapshot();
      PERFORM CASE WHEN wait_event = 'PgSleep' THEN pg_cancel_backend(pid) END $followers;
      EXIT WHEN NOT FOUND;
      PERFORM pg_sleep(0.025);
    END LOOP; END \$\$; SELECT 1" 10 >/dev/null || true
}

# Start of the stopped server's last record, which is its checkpoint; false unless it has shut down cleanly.
last_record() {
  LC_ALL=C pg_controldata -D "$PGDATA_DIR" | awk -F': *' '{ field[$1] = $2 }
    END { if (field["Database cluster state"] != "shut down") exit 1; print field["Latest checkpoint location"] }'
}

# take_over STANDBY: SQL that promotes it if it has every record, and updates repmgr's records. It is one statement, so
# the standby finishes it even if this instance dies. Its commit waits for no standby, which might be this instance.
# False if the last record is unknown.
take_over() {
  local id last
  last=$(last_record) || return 1
  id=$(node_id_of "$1")
  echo "DO \$\$ BEGIN
    IF (pg_last_wal_receive_lsn() > '$last') IS NOT TRUE THEN RETURN; END IF;
    PERFORM pg_promote(false);
    FOR i IN 1 .. 2400 LOOP EXIT WHEN NOT pg_is_in_recovery(); PERFORM pg_sleep(0.025); END LOOP;
    COMMIT;
    SET LOCAL synchronous_commit = local;
    UPDATE repmgr.nodes SET type = CASE node_id WHEN $id THEN 'primary' ELSE 'standby' END,
      upstream_node_id = nullif($id, node_id), active = node_id <> $NODE_ID;
  END \$\$"
}

# promoted STANDBY FOLLOWERS: true once it leads; false if it lacks records or is gone. A promotion cannot be cancelled, so
# the followers log in to it meanwhile, and this waits for it as long as PostgreSQL would.
promoted() {
  local promotion
  promotion=$(take_over "$1") || { log "the server did not shut down cleanly" && return 1; }
  tell "$1" "$promotion" || return 1
  attach "$1" "$2"
  [[ $(ask_voter "$1" "SELECT NOT pg_is_in_recovery()" 65) != t ]] || return 0
  attach "$INSTANCE" "$2" # a server that streams from a standby would give no vote
  return 1
}

# restart_repmgrd NAMES: end each one's repmgrd, which still watches this server and would hold an election. It starts
# again with the new records (serve.sh). Unlike repmgr's own pause, this leaves nothing to undo after a crash.
restart_repmgrd() {
  local name
  for name in $1; do
    ask_voter "$name" "SELECT format('COPY (SELECT WHERE false) TO PROGRAM %L', 'kill ' || repmgr.get_repmgrd_pid())
      WHERE repmgr.repmgrd_is_running() \gexec
      SELECT 1" 3 >/dev/null || true
  done
}
