#!/usr/bin/env bash
# One psql that stays connected for many queries, because a login costs far more than a query; sourced.
# shellcheck disable=SC2034  # ANSWER is read by the scripts that source this one

SESSION=() SESSION_PID=""

# open_session CONNINFO
open_session() {
  close_session
  # Writing to an ended session must return an error, not end this shell.
  trap '' PIPE
  coproc SESSION { exec psql -XAtqw -d "$1" 2>/dev/null; }
}

close_session() {
  [[ -z ${SESSION_PID:-} ]] || kill "$SESSION_PID" 2>/dev/null || true
  [[ -z ${SESSION_PID:-} ]] || wait "$SESSION_PID" 2>/dev/null || true
}

# ask STATEMENT: put its one-line answer into ANSWER; false if there is none within 3 seconds. The session then ends:
# its late answer would be taken for the next one, and it may hold a vote.
ask() {
  ANSWER=""
  [[ -n ${SESSION_PID:-} ]] || return 1
  { echo "$1;" >&"${SESSION[1]}"; } 2>/dev/null || return 1
  read -r -t 3 -u "${SESSION[0]}" ANSWER || { close_session; return 1; }
}
