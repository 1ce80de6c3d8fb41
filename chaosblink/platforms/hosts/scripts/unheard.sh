# A kill behind a partition. Needs partition.sh, and $dies_last for a server that stays frozen until the undo.
# shellcheck shell=sh disable=SC2154

is_off() {
  if [ -n "$dies_last" ]; then is_frozen; else ! is_up; fi && [ -n "$(left_isolate)" ]
}

was_interrupted() { is_armed && [ ! -e "$(folder)/undoing" ] && ! is_off; }

# Some engines kill a paused container only after it has resumed. It is still cut off then.
kill_frozen() {
  kill_all || { thaw && kill_all; }
  within 3 is_down || { thaw; within 20 is_down; }
}

kill_last() { if [ -n "$dies_last" ] && is_frozen; then kill_frozen; fi; }
