# A server that is a container. Needs $engine and $container; $way and $image say how to get into its network.
# shellcheck shell=sh disable=SC2154,SC2030,SC2031

inspected() { "$engine" container inspect --format "$1" "$container" 2>/dev/null; }

is_up() { case $(inspected '{{.State.Status}}') in running | paused) ;; *) false ;; esac }
is_down() { case $(inspected '{{.State.Status}}') in exited | stopped) ;; *) false ;; esac }
is_removed() { ! inspected '{{.Id}}' >/dev/null && "$engine" ps --quiet >/dev/null 2>&1; }
left_kill() {
  if is_up; then left_dependants; elif ! is_removed; then echo "it is down$(start_output 2>/dev/null | as_cause)"; fi
}
has_died() { is_down; }
aim() { :; }

# Docker and Podman suspend the restart policy of a container that was killed or stopped on request.
hold() { :; }
release() { :; }
kill_all() { "$engine" kill "$container"; }
keep_down() { :; }
stop() { "$engine" stop -t 30 "$container"; }
# Podman refuses while it still cleans up after the container's end.
start() { is_removed || within 20 try_start || { start_output && false; }; }
try_start() {
  refusal=$("$engine" start "$container" 2>&1) && refusal=
  if is_armed; then printf '%s\n' "$refusal" >"$(folder)/refusal"; fi
  [ -z "$refusal" ]
}

has_failed_to_start() { [ -e "$(folder)/refusal" ] && is_down; }
start_output() {
  [ -e "$(folder)/refusal" ] || return 0
  grep . "$(folder)/refusal" || last_output 2>&1
}

# A container that has joined this one's network or processes keeps the dead ones when this one starts again.
dependants() {
  inspected '{{.State.StartedAt}}' >"$(folder)/started"
  # shellcheck disable=SC2046
  "$engine" container inspect --format '{{.Name}} {{.HostConfig.NetworkMode}} {{.HostConfig.PidMode}}' \
    $("$engine" ps --quiet 2>/dev/null) 2>/dev/null |
    awk -v id="container:$(inspected '{{.Id}}')" -v name="container:$container" '
      $2 == id || $2 == name || $3 == id || $3 == name { sub("^/", "", $1); print $1 }'
}

is_revived() {
  [ -e "$(folder)/revived-$1" ] || [ "$(inspected '{{.State.StartedAt}}')" = "$(cat "$(folder)/started")" ]
}

revive() {
  for each in $(noted); do
    is_revived "$each" || { "$engine" restart -t 5 "$each" && : >"$(folder)/revived-$each"; }
  done
}

left_dependants() {
  for each in $(noted); do
    if (container=$each && is_removed); then continue; fi
    { is_revived "$each" && (container=$each && is_up); } || echo "$each, which shares its network, must be restarted"
  done
}

output_since() { "$engine" logs --timestamps --since "$1" "$container"; }
last_output() { "$engine" logs --tail 3 "$container"; }

freeze() { "$engine" pause "$container"; }
is_frozen() { [ "$(inspected '{{.State.Status}}')" = paused ]; }
is_partly_frozen() { is_frozen; }
thaw() { "$engine" unpause "$container" || ! is_frozen; }

inside() { "$engine" exec "$container" "$@"; }

# An engine in a virtual machine tells pids of that machine, which mean other processes here.
pid_here() {
  told=$(inspected '{{.State.Pid}} {{.Id}}') &&
    grep -qs "${told#* }" "/proc/${told% *}/cgroup" "/proc/${told% *}/mountinfo" && echo "${told% *}"
}

all_pids() { with_descendants "$(pid_here)"; }

beside() {
  "$engine" run --rm -i --pull never --no-healthcheck --label chaosblink=partition --network "container:$container" \
    --user 0 --cap-add NET_ADMIN --cap-add NET_RAW "$@"
}

in_network() {
  case $way in
    nsenter) pid=$(pid_here) && nsenter -t "$pid" -n "$@" ;;
    unshare) pid=$(pid_here) && "$engine" unshare nsenter -t "$pid" -n "$@" ;;
    image) beside --entrypoint env "$image" "$@" ;;
    host) beside --cap-add SYS_CHROOT --security-opt label=disable -v /:/host:ro --entrypoint chroot "$image" /host "$@" ;;
  esac
}

# The rules end with the container's network.
has_network() { ! is_down && ! is_removed; }
