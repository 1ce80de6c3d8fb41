#!/usr/bin/env bash
# Runs `make chaos` in a privileged Debian container, on a copy of the checkout. Only reports/ is written.
#
#   chaos-in-container.sh [--build-only]
#
# ENGINE is docker or podman (default: the first that answers), and BASE_IMAGE replaces debian:12.
# ROUNDS, OPTIONS and ZITADEL are passed on. The part outside the container must work with macOS's bash 3 and BSD's tools.
set -euo pipefail
IMAGE=localhost/chaosblink-chaos

refuse() {
  printf '%s\n' "$*" >&2
  exit 2
}

choose_engine() {
  local said=''
  for engine in ${ENGINE:-docker podman}; do
    if said+=$("$engine" info 2>&1); then return; fi
  done
  [[ $said != *"permission denied"*[Dd]ocker* ]] ||
    refuse "Docker denies this user: join its group with \`sudo usermod -aG docker \$USER\`, and log in again"
  refuse "no container engine answers (tried: ${ENGINE:-docker, podman}): install or start one, or use sudo"
}

# The context has only the lists of packages, so that a changed start script installs nothing again.
build() (
  context=$(mktemp -d)
  trap 'rm -rf "$context"' EXIT
  mkdir -p "$context"/packages/{scripts,platform/chart/files/all}
  cp scripts/install-packages.sh "$context/packages/scripts"
  grep -h '^# Debian packages: ' platform/chart/files/*/start.sh >"$context/packages/platform/chart/files/all/start.sh"
  cp constraints.txt "$context"
  cp scripts/chaos.Containerfile "$context/Dockerfile"
  echo "building the image $IMAGE, which takes minutes the first time"
  # Through a pipe, because Docker from snap has a /tmp of its own.
  COPYFILE_DISABLE=1 tar --no-xattrs -cf - -C "$context" . |
    "$engine" build --quiet --tag $IMAGE --build-arg "BASE=${BASE_IMAGE:-debian:12}" - >/dev/null ||
    refuse "the image could not be built; behind a mirror or a proxy, name a Debian image that knows it: BASE_IMAGE=NAME"
)

# Set the engine's options that mount ZITADEL's program, which is named by its path, found on the PATH or downloaded.
find_zitadel() {
  zitadel=()
  [[ -n ${ZITADEL:-} ]] || return 0
  local program=${ZITADEL/#\~\//${HOME:-}/}
  if [[ $program == release ]]; then # out here, because the container's cache does not last
    program=${XDG_CACHE_HOME:-$HOME/.cache}/chaosblink/zitadel/zitadel
    scripts/fetch-zitadel.sh "${program%/*}"
  fi
  [[ $program == */* ]] || program=$(type -P "$program") || true
  [[ $program == /* ]] || program=$PWD/$program
  [[ -f $program && $program != *:* ]] || refuse "ZITADEL=$ZITADEL: name its program for Linux, by a path without a colon"
  zitadel=(--volume "$program:/mnt/.zitadel/zitadel:ro" --env ZITADEL=/mnt/.zitadel/zitadel)
}

# The copy has the checkout's own path, so that the paths which a run prints are right outside too.
run() {
  mkdir -p reports
  exec "$engine" run --rm --init --privileged --env ROUNDS --env OPTIONS ${zitadel[@]+"${zitadel[@]}"} --env LANG=C.UTF-8 \
    --volume "$PWD:/mnt/.checkout:ro" --volume "$PWD/reports:$PWD/reports" --workdir "$PWD" \
    $IMAGE bash /mnt/.checkout/scripts/chaos-in-container.sh --inside /mnt/.checkout
}

# An error's line names files in /tmp, which would vanish with the container.
keep_details() {
  local file
  for file in /tmp/chaosblink-{up,error}-*; do
    [[ -e $file ]] || continue
    mkdir -p reports/errors
    if mv "$file" reports/errors; then echo "$file is now in $PWD/reports/errors" >&2; fi
  done
}

# inside CHECKOUT: copy it into the current folder, run there, and give the reports to the checkout's owner.
inside() {
  local status=0
  tar -C "$1" --exclude=./{.venv,.tox,reports} --exclude={__pycache__,'.*_cache'} -c . | tar -x --no-same-owner
  # An engine signals only this script, but tox and the run must get Ctrl-C too: they get a process group.
  set -m
  make chaos &
  set +m
  trap 'kill -INT -- -$!' INT TERM HUP
  until wait $!; do
    status=$?
    kill -0 $! 2>/dev/null || break
  done
  keep_details
  # Without root, the engine shows the user as root, so this is right there too.
  chown --recursive --no-dereference --from=0 --reference="$1" reports 2>/dev/null ||
    true # a folder that a virtual machine shares may refuse this, and belongs to the user anyway
  exit $status
}

case ${1:-} in
--inside) inside "$2" ;;
'' | --build-only) ;;
*) refuse "usage: chaos-in-container.sh [--build-only]" ;;
esac
cd "$(dirname "${BASH_SOURCE[0]}")/.."
[[ $PWD != *:* ]] || refuse "a container cannot mount a path with a colon: move the checkout"
find_zitadel
choose_engine
build
[[ ${1:-} == --build-only ]] || run
