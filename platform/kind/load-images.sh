#!/usr/bin/env bash
# Gives local images to the nodes of a kind cluster. They come from Docker, from Podman, or from the store in our cache.
#
#   load-images.sh --check IMAGE...                 only check that they exist
#   load-images.sh --name CLUSTER [SOURCE NAME]...  SOURCE is an image, or an archive that keeps its own names
# shellcheck source=platform/kind/step.sh
source "$(dirname "${BASH_SOURCE[0]}")/step.sh"

# shellcheck source=platform/kind/engine.sh
cached() ([[ -d $CACHE/podman ]] && source "$KIND_DIR/engine.sh" && podman "$@")

# Print the first engine that has an image.
engine_of() {
  local engine
  for engine in docker podman cached; do
    if "$engine" image inspect "$1" >/dev/null 2>&1; then echo "$engine" && return; fi
  done
  refuse "--image $1: neither Docker nor Podman has it; build or pull it first, or name an archive"
}

# ctr NODE ARGUMENT...: manage a node's images.
ctr() { "$NODES_ENGINE" exec --interactive "$1" ctr --namespace k8s.io images "${@:2}"; }

import() {
  local node
  for node in "${@:2}"; do ctr "$node" import - <"$1"; done
}

# A node also knows each image by its id, so one that it has already only needs the name.
load() {
  local engine id own node lacking=()
  engine=$(engine_of "$1")
  id=$("$engine" image inspect --format '{{.Id}}' "$1")
  for node in "${NODES[@]}"; do
    ctr "$node" tag --force "sha256:${id#sha256:}" "$2" </dev/null || lacking+=("$node")
  done
  ((${#lacking[@]})) || return 0
  "$engine" save "$1" >"$ARCHIVE" # Docker from snap could not write this file itself
  import "$ARCHIVE" "${lacking[@]}"
  # Podman may have stored it under another name, such as localhost/NAME.
  own=$(tar -xOf "$ARCHIVE" manifest.json | sed -n 's/.*"RepoTags":\["\([^"]*\)".*/\1/p')
  [[ $engine != docker && -n $own && $own != "$2" ]] || return 0
  for node in "${lacking[@]}"; do ctr "$node" tag --force "$own" "$2" </dev/null; done
}

case ${1:-} in
--check)
  for image in "${@:2}"; do engine_of "$image" >/dev/null; done
  exit
  ;;
--name) NAME=${2:?--name needs a name} && shift 2 ;;
*) refuse "usage: load-images.sh --check IMAGE... | --name CLUSTER [SOURCE NAME]..." ;;
esac

if stock_engine "$NAME"; then NODES_ENGINE=$CONTAINERS; else NODES_ENGINE=cached; fi
# shellcheck disable=SC2207 # one word a node
NODES=($("$NODES_ENGINE" ps --filter "label=io.x-k8s.kind.cluster=$NAME" --format '{{.Names}}'))
((${#NODES[@]})) || refuse "there is no kind cluster $NAME"
ARCHIVE=$(mktemp "$CACHE/image.XXXXXX")
trap 'rm -f "$ARCHIVE"' EXIT
while (($#)); do
  if [[ -z $2 ]]; then timed "load ${1##*/}" import "$1" "${NODES[@]}"; else timed "load $2" load "$1" "$2"; fi
  shift 2
done
