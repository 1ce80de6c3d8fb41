#!/usr/bin/env bash
# Decides at start whether this instance is primary or standby, and which primary it follows; sourced.

has_data() { [[ -f $PGDATA_DIR/PG_VERSION ]]; }

was_primary() { has_data && [[ ! -e $PGDATA_DIR/standby.signal ]]; }

is_first() { [[ ${PEERS:?} == "$INSTANCE="* ]]; }

decide_and_start() {
  rm -rf "$DATA/pgdata.new" "$DATA/pgdata.replaced"
  until decide; do
    [[ -z ${POSTGRES:-} ]] || stop_postgres
    pause 0.3
  done
}

# One attempt; false if the cluster changed meanwhile.
decide() {
  local primary
  primary=$(primary_to_join "$(ask_peers)")
  if [[ -n $primary ]]; then
    become_standby "$primary"
  elif ! has_data; then
    is_first && create_when_nobody_answers
  elif [[ -e $DATA/rewinding ]]; then
    log "half rewound: waiting for a primary to copy"
    wait_until 10 peer_is_primary
    return 1
  elif was_primary; then
    resume_as_primary
  else
    start_as_orphan
  fi
}

peer_is_primary() { [[ -n $(primary_to_join "$(ask_peers)") ]]; }

somebody_answers() { [[ -n $(ask_peers) ]]; }

create_when_nobody_answers() {
  if wait_until "$PG_INIT_WAIT" somebody_answers; then
    return 1
  fi
  create_cluster
}

# There is no primary, and this instance was the last: give its peers time for a failover, then resume. An instance that
# has seen its successor waits much longer, so that the successor returns first. Of two former primaries (the second was
# killed before a standby followed it) only one resumes: see vote.sh.
resume_as_primary() {
  local window peers up=no start=$SECONDS
  window=$(failover_window)
  [[ ! -e $DATA/superseded ]] || window=$((window + PG_ORPHAN_TIMEOUT))
  log "was primary; waiting for another primary, at most $window s: failover window of $(failover_window) s" \
    "(monitor $REPMGR_MONITOR_INTERVAL + attempts $REPMGR_RECONNECT_ATTEMPTS x interval $REPMGR_RECONNECT_INTERVAL" \
    "+ consensus 2 x $REPMGR_MONITOR_INTERVAL + promotion $PG_PROMOTE_ALLOWANCE)"
  until [[ -e $DATA/alone ]]; do
    peers=$(ask_peers)
    [[ -z $(primary_to_join "$peers") ]] || return 1
    if may_resume "$peers" $((SECONDS - start >= window)) && majority_for 1 "$(standbys_among "$peers")"; then
      # The previous holder of the votes may have become primary since the peers were asked.
      peer_is_primary || break
    fi
    give_votes_back
    pause 0.2
  done
  rm -f "$DATA/superseded"
  log "restarted in place"
  attach "$INSTANCE" "$(voters)" # a candidate that died may have detached them
  start_postgres
  wait_until 60 answers && up=yes
  give_votes_back
  [[ $up == yes ]] || return 1
  "$PG_BIN/repmgr" -f "$REPMGR_CONF" primary register --force >&2
  forget_departed || log "could not forget instances that are gone"
}

# may_resume PEERS OVER: never while a peer knows a later timeline, whose commits this instance lacks. Otherwise if no peer
# can fail over, or if the window is over (1) and a majority answers: a minority might be cut off from a new primary.
may_resume() {
  (($(latest_timeline_among "$1") <= $(own_timeline))) || return 1
  if [[ ! -e $DATA/superseded ]] && nobody_can_fail_over "$1"; then
    return 0
  fi
  (($2 == 1 && $(standbys_among "$1" | wc -w) >= $(peers_for_majority)))
}

# All peers answer, none is primary, and none has a running repmgrd (it needs a primary to start): a power cut.
nobody_can_fail_over() {
  local idle
  idle=$(awk '$2 == "standby" && $5 == "false"' <<<"$1" | wc -l)
  ((idle == $(wc -w <<<"$PEERS") - 1))
}

# Serve reads as a standby without a primary, and wait, so that a former primary finds a majority. repmgrd does not start
# without a primary. True once this instance streams from one or has become primary itself.
start_as_orphan() {
  local primary orphan_since=$SECONDS
  log "was standby and there is no primary: waiting as standby"
  start_postgres
  wait_until 60 answers || return 1
  while kill -0 "$POSTGRES" 2>/dev/null; do
    primary=$(primary_to_join "$(ask_peers)")
    if [[ -n $primary ]]; then
      adopt "$primary"
      return
    elif ((SECONDS - orphan_since >= PG_ORPHAN_TIMEOUT)) && promote_orphan; then
      return 0
    fi
    pause 0.3
  done
  return 1
}

# Follow a primary that appeared, without a restart; false when only a rejoin from the start helps.
adopt() {
  same_cluster "$1" && follow "$1" && wait_until "$PG_STREAM_TIMEOUT" streaming
}
