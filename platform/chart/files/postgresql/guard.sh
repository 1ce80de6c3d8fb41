#!/usr/bin/env bash
# The guard checks a running instance every second: it fences a replaced or isolated primary, makes a standby rejoin that
# has lost its primary for good, and promotes if repmgrd cannot. It ends when the instance must restart; sourced.

guard() {
  local state since=$SECONDS reason="" now others has_md5=""
  trap - TERM INT
  others=$(other_names | wc -l)
  ! leaves_md5 || has_md5=yes
  while pause 1; do
    local_state || continue
    state=$ANSWER
    [[ -z $has_md5 ]] || ! leave_md5 "$state" || has_md5=""
    case $state in
      # One missing standby cannot commit without the others, so asking for it would only slow down returning clients.
      "primary $others" | "primary $((others > 1 ? others - 1 : others))")
        now=""
        [[ ! -e $DATA/alone ]] || rm "$DATA/alone"
        ;;
      primary*) now=$(primary_worry "$state") ;;
      "standby streaming")
        now=""
        [[ -n $reason ]] || ((SECONDS - since < 5)) || forget_election
        ;;
      *) now=$(standby_worry) ;;
    esac
    # Count the time since this problem began.
    [[ $now == "$reason" ]] || since=$SECONDS reason=$now
    act_on "$reason" $((SECONDS - since)) || return 1
  done
}

# ANSWER: "primary N" (streaming standbys) or "standby streaming|alone"; false if there is none (ask again).
local_state() {
  ask "SELECT CASE WHEN pg_is_in_recovery()
    THEN 'standby ' || CASE WHEN $STREAMS THEN 'streaming' ELSE 'alone' END
    ELSE 'primary ' || (SELECT count(*) FROM pg_stat_replication WHERE state = 'streaming'
      AND application_name LIKE 'postgresql-%') END" && return
  open_session "$(conninfo_of "$INSTANCE") application_name=guard"
  return 1
}

primary_worry() {
  local peers
  [[ $1 == "primary 0" ]] || rm -f "$DATA/alone"
  peers=$(ask_peers)
  if replaced "$peers"; then
    echo replaced
  elif [[ -z $peers && ! -e $DATA/alone ]] && ! any_peer_reachable; then
    echo isolated
  fi
}

standby_worry() {
  local primary
  primary=$(primary_to_join "$(ask_peers)")
  echo "${primary:+left-behind by }${primary:-orphaned}"
}

# act_on PROBLEM SECONDS: false if the instance must restart.
act_on() {
  case $1 in
    replaced) fence "another server is the primary" ;;
    isolated) (($2 < PG_FENCE_TIMEOUT)) || fence "no peer was reachable for $2 s" ;;
    left-behind*) catch_up "${1##* }" "$2" ;;
    orphaned) (($2 < $(election_window))) || promote_orphan || true ;;
  esac
}

# catch_up PRIMARY SECONDS: false if the instance must restart. repmgrd follows a new primary within a second, but only if
# it runs: it cannot start while the old primary is gone, and then misses the notification about the new one.
# While a candidate has this standby's vote, the standby must not return to the primary that is being replaced.
catch_up() {
  (($2 >= 1)) && ask "SELECT pg_try_advisory_lock($VOTE)" && [[ $ANSWER == t ]] || return 0
  if (($2 >= PG_STREAM_LOST_TIMEOUT)); then
    log "not streaming from the primary for $2 s"
    return 1
  fi
  stands_by_for "$1" || { log "following $1 in repmgrd's place" && follow "$1"; } || true
  ask "SELECT pg_advisory_unlock($VOTE)" || true
}

# A notification about a new primary stays in repmgr's shared memory if this standby already follows it. At the next
# failure repmgrd would treat it as new, try to follow a server that may be a standby by now, and exit.
forget_election() { ask "SELECT repmgr.reset_voting_status()" || true; }

# Stop immediately: clients that wait for a standby must not be told that they committed.
fence() {
  log "fenced: $1"
  kill -QUIT "$POSTGRES" 2>/dev/null
  return 1
}

# Whether all instances choose another primary, or know that there was a later one.
replaced() {
  local mine
  [[ $1 == *" primary "* ]] || (($(latest_timeline_among "$1") > $(own_timeline))) || return 1
  mine=$(name_and_state "$INSTANCE") || return 1
  [[ $(primary_among "$1"$'\n'"$mine") != "$INSTANCE" ]]
}

# A refused connection counts as reachable: the network works, only the server is down.
reachable() {
  local error
  error=$(LC_ALL=C timeout 1 "$BASH" -c "exec 3<>/dev/tcp/$(host_of "$1")/$PG_PORT" 2>&1) || [[ $error == *refused* ]]
}

any_peer_reachable() {
  local name
  for name in $(other_names); do
    reachable "$name" && return
  done
  return 1
}

# After a long time without a primary, promote the most advanced standby of a majority (the first by name if equal).
promote_orphan() {
  local peers first
  peers=$(ask_peers)
  [[ -z $(primary_among "$peers") ]] || return 1
  (($(standbys_among "$peers" | wc -w) >= $(peers_for_majority))) || return 1
  first=$({ echo "$peers"; name_and_state "$INSTANCE"; } | grep . | sort -k3,3nr -k4,4nr -k1,1V | head -n 1 | cut -d' ' -f1)
  [[ $first == "$INSTANCE" ]] || return 1
  log "no primary anywhere, and no standby of a majority has received more"
  "$BASH" "$FILES/promote.sh"
}
