#!/usr/bin/env bash
# Promotes this standby for repmgrd or the guard, only with the votes of a majority that has lost its primary.
#
# repmgrd may call this while a primary leads: after a switchover its records name no rival, so it wins an election
# of one. `repmgr standby promote` logs in a dozen times, which takes longer on a busy machine than detecting the failure,
# and ends without a primary if one login is too slow. pg_ctl needs no login, and the record is retried.
set -euo pipefail
for part in settings peers vote; do
  # shellcheck source=/dev/null
  source "$FILES/$part.sh"
done

# The attached standbys are recorded too: a repmgrd that restarts would otherwise watch the old primary.
record_promotion() {
  sql "$INSTANCE" "BEGIN;
    UPDATE repmgr.nodes SET active = false WHERE type = 'primary' AND active AND node_id <> $NODE_ID;
    UPDATE repmgr.nodes SET type = 'primary', upstream_node_id = NULL, active = true WHERE node_id = $NODE_ID;
    UPDATE repmgr.nodes SET upstream_node_id = $NODE_ID WHERE node_name = ANY (string_to_array('$followers', ' '));
    COMMIT"
}

# After a switchover, the successor's own repmgrd calls this script. The files answer without any login.
leads_already() { [[ -e $PGDATA_DIR/postmaster.pid && ! -e $PGDATA_DIR/standby.signal ]]; }

refuse() {
  log "$1: not promoting"
  exit 1
}

# stream_ends DEADLINE: false if this standby still streams then, or as soon as a primary answers. If the primary's name
# vanishes with its pod, repmgrd gives up before the WAL receiver does, and it never holds a second election.
stream_ends() {
  until [[ $(ask_voter "$INSTANCE" "SELECT $STREAMS" 1) == f ]]; do
    ((SECONDS < $1)) && [[ $(every_answer) != *" primary "* ]] || return 1
    pause 0.2
  done
}

# Return true once this standby may lead, false if it already does. Two candidates may deny each other a majority, so
# each waits for a random time before it asks again.
win_votes() {
  local won heard own deadline=$((SECONDS + PG_VOTE_TIMEOUT))
  while :; do
    won=no
    ! majority_for 0 "$INSTANCE $(other_names)" || won=yes
    heard=$(every_answer)
    own=$(awk -v own="$INSTANCE" '$1 == own' <<<"$heard")
    case $own in
      *" primary "*) return 1 ;;
      *" streaming "*) stream_ends "$deadline" || refuse "streaming from a primary" ;;
    esac
    [[ $heard != *" primary "* ]] || refuse "$(primary_among "$heard") is primary"
    [[ $won == no || $own != *" vote "* || $heard == *" streaming "* ]] || break
    ((SECONDS < deadline)) || refuse "no majority votes for it ($(paste -sd, <<<"$heard"))"
    give_votes_back
    sleep "0.$((RANDOM % 4 + 1))"
  done
}

# has_most POSITIONS: refuse unless this standby has received as much as any other, by lines of "NAME TIMELINE LSN".
has_most() {
  local best
  best=$(sort -k2,2nr -k3,3nr <<<"$1" | head -n 1)
  [[ $'\n'$1$'\n' == *$'\n'"$INSTANCE ${best#* }"$'\n'* ]] || refuse "${best%% *} has received more"
}

trap give_votes_back EXIT
if leads_already || ! win_votes; then
  log "is primary already"
  exit 0
fi
followers=$(voters | awk -v own="$INSTANCE" '$1 != own { printf "%s ", $1 }')
# Only now are the positions final.
positions=$(detach "$INSTANCE $followers") || refuse "a voter has not left the old primary"
has_most "$positions"
log "promoting"
reserve_slots "$INSTANCE" "$followers"
# A promotion cannot be cancelled, so hold the votes until it is done.
pg_ctl promote -D "$PGDATA_DIR" -w -t 60 >/dev/null
attach "$INSTANCE" "$followers"
log "promoted"
give_votes_back
wait_until 20 record_promotion
# pg_rewind of the old primary reads the timeline of the last checkpoint, which must be the new one.
# repmgrd reads this output to its end before it informs the other standbys.
{ sql "$INSTANCE" "CHECKPOINT" && forget_departed; } </dev/null >/dev/null 2>&1 &
