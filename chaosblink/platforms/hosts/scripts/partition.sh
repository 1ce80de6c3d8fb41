# The undoing of a fault's rules. Needs $firewall, the text that defines the functions of firewall.sh.
# shellcheck shell=sh disable=SC2154

in_firewall() { printf '%s\n%s\n' "PATH=\$PATH:/usr/sbin:/sbin; $firewall" "$1" | in_network sh; }

undo_link() {
  if has_network; then in_firewall "${link_undo:-mend}"; fi
  if has scatter; then scatter; fi
}

left_link() {
  if has_network; then in_firewall "${link_traces:-traces}" 2>/dev/null || echo "its network cannot be entered"; fi
}

undo_isolate() { undo_link; }
left_isolate() { left_link; }
