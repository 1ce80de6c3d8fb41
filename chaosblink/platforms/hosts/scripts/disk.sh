# Fails or delays a server's system calls with the strace of its host. Needs storage.sh and $injection.
# $calls are hit in all files. If it is empty, the output of plan_full_disk names the calls and the files.
# shellcheck shell=sh disable=SC2154,SC2016

# Needs only $trial, an injection, and $oldest_strace, the first version that makes it and reports it.
lacks_disk() {
  has strace || { echo "strace on its host" && return; }
  [ "$(id -u)" = 0 ] || { echo 'root: add `sudo: true`' && return; }
  strace -qq -e trace=chdir -e "inject=chdir:$trial" sh -c 'cd /' 2>&1 | grep -qE '\((INJECTED|DELAYED)\)' ||
    { echo "strace $oldest_strace or later, and the right to trace" && return; }
  is_up || return 0
  [ -n "$(all_pids)" ] || echo "an engine that is not in a virtual machine"
}

planned_files() { sed 1,2d "$(folder)/plan"; }

is_wanted() { is_armed && [ ! -e "$(folder)/undoing" ]; }
is_tracing() { { read -r tracer <"$(folder)/tracer"; } 2>/dev/null && grep -qs "chaosblink_$token" "/proc/$tracer/cmdline"; }
has_detached() { ! is_tracing || { kill "-$1" "$tracer" && false; }; }

# strace puts an invalid call in place of a failed one, and systemd's filter kills a server for that. A container's does not.
note_sandbox() {
  has roots || return 0
  for pid in $(all_pids); do if grep -qs '^Seccomp:.2' "/proc/$pid/status"; then : >"$(folder)/sandboxed"; fi; done
}
is_sandboxed() { [ -e "$(folder)/sandboxed" ]; }

# With `raw`, strace never reads what is written, which may be secret. It ends when the last process does.
trace() {
  set --
  for pid in $(all_pids); do set -- "$@" -p "$pid"; done
  [ $# -gt 0 ] || return 0
  while IFS= read -r file; do set -- "$@" -P "$file"; done <"$(folder)/files"
  instead=$(! is_sandboxed || echo :syscall=getpid)
  calls=${calls:-$(head -n 1 "$(folder)/plan")}
  sh -c 'echo $$ >"$0/tracer" && [ ! -e "$0/undoing" ] && exec "$@"' "$(folder)" strace -E "chaosblink_$token" \
    -fqq -e signal=none -e raw=all -e "trace=$calls" -e "inject=$calls:$injection$instead" "$@" 2>&1 |
    { grep -m 1 -E '\((INJECTED|DELAYED)\)' >>"$(folder)/hits"; cat >/dev/null; }
}

# A supervisor may restart a server that the fault has ended.
keep_tracing() { while is_wanted; do trace; sleep 0.2 || sleep 1; done; }

inject_disk() {
  planned_files >"$(folder)/files" && printf '%s\nkeep_tracing\n' "$everything" >"$(folder)/keeper" &&
    outlive sh "$(folder)/keeper"
}
proof_disk() { head -n 1 "$(folder)/hits" 2>/dev/null || :; }

end_disk() {
  if is_armed && [ ! -e "$(folder)/ended" ]; then touch "$(folder)/undoing" "$(folder)/ended"; fi
  # If strace left in the middle of a call, the result of getpid would pass for a count of written bytes.
  if is_sandboxed && is_tracing; then aim && freeze && sleep 1; fi
  # strace may wait for ever if a process is in vfork. The kernel lets go of all when strace dies.
  within 3 has_detached TERM || within 20 has_detached KILL
  if is_sandboxed; then thaw; fi
  ! is_tracing
}

# A timer leaves these empty folders for the run, which tells the user. Unlike a write, mkdir follows no link.
leave_state() { case $1 in down | stuck | recovering) mkdir -m 700 "$(folder)-$1" 2>/dev/null || : ;; esac }
collect_states() {
  for each in down stuck recovering; do if rmdir "$(folder)-$each" 2>/dev/null; then echo "$each"; fi; done
}

is_gone() { ! is_up; }
has_started() { is_up || has_failed_to_start; }

# A server that the fault has not hit is never restarted.
# shellcheck disable=SC2034
see_it_work() {
  [ -s "$(folder)/hits" ] || { is_up || start; return; }
  ended=$(date -r "$(folder)/ended" +%s) hit_pids=$(cat "$(folder)/pids" 2>/dev/null)
  found=$(recover 30)
  leave_state "$found"
  case $found in works | recovering) is_up && return ;; esac
  within 2 is_gone # a start script or a container ends a moment after its server
  is_up || start || return
  if within 20 has_started; then leave_state "$(recover 20)"; fi
}

undo_disk() { end_disk && see_it_work && revive; }
left_disk() {
  if is_tracing; then echo "it is still traced"; fi
  left_kill
}
