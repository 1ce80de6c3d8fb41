#!/usr/bin/env bash
# Ends a PgPool that is restarted because its primary is gone; sourced.

# A parent that waits for a server reacts only to SIGKILL, and its children would keep its port. It is stopped before they
# are listed, because a child that it starts afterwards would survive and leave its clients without an answer.
kill_pgpool() {
  local children=() child state
  kill -STOP "$PGPOOL" 2>/dev/null || true
  while read -r state <"/proc/$PGPOOL/stat" && [[ $state != *") "[TZX]" "* ]]; do pause 0.02; done 2>/dev/null
  read -ra children <"/proc/$PGPOOL/task/$PGPOOL/children" || true
  kill -KILL "$PGPOOL" "${children[@]}" 2>/dev/null || true
  wait "$PGPOOL" 2>/dev/null || true
  for child in "${children[@]}"; do
    while [[ -e /proc/$child/exe ]]; do pause 0.02; done
  done
  "$FILES/free-memory.sh" &
}
