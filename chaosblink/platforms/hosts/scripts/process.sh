# A server that is a tree of processes. pid_file.sh or unit.sh says where the tree begins.
# shellcheck shell=sh disable=SC2154,SC2086

# Set $state and $tick, the time of its start; fail if the process is gone or a zombie.
look_at() {
  { read -r line <"/proc/$1/stat"; } 2>/dev/null || return
  set -- ${line##*) }
  state=$1 tick=${20}
  [ "$state" != Z ] && [ "$state" != X ]
}

# Print the time at which the process of the last look_at started, in seconds since 1970.
started_at() { echo $(($(awk '$1 == "btime" { print $2 }' /proc/stat) + tick / 100)); }

all_pids() { with_descendants "$(roots | tr '\n' ' ')"; }
life() { main=$(main_pid) && look_at "$main" && echo "$main $(started_at)"; }
is_up() { life >/dev/null; }

# Find the processes ahead of the fault, so that its moment is known more exactly.
aim() {
  pids=$(all_pids)
  case " $(echo "$pids" | tr '\n' ' ')" in
    *" $$ "*) echo "its processes include this very connection: name the server's own process" && return 1 ;;
  esac
  for pid in $pids; do
    if ! kill -0 "$pid" 2>/dev/null && look_at "$pid"; then
      echo "process $pid belongs to another user: add sudo: true" && return 1
    fi
  done
}

has_died() { for pid in $pids; do if look_at "$pid"; then return 1; fi; done; }
is_down() { has_died && ! is_up; }

freeze() { kill -STOP $pids 2>/dev/null || :; }

# A frozen process starts no child that the kill would miss.
kill_all() {
  freeze
  pids=$(all_pids)
  kill -KILL $pids 2>/dev/null || :
}

is_frozen() {
  pids=$(all_pids)
  freeze
  for pid in $pids; do if look_at "$pid" && [ "$state" != T ]; then return 1; fi; done
  is_up
}

is_partly_frozen() {
  for pid in $(all_pids); do if look_at "$pid" && [ "$state" = T ]; then return; fi; done
  false
}

thaw() { for pid in $(all_pids); do kill -CONT "$pid" 2>/dev/null || :; done; }

# The run may have ended between the two signals of a kill.
undo_kill() { thaw && release && { is_up || start; } && revive; }

inside() { (cd "$directory" && "$@"); }

# Print why a program could not be run, if there is a reason.
why_not_run() {
  case $1 in */*) file=$1 ;; *) file=$(command -v -- "$1") || { echo "is not found in $PATH" && return; } ;; esac
  case $file in */*) ;; *) return ;; esac
  [ -f "$file" ] || { echo "is not found" && return; }
  [ -x "$file" ] || { echo "may not be executed" && return; }
  [ "$(head -c 2 "$file" 2>/dev/null | tr -d '\0')" = '#!' ] || return 0
  read -r first second _ <<END
$(head -n 1 "$file" | cut -c 3-)
END
  [ -x "$first" ] || { echo "needs $first, which is not found" && return; }
  case $first:$second in */env:[!-]*) has "$second" || echo "needs $second, which is not found in $PATH" ;; esac
}

in_network() { "$@"; }
has_network() { :; }

# The processes of a Docker container descend from the daemon, not from the command that started them.
is_engines_client() { grep -qsx -e docker -e docker-compose "/proc/$(main_pid)/comm"; }

has_other_network() {
  is_engines_client && return
  for pid in $(all_pids); do
    if network=$(readlink "/proc/$pid/ns/net") && [ "$network" != "$(readlink /proc/self/ns/net)" ]; then return; fi
  done
  false
}

cgroups() { awk '$3 == "cgroup2" { print $2; exit }' /proc/mounts; }

# gather NAME PID...: move the processes into a new control group below the first one's, and print its path.
# Firewall rules can then tell their new connections from those of other programs.
gather() {
  group=$(sed -n 's/^0:://p' "/proc/$2/cgroup")
  group=${group%/}/chaosblink-$token-$1
  shift
  echo "$(cgroups)$group" >>"$(folder)/groups" && mkdir "$(cgroups)$group" || return
  for _ in first newborn; do
    for pid in $(with_descendants "$@"); do { echo "$pid" >"$(cgroups)$group/cgroup.procs"; } 2>/dev/null || :; done
  done
  echo "${group#/}"
}

members() { cat "$(cgroups)/$1/cgroup.procs"; }

is_scattered() {
  while read -r pid; do { echo "$pid" >"$1/../cgroup.procs"; } 2>/dev/null || :; done <"$1/cgroup.procs"
  rmdir "$1" 2>/dev/null
}

scatter() {
  [ ! -e "$(folder)/groups" ] || sort -r "$(folder)/groups" | while read -r group; do
    [ ! -d "$group" ] || within 10 is_scattered "$group"
  done
}

# Print what tells this network from all others, then the machine's names and addresses.
identity() {
  echo "$(cat /proc/sys/kernel/random/boot_id)/$(readlink /proc/self/ns/net)"
  uname -n
  { ip -o address show scope global | awk '{ sub("/.*", "", $4); print $4 }' || hostname -I; } 2>/dev/null || :
}
