#!/usr/bin/env bash
# Builds the platform's images and loads them into a kind cluster; each is rebuilt only if its inputs change.
# shellcheck source=platform/kind/step.sh
source "$(dirname "${BASH_SOURCE[0]}")/../kind/step.sh"

HERE=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
ROOT=$(cd "$HERE/../.." && pwd)
ALL=(postgresql redis openbao edge identity eventrelay injector backup suite)
# Servers whose start scripts list Debian packages share one Containerfile.
declare -A PACKAGES=()
while IFS=: read -r script _ packages; do
  server=$(basename "$(dirname "$script")")
  PACKAGES[$server]=${packages# }
  ALL+=("$server")
done < <(grep --extended-regexp --with-filename '^# Debian packages(, unpacked)?:' "$ROOT"/platform/chart/files/*/start.sh)
# Environment variable LEFT_OUT: images that the planned platform does not use.
# HASHICORP_VAULT: the path of Vault's program; if it is empty, Vault's images are left out.
ALL+=(vault backup-vault)
# ZITADEL: the path of ZITADEL's program, for zitadel.program.
[[ -z ${ZITADEL:-} ]] || ALL+=(zitadel)
NAME=blinkchamber
BUILD_ONLY=
ONLY=()
# Other images, given as FOLDER/NAME.Containerfile. The folder is the context; a line `# Base: IMAGE` sets BASE.
declare -A RECIPES=()

while (($#)); do
  case $1 in
  --name) NAME=${2:?--name needs a name} && shift ;;
  --build-only) BUILD_ONLY=yes ;;
  -*) echo "usage: build.sh [--name CLUSTER | --build-only] [IMAGE...]   images: ${ALL[*]}" >&2 && exit 2 ;;
  *.Containerfile)
    ONLY+=("$(basename "$1" .Containerfile)")
    RECIPES[${ONLY[-1]}]=$1
    ;;
  *) ONLY+=("$1") ;;
  esac
  shift
done
# Without the variable, keep the program of the last build, so that an upgrade does not change Vault's version.
if [[ ! -v HASHICORP_VAULT && " ${ONLY[*]:-vault} " == *[\ -]"vault "* ]]; then
  HASHICORP_VAULT=$CACHE/vault/vault
  [[ -x $HASHICORP_VAULT ]] || HASHICORP_VAULT=$("$ROOT/scripts/deploy-umbrella.sh" fetch-vault) ||
    say "the images with HashiCorp Vault are left out, so a new platform runs OpenBao"
fi
[[ -n ${HASHICORP_VAULT:-} ]] || LEFT_OUT+=" vault backup-vault"
[[ " ${LEFT_OUT:-} " != *" backup "* ]] || LEFT_OUT+=" backup-vault"
if ((${#ONLY[@]} == 0)); then
  for image in "${ALL[@]}"; do [[ " ${LEFT_OUT:-} " == *" $image "* ]] || ONLY+=("$image"); done
fi

# A registry-free cluster has its nodes' stores in the cache; all others were made from stock images.
if [[ -d $CACHE/nodes/$NAME ]] || ! timeout 10 docker info >/dev/null 2>&1; then
  # shellcheck source=platform/kind/engine.sh
  source "$KIND_DIR/engine.sh"
  [[ -n $BUILD_ONLY || -d $CACHE/nodes/$NAME ]] ||
    refuse "there is no kind cluster $NAME: create it (chaosblink up --target kind), or only build (--build-only)"
  DEBIAN_IMAGE=$BASE
  podman image exists "$BASE" || timed "base image" "$KIND_DIR/debian.sh"
  have() { podman image exists "$1"; }
  stored() { grep --quiet --line-regexp --fixed-strings "$2" "$1/$STORED" 2>/dev/null; }
  in_nodes() { stored "$CACHE/nodes/$NAME/control-plane" "$1"; }
  created=$(cat "$CACHE/nodes/$NAME/created" 2>/dev/null || true)
  hand_over() { once "$1" "$2 $created" podman push --quiet --tls-verify=false "$2" "docker://$NODE_GATEWAY:5000/${2#*/}"; }
else
  DEBIAN_IMAGE=debian:$DEBIAN-slim
  build() { docker build --quiet --tag "$1" --file "$3" "${@:4}" "$2"; }
  have() { docker image inspect "$1" >/dev/null 2>&1; }
  in_nodes() { false; }
  # Not `once`: the cluster may be a new one with the same name, and kind skips the nodes that have the image.
  hand_over() { timed "$1" kind load docker-image --name "$NAME" "$2"; }
fi

declare -A TAG=()
# Images on which others are based. All others are built two at a time, because a build often waits for the network.
BASES=' base python postgresql openbao suite-base '
BUILDS=()

# image NAME CONTEXT INPUTS... -- ARGUMENT...: build the image unless its inputs and its base are unchanged.
image() {
  local name=$1 context=$2 inputs=() arguments=() content recipe=${RECIPES[$1]:-$HERE/${1#backup-}.Containerfile}
  [[ -e $recipe ]] || recipe=$HERE/server.Containerfile
  shift 2
  while [[ $1 != -- ]]; do inputs+=("$1") && shift; done
  shift
  while (($#)); do arguments+=(--build-arg "$1") && shift; done
  content=$({ printf '%s\n' "${arguments[@]}" && fingerprint "${inputs[@]}" "$recipe"; } | sha256sum)
  TAG[$name]=blinkchamber.test/$name:${content:0:12}
  have "${TAG[$name]}" || forget "image $name"
  local step=(once "image $name" "${TAG[$name]}" build "${TAG[$name]}" "$context" "$recipe" "${arguments[@]}")
  if [[ $BASES == *" $name "* ]]; then
    "${step[@]}"
  else
    until_fewer_than 2
    "${step[@]}" &
    BUILDS+=($!)
  fi
}

# Wait until fewer than this many images are being built; end if a build fails.
until_fewer_than() {
  while ((${#BUILDS[@]} >= $1)); do
    wait "${BUILDS[0]}"
    BUILDS=("${BUILDS[@]:1}")
  done
}

# Copy the existing files that git knows; nothing else in the work tree belongs in an image.
export_tree() {
  local files=() file
  if [[ ! -d $ROOT/chaosblink ]]; then # this is an installed package, so restore the layout of a checkout
    rm -rf "$1" && mkdir -p "$1/chaosblink"
    tar -C "$ROOT" --exclude=__pycache__ -c . | tar -C "$1" -x
    tar -C "$ROOT/.." --exclude=__pycache__ --exclude=./data -c . | tar -C "$1/chaosblink" -x
    return
  fi
  cd "$ROOT"
  if [[ ! -e .git ]]; then # a downloaded archive: take only what the image needs
    rm -rf "$1" && mkdir "$1"
    tar --exclude={__pycache__,'.*'} -c LICENSE README.md conftest.py constraints.txt hatch_build.py pyproject.toml \
      chaosblink docs experiments loadtests platform scripts suites | tar -C "$1" -x
    return
  fi
  while IFS= read -r -d '' file; do
    [[ ! -e $file ]] || files+=("$file")
  done < <(git ls-files -z --cached --others --exclude-standard)
  rm -rf "$1" && mkdir "$1"
  cp --parents --target-directory="$1" "${files[@]}"
}

one() {
  case $1 in
  base) image base "$HERE" -- DEBIAN="$DEBIAN_IMAGE" ;;
  python)
    need base
    install -D --compare --mode=644 "$ROOT/constraints.txt" "$CACHE/python/constraints.txt"
    image python "$CACHE/python" "$CACHE/python" -- BASE="${TAG[base]}"
    ;;
  postgresql | redis | edge) need base && image "$1" "$HERE" -- BASE="${TAG[base]}" ;;
  openbao)
    need python
    image openbao "$HERE" -- BASE="${TAG[base]}" PYTHON="${TAG[python]}" OPENBAO_VERSION="$OPENBAO"
    ;;
  identity)
    need openbao
    image identity "$ROOT/platform/identity" "$ROOT"/platform/identity/{pyproject.toml,zitadel_standin} -- \
      PYTHON="${TAG[python]}" OPENBAO="${TAG[openbao]}"
    ;;
  backup)
    need openbao
    need postgresql
    image backup "$HERE" -- OPENBAO="${TAG[openbao]}" POSTGRESQL="${TAG[postgresql]}"
    ;;
  vault)
    [[ -f ${HASHICORP_VAULT:-} ]] || refuse "this image needs Vault's program: set HASHICORP_VAULT to its path"
    need base
    [[ $HASHICORP_VAULT -ef $CACHE/vault/vault ]] ||
      install -D --compare --mode=755 "$HASHICORP_VAULT" "$CACHE/vault/vault"
    image vault "$CACHE/vault" "$CACHE/vault" -- BASE="${TAG[base]}"
    ;;
  zitadel)
    [[ -f ${ZITADEL:-} ]] || refuse "this image needs ZITADEL's program: set ZITADEL to its path"
    need identity
    until_fewer_than 1
    install -D --compare --mode=755 "$ZITADEL" "$CACHE/zitadel/zitadel"
    image zitadel "$CACHE/zitadel" "$CACHE/zitadel" -- BASE="${TAG[identity]}"
    ;;
  backup-vault)
    need vault
    need backup
    until_fewer_than 1
    image backup-vault "$CACHE/vault" "$CACHE/vault" -- BASE="${TAG[backup]}"
    ;;
  eventrelay | videoapp)
    need python
    image "$1" "$ROOT/platform/$1" "$ROOT/platform/$1"/{README.md,"$1",pyproject.toml} -- PYTHON="${TAG[python]}"
    ;;
  injector)
    need base
    once "build vault-k8s" "$VAULT_K8S $KUBERNETES $(fingerprint "$KIND_DIR/programs")" \
      "$KIND_DIR/programs/build.sh" vault-k8s
    mkdir -p "$CACHE/injector" && ln -f "$CACHE/bin/vault-k8s" "$CACHE/injector"
    image injector "$CACHE/injector" "$CACHE/injector" -- BASE="${TAG[base]}" VERSION="$VAULT_K8S"
    ;;
  suite-base)
    need python
    "$KIND_DIR/helm.sh" --linux
    install -D --compare --mode=755 "$CACHE/helm/linux/helm" "$CACHE/suite-base/helm"
    "$HERE/requirements.sh" >"$CACHE/suite-base/requirements.txt"
    image suite-base "$CACHE/suite-base" "$CACHE/suite-base" -- PYTHON="${TAG[python]}"
    ;;
  suite)
    need suite-base
    (export_tree "$CACHE/suite")
    image suite "$CACHE/suite" "$CACHE/suite" -- BASE="${TAG[suite-base]}"
    ;;
  *)
    [[ -v PACKAGES[$1] ]] || refuse "no such image: $1 (there are: ${ALL[*]})"
    need base
    image "$1" "$HERE" -- BASE="${TAG[base]}" PACKAGES="${PACKAGES[$1]}"
    ;;
  esac
}

from_recipe() {
  local recipe=${RECIPES[$1]} base
  base=$(sed -n 's/^# Base: //p' "$recipe" 2>/dev/null) && [[ -n $base ]] ||
    refuse "$recipe must be a file with a line that names its base, such as: # Base: python"
  need "$base"
  [[ $BASES == *" $base "* ]] || until_fewer_than 1
  image "$1" "$(dirname "$recipe")" "$(dirname "$recipe")" -- BASE="${TAG[$base]}"
}

need() {
  if [[ -v TAG[$1] ]]; then return; fi
  if [[ -v RECIPES[$1] ]]; then from_recipe "$1"; else one "$1"; fi
}

# Add the images to the store for new clusters, so that four nodes on two cores need not pull 400 MB each.
store_images() {
  local wanted missing=()
  [[ -d $CACHE/store && -v STORED ]] || return 0
  for wanted in "${ONLY[@]}"; do
    stored "$CACHE/store" "${TAG[$wanted]}" || missing+=("${TAG[$wanted]}")
  done
  ((${#missing[@]} == 0)) || timed "images into the store of new nodes" "$KIND_DIR/store.sh" "${missing[@]}"
}

for wanted in "${ONLY[@]}"; do need "$wanted"; done
until_fewer_than 1
for wanted in "${ONLY[@]}"; do
  [[ -n $BUILD_ONLY ]] || in_nodes "${TAG[$wanted]}" || hand_over "hand over $wanted to $NAME" "${TAG[$wanted]}"
done
[[ -z $BUILD_ONLY ]] || store_images
# The newest tag of each image, including those of earlier runs.
touch "$CACHE/images.env"
tags=$(for built in "${!TAG[@]}"; do echo "$built=${TAG[$built]}"; done && cat "$CACHE/images.env")
sort --stable --unique --field-separator== --key=1,1 <<<"$tags" >"$CACHE/images.env"
say "images and their tags: $CACHE/images.env"
