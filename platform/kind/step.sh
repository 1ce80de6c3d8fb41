# Progress lines with elapsed times, and steps that run again only if their inputs change.
# shellcheck shell=bash
# Sourced; sets errexit and the cache directory for the calling script.
# Whatever runs with Docker must work with macOS's bash 3.2 and BSD's tools.
set -o errexit -o nounset -o pipefail

KIND_DIR=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
CACHE=${CHAOSBLINK_CACHE:-${XDG_CACHE_HOME:-$HOME/.cache}/chaosblink/kind}
# shellcheck source=platform/kind/versions.env
source "$KIND_DIR/versions.env"
# shellcheck source=platform/kind/machine.sh
source "$KIND_DIR/machine.sh"
export CACHE PATH="$CACHE/bin:$PATH"
mkdir -p "$CACHE"/{bin,logs,steps}

say() { printf '[%4d s] %s\n' "$SECONDS" "$*"; }

# Print one line with cause and next step, and exit with code 2.
refuse() {
  printf '%s\n' "$*" >&2
  exit 2
}

check_name() { [[ $1 =~ ^[a-z][a-z0-9-]{0,30}$ ]] || refuse "a cluster's name is lower-case letters, digits and dashes: $1"; }

need_programs() {
  local missing=() program
  for program in "$@"; do command -v "$program" >/dev/null || missing+=("$program"); done
  ((${#missing[@]} == 0)) ||
    refuse "not installed: ${missing[*]}; \`make packages-kind\` installs those of platform/kind/packages.txt"
}

# stock_engine CLUSTER: find the engine for a cluster from pulled images and make kind use it; fail if there is none.
stock_engine() {
  [[ ! -d $CACHE/nodes/$1 ]] || return 1 # a registry-free cluster has its nodes' stores in the cache
  if [[ -e $CACHE/$1.yaml ]]; then find_engine any; else find_engine; fi && use_engine
}

# timed NAME COMMAND...: run a command with its output in a log and print the duration; on failure, print the log's end.
timed() {
  local name=$1 begin=$SECONDS log status
  shift
  log="$CACHE/logs/${name//[ \/]/-}.log"
  say "$name ..."
  # In a condition, bash would ignore errexit inside a function, so it would continue after a failed command.
  set +o errexit
  (set -o errexit && "$@") >"$log" 2>&1
  status=$?
  set -o errexit
  if ((status)); then
    tail -n 20 "$log" >&2
    # A CI job keeps the folder of its reports, but not the cache.
    if [[ -d reports || -n ${CI:-} ]] && { mkdir -p reports/errors && cp "$log" reports/errors; } 2>/dev/null; then
      log=$PWD/reports/errors/${log##*/}
    fi
    say "$name: failed after $((SECONDS - begin)) s; the full output is in $log" >&2
    exit 1
  fi
  say "$name: done in $((SECONDS - begin)) s"
}

# The file in which `once` stores a step's key, and a function that makes a step run again.
mark_of() { printf '%s' "$CACHE/steps/${1//[ \/]/-}"; }
forget() { rm -f "$(mark_of "$1")"; }

# once NAME KEY COMMAND...: like `timed`, but skip a step that was done with the same KEY (a text for all its inputs).
once() {
  local name=$1 key=$2 mark
  mark=$(mark_of "$name")
  shift 2
  if [[ -f $mark && $(<"$mark") == "$key" ]]; then
    say "$name: kept"
    return
  fi
  rm -f "$mark"
  timed "$name" "$@"
  printf '%s\n' "$key" >"$mark"
}

# Print the checksum of standard input.
sha256() { if has sha256sum; then sha256sum; else shasum -a 256; fi | cut -c1-64; }

# Print the fingerprint of files and folders, for `once`.
# They are read in the given order, so that checkouts in other places and with other locales can share a cache.
fingerprint() {
  local path
  for path in "$@"; do
    find "$path" -type f -not -path '*/__pycache__/*' -print0 | LC_ALL=C sort -z
  done | xargs -0 cat | sha256 | cut -c1-16
}
