# Redis's part of platforms/hosts/scripts/storage.sh.
# shellcheck shell=sh disable=SC2154

# A child that saves has the same program, and so may a Sentinel.
redis_pid() {
  for pid in $(all_pids); do
    grep -qsE '^(redis|valkey|keydb)-server' "/proc/$pid/comm" &&
      ! grep -qsaE -e '\[sentinel\]|--sentinel|-rdb-|-aof-rewrite' "/proc/$pid/cmdline" && echo "$pid" && return
  done
  false
}

append_only_files() { open_files 200 | cut -d ' ' -f 3- | grep '\.aof$' | sort -u; }

# The name of a snapshot's draft cannot be foreseen. Since version 7, its last step is to flush the folder.
plan_full_disk() (
  if files=$(append_only_files) && [ -n "$files" ]; then
    printf '%s\n' "$writes" "On a real full disk, snapshots and rewrites of the append-only file fail too." "$files"
  elif pid=$(redis_pid); then
    echo fsync,fdatasync
    echo "Redis notices a real full disk only when its next snapshot is due, and that snapshot never reaches the disk." \
      "Ours fails at its last step, and we ask for it at once."
    readlink "/proc/$pid/cwd"
  fi
)

may_have_failed_to_save() { saver=$(redis_pid) && echo "$hit_pids" | grep -qw "$saver" && [ -z "$(append_only_files)" ]; }

# Succeed while a snapshot is written, sent, received or loaded, or an append-only file is loaded.
is_moving_data() {
  open_files 000 | grep -qE '\.(rdb|aof)$' || [ -n "$(titled '-rdb-|-aof-rewrite')" ] || reads_a_copy
}

# A snapshot may have any name, but it is in the server's folder. Without a disk, a replica loads it from its master's
# connection, which is then the only one that lacks O_NONBLOCK (04000).
reads_a_copy() (
  pid=$(redis_pid) || exit
  open_files 400 | cut -d ' ' -f 3- | sed 's|/[^/]*$||' | grep -qxF "$(readlink "/proc/$pid/cwd")" && exit
  for fd in $(grep -rlsE '^flags:.*[0-3][0-7]{2}2$|^flags:.02$' "/proc/$pid/fdinfo" | sed 's|.*/||'); do
    inode=$(readlink "/proc/$pid/fd/$fd" | sed -n 's/^socket:.\([0-9]*\).$/\1/p')
    cat "/proc/$pid/net/tcp"* | awk -v inode="$inode" '$10 == inode { found = 1 } END { exit !found }' && exit
  done
  false
)

# A replica crashes if it catches up before its next snapshot succeeds, and it retries both within 6 s.
works() {
  ! may_have_failed_to_save || { [ "$(date +%s)" -gt $((ended + 6)) ] && ! is_moving_data; }
}

# After a failed snapshot, Redis refuses writes until one succeeds. It retries one that was due, but not one that we
# asked for, and a timer has no account to ask again. Each attempt changes the folder.
# A replica that discards its old data before it loads shows progress only in its memory, which counts in steps of 16 MB.
signs_of_being_stuck() {
  may_have_failed_to_save && [ "$(stat -Lc %Y "/proc/$saver/cwd")" -lt "$ended" ] && ! is_moving_data &&
    awk -v pid="$saver" '$1 == "VmRSS:" { print pid, int($2 / 16384) }' "/proc/$saver/status"
}

# It saves its data before it ends, and waits up to 10 s for its replicas.
end_stuck_server() { stuck=$(redis_pid) && kill -TERM "$stuck" && within 30 has_ended "$stuck"; }
