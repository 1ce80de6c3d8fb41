#!/usr/bin/env bash
# Ends a PgPool that is restarted because its primary is gone; sourced.

# Idle processes that stay for the last clients of a planned restart.
SPARE_CHILDREN=4

# Stop PgPool's parent and list its CHILDREN. A child that it started afterwards would survive, and leave its clients
# without an answer.
stop_parent() {
  local state
  CHILDREN=()
  kill -STOP "$PGPOOL" 2>/dev/null || true
  while read -r state <"/proc/$PGPOOL/stat" && [[ $state != *") "[TZX]" "* ]]; do pause 0.02; done 2>/dev/null
  read -ra CHILDREN <"/proc/$PGPOOL/task/$PGPOOL/children" || true
}

# wait_until_gone PID...
wait_until_gone() {
  local child
  for child; do
    while [[ -e /proc/$child/exe ]]; do pause 0.02; done
  done
}

# Most processes have no client, but keep sessions for which the primary's shutdown would wait. Before a switchover, they
# end while the others still serve.
kill_idle_children() {
  local child title idle=0 killed=()
  stop_parent
  for child in "${CHILDREN[@]}"; do
    { IFS= read -r -d "" title <"/proc/$child/cmdline"; } 2>/dev/null || continue
    if [[ $title == "pgpool: wait for accept lock"* ]] && ((++idle > SPARE_CHILDREN)); then
      kill -KILL "$child" 2>/dev/null || true
      killed+=("$child")
    fi
  done
  wait_until_gone "${killed[@]}"
  wait_for_sessions_to_end
}

# Wait up to a second for the server's processes behind those sessions, which cost more to end than PgPool's. Until each
# has closed its socket, ours is in FIN_WAIT (04 or 05).
wait_for_sessions_to_end() {
  local port deadline=$((${EPOCHREALTIME/[.,]/} + 1000000))
  printf -v port %04X "$PGPOOL_BACKEND_PORT"
  while ((${EPOCHREALTIME/[.,]/} < deadline)) && grep -qs ":$port 0[45] " /proc/net/tcp /proc/net/tcp6; do pause 0.05; done
}

# A parent that waits for a server reacts only to SIGKILL, and its children would keep its port.
kill_pgpool() {
  stop_parent
  kill -KILL "$PGPOOL" "${CHILDREN[@]}" 2>/dev/null || true
  wait "$PGPOOL" 2>/dev/null || true
  wait_until_gone "${CHILDREN[@]}"
  "$FILES/free-memory.sh" &
}
