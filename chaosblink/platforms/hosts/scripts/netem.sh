# Delays the packets that the firewall puts into the class $handle:2, in the network in which it runs.
# Needs firewall.sh, $handle, $ms, and $spared_devices with a space between two names.
# shellcheck shell=sh disable=SC2154,SC2015

slow_devices() {
  ip -o address show up | awk -v spared=" $spared_devices " '
    !/ inet6 fe80:/ && !index(spared, " " $2 " ") && !seen[$2]++ { print $2 }'
}

# The kernel's own qdiscs have the handle 0. They cannot be tuned, and return by themselves.
foreign_qdiscs() {
  tc qdisc show dev "$1" | awk '$1 == "qdisc" && $3 != "0:" && $2 != "ingress" && $2 != "clsact" { print $2 }'
}

# Print what the fault needs and this network lacks. The trial has a network of its own.
lacks_netem() {
  { command -v tc && command -v ip; } >/dev/null || { echo "tc and ip: install iproute2" && return; }
  for device in $(slow_devices); do
    for kind in $(foreign_qdiscs "$device"); do
      echo "the default qdisc on $device, and never replaces the $kind that was set up there" && return
    done
  done
  unshare -n true 2>/dev/null || return 0
  for kind in netem prio; do
    unshare -n tc qdisc add dev lo root "$kind" 2>/dev/null ||
      { echo "$kind, which its kernel lacks: install the module sch_$kind" && return; }
  done
}

# Unlike `replace`, `add` fails if a qdisc has been set up meanwhile. netem's default limit would drop packets.
add_queues() {
  for device in $(slow_devices); do
    tc qdisc add dev "$device" root handle "$handle:" prio bands 2 priomap 0 0 0 0 0 0 0 0 0 0 0 0 0 0 0 0 &&
      tc qdisc add dev "$device" parent "$handle:2" netem delay "${ms}ms" limit 100000 ||
      { echo "$device takes no delay, which needs the kernel modules sch_prio and sch_netem" && return 1; }
  done
}

# counted WORD FIELD: add up a figure of our netem qdiscs.
counted() {
  tc -s qdisc show | awk -v ours=" parent $handle:2 " -v word="$1" -v field="$2" '
    $1 == "qdisc" { counts = $2 == "netem" && index($0, ours) }
    counts && $1 == word { sum += $field }
    END { print sum + 0 }'
}

delayed() { counted Sent 4; }

queued_devices() { tc qdisc show 2>/dev/null | awk -v ours="$handle:" '$2 == "prio" && $3 == ours { print $5 }'; }

# A qdisc that is deleted drops the packets that it still holds.
remove_delay() {
  mend
  for _ in 1 2 3; do [ "$(counted backlog 3)" = 0 ] || sleep 1; done
  for device in $(queued_devices); do tc qdisc delete dev "$device" root handle "$handle:"; done
}

delay_traces() {
  [ -z "$(traces)" ] || echo "the firewall rules of its slow link may be left"
  for device in $(queued_devices); do echo "the qdisc of its slow link is still on $device"; done
}
