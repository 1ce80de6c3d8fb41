#!/usr/bin/env bash
# Installs or removes the Debian packages that a platform needs, and changes nothing else on the machine.
#
#   install-packages.sh [--kind] [--dry-run] [PACKAGE...]    --kind: also the packages for a kind cluster
#   install-packages.sh --kind-only [--dry-run]              only those for a kind cluster: with Docker, none
#   install-packages.sh --remove [--dry-run]                 only packages that this script added and nothing else needs
#
# With --python=PROGRAM, that Python must be new enough for tox. Every obstacle is named before anything is installed.
# It never removes or downgrades other packages, starts or enables services, or lets PostgreSQL create a cluster.
set -euo pipefail
here=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)

# Print one line with cause and next step, and exit with code 2.
refuse() {
  printf '%s\n' "$*" >&2
  exit 2
}

OBSTACLES=
obstacle() { OBSTACLES+=$*$'\n'; }

# Return whether the engine has, or can pull, the stock node image; a kind cluster then needs no package.
has_stock_image() {
  [[ -n $CONTAINERS ]] && {
    "$CONTAINERS" image inspect "$STOCK_NODE_IMAGE" || within 30 "$CONTAINERS" manifest inspect "$STOCK_NODE_IMAGE"
  } >/dev/null 2>&1
}

# Return whether a kind cluster will be made from pulled images, and note its obstacles. `make kind` may have set CHART.
cluster_is_stock() {
  local size=platform
  [[ -z ${CHART:-} ]] || size=chart
  checkout_obstacles "$here/.."
  if can_do_without_registry && ! has_stock_image; then
    registry_free_obstacles
    return 1
  fi
  stock_obstacles $size
}

is_new_python() { "$1" -c 'import sys; sys.exit(sys.version_info < (3, 11))' 2>/dev/null; }

python_obstacle() {
  local other cure="install one, and name it as in \`make PYTHON=python3.12\`"
  ! is_new_python "$1" || return 0
  for other in python3.{15,14,13,12,11}; do ! is_new_python "$other" || cure="add PYTHON=$other to the command"; done
  obstacle "this needs Python 3.11 or later, and $1 is $("$1" --version 2>/dev/null || echo missing): $cure"
}

# The start scripts use settings of Redis 7. Ubuntu 22.04 has Redis 6.
redis_obstacle() {
  local said
  said=$(redis-server --version 2>/dev/null || LC_ALL=C apt-cache policy redis-server 2>/dev/null) || return 0
  [[ $said =~ (\ v=|Candidate:\ [0-9]+:)([0-6]\.[0-9.]+) ]] || return 0
  obstacle "the local platform needs Redis 7 or later, and this system has ${BASH_REMATCH[2]}:" \
    "add Redis's own repository (redis.io/docs/install) and upgrade it; $elsewhere"
}

# These checks come first, because the bash of macOS cannot run the rest.
elsewhere="with Docker or Podman, \`make chaos-container\` runs the local platform in a privileged Debian container"
needs_apt=yes
if [[ " $* " == *" --kind"* ]]; then
  # shellcheck source=platform/kind/versions.env
  source "$here/../platform/kind/versions.env"
  # shellcheck source=platform/kind/machine.sh
  source "$here/../platform/kind/machine.sh"
  find_engine || true
fi
if [[ " $* " == *" --kind-only "* ]]; then
  if cluster_is_stock; then needs_apt=; fi
elif ! command -v apt-get >/dev/null; then
  obstacle "there is no apt-get here, and the packages are Debian's; $elsewhere"
elif [[ " $* " != *" --remove "* ]]; then
  redis_obstacle
  if [[ " $* " == *" --kind "* && -z $CONTAINERS ]] && docker_is_denied; then engine_obstacle; fi
fi
for argument in "$@"; do
  [[ $argument == --python=* ]] || continue
  # If there is no python3 at all, it comes with the packages.
  if [[ $argument$needs_apt != --python=python3yes ]] || command -v python3 >/dev/null; then
    python_obstacle "${argument#*=}"
  fi
done
[[ -z $OBSTACLES ]] || refuse "${OBSTACLES%?}"
[[ -n $needs_apt ]] || exit 0

# Let needrestart only list the machine's services instead of restarting them.
export LC_ALL=C DEBIAN_FRONTEND=noninteractive NEEDRESTART_MODE=l
umask 022

MACHINE=${DPKG_ROOT:-} # like dpkg's: a machine in another directory, for tests
STATE=$MACHINE/var/lib/chaosblink
RECORD=$STATE/packages.txt # "NAME STATUS" of each added package, with its earlier status
META=chaosblink-packages   # depends on the wanted packages, so that apt knows why they are installed
# Left by an earlier installer: it would permanently keep PostgreSQL from creating clusters.
OLD_SETTING=$MACHINE/etc/postgresql-common/createcluster.d/chaosblink.conf

wanted=(pgpool2 pgbackrest redis-server haproxy nftables iproute2 util-linux mount procps strace jq curl python3-venv)
# The packages that servers' start scripts list.
mapfile -t -O "${#wanted[@]}" wanted < <(
  sed -n 's/^# Debian packages: //p' "$here"/../platform/chart/files/*/start.sh | tr ' ' '\n'
)

# become_root ARGUMENT...: restart this command as root, then wait until no other installer runs.
become_root() {
  if [[ $(id -u) != 0 ]]; then
    command -v sudo >/dev/null || refuse "run this as root: $0 $*"
    echo "only root can change packages"
    local argument passed=()
    for argument in "$@"; do [[ $argument == --python=* ]] || passed+=("$argument"); done # sudo has its own PATH
    exec sudo -- "$BASH" "$0" "${passed[@]}"
  fi
  rm -f "$OLD_SETTING"
  mkdir -p "$STATE"
  exec 9<"$STATE"
  flock 9
  rm -rf "$STATE"/installing.* # left by a killed installer
  WORK=$(mktemp -d "$STATE/installing.XXXXXX") # it contains programs, and /tmp may be full or mounted noexec
  export TMPDIR=$WORK
  trap 'rm -r "$WORK"; rmdir "$STATE" 2>/dev/null || true' EXIT
  forbid_services
}

# Run a command silently, and show the end of its output if it fails.
quietly() {
  "$@" >"$WORK/log" 2>&1 </dev/null || { tail -n 20 "$WORK/log" >&2 && return 1; }
}

lacks_repmgr() { [[ -z $kind_only ]] && ! compgen -G "$MACHINE/usr/lib/postgresql/*/bin/repmgr" >/dev/null; }

all_there() {
  ! lacks_repmgr && [[ ! -e $OLD_SETTING ]] &&
    ! grep -qvx installed < <(dpkg-query --show --showformat='${db:Status-Status}\n' "${wanted[@]}" 2>&1)
}

# Print the wanted packages as dependencies. repmgr depends on a PostgreSQL version: choose this Debian's.
dependencies() {
  ! lacks_repmgr || apt-cache depends postgresql 2>/dev/null |
    sed -n 's/.*Depends: \(postgresql-[0-9]*\)$/\1-repmgr, /p' | tr -d '\n'
  printf '%s, ' "${wanted[@]:1}"
  echo "${wanted[0]}"
}

# Print what apt would do. Dependencies also accept other providers: Docker's containerd.io provides runc, and Debian's
# runc would replace it.
plan() { apt-get --simulate --no-remove --no-install-recommends satisfy "$(dependencies)" 2>&1; }

# Build the package that depends on the packages wanted now and earlier.
build_meta() {
  mkdir -p "$WORK/$META/DEBIAN"
  cat >"$WORK/$META/DEBIAN/control" <<CONTROL
Package: $META
Version: $(date +%s)
Architecture: all
Maintainer: BlinkChaos <root@localhost>
Depends: $(dpkg-query --show --showformat='${Depends}, ' $META 2>/dev/null)$(dependencies)
Description: what BlinkChaos added to this machine for its platforms
 "chaosblink packages --remove" takes it away.
CONTROL
  dpkg-deb --build --root-owner-group "$WORK/$META" "$WORK/$META.deb" >/dev/null
}

# Shadow the programs with which packages start, stop and enable services. This only changes PATH, so nothing must be
# restored if this script is killed.
forbid_services() {
  local name
  mkdir "$WORK/bin"
  cat >"$WORK/bin/deb-systemd-helper" <<'SCRIPT'
#!/bin/sh
name=${0##*/}
case "$name $*" in
*" was-enabled "*) exit 1 ;; # so it is not enabled, now or by an upgrade
"update-rc.d "*" defaults"*) set -- "$1" defaults-disabled ;;
deb-systemd-helper* | update-rc.d*) ;;
*) exit 0 ;;
esac
PATH=/usr/sbin:/usr/bin:/sbin:/bin
exec "$name" "$@"
SCRIPT
  chmod 755 "$WORK/bin/deb-systemd-helper"
  for name in update-rc.d invoke-rc.d deb-systemd-invoke pg_createcluster; do
    ln -s deb-systemd-helper "$WORK/bin/$name"
  done
  export PATH="$WORK/bin:$PATH:/usr/sbin:/sbin"
}

install() {
  local changes added name apt
  ! all_there || return 0
  if [[ -z $dry_run ]]; then
    become_root "$@"
    quietly apt-get update || echo "using the existing package lists" >&2
  fi
  changes=$(plan) || refuse "nothing was installed. Remove what conflicts, if you can, or run apt-get update:
$(sed '/NEW packages/,/newly installed/d; /\.\.\.$/d' <<<"$changes")"
  sed -n '/^The following NEW/,/newly installed/p' <<<"$changes"
  added=$(sed -n 's/^Inst \([^ ]*\) (.*/\1/p' <<<"$changes")
  [[ -z $dry_run && -n $added ]] || return 0
  echo "chaosblink packages --remove takes them away again"

  build_meta
  apt=(apt-get install --yes --no-remove --no-install-recommends -o DPkg::Lock::Timeout=600
    -o DPkg::Path= "$WORK/$META.deb")
  quietly "${apt[@]}" --download-only
  for name in $added; do
    echo "$name $(dpkg-query --show --showformat='${db:Status-Status}' "$name" 2>/dev/null)"
  done >>"$RECORD"
  trap 'exit 130' INT TERM HUP # exit only after apt, whose own session protects it from Ctrl-C
  if ! quietly setsid --wait "${apt[@]}"; then
    echo "apt failed, so what it added is removed again" >&2
    purge "$META"$'\n'"$added"
    return 1
  fi
}

# Print the packages whose configuration was not there before, except locales, which also owns /etc/default/locale.
unconfigured() { grep -vxF -e locales -f <(sed -n 's/ config-files$//p' "$RECORD") <<<"$1"; }

# purge NAMES: remove packages, and their configuration if it was not there before. Remaining ones stay in the record.
purge() {
  local left
  # shellcheck disable=SC2046,SC2086  # one word per package
  { quietly dpkg --remove $1 && quietly dpkg --purge $(unconfigured "$1"); } || echo "not all of it was removed" >&2
  left=$(join <(sort -u "$RECORD") <(dpkg-query --show --showformat='${Package} ${db:Status-Status}\n' |
    sed -n 's/ installed$//p' | sort))
  if [[ -n $left ]]; then echo "$left" >"$RECORD"; else rm "$RECORD"; fi
}

# in_use NAMES: print "PACKAGE: FILE" for files that are running, start at boot or were changed, and for data.
in_use() {
  local process
  {
    for process in /proc/[0-9]*; do # processes in containers have another root
      [[ ! $process/root -ef / ]] || readlink "$process/exe"
    done
    find "$MACHINE/etc/systemd" -type l -exec readlink {} +
    # shellcheck disable=SC2046
    dpkg --verify $(unconfigured "$1") | sed -n 's/^..5.* c //p'
  } 2>/dev/null | sed "s|^$MACHINE||" | sort -u | xargs --delimiter='\n' dpkg-query --search 2>/dev/null || true
  find "$MACHINE"/etc/postgresql/*/* "$MACHINE"/var/lib/{redis,docker-registry} -type f 2>/dev/null | sed -E '
    s|.*/postgresql/([0-9]+)/.*|postgresql-\1: &|; s|.*/redis/.*|redis-server: &|; s|^/.*|docker-registry: &|'
}

remove() {
  local names used
  [[ -e $RECORD || -e $STATE/unpacked ]] || { echo "chaosblink has added no package to this machine" && return; }
  [[ -n $dry_run ]] || become_root "$@"
  # A running platform uses the unpacked programs.
  [[ -n $dry_run ]] || compgen -G "$STATE/*/platform.json" >/dev/null || rm -rf "$STATE/unpacked"
  [[ -e $RECORD ]] || return 0
  # Also remove packages that are protected from autoremove, and those that others only suggest.
  # shellcheck disable=SC2046  # no argument if it is already removed
  names=$(apt-get --simulate -c <(echo '#clear APT::NeverAutoRemove; APT::AutoRemove::SuggestsImportant "false";') \
    autoremove $(dpkg-query --show --showformat='${Package}' $META 2>/dev/null) |
    sed -n 's/^Remv \([^ ]*\).*/\1/p' | sort | comm -12 - <(cut -d' ' -f1 "$RECORD" | sort -u))
  used=$(join -t: <(echo "$names") <(in_use "$names" | sort -u -t: -k1,1))
  [[ -z $used ]] || refuse "nothing was removed, since these are in use:
$used
End them (a platform: chaosblink down), or keep them for yourself: apt-mark manual PACKAGE"
  echo "to be removed: ${names:-nothing}" | paste -sd' '
  [[ -z $dry_run ]] || return 0
  purge "$META"$'\n'"$names"
  [[ ! -e $RECORD ]] || echo "kept, since you or other packages need them: $(cut -d' ' -f1 "$RECORD" | paste -sd' ')"
}

dry_run='' kind_only='' action=install
for argument in "$@"; do
  case $argument in
  --dry-run) dry_run=yes ;;
  --python=*) ;;
  --remove) action=remove ;;
  --kind) has_stock_image || mapfile -t -O "${#wanted[@]}" wanted <"$here/../platform/kind/packages.txt" ;;
  --kind-only)
    kind_only=yes
    mapfile -t wanted <"$here/../platform/kind/packages.txt"
    wanted+=(util-linux mount procps python3-venv)
    ;;
  -*) refuse "usage: install-packages.sh [--kind | --kind-only] [--dry-run] [PACKAGE...], or --remove [--dry-run]" ;;
  *) wanted+=("$argument") ;;
  esac
done
"$action" "$@"
