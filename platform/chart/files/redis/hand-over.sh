#!/usr/bin/env bash
# Hands this master's set over to its replica; done once the replica leads and this server follows it. Does nothing on a
# replica. Environment: as start.sh.
#
# The Sentinels see the promotion in their next INFO, up to 1 s later, and writes have no replica until the old master
# follows. So it follows immediately, and disconnects its clients, which then look for the new one.
#
# Writes wait for this script, and starting a program is slow on a busy machine. So it keeps one redis-cli per server.
set -eu
# shellcheck source=/dev/null
. "$FILES/peers.sh"

WITHIN=${REDIS_HAND_OVER_WITHIN:-5}
ACCEPTED_BY="" SAID=""
# By host: the session's input, output and process.
declare -A INPUT=() OUTPUT=() SESSIONS=()
exec {NOTHING}<> <(:)

# The password goes through stdin; redis-cli sends it again whenever it reconnects.
open_session() {
  local input output
  exec {output}<> <(:)
  exec {input}> >(exec redis-cli -h "$1" -p 6379 --askpass 1>&"$output" 2>/dev/null)
  INPUT[$1]=$input OUTPUT[$1]=$output SESSIONS[$1]=$!
  printf '%s\n' "$(<"$SECRETS/redis-password")" >&"$input"
}

# tell HOST COMMANDS: set SAID to the answers; false if they take over 2 s. A mark ends them, and separates them from late
# answers to earlier commands. It is sent twice, because one command is lost when a Sentinel cuts the connection.
tell() {
  local line mark=mark-$EPOCHREALTIME
  [[ -v INPUT[$1] ]] || open_session "$1"
  SAID=""
  printf '%s\n' "$2" "PING $mark" "PING $mark" >&"${INPUT[$1]}" || return 1
  while read -rt 2 -u "${OUTPUT[$1]}" line; do
    [[ $line != "$mark" ]] || return 0
    if [[ $line == mark-* ]]; then SAID=""; else SAID+=${line%$'\r'}$'\n'; fi
  done
  return 1
}

# look_up HOST NAME: set SAID to this field of its INFO replication.
look_up() {
  tell "$1" "INFO replication" && [[ $SAID =~ $'\n'$2:([^$'\n']*) ]] && SAID=${BASH_REMATCH[1]}
}

# has HOST NAME VALUE
has() { look_up "$1" "$2" && [[ $SAID == "$3" ]]; }

# Writes that this server accepts after the replica has caught up would be lost. Each step renews the pause, because all
# steps together may take longer; one step takes 6 s at most. If this script dies, the pause ends by itself.
hold_writes() {
  true 2>/dev/null >"$DATA/handing-over" || true # for lease.pl; the disk may be full
  tell "$ADDRESS" "CLIENT PAUSE 10000 WRITE" && [[ $SAID == OK* ]]
}

# Twice, in case the connection was cut.
resume_writes() { tell "$ADDRESS" $'CLIENT UNPAUSE\nCLIENT UNPAUSE' || true; }

# until_true SECONDS COMMAND...: false if it does not succeed in time.
until_true() {
  local deadline=$((SECONDS + $1))
  shift
  until hold_writes && "$@"; do
    ((SECONDS <= deadline)) || return 1
    (read -rt 0.02 -u "$NOTHING") || true # as `pause` in postgresql/settings.sh
  done
}

has_all() { look_up "$NEXT" slave_repl_offset && ((SAID >= WRITTEN)); }

# lease.pl allows it about a second after the replica has caught up.
may_lead() {
  local deadline=$((SECONDS + WITHIN))
  until tell "$NEXT" "ACL DRYRUN default SLAVEOF NO ONE" && [[ $SAID == OK* ]]; do
    ((SECONDS <= deadline)) || return 1
    (read -rt 0.1 -u "$NOTHING") || true
  done
}

leads() { has "$NEXT" role master; }

ask_sentinel() { "$FILES/ask-sentinel.sh" 2 "$1" "SENTINEL $2 set-$SET"; }

fail_over() {
  for sentinel in $SENTINELS; do
    hold_writes || return 1
    case $(ask_sentinel "${sentinel#*=}" FAILOVER) in OK* | INPROG*) ACCEPTED_BY=${sentinel#*=} && return ;; esac
  done
  return 1
}

# A Sentinel that is still failing over may promote the replica at any moment; so may one that does not answer.
is_decided() {
  leads && return
  case $(ask_sentinel "$ACCEPTED_BY" MASTER) in '' | *failover_in_progress*) return 1 ;; esac
}

follows() {
  tell "$ADDRESS" "MULTI
REPLICAOF $NEXT 6379
CONFIG REWRITE
CLIENT KILL TYPE normal SKIPME yes
EXEC" && has "$ADDRESS" role slave
}

# The Sentinels redirect only the replicas that they know, and find a new one up to 10 s late. It would stay behind this
# server for good. lease.pl may not have allowed it the command yet.
pass_on_replicas() {
  local rest=$REPLICATION replica
  while [[ $rest =~ slave[0-9]+:ip=([^,]+),port=6379(.*) ]]; do
    replica=${BASH_REMATCH[1]} rest=${BASH_REMATCH[2]}
    [[ $replica == "$NEXT" ]] || tell "$replica" "ACL SETUSER default +replicaof
REPLICAOF $NEXT 6379
CONFIG REWRITE" || true
  done
}

fail() {
  echo "hand-over.sh: $INSTANCE $*" >&2
  exit 1
}

give_up() {
  resume_writes
  fail "$@"
}

trap '' PIPE
trap 'kill -KILL "${SESSIONS[@]}" 2>/dev/null || true; rm -f "$DATA/handing-over" || true' EXIT
has "$ADDRESS" role master || exit 0
NEXT=$(other)
has "$NEXT" master_link_status up || give_up "has no replica in sync"
may_lead || give_up "has a replica that refuses to be promoted"
tell "$ADDRESS" "INFO replication" || true
REPLICATION=$SAID
until_true "$WITHIN" look_up "$ADDRESS" master_repl_offset || give_up "cannot pause its writes"
WRITTEN=$SAID
until_true "$WITHIN" has_all || give_up "waits for its replica for more than $WITHIN s"
fail_over || give_up "finds no Sentinel that fails over"
# A Sentinel gives up by itself after twice its failover-timeout.
until_true 1 leads || until_true $((WITHIN * 3)) is_decided || true
if ! until_true 1 leads; then
  # It may have chosen another replica.
  NEXT=$(ask_sentinel "$ACCEPTED_BY" GET-MASTER-ADDR-BY-NAME | head -n 1)
  [[ ${NEXT:-$(self)} != "$(self)" ]] || give_up "was not replaced"
fi
until_true "$WITHIN" follows || fail "does not follow $NEXT"
resume_writes
pass_on_replicas
echo "hand-over.sh: $INSTANCE handed set $SET over to $NEXT"
