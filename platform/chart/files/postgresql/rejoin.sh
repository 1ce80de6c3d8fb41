#!/usr/bin/env bash
# Ways to become a standby of a living primary, cheapest first: stream, rewind, clone; sourced.

UNFIT=2

system_identifier() {
  LC_ALL=C pg_controldata -D "$PGDATA_DIR" | awk -F: '/system identifier/ { gsub(/ /, "", $2); print $2 }'
}

# Never delete the data of another cluster: an operator must decide.
same_cluster() {
  [[ $(sql "$1" "SELECT system_identifier FROM pg_control_system()") == "$(system_identifier)" ]]
}

# Check again: the primary may have become a standby by now, and this instance must not follow a standby.
leads() { [[ $(sql "$1" "SELECT pg_is_in_recovery()") == f ]]; }

# Returns an explicit status: in a signal handler, a bare `return` would repeat that of the interrupted command.
ensure_slot() {
  sql "$1" "SELECT pg_create_physical_replication_slot('$SLOT', true) WHERE NOT EXISTS
    (SELECT FROM pg_replication_slots WHERE slot_name = '$SLOT' AND wal_status IS DISTINCT FROM 'lost')" >/dev/null && return 0
  # A slot that has lost its WAL is useless.
  sql "$1" "SELECT pg_drop_replication_slot('$SLOT')" >/dev/null
  sql "$1" "SELECT pg_create_physical_replication_slot('$SLOT', true)" >/dev/null
}

streaming() {
  [[ $(sql "$INSTANCE" "SELECT status FROM pg_stat_wal_receiver" 2>/dev/null) == streaming ]]
}

streaming_or_ended() { streaming || ! kill -0 "$POSTGRES" 2>/dev/null; }

# turn_into_standby_of PRIMARY: make the stopped server a standby of this primary.
turn_into_standby_of() {
  # Slots from its time as primary would hold back WAL forever.
  rm -rf "$PGDATA_DIR"/pg_replslot/*
  write_upstream "$1"
}

# try_standby PRIMARY: start as its standby; true once it streams and is registered. Returns UNFIT, with the server
# stopped, if its data may be the reason. A primary that is slow to answer is no reason to replace the data.
try_standby() {
  leads "$1" && ensure_slot "$1" || return 1
  turn_into_standby_of "$1"
  start_postgres
  if wait_until "$PG_STREAM_TIMEOUT" streaming_or_ended && kill -0 "$POSTGRES" 2>/dev/null; then
    leads "$1" || return 1
    rm -f "$DATA/superseded"
    log "streaming from $1"
    wait_until 20 register_standby "$1" || return 1
    # A rollout after scaling in has only hand-overs, so no server starts as the primary or is elected.
    forget_departed "$1" || log "could not forget instances that are gone"
    return 0
  fi
  log "does not stream from $1"
  stop_postgres
  return "$UNFIT"
}

# Undo what this instance wrote after the new primary's timeline had begun.
rewind() {
  # pg_rewind reads the source's timeline from its last checkpoint, which after a promotion may be the old one's.
  # The new primary is busy with returning clients, and giving up would mean a full copy.
  sql "$1" "CHECKPOINT" 20 >/dev/null || return 1
  touch "$DATA/rewinding"
  rm -f "$PGDATA_DIR/standby.signal"
  write_server_conf
  log "rewinding to $1"
  nice -n 19 pg_rewind -D "$PGDATA_DIR" --no-sync --source-server="$(conninfo_of "$1")" >&2 || return 1
  rm -f "$DATA/rewinding"
}

# Make a full copy beside the old data, which is deleted only when the copy is complete.
clone() {
  local new=$DATA/pgdata.new old=$DATA/pgdata.replaced
  rm -rf "$new" "$old"
  leads "$1" || return 1
  log "cloning from $1"
  ensure_slot "$1" || return 1
  nice -n 19 pg_basebackup -d "$(conninfo_of "$1")" -D "$new" -X stream -c fast -w --no-manifest --no-sync >&2 || return 1
  # Data that is half deleted could no longer tell its cluster, so it is first moved out of the way.
  [[ ! -e $PGDATA_DIR ]] || mv -T "$PGDATA_DIR" "$old" || return 1
  mv -T "$new" "$PGDATA_DIR" || return 1
  rm -f "$DATA/rewinding"
  rm -rf "$old" || log "could not delete the old data"
}

# Tell the cluster whose standby this instance is. Its record exists once it has joined for the first time.
register_standby() {
  [[ $(sql "$1" "UPDATE repmgr.nodes SET type = 'standby', upstream_node_id = $(node_id_of "$1"), active = true
    WHERE node_id = $NODE_ID RETURNING 1") == 1 ]] ||
    "$PG_BIN/repmgr" -f "$REPMGR_CONF" standby register --force --upstream-node-id="$(node_id_of "$1")" >&2
}

# follow PRIMARY: switch a running standby to it; the server reads the new address on reload.
follow() {
  ensure_slot "$1" || return 1
  write_upstream "$1"
  kill -HUP "$(head -n 1 "$PGDATA_DIR/postmaster.pid")"
  register_standby "$1"
}

# become_standby PRIMARY: false if no way worked (the primary may have died): decide again.
become_standby() {
  local primary=$1 status=$UNFIT
  if [[ -d $PGDATA_DIR ]] && ! same_cluster "$primary"; then
    log "$primary does not answer or belongs to another cluster: keeping the data, not joining"
    return 1
  fi
  if [[ -d $PGDATA_DIR && ! -e $DATA/rewinding ]]; then
    ! was_primary || touch "$DATA/superseded"
    if ! was_primary || rewind "$primary"; then
      try_standby "$primary" && status=0 || status=$?
    fi
  fi
  ((status == UNFIT)) || return "$status"
  clone "$primary" && try_standby "$primary"
}
