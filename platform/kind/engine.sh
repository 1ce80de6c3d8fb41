# Configures podman with a separate store in the cache directory, independent of the machine's own podman.
# shellcheck shell=bash
# Sourced after step.sh.

((UID == 0)) || refuse "without Docker's stock images this uses podman, which needs root: run this as root"
need_programs podman runc mmdebstrap

RUN=/run/chaosblink-kind
NETWORK=chaosblink
BASE=blinkchamber.test/debian:$DEBIAN
NODE_BASE=blinkchamber.test/node-base:$DEBIAN
NODE_IMAGE=blinkchamber.test/node:v$KUBERNETES
export BASE NODE_BASE NODE_IMAGE
export CONTAINERS_CONF=$CACHE/containers.conf CONTAINERS_STORAGE_CONF=$CACHE/storage.conf
export KIND_EXPERIMENTAL_PROVIDER=podman KIND_EXPERIMENTAL_PODMAN_NETWORK=$NETWORK

# File in a node's store with the tags of the platform's images in it, one per line.
STORED=platform-images
export STORED

mkdir -p "$RUN" "$CACHE/networks"
# Without CAP_SYS_RESOURCE a container engine cannot raise its limits, so stay below the usual hard limit.
cat >"$CONTAINERS_CONF" <<CONF
[containers]
default_ulimits = ["nofile=20000:20000", "nproc=20000:20000"]
log_driver = "k8s-file"
[engine]
cgroup_manager = "cgroupfs"
events_logger = "file"
runtime = "runc"
lock_type = "file"
tmp_dir = "$RUN/libpod"
[network]
network_backend = "netavark"
network_config_dir = "$CACHE/networks"
CONF
cat >"$CONTAINERS_STORAGE_CONF" <<CONF
[storage]
driver = "overlay"
graphroot = "$CACHE/podman"
runroot = "$RUN/storage"
CONF

# build TAG CONTEXT CONTAINERFILE ARGUMENT...: build an image with podman, with the host's network access.
build() {
  local tag=$1 context=$2 file=$3 certificates=/etc/ssl/certs/ca-certificates.crt
  shift 3
  podman build --quiet --network host --layers=false --volume "$certificates:$certificates:ro" \
    --tag "$tag" --file "$file" "$@" "$context"
}

# weight_engine FACTOR: set the CPU weight of the control group around all of podman's containers, in version 1 or 2.
# That group competes with the machine's other programs, and by default a single one of them counts as much.
weight_engine() {
  local v1=/sys/fs/cgroup/cpu/libpod_parent/cpu.shares v2=/sys/fs/cgroup/libpod_parent/cpu.weight
  [[ ! -w $v1 ]] || echo $(($1 * 1024)) >"$v1"
  [[ ! -w $v2 ]] || echo $(($1 * 100)) >"$v2"
}

# Clean up after podman, which leaves its store's mount and its runtime files behind, and more mounts if a build is killed.
engine_down() {
  if mountpoint -q "$CACHE/podman/overlay"; then umount --recursive "$CACHE/podman/overlay"; fi
  rm -rf "$RUN"
  # remove its control groups; those of another podman are in use and stay
  weight_engine 1
  find /sys/fs/cgroup -depth -type d -path '*/libpod_parent*' -exec rmdir {} + 2>/dev/null || true
}
