#!/usr/bin/env bash
# Creates the kind cluster, with the stock node image if it can be pulled, otherwise with one built from packages.
# shellcheck source=platform/kind/step.sh
source "$(dirname "${BASH_SOURCE[0]}")/step.sh"

STOCK_NODE_IMAGE=${CHAOSBLINK_NODE_IMAGE:-$STOCK_NODE_IMAGE}
NAME=blinkchamber MODE=auto BUILD_ONLY='' NODES_ONLY=''
NODES=(control-plane worker worker2 worker3)
PROGRAMS=(kube-apiserver kube-controller-manager kube-scheduler kubelet kube-proxy kubectl kubeadm etcd coredns
  local-path-provisioner metrics-server pause network-policies)

usage() {
  echo "usage: create-kind-cluster.sh [--name NAME] [--stock | --registry-free | --build-only] [--nodes-only] [--one-node] [--delete]"
  echo "  --stock          use kind's stock node image (needs Docker or podman, and an image registry)"
  echo "  --registry-free  build everything from Debian packages and Go modules (needs root)"
  echo "  --build-only     build and cache what --registry-free needs, but create no cluster"
  echo "  --nodes-only     return when the nodes are ready, without waiting for the cluster's own pods"
  echo "  --one-node       create only the control plane, which is too small for the platform's own chart"
  echo "  --delete         remove the cluster instead"
}

while (($#)); do
  case $1 in
  --name) NAME=${2:?--name needs a name} && shift ;;
  --stock | --registry-free) MODE=${1#--} ;;
  --delete) exec "$KIND_DIR/delete.sh" --name "$NAME" ;;
  --build-only) MODE=registry-free BUILD_ONLY=yes ;;
  --nodes-only) NODES_ONLY=yes ;;
  --one-node) NODES=(control-plane) ;;
  --help) usage && exit ;;
  *) usage >&2 && exit 2 ;;
  esac
  shift
done
[[ $NAME =~ ^[a-z][a-z0-9-]{0,30}$ ]] || refuse "a cluster's name is lower-case letters, digits and dashes: $NAME"

# Return whether a Docker daemon is available that has, or can pull, the stock node image.
stock_possible() {
  timeout 10 docker info >/dev/null 2>&1 || return 1
  docker image inspect "$STOCK_NODE_IMAGE" >/dev/null 2>&1 ||
    timeout 600 docker pull --quiet "$STOCK_NODE_IMAGE" >/dev/null 2>&1
}

# Return whether Go is 1.24 or later, or downloads such a version when a module asks for it, as 1.21 and later may.
go_suffices() {
  local version minor
  version=$(go env GOVERSION 2>/dev/null) && [[ $version =~ go1\.([0-9]+) ]] || return 1
  minor=${BASH_REMATCH[1]}
  ((minor >= 24)) || { ((minor >= 21)) && [[ $(go env GOTOOLCHAIN) == *auto ]]; }
}

# Name everything that is missing at once, before the first slow step.
check_needs() {
  local missing=() program
  go_suffices || missing+=("Go 1.24 or later (go.dev/doc/install)")
  [[ ! -e $KIND_DIR/../../.git ]] || command -v git >/dev/null || missing+=(git)
  if [[ $MODE == stock ]]; then
    command -v kubectl >/dev/null || missing+=("kubectl (kubernetes.io/docs/tasks/tools)")
  else
    ((UID == 0)) || missing+=("root, or a Docker that this user may use and that can pull kind's node image")
    for program in podman runc mmdebstrap /usr/lib/podman/{netavark,aardvark-dns} curl jq nft ip docker-registry; do
      command -v "$program" >/dev/null || missing+=("${program##*/} (make packages-kind)")
    done
  fi
  ((${#missing[@]} == 0)) && return
  printf -v program '%s; ' "${missing[@]}"
  refuse "a kind cluster needs: ${program}nothing was built. Note that sudo has its own PATH."
}

# Docker's nodes share the host's inotify limits, and kind's known issues recommend these for several nodes.
# delete.sh restores them. Too few instances are fatal, whereas the usual number of watches grows with the memory.
raise_low_limits() {
  local wanted now low=() PATH=$PATH:/usr/sbin:/sbin
  for wanted in fs.inotify.max_user_{instances=512,watches=524288}; do
    now=$(sysctl -n "${wanted%=*}" 2>/dev/null) || continue
    ((now < ${wanted#*=})) || continue
    sysctl -qw "$wanted" 2>/dev/null || true # some versions exit with 0 although they were refused
    if [[ $(sysctl -n "${wanted%=*}") == "$now" ]]; then
      low+=("$wanted")
    else
      echo "${wanted%=*}=$now" >>"$CACHE/inotify.conf"
      say "set $wanted until the cluster is deleted"
    fi
  done
  [[ ${low[*]} != *instances* || ${#NODES[@]} == 1 ]] ||
    refuse "kind's nodes would fail with 'too many open files'; first run: sudo sysctl ${low[*]}"
  ((${#low[@]} == 0)) || say "pods may fail with 'too many open files' unless you run: sudo sysctl ${low[*]}" >&2
}

# Each of four nodes unpacks its own copy of every image, which takes an estimated 15 to 25 GB in all.
check_disk() {
  local folder free
  ((${#NODES[@]} > 1)) || return 0
  folder=$(docker info --format '{{.DockerRootDir}}' 2>/dev/null) &&
    free=$(df --block-size=1000000000 --output=avail "$folder" 2>/dev/null | tail -n 1) || return 0 # it is in a VM
  local text="the cluster's images take 15 to 25 GB in $folder, and $((free)) GB are free"
  ((free >= 15)) || refuse "$text: make room there"
  ((free >= 30)) || say "$text, so the disk may fill up" >&2
}

# mount_of FROM TO: one of a node's mounts; FROM is below the cache.
mount_of() { echo "{hostPath: '${CACHE//\'/\'\'}/$1', containerPath: $2}"; }

# Write the cluster definition. Every node mounts the settings in frugal/, and a registry-free one its store too.
write_definition() {
  local text node mounts unit
  cp -R "$KIND_DIR/frugal" "$CACHE" # a node must be able to restart after this folder has moved
  text=$(<"$KIND_DIR/cluster.yaml")
  ((${#NODES[@]} > 1)) || text=${text%%  - role: worker*}
  for node in "${NODES[@]}"; do
    mounts=$(mount_of frugal/patches /etc/kubeadm-patches)
    for unit in kubelet containerd network-policies; do
      mounts+=", $(mount_of "frugal/$unit.conf" "/etc/systemd/system/$unit.service.d/frugal.conf")"
    done
    [[ $MODE == stock ]] || mounts+=", $(mount_of "nodes/$NAME/$node" /var/lib/containerd)"
    text=${text//"\${MOUNTS_$node}"/"[$mounts]"}
  done
  printf '%s\n' "$text" >"$CACHE/$NAME.yaml"
}

kind_and_helm() {
  once "build kind" "$KIND" env GOBIN="$CACHE/bin" CGO_ENABLED=0 go install -trimpath -ldflags "-s -w" \
    "sigs.k8s.io/kind@v$KIND"
  "$KIND_DIR/helm.sh"
}

refuse_existing() {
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

# All nodes share this machine's CPU, so give the suite's node priority: delays there would distort the measurements.
# With more than two fifths of a full machine, its tests would starve the servers. A node's usual weight is 1024.
weight_nodes() {
  ((${#NODES[@]} > 1)) || return 0
  "$1" update --cpu-shares 2048 "$NAME-worker3" >/dev/null
}

stock() {
  check_disk
  raise_low_limits
  kind_and_helm
  refuse_existing
  write_definition
  timed "create cluster $NAME" kind create cluster --name "$NAME" --config "$CACHE/$NAME.yaml" --wait 120s \
    --image "$STOCK_NODE_IMAGE"
  weight_nodes docker || say "this Docker cannot give the suite's node priority, so times may be less exact"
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
  kind_and_helm
  if [[ -n $BUILD_ONLY ]]; then
    parts
    say "built: everything for a cluster is in $CACHE"
    exit
  fi
  refuse_existing
  parts
  "$KIND_DIR/../images/build.sh" --build-only
  timed "node stores" "$KIND_DIR/node-stores.sh" "$NAME" "${NODES[@]}"
  network_up
  write_definition
  timed "create cluster $NAME" kind create cluster --name "$NAME" --config "$CACHE/$NAME.yaml" --image "$NODE_IMAGE" \
    --wait 120s
  registry_up
  timed "routes to pods" routes_up "$NAME"
  weight_nodes podman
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
# a name for 2 s enters tilt mode: it then starts no failover for 30 s.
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

if [[ $MODE == auto ]]; then if stock_possible; then MODE=stock; else MODE=registry-free; fi; fi
check_needs
say "cluster $NAME, $MODE"
"${MODE//-/_}"
timed "metrics-server" metrics_server
((${#NODES[@]} == 1)) || timed "names on every node" names_on_every_node
timed "CPU for kube-proxy" favour_proxy
timed "all nodes ready" nodes_ready
[[ -n $NODES_ONLY ]] || timed "all pods ready" pods_ready
# the same folder has Helm, and kubectl in the cluster's version
say "ready: export PATH=$CACHE/bin:\$PATH; kubectl --context kind-$NAME get nodes"
