#!/usr/bin/env bash
# Builds the platform's images and loads them into a kind cluster; each is rebuilt only if its inputs change.
# shellcheck source=platform/kind/step.sh
source "$(dirname "${BASH_SOURCE[0]}")/../kind/step.sh"

HERE=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
ROOT=$(cd "$HERE/../.." && pwd)
ALL=(postgresql redis openbao edge identity eventrelay injector backup suite)

# macOS's bash has no associative arrays, so a table is a text with lines NAME=VALUE. look_up TABLE NAME prints a value.
look_up() {
  local lines=$'\n'$1
  [[ $lines == *$'\n'"$2="* ]] || return 1
  lines=${lines#*$'\n'"$2="}
  printf '%s\n' "${lines%%$'\n'*}"
}

# Servers whose start scripts list Debian packages share one Containerfile.
PACKAGES=
while IFS=: read -r script _ packages; do
  server=$(basename "$(dirname "$script")")
  PACKAGES=$server=${packages# }$'\n'$PACKAGES
  ALL+=("$server")
done < <(grep -EH '^# Debian packages(, unpacked)?:' "$ROOT"/platform/chart/files/*/start.sh)
# Environment variable LEFT_OUT: images that the planned platform does not use.
# HASHICORP_VAULT: the path of Vault's program; if it is empty, Vault's images are left out.
ALL+=(vault backup-vault)
# ZITADEL: the path of ZITADEL's program, for zitadel.program.
[[ -z ${ZITADEL:-} ]] || ALL+=(zitadel)
# LOGIN_V2 and NODE_JS: the folder of zitadel.login, and the program that runs it.
[[ -z ${LOGIN_V2:-} ]] || ALL+=(login)
NAME=${CHAOSBLINK_PLATFORM:-blinkchamber}
BUILD_ONLY=
REGISTRY_FREE=
ARCHIVE=
ONLY=()
# Other images, given as FOLDER/NAME.Containerfile. The folder is the context; a line `# Base: IMAGE` sets BASE.
RECIPES=

while (($#)); do
  case $1 in
  --name) NAME=${2:?--name needs a name} && shift ;;
  --build-only) BUILD_ONLY=yes ;;
  --registry-free) REGISTRY_FREE=yes ;; # even if Docker answers
  -*) echo "usage: build.sh [--name CLUSTER | --build-only] [IMAGE...]   images: ${ALL[*]}" >&2 && exit 2 ;;
  *.Containerfile)
    ONLY+=("$(basename "$1" .Containerfile)")
    RECIPES=$(basename "$1" .Containerfile)=$1$'\n'$RECIPES
    ;;
  *) ONLY+=("$1") ;;
  esac
  shift
done
# Without the variable, keep the program of the last build, so that an upgrade does not change Vault's version.
if [[ -z ${HASHICORP_VAULT+set} && " ${ONLY[*]:-vault} " == *[\ -]"vault "* ]]; then
  HASHICORP_VAULT=$CACHE/vault/vault
  [[ -x $HASHICORP_VAULT ]] || HASHICORP_VAULT=$("$ROOT/scripts/deploy-umbrella.sh" fetch-vault) ||
    refuse "set HASHICORP_VAULT to the path of Vault's program, or to an empty text to build only for OpenBao"
fi
[[ -n ${HASHICORP_VAULT:-} ]] || LEFT_OUT+=" vault backup-vault"
[[ " ${LEFT_OUT:-} " != *" backup "* ]] || LEFT_OUT+=" backup-vault"
if ((${#ONLY[@]} == 0)); then
  for image in "${ALL[@]}"; do [[ " ${LEFT_OUT:-} " == *" $image "* ]] || ONLY+=("$image"); done
fi

if [[ -n $REGISTRY_FREE ]] || ! stock_engine "$NAME"; then
  REGISTRY_FREE=yes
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
  DEBIAN_IMAGE=docker.io/library/debian:$DEBIAN-slim
  have() { "$CONTAINERS" image inspect "$1" >/dev/null 2>&1; }
  in_nodes() { false; }
  # Not `once`: the cluster may be a new one with the same name, and kind skips the nodes that have the image.
  hand_over() { timed "$1" "load_from_$CONTAINERS" "$2"; }
  build() { "build_with_$CONTAINERS" "$@"; }
  # A file that a CI job keeps between its runs, because its engine starts empty.
  # CHAOSBLINK_IMAGE_ARCHIVE: A file in which a CI job keeps the images for kind.
  ARCHIVE=${CHAOSBLINK_IMAGE_ARCHIVE:-}
fi

# The context goes through a pipe, because Docker from snap may read neither hidden folders nor /tmp.
build_with_docker() {
  local files=(-C "$(cd "$2" && pwd)" .)
  [[ $2/${3##*/} -ef $3 ]] || files+=(-C "$(cd "$(dirname "$3")" && pwd)" "${3##*/}")
  COPYFILE_DISABLE=1 tar --no-xattrs -cf - "${files[@]}" | docker build --tag "$1" --file "${3##*/}" "${@:4}" -
}
build_with_podman() { podman build --tag "$1" --file "$3" "${@:4}" "$2"; }

load_from_docker() { kind load docker-image --name "$NAME" "$1"; }
load_from_podman() {
  SAVED=$(mktemp "$CACHE/image.XXXXXX")
  trap 'rm -f "$SAVED"' EXIT
  podman save "$1" >"$SAVED"
  kind load image-archive --name "$NAME" "$SAVED"
}

read_archive() { "$CONTAINERS" load <"$ARCHIVE"; }
write_archive() {
  local name built options=(save)
  [[ $CONTAINERS == docker ]] || options+=(--multi-image-archive)
  while IFS='=' read -r name built; do
    # The suite's image changes with every commit.
    if [[ $name != suite ]] && have "$built"; then options+=("$built"); fi
  done <"$CACHE/images.env"
  mkdir -p "$(dirname "$ARCHIVE")"
  "$CONTAINERS" "${options[@]}" >"$ARCHIVE.partial"
  mv "$ARCHIVE.partial" "$ARCHIVE"
}

# place FILE FOLDER/NAME MODE: copy a file into a context, unless it is there already.
place() {
  mkdir -p "${2%/*}"
  cmp -s "$1" "$2" || { rm -f "$2" && cp "$1" "$2"; }
  chmod "$3" "$2"
}

TAGS=
tag() { look_up "$TAGS" "$1"; }
# Images on which others are based. All others are built two at a time, because a build often waits for the network.
BASES=' base python postgresql openbao suite-base '
BUILDS=()
IS_NEW=

# image NAME CONTEXT INPUTS... -- ARGUMENT...: build the image unless its inputs and its base are unchanged.
image() {
  local name=$1 context=$2 inputs=() arguments=() content recipe built
  recipe=$(look_up "$RECIPES" "$1") || recipe=$HERE/${1#backup-}.Containerfile
  [[ -e $recipe ]] || recipe=$HERE/server.Containerfile
  shift 2
  while [[ $1 != -- ]]; do inputs+=("$1") && shift; done
  shift
  while (($#)); do arguments+=(--build-arg "$1") && shift; done
  content=$({ printf '%s\n' "${arguments[@]}" && fingerprint ${inputs[@]+"${inputs[@]}"} "$recipe"; } | sha256)
  built=blinkchamber.test/$name:${content:0:12}
  TAGS+=$name=$built$'\n'
  if have "$built"; then
    say "image $name: kept"
    return
  fi
  [[ $name == suite ]] || IS_NEW=yes
  local step=(timed "image $name" build "$built" "$context" "$recipe" "${arguments[@]}")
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
    if ((${#BUILDS[@]} > 1)); then BUILDS=("${BUILDS[@]:1}"); else BUILDS=(); fi
  done
}

# Copy the existing files that git knows; nothing else in the work tree belongs in an image.
export_tree() {
  local files=() file
  if [[ ! -d $ROOT/chaosblink ]]; then # this is an installed package, so restore the layout of a checkout
    rm -rf "$1" && mkdir -p "$1/chaosblink"
    tar -C "$ROOT" --exclude=__pycache__ -cf - . | tar -C "$1" -xf -
    tar -C "$ROOT/.." --exclude=__pycache__ --exclude=./data -cf - . | tar -C "$1/chaosblink" -xf -
    return
  fi
  cd "$ROOT"
  if [[ ! -e .git ]]; then # a downloaded archive: take only what the image needs
    rm -rf "$1" && mkdir "$1"
    tar --exclude={__pycache__,'.*'} -cf - LICENSE README.md conftest.py constraints.txt hatch_build.py pyproject.toml \
      chaosblink docs experiments loadtests platform scripts suites | tar -C "$1" -xf -
    return
  fi
  while IFS= read -r -d '' file; do
    [[ ! -e $file ]] || files+=("$file")
  done < <(git ls-files -z --cached --others --exclude-standard)
  rm -rf "$1" && mkdir "$1"
  printf '%s\0' "${files[@]}" | tar --null -T - -cf - | tar -C "$1" -xf -
}

one() {
  case $1 in
  base) image base "$HERE" -- DEBIAN="$DEBIAN_IMAGE" ;;
  python)
    need base
    place "$ROOT/constraints.txt" "$CACHE/python/constraints.txt" 644
    image python "$CACHE/python" "$CACHE/python" -- BASE="$(tag base)"
    ;;
  postgresql | redis | edge) need base && image "$1" "$HERE" -- BASE="$(tag base)" ;;
  openbao)
    need python
    image openbao "$HERE" -- BASE="$(tag base)" PYTHON="$(tag python)" OPENBAO_VERSION="$OPENBAO"
    ;;
  identity)
    need openbao
    image identity "$ROOT/platform/identity" "$ROOT"/platform/identity/{pyproject.toml,zitadel_standin} -- \
      PYTHON="$(tag python)" OPENBAO="$(tag openbao)"
    ;;
  backup)
    need openbao
    need postgresql
    image backup "$HERE" -- OPENBAO="$(tag openbao)" POSTGRESQL="$(tag postgresql)"
    ;;
  vault)
    [[ -f ${HASHICORP_VAULT:-} ]] || refuse "this image needs Vault's program: set HASHICORP_VAULT to its path"
    need base
    place "$HASHICORP_VAULT" "$CACHE/vault/vault" 755
    image vault "$CACHE/vault" "$CACHE/vault" -- BASE="$(tag base)"
    ;;
  zitadel)
    [[ -f ${ZITADEL:-} ]] || refuse "this image needs ZITADEL's program: set ZITADEL to its path"
    need identity
    until_fewer_than 1
    place "$ZITADEL" "$CACHE/zitadel/zitadel" 755
    image zitadel "$CACHE/zitadel" "$CACHE/zitadel" -- BASE="$(tag identity)"
    ;;
  login)
    [[ -d ${LOGIN_V2:-} && -f ${NODE_JS:-} ]] || refuse "this image needs LOGIN_V2, a folder, and NODE_JS, a program"
    need base
    "$KIND_DIR/tools.sh" kubectl
    rm -rf "$CACHE/login" && mkdir -p "$CACHE/login/local/"{bin,lib}
    cp -R "$LOGIN_V2/." "$CACHE/login/app"
    cp "$NODE_JS" "$CACHE/login/local/bin/node"
    cp "$(command -v kubectl)" "$CACHE/login/local/bin"
    # conda-forge's Node.js has its libraries beside it.
    ldd "$NODE_JS" | sed -n 's|.* => \(.*/\.\./lib/.*\) (.*|\1|p' | xargs -r -I{} cp {} "$CACHE/login/local/lib"
    chmod -R a+rX "$CACHE/login"
    image login "$CACHE/login" "$CACHE/login" -- BASE="$(tag base)"
    ;;
  backup-vault)
    need vault
    need backup
    until_fewer_than 1
    image backup-vault "$CACHE/vault" "$CACHE/vault" -- BASE="$(tag backup)"
    ;;
  eventrelay | videoapp)
    need python
    image "$1" "$ROOT/platform/$1" "$ROOT/platform/$1"/{README.md,"$1",pyproject.toml} -- PYTHON="$(tag python)"
    ;;
  injector)
    need base
    if [[ -z $REGISTRY_FREE ]]; then
      RECIPES+=injector=$HERE/injector-release.Containerfile$'\n'
      mkdir -p "$CACHE/empty"
      image injector "$CACHE/empty" -- BASE="$(tag base)" VERSION="$VAULT_K8S"
      return
    fi
    once "build vault-k8s" "$VAULT_K8S $KUBERNETES $(fingerprint "$KIND_DIR/programs")" \
      "$KIND_DIR/programs/build.sh" vault-k8s
    mkdir -p "$CACHE/injector" && ln -f "$CACHE/bin/vault-k8s" "$CACHE/injector"
    image injector "$CACHE/injector" "$CACHE/injector" -- BASE="$(tag base)" VERSION="$VAULT_K8S"
    ;;
  suite-base)
    need python
    "$KIND_DIR/tools.sh" --linux helm
    place "$CACHE/helm/linux/helm" "$CACHE/suite-base/helm" 755
    "$HERE/requirements.sh" >"$CACHE/suite-base/requirements.txt"
    image suite-base "$CACHE/suite-base" "$CACHE/suite-base" -- PYTHON="$(tag python)"
    ;;
  suite)
    need suite-base
    (export_tree "$CACHE/suite")
    image suite "$CACHE/suite" "$CACHE/suite" -- BASE="$(tag suite-base)"
    ;;
  *)
    look_up "$PACKAGES" "$1" >/dev/null || refuse "no such image: $1 (there are: ${ALL[*]})"
    need base
    image "$1" "$HERE" -- BASE="$(tag base)" PACKAGES="$(look_up "$PACKAGES" "$1")"
    ;;
  esac
}

from_recipe() {
  local recipe=$2 base
  base=$(sed -n 's/^# Base: //p' "$recipe" 2>/dev/null) && [[ -n $base ]] ||
    refuse "$recipe must be a file with a line that names its base, such as: # Base: python"
  need "$base"
  [[ $BASES == *" $base "* ]] || until_fewer_than 1
  image "$1" "$(dirname "$recipe")" "$(dirname "$recipe")" -- BASE="$(tag "$base")"
}

need() {
  local recipe
  if tag "$1" >/dev/null; then return; fi
  if recipe=$(look_up "$RECIPES" "$1"); then from_recipe "$1" "$recipe"; else one "$1"; fi
}

# Add the images to the store for new clusters, so that four nodes on two cores need not pull 400 MB each.
store_images() {
  local wanted missing=()
  [[ -d $CACHE/store && -n $REGISTRY_FREE ]] || return 0
  for wanted in "${ONLY[@]}"; do
    stored "$CACHE/store" "$(tag "$wanted")" || missing+=("$(tag "$wanted")")
  done
  ((${#missing[@]} == 0)) || timed "images into the store of new nodes" "$KIND_DIR/store.sh" "${missing[@]}"
}

[[ ! -f $ARCHIVE ]] || (timed "read the archive of images" read_archive) || say "its images are built again"
for wanted in "${ONLY[@]}"; do need "$wanted"; done
until_fewer_than 1
for wanted in "${ONLY[@]}"; do
  [[ -n $BUILD_ONLY ]] || in_nodes "$(tag "$wanted")" || hand_over "hand over $wanted to $NAME" "$(tag "$wanted")"
done
[[ -z $BUILD_ONLY ]] || store_images
# The newest tag of each image, including those of earlier runs.
touch "$CACHE/images.env"
tags=$(printf %s "$TAGS" && cat "$CACHE/images.env")
sort -s -u -t= -k1,1 <<<"$tags" >"$CACHE/images.env"
[[ -z $ARCHIVE || (-z $IS_NEW && -f $ARCHIVE) ]] || timed "write the archive of images" write_archive
say "images and their tags: $CACHE/images.env"
