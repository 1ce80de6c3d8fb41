#!/usr/bin/env bash
# Prints who has a cluster's name. It changes neither the cluster nor the kubeconfig.
#
#   whose.sh NAME
#
#   none       there is no such cluster
#   ours       create.sh made it
#   foreign    another program made it, or the kubeconfig's entry for it
#   shadowed   create.sh made it, but the kubeconfig's entry leads to another cluster
#
# The last two end with one line on the cure, and exit code 2.
# shellcheck source=platform/kind/step.sh
source "$(dirname "${BASH_SOURCE[0]}")/step.sh"

NAME=${1:-}
check_name "$NAME"
# Only nodes from create.sh have this mount. A file in the cache is no proof, because it may outlive its cluster.
OUR_MOUNT=/etc/systemd/system/kubelet.service.d/frugal.conf
CURE="choose another name, as in \`export CHAOSBLINK_PLATFORM=chaos\` or \`--name chaos\`"

# in_kubeconfig PATTERN: kubectl may not be installed yet.
in_kubeconfig() {
  local file files
  IFS=: read -r -a files <<<"${KUBECONFIG:-${HOME:-}/.kube/config}"
  for file in "${files[@]}"; do
    if grep -Eqs -- "$1" "$file"; then return; fi
  done
  return 1
}

has_entry() { in_kubeconfig "name\"?: *[\"']?kind-$NAME([^a-z0-9.-]|\$)"; }

# Each cluster's API has a random port of its own, which even a stopped node remembers.
entry_is_ours() {
  local port='"HostPort": *"([1-9][0-9]*)"'
  [[ $described =~ $port ]] && in_kubeconfig "server.*:${BASH_REMATCH[1]}([^0-9]|\$)"
}

if [[ -d $CACHE/nodes/$NAME ]]; then
  # shellcheck source=platform/kind/engine.sh
  source "$KIND_DIR/engine.sh"
  CONTAINERS=podman
elif ! stock_engine "$NAME" && [[ -e $CACHE/$NAME.yaml ]] && has_entry; then
  engine_obstacle
  refuse "${OBSTACLES%?}"
fi

nodes='' described=''
[[ -z $CONTAINERS ]] || nodes=$("$CONTAINERS" ps --all --filter "label=io.x-k8s.kind.cluster=$NAME" --format '{{.Names}}')
# shellcheck disable=SC2086 # one word a node
[[ -z $nodes ]] || described=$("$CONTAINERS" container inspect $nodes)

if [[ -n $nodes && ! -d $CACHE/nodes/$NAME && $described != *"$OUR_MOUNT"* ]]; then
  echo foreign
  refuse "BlinkChaos did not create the kind cluster $NAME, and leaves it alone: $CURE"
elif has_entry && ! entry_is_ours; then
  if [[ -n $nodes || -d $CACHE/nodes/$NAME ]]; then echo shadowed; else echo foreign; fi
  refuse "the kubeconfig's kind-$NAME leads to no cluster that BlinkChaos created, and is left alone: $CURE"
elif [[ -n $nodes ]]; then
  echo ours
else
  echo none
fi
