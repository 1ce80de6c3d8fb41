# A server that is a systemd unit. Needs $unit, with its suffix.
# shellcheck shell=sh disable=SC2154,SC2030,SC2031

shown() { systemctl show --property "$1" -- "$unit" 2>/dev/null | sed "s/^$1=//"; }

main_pid() { pid=$(shown MainPID) && [ "${pid:-0}" -gt 1 ] && echo "$pid"; }

roots() {
  main_pid
  group=$(shown ControlGroup)
  for top in /sys/fs/cgroup /sys/fs/cgroup/systemd; do
    if [ -n "${group#/}" ] && [ -d "$top$group" ]; then find "$top$group" -name cgroup.procs -exec cat {} +; fi
  done
}

# The file is below /run, so it does not outlast a reboot.
override() { echo "/run/systemd/system/$unit.d/zz-chaosblink-$token.conf"; }

hold() {
  mkdir -p "$(dirname "$(override)")" && printf '[Service]\nRestart=no\n' >"$(override)" && systemctl daemon-reload
}

is_held() { [ -e "$(override)" ]; }

release() {
  is_held || return 0
  rm "$(override)"
  rmdir "$(dirname "$(override)")" 2>/dev/null
  systemctl daemon-reload
}

keep_down() { :; }
stop() { systemctl stop -- "$unit"; }

start() {
  systemctl reset-failed -- "$unit" 2>/dev/null
  systemctl start --no-block -- "$unit"
}

has_failed_to_start() { [ "$(shown ActiveState)" = failed ] && [ -z "$(shown Job)" ]; }
start_output() {
  invocation=$(shown InvocationID)
  is_held || [ -z "$invocation" ] || journalctl --quiet --lines 3 --output cat "_SYSTEMD_INVOCATION_ID=$invocation"
}

related() { for property; do shown "$property"; done | tr ' ' '\n' | grep .; }

running_parts() {
  for part in $(related ConsistsOf Wants | sort -u); do
    if (unit=$part && main_pid >/dev/null); then printf '%s\n' "$part"; fi
  done
}

# systemd passes a stop on to these units and to theirs, but not the start.
dependants() {
  seen=" $unit " waiting=$unit
  while [ -n "$waiting" ]; do
    found=$(for unit in $waiting; do related RequiredBy RequisiteOf BoundBy ConsistsOf PropagatesStopTo; done) waiting=
    for each in $found; do
      case $seen in *" $each "*) continue ;; esac
      seen="$seen$each "
      if systemctl is-active --quiet -- "$each"; then waiting="$waiting $each" && printf '%s\n' "$each"; fi
    done
  done
}

revive() {
  for each in $(noted); do
    systemctl reset-failed -- "$each" 2>/dev/null
    systemctl start --no-block -- "$each"
  done
}

left_dependants() {
  for each in $(noted); do
    systemctl is-active --quiet -- "$each" || printf '%s, which depends on it, is down\n' "$each"
  done
}

output_since() { journalctl --no-pager --utc --output short-precise --since "@$1" --unit "$unit"; }
last_output() { journalctl --quiet --no-pager --output cat --lines 3 "_SYSTEMD_UNIT=$unit"; }
