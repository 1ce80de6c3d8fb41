# The undoing of a partition. Needs $firewall, the text that defines the functions of firewall.sh.
# shellcheck shell=sh disable=SC2154

in_firewall() { printf '%s\n%s\n' "PATH=\$PATH:/usr/sbin:/sbin; $firewall" "$1" | in_network sh; }

undo_isolate() {
  if has_network; then in_firewall mend; fi
  if has scatter; then scatter; fi
}

left_isolate() {
  if has_network; then in_firewall traces 2>/dev/null || echo "its network cannot be entered"; fi
}

undo_lag() { undo_isolate; }
left_lag() { left_isolate; }
undo_packet_loss() { undo_isolate; }
left_packet_loss() { left_isolate; }

undo_delay() {
  if has_network; then in_firewall remove_delay; fi
  if has scatter; then scatter; fi
}

left_delay() {
  if has_network; then in_firewall delay_traces 2>/dev/null || echo "its network cannot be entered"; fi
}
