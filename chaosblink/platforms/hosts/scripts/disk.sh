# Fails or delays a server's system calls with the strace of its host. Needs $calls and $injection.
# shellcheck shell=sh disable=SC2154,SC2016

lacks_disk() {
  has strace || { echo "strace on its host" && return; }
  [ "$(id -u)" = 0 ] || { echo 'root: add `sudo: true`' && return; }
  strace -qq -e trace=fsync -e inject=fsync:delay_enter=1 true 2>/dev/null ||
    { echo "strace 4.22 or later, and the right to trace" && return; }
  is_up || return 0
  [ -n "$(all_pids)" ] || { echo "an engine that is not in a virtual machine" && return; }
  [ -n "$(open_files)" ] || echo "a server that keeps a file open for writing"
}

# Print a pid and a path for each file that the server has open for writing, except its standard streams.
open_files() {
  for pid in $(all_pids); do
    find "/proc/$pid/fd" -type l -perm -200 ! -name '[012]' -exec ls -l {} + 2>/dev/null | sed -n "s|.* -> /|$pid /|p"
  done | grep -vE '^[0-9]+ /(dev|proc|sys)/| \(deleted\)$' | sort -u -k 2
}

# Print those files and some beside them, such as a log's next segment. Each one makes strace slower.
data_files() {
  open_files >"$(folder)/open"
  cut -d ' ' -f 2- "$(folder)/open"
  sed 's|/[^/]*$||' "$(folder)/open" | sort -u -k 2 | while read -r pid place; do
    find "/proc/$pid/root$place/" -maxdepth 1 -type f | head -n 200 | sed 's|^/proc/[0-9]*/root||'
  done
}

is_wanted() { is_armed && [ ! -e "$(folder)/undoing" ]; }
is_tracing() { { read -r tracer <"$(folder)/tracer"; } 2>/dev/null && grep -qs "chaosblink_$token" "/proc/$tracer/cmdline"; }
has_detached() { ! is_tracing || { kill "$tracer" && false; }; }

# With `raw`, strace never reads what is written, which may be secret. It ends when the last process does.
trace() {
  set --
  for pid in $(all_pids); do set -- "$@" -p "$pid"; done
  [ $# -gt 0 ] || return 0
  while IFS= read -r file; do set -- "$@" -P "$file"; done <"$(folder)/files"
  sh -c 'echo $$ >"$0/tracer" && [ ! -e "$0/undoing" ] && exec "$@"' "$(folder)" strace -E "chaosblink_$token" \
    -fqq -e signal=none -e raw=all -e "trace=$calls" -e "inject=$calls:$injection" "$@" 2>&1 |
    { grep -m 1 -E '\((INJECTED|DELAYED)\)' >>"$(folder)/hits"; cat >/dev/null; }
}

# A supervisor may restart a server that the fault has ended.
keep_tracing() { while is_wanted; do trace; sleep 0.2 || sleep 1; done; }

inject_disk() { printf '%s\nkeep_tracing\n' "$everything" >"$(folder)/keeper" && outlive sh "$(folder)/keeper"; }
proof_disk() { head -n 1 "$(folder)/hits" 2>/dev/null || :; }
undo_disk() { within 20 has_detached && { is_up || start; } && revive; }
left_disk() {
  if is_tracing; then echo "it is still traced"; fi
  left_kill
}
