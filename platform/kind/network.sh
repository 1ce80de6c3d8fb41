# The node network, and rules that keep its packets on this machine. Sourced after engine.sh.
# shellcheck shell=bash

ALL=198.19.0.0/16 # nodes, pods and services

# Kernel settings that nodes need; `network_down` restores the old values.
declare -A SETTINGS=([fs.inotify.max_user_instances]=1024 [net.ipv4.ip_forward]=1)

# Packet filter tables to which podman's network program adds chains, which it never removes.
FILTER_TABLES=(nat filter)

absent_tables() {
  local table
  for table in "${FILTER_TABLES[@]}"; do nft list table ip "$table" >/dev/null 2>&1 || echo "$table"; done
}

# Remove the tables ($@) that did not exist before, unless other programs have added rules since.
remove_tables() {
  local table others
  for table in "$@"; do
    others=$(iptables-save --table "$table" | grep '^-A' | grep -v NETAVARK) || true
    # Another podman's network has chains of the same names, but other addresses.
    others+=$(iptables-save --table "$table" | grep -E '^-A (POSTROUTING|NETAVARK_FORWARD) -s ' | grep -vF " ${ALL%0.0/*}") || true
    if [[ -z $others ]]; then
      nft delete table ip "$table" 2>/dev/null || true
    fi
  done
}

network_up() {
  if podman network exists "$NETWORK" && [[ -f $CACHE/settings ]]; then return; fi
  absent_tables >"$CACHE/tables-made"
  sysctl "${!SETTINGS[@]}" | tr -d ' ' >"$CACHE/settings"
  # kind mounts this folder, which is missing if the kernel has no modules
  [[ -d /lib/modules ]] || { mkdir /lib/modules && touch "$CACHE/modules-made"; }
  local setting
  for setting in "${!SETTINGS[@]}"; do sysctl --quiet "$setting=${SETTINGS[$setting]}"; done
  # Keep packets for nodes, pods and services off the default route while their own routes do not exist.
  ip route replace blackhole "$ALL" metric 9999
  nft -f - <<RULES
table ip chaosblink-kind
delete table ip chaosblink-kind
table ip chaosblink-kind {
  chain stay {
    type filter hook forward priority filter - 1; policy accept;
    ip saddr $ALL ip daddr != $ALL reject comment "no packet of the cluster leaves this machine"
    ip daddr $ALL ip saddr != $ALL reject
  }
}
RULES
  # otherwise kind would create the network with a range of its own
  podman network exists "$NETWORK" ||
    podman network create --subnet "$NODE_SUBNET" --gateway "$NODE_GATEWAY" "$NETWORK" >/dev/null
}

# Let the host reach each pod by its address, because a port-forward would be too slow for the measurements.
routes_up() {
  local share address
  kubectl --context "kind-$1" get nodes --output json | jq --raw-output '.items[] | [.spec.podCIDR,
    (.status.addresses[] | select(.type == "InternalIP").address)] | join(" ")' |
    while read -r share address; do ip route replace "$share" via "$address"; done
}

# Remove the network; the routes through its bridge disappear with it.
network_down() {
  podman network rm --force "$NETWORK" >/dev/null || true
  nft delete table ip chaosblink-kind 2>/dev/null || true
  ip route del blackhole "$ALL" metric 9999 2>/dev/null || true
  if [[ -f $CACHE/settings ]]; then sysctl --quiet --load="$CACHE/settings"; fi
  if [[ -f $CACHE/modules-made ]]; then rmdir /lib/modules || true; fi
  # shellcheck disable=SC2046 # one word a table
  if [[ -f $CACHE/tables-made ]]; then remove_tables $(<"$CACHE/tables-made"); fi
  rm -f "$CACHE"/{settings,modules-made,tables-made}
}
