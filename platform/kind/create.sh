#!/usr/bin/env bash
# Creates the kind cluster, with the stock node image if it can be pulled, otherwise with one built from packages.
# shellcheck source=platform/kind/step.sh
source "$(dirname "${BASH_SOURCE[0]}")/step.sh"

NAME=${CHAOSBLINK_PLATFORM:-blinkchamber} MODE=auto BUILD_ONLY='' NODES_ONLY='' DELETE='' SIZE=platform IMAGES=()
NODES=(control-plane worker worker2 worker3)
PROGRAMS=(kube-apiserver kube-controller-manager kube-scheduler kubelet kube-proxy kubectl kubeadm etcd coredns
  local-path-provisioner metrics-server pause network-policies)

usage() {
  echo "usage: create-kind-cluster.sh [--name NAME] [--stock | --registry-free | --build-only] [--nodes-only]"
  echo "                              [--one-node | --nodes N] [--image NAME]... [--delete]"
  echo "  --stock          use kind's stock node image (needs Docker or podman, and an image registry)"
  echo "  --registry-free  build everything from Debian packages and Go modules (needs root)"
  echo "  --build-only     build and cache what --registry-free needs, but create no cluster"
  echo "  --nodes-only     return when the nodes are ready, without waiting for the cluster's own pods"
  echo "  --one-node       create only the control plane, which is too small for the platform's own chart"
  echo "  --nodes N        create 4 to 9 nodes instead of 4"
  echo "  --image NAME     for another chart: keep Kubernetes' defaults, and prepare only this image of build.sh"
  echo "  --delete         remove the cluster instead"
}

while (($#)); do
  case $1 in
  --name) NAME=${2:?--name needs a name} && shift ;;
  --stock | --registry-free) MODE=${1#--} ;;
  --delete) DELETE=yes ;;
  --build-only) MODE=registry-free BUILD_ONLY=yes ;;
  --nodes-only) NODES_ONLY=yes ;;
  --one-node) NODES=(control-plane) ;;
  --nodes)
    [[ ${2:-} == [4-9] ]] || refuse "--nodes needs a number from 4 to 9"
    NODES=(control-plane worker)
    while ((${#NODES[@]} < $2)); do NODES+=("worker${#NODES[@]}"); done
    shift
    ;;
  --image) IMAGES+=("${2:?--image needs a name}") && SIZE=chart && shift ;;
  --help) usage && exit ;;
  *) usage >&2 && exit 2 ;;
  esac
  shift
done
check_name "$NAME"
[[ -z $DELETE ]] || exec "$KIND_DIR/delete.sh" --name "$NAME"
((${#NODES[@]} > 1)) || SIZE=one-node

has_node_image() { "$CONTAINERS" image inspect "$STOCK_NODE_IMAGE" >/dev/null 2>&1; }

pull_node_image() {
  within 900 "$CONTAINERS" pull "$STOCK_NODE_IMAGE" && return
  echo "check the network and the proxy of $CONTAINERS, or name a mirror's image in CHAOSBLINK_NODE_IMAGE"
  return 1
}

# Choose the stock image, unless it cannot be had and this machine can do without.
choose_mode() {
  CONTAINERS='' DOCKER_SAID=''
  [[ $MODE != stock ]] || find_engine any || true
  [[ $MODE == auto ]] || return 0
  MODE=stock
  if ! find_engine; then
    ! can_do_without_registry || MODE=registry-free
  elif can_do_without_registry && ! has_node_image && ! pull_node_image >/dev/null 2>&1; then
    MODE=registry-free
  fi
}

# Name every obstacle at once, before the first slow step.
check_needs() {
  local absent='' program
  checkout_obstacles "$KIND_DIR/../.."
  if [[ $MODE == stock ]]; then
    stock_obstacles "$SIZE"
  else
    registry_free_obstacles
    for program in podman runc mmdebstrap /usr/lib/podman/{netavark,aardvark-dns} curl jq nft ip docker-registry; do
      has "$program" || absent+=" ${program##*/}"
    done
    [[ -z $absent ]] || obstacle "not installed:$absent; run \`make packages-kind\`"
  fi
  [[ -z $OBSTACLES ]] || refuse "${OBSTACLES%?}"
}

# delete.sh restores the limits. Too few instances are fatal, whereas the usual number of watches grows with the memory.
raise_low_limits() {
  local wanted now low=''
  [[ $(engine_place) != apart ]] || return 0
  for wanted in "$INOTIFY_INSTANCES" fs.inotify.max_user_watches=524288; do
    now=$(kernel_setting "${wanted%=*}") || continue
    ((now < ${wanted#*=})) || continue
    if set_kernel "$wanted"; then
      echo "${wanted%=*}=$now" >>"$CACHE/inotify.conf"
      say "set $wanted until the cluster is deleted"
    else
      low+=" $wanted"
    fi
  done
  [[ $low != *instances* || $SIZE == one-node ]] ||
    refuse "kind's nodes would fail with 'too many open files'; first run: sudo sysctl$low"
  [[ -z $low ]] || say "pods may fail with 'too many open files' unless you run: sudo sysctl$low" >&2
}

warn_of_small_disk() {
  local free folder
  read -r free folder <<<"$(free_disk)"
  [[ $SIZE != platform ]] || ((${free:-30} >= 30)) ||
    say "the cluster's images take 15 to 25 GB in $folder, and $free GB are free, so the disk may fill up" >&2
}

# mount_of FROM TO: one of a node's mounts; FROM is below the cache.
mount_of() {
  local quote="'"
  echo "{hostPath: '${CACHE//$quote/$quote$quote}/$1', containerPath: $2}"
}

# Write the cluster definition. Every node mounts the settings in frugal/, and a registry-free one its store too.
write_definition() {
  local text node mounts unit place
  cp -R "$KIND_DIR/frugal" "$CACHE" # a node must be able to restart after this folder has moved
  text=$(<"$KIND_DIR/cluster.yaml")
  [[ $SIZE == platform ]] || text=$(grep -v '# BlinkChamber$' <<<"$text")
  ((${#NODES[@]} > 1)) || text=${text%%  - role: worker*}
  for node in "${NODES[@]}"; do
    mounts=$(mount_of frugal/patches /etc/kubeadm-patches)
    for unit in kubelet containerd network-policies; do
      mounts+=", $(mount_of "frugal/$unit.conf" "/etc/systemd/system/$unit.service.d/frugal.conf")"
    done
    [[ $MODE == stock ]] || mounts+=", $(mount_of "nodes/$NAME/$node" /var/lib/containerd)"
    place="\${MOUNTS_$node}"
    [[ $text == *"$place"* ]] || text+=$'\n  - role: worker\n    extraMounts: '$place
    text="${text%%"$place"*}[$mounts]${text#*"$place"}"
  done
  printf '%s\n' "$text" >"$CACHE/$NAME.yaml"
}

# create_cluster IMAGE: after a failure, kind would remove the nodes with their logs.
create_cluster() {
  refuse_existing # again, because pulls and builds take minutes
  kind create cluster --name "$NAME" --config "$CACHE/$NAME.yaml" --image "$1" --wait 120s --retain && return
  local logs=$CACHE/logs/nodes
  [[ ! -d reports && -z ${CI:-} ]] || logs=$PWD/reports/errors/nodes
  rm -rf "$logs"
  refuse_foreign
  within 120 kind export logs --name "$NAME" "$logs" >/dev/null 2>&1 || true
  kind delete cluster --name "$NAME"
  echo "the nodes' logs are in $logs"
  return 1
}

refuse_foreign() { "$KIND_DIR/whose.sh" "$NAME" >/dev/null || exit; }

refuse_existing() {
  refuse_foreign
  if kind get clusters 2>/dev/null | grep -qx "$NAME"; then
    refuse "cluster $NAME exists: remove it with scripts/delete-kind-cluster.sh --name $NAME"
  fi
}

# Refuse a second cluster, because its pods would have the same addresses, which the host uses to reach them.
refuse_second() {
  local other
  for other in "$CACHE"/nodes/*/; do
    other=$(basename "$other")
    [[ $other == '*' || $other == "$NAME" ]] ||
      refuse "cluster $other exists, and only one is possible at a time: scripts/delete-kind-cluster.sh --name $other"
  done
}

# These weights count only within the engine's control group, so larger ones would starve dockerd and other services.
# Under cgroup v2, runc turns 2560 shares into about the usual weight, or since its version 1.3.2 into twice that.
# The suite's node gets twice as much, because delays there would distort the measurements. With more than two fifths of
# a full machine, its tests would starve the servers.
weight_nodes() {
  local node shares
  for node in "${NODES[@]}"; do
    shares=2560
    [[ $node != worker3 ]] || shares=$((2 * shares))
    "$1" update --cpu-shares "$shares" "$NAME-$node" >/dev/null || return
  done
}

# ZITADEL and its Login v2 ask a cloud's metadata address unless a chart forbids it. On a cloud's machine, that would
# give the pods its credentials.
block_metadata() {
  local node
  for node in "${NODES[@]}"; do "$1" exec "$NAME-$node" ip route replace prohibit 169.254.169.254; done
}

stock() {
  use_engine
  warn_of_small_disk
  "$KIND_DIR/tools.sh" kind kubectl helm
  refuse_existing
  has_node_image || timed "pull the node image" pull_node_image
  raise_low_limits
  write_definition
  timed "create cluster $NAME" create_cluster "$STOCK_NODE_IMAGE"
  block_metadata "$CONTAINERS"
  weight_nodes "$CONTAINERS" || say "this engine cannot give the suite's node priority, so times may be less exact"
  # metrics-server is in the same registry as Kubernetes' own images
  local image
  image=$(kubectl --context "kind-$NAME" --namespace kube-system get pod "kube-apiserver-$NAME-control-plane" \
    --output jsonpath='{.spec.containers[0].image}')
  METRICS_IMAGE=${image%/*}/metrics-server/metrics-server:v$METRICS_SERVER
}

# Build the programs and the base images in parallel: the former mainly use the CPU, the latter the network.
parts() {
  local programs base debian system node
  # shellcheck disable=SC2153 # DEBIAN is a version
  base="$DEBIAN $(fingerprint "$KIND_DIR"/{debian.sh,engine.sh})"
  debian="$base $(fingerprint "$KIND_DIR"/{node-base.sh,node/base.Containerfile})"
  programs="$KUBERNETES $ETCD $COREDNS $LOCAL_PATH $METRICS_SERVER $NETWORK_POLICIES $(fingerprint "$KIND_DIR/programs")"
  system="$debian $programs $(fingerprint "$KIND_DIR"/{kube-proxy.Containerfile,system-images.sh})"
  node="$debian $programs $(grep podSubnet "$KIND_DIR/cluster.yaml") $(fingerprint "$KIND_DIR"/{manifests,node-image.sh,node})"
  { once "base image" "$base" "$KIND_DIR/debian.sh" && once "node base image" "$debian" "$KIND_DIR/node-base.sh"; } &
  once "build programs" "$programs" "$KIND_DIR/programs/build.sh" "${PROGRAMS[@]}"
  wait $!
  once "system images" "$system" "$KIND_DIR/system-images.sh"
  once "node image" "$node" "$KIND_DIR/node-image.sh"
  once "image store" "$system $node" "$KIND_DIR/store.sh"
}

registry_free() {
  METRICS_IMAGE=blinkchamber.test/metrics-server:v$METRICS_SERVER
  # shellcheck source=platform/kind/engine.sh
  source "$KIND_DIR/engine.sh"
  # shellcheck source=platform/kind/network.sh
  source "$KIND_DIR/network.sh"
  # shellcheck source=platform/kind/registry.sh
  source "$KIND_DIR/registry.sh"
  refuse_second
  "$KIND_DIR/tools.sh" kind helm
  if [[ -n $BUILD_ONLY ]]; then
    parts
    say "built: everything for a cluster is in $CACHE"
    exit
  fi
  refuse_existing
  parts
  "$KIND_DIR/../images/build.sh" --build-only --registry-free "${IMAGES[@]}"
  refuse_existing # before its stores are replaced
  timed "node stores" "$KIND_DIR/node-stores.sh" "$NAME" "${NODES[@]}"
  network_up
  write_definition
  timed "create cluster $NAME" create_cluster "$NODE_IMAGE"
  block_metadata podman
  registry_up
  timed "routes to pods" routes_up "$NAME"
  weight_nodes podman
  weight_engine 16 # or the platform would be blamed for the CPU that other programs take in a failover
}

nodes_ready() { kubectl --context "kind-$NAME" wait --for=condition=Ready nodes --all --timeout=120s; }

# Wait for Deployments instead of pods, because a pod that is replaced meanwhile would never become ready.
pods_ready() {
  kubectl --context "kind-$NAME" --namespace kube-system rollout status deployment coredns --timeout=120s &&
    kubectl --context "kind-$NAME" wait --for=condition=Available deployments --all --all-namespaces --timeout=120s
}

metrics_server() {
  sed "s|\${IMAGE}|$METRICS_IMAGE|" "$KIND_DIR/metrics-server.yaml" | kubectl --context "kind-$NAME" apply -f -
}

# Give each node its own CoreDNS. A Service leads to a lost node until Kubernetes notices, and a Sentinel that waits for
# a name for 2 s enters tilt mode: it then starts no failover for 30 s. Another chart must cope with that.
names_on_every_node() {
  local patch=(kubectl --context "kind-$NAME" --namespace kube-system patch)
  "${patch[@]}" service kube-dns --patch 'spec: {trafficDistribution: PreferSameNode}'
  "${patch[@]}" deployment coredns --patch "
spec:
  replicas: ${#NODES[@]}
  strategy: {rollingUpdate: {maxUnavailable: 100%}} # the old pods must make room
  template:
    spec:
      containers: [{name: coredns, env: [{name: GOMAXPROCS, value: '1'}]}] # as in frugal/
      affinity: {podAntiAffinity: {requiredDuringSchedulingIgnoredDuringExecution: [
        {topologyKey: kubernetes.io/hostname, labelSelector: {matchLabels: {k8s-app: kube-dns}}}]}}"
}

# Without a request, kube-proxy gets almost no CPU on a restarted node: the servers that wait for its route to the DNS use it.
favour_proxy() {
  kubectl --context "kind-$NAME" --namespace kube-system set resources daemonset kube-proxy --requests cpu=100m
}

# kindnet checks every new connection against the policies. The stock image limits it to 100m of CPU and 50 MiB, so
# connections stall for up to a minute. Later releases of kind have no limits.
lift_kindnet_limits() {
  local system=(kubectl --context "kind-$NAME" --namespace kube-system) found
  found=$("${system[@]}" get daemonset kindnet --ignore-not-found --output name)
  [[ -n $found ]] || return 0 # CHAOSBLINK_NODE_IMAGE may have another network
  "${system[@]}" patch daemonset kindnet --patch '
spec:
  updateStrategy: {rollingUpdate: {maxUnavailable: 100%}}
  template: {spec: {containers: [{name: kindnet-cni, resources: {limits: null}}]}}'
  "${system[@]}" rollout status daemonset kindnet --timeout=120s
}

[[ -n $BUILD_ONLY ]] || refuse_foreign
choose_mode
check_needs
say "cluster $NAME, $MODE"
"${MODE//-/_}"
[[ $MODE != stock ]] || timed "no limits for kindnet" lift_kindnet_limits
timed "metrics-server" metrics_server
[[ $SIZE != platform ]] || timed "names on every node" names_on_every_node
timed "CPU for kube-proxy" favour_proxy
timed "all nodes ready" nodes_ready
[[ -n $NODES_ONLY ]] || timed "all pods ready" pods_ready
# that folder has the programs that were fetched
say "ready: export PATH=$CACHE/bin:\$PATH; kubectl --context kind-$NAME get nodes"
