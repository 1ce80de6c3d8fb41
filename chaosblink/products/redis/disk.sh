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

# A replica crashes if it catches up before its next snapshot succeeds, and it retries both within 6 s.
works() {
  ! may_have_failed_to_save || { [ "$(date +%s)" -gt $((ended + 6)) ] && ! open_files 200 | grep -q '/temp-.*\.rdb$'; }
}

# After a failed snapshot, Redis refuses writes until one succeeds. It retries one that was due, but not one that we
# asked for, and a timer has no account to ask again. Each attempt changes the folder.
signs_of_being_stuck() {
  may_have_failed_to_save && [ -z "$(titled -rdb-)" ] && [ "$(stat -Lc %Y "/proc/$saver/cwd")" -lt "$ended" ] &&
    echo "$saver"
}

# It saves its data before it ends, and waits up to 10 s for its replicas.
end_stuck_server() { stuck=$(redis_pid) && kill -TERM "$stuck" && within 30 has_ended "$stuck"; }
