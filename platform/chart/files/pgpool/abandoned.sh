#!/usr/bin/env bash
# Stops PgPool processes whose client has left while its statement waits for the server; sourced.
#
# PgPool 4 keeps waiting in a busy loop: it polls the client's connection, which stays readable, and does not read it.
# After a failover every commit waits for a standby. The processes of clients that gave up would then use so much CPU that
# no standby could attach, and the outage would not end.
#
# So these processes are stopped with SIGSTOP, and check every half second whether the server has answered. They are not
# killed: the server keeps their sessions, and with those of new processes it would soon exceed its limit.

# BUSY: processes with a running statement at the last check, as " PID:PORT" with the client's port.
# STOPPED: those that are stopped.
BUSY="" STOPPED=()

# Runs as long as PgPool does.
watch_clients() {
  while kill -0 "$PGPOOL" 2>/dev/null; do
    if ((${#STOPPED[@]})); then
      kill -CONT "${STOPPED[@]}" 2>/dev/null || true
      pause 0.02
    fi
    stop_abandoned
    if [[ -n $BUSY ]]; then pause 0.5; else pause 1; fi
  done
  kill -CONT "${STOPPED[@]}" 2>/dev/null || true
}

# A stopped process would keep PgPool from exiting.
continue_stopped() {
  local children=()
  { read -ra children <"/proc/$PGPOOL/task/$PGPOOL/children"; } 2>/dev/null || true
  kill -CONT "$PGPOOL" "${children[@]}" 2>/dev/null || true
}

stop_abandoned() {
  local children=() child title port before="$BUSY " connected="" known=" ${STOPPED[*]} "
  BUSY="" STOPPED=()
  { read -ra children <"/proc/$PGPOOL/task/$PGPOOL/children"; } 2>/dev/null || true
  for child in "${children[@]}"; do
    # "pgpool: user database address(port) statement"
    { IFS= read -r -d "" title <"/proc/$child/cmdline"; } 2>/dev/null || continue
    # The patterns come first, because bash compiles a regular expression for every use.
    [[ $title == *") "* && $title != *") idle"* && $title =~ \(([0-9]+)\)\ ([A-Za-z]+) ]] || continue
    port=${BASH_REMATCH[1]}
    BUSY+=" $child:$port"
    [[ $before == *" $child:$port "* ]] || continue
    [[ -n $connected ]] || connected=$(cat /proc/net/tcp /proc/net/tcp6 2>/dev/null) || true
    if ! is_connected "$port" && kill -STOP "$child" 2>/dev/null; then
      STOPPED+=("$child")
      [[ $known == *" $child "* ]] || log "the client of process $child has left; its ${BASH_REMATCH[2]} waits for the server"
    fi
  done
}

# Whether a connection with this port at its other end is established (01); columns: proc_net_tcp.rst.
is_connected() {
  local address
  printf -v address ':%04X 01 ' "$1"
  [[ $connected == *"$address"* ]]
}
