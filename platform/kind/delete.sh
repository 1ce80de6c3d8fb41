#!/usr/bin/env bash
# Deletes a kind cluster made by create.sh, and a registry-free one's network, registry and kernel settings.
# It refuses any other cluster.
# shellcheck source=platform/kind/step.sh
source "$(dirname "${BASH_SOURCE[0]}")/step.sh"

NAME=${CHAOSBLINK_PLATFORM:-blinkchamber}
while (($#)); do
  case $1 in
  --name) NAME=${2:?--name needs a name} && shift ;;
  *) echo "usage: delete-kind-cluster.sh [--name NAME]" >&2 && exit 2 ;;
  esac
  shift
done

# Restore the inotify limits that create.sh has raised, unless another cluster still needs them.
restore_limits() {
  [[ -e $CACHE/inotify.conf && -z $(kind get clusters 2>/dev/null) ]] || return 0
  local setting
  while read -r setting; do set_kernel "$setting" </dev/null || return 0; done <"$CACHE/inotify.conf"
  rm "$CACHE/inotify.conf"
}

if ! found=$("$KIND_DIR/whose.sh" "$NAME" 2>&1); then
  [[ $found == *shadowed$'\n'* ]] || refuse "${found##*$'\n'}"
  export KUBECONFIG=$CACHE/no-kubeconfig # kind would remove the other cluster's entry
fi

stock_engine "$NAME" || CONTAINERS=''
has kind || { restore_limits && say "kind is not installed, so there is no cluster $NAME" && exit; }

if [[ ! -d $CACHE/nodes/$NAME ]]; then # not a registry-free one
  [[ -n $CONTAINERS || ! -e $CACHE/$NAME.yaml ]] || { engine_obstacle && refuse "${OBSTACLES%?}"; }
  # Without our engine, kind would choose one that whose.sh has not asked.
  [[ -z $CONTAINERS ]] || timed "delete cluster $NAME" kind delete cluster --name "$NAME"
  rm -f "$CACHE/$NAME.yaml"
  restore_limits
  exit
fi

# shellcheck source=platform/kind/engine.sh
source "$KIND_DIR/engine.sh"
# shellcheck source=platform/kind/network.sh
source "$KIND_DIR/network.sh"
# shellcheck source=platform/kind/registry.sh
source "$KIND_DIR/registry.sh"
timed "delete cluster $NAME" kind delete cluster --name "$NAME"
registry_down
timed "remove the network" network_down
timed "remove its stores" rm -rf "$CACHE/nodes/$NAME" "$CACHE/$NAME.yaml"
engine_down
