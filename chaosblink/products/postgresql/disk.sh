# PostgreSQL's part of platforms/hosts/scripts/storage.sh.
# shellcheck shell=sh disable=SC2154,SC2010,SC2012

postmaster() {
  for pid in $(titled '^postgres: (.*: )?(checkpointer|background writer|startup)'); do
    awk '$1 == "PPid:" { print $2 }' "/proc/$pid/status" 2>/dev/null && return
  done
  false
}

has_process() { [ -n "$(titled "^postgres: (.*: )?($1)")" ]; }

# segments FOLDER: print the segment that is being written, and the next ones. Each slows strace.
segments() (
  exec 8<"$1" && place=$(readlink /proc/self/fd/8) || exit
  current=$(ls -t "$1" | grep -E '^[0-9A-F]+$' | head -n 3 | sort | head -n 1)
  ls "$1" | grep -E '^[0-9A-F]+$' | sed -n "/^$current\$/,\$p" | head -n 32 | while read -r name; do
    printf '%s/%s\n' "$place" "$name"
  done
)

# On a real full disk, the server panics because its WAL cannot grow, and then shuts down because its recovery cannot
# finish. The logs of transactions, which grow too, cause the latter. pg_control is overwritten in place, and never fails.
# A promotion needs a new segment, whose draft has a name that cannot be foreseen. Its next step fails instead, which is
# to remove standby.signal. `rm -r` uses that relative path too, but with unlinkat, which is spared if unlink exists.
plan_full_disk() (
  pid=$(postmaster) || exit 0
  wal=$(readlink "/proc/$pid/cwd/pg_wal")
  case $wal in /*) wal=/proc/$pid/root$wal ;; *) wal=/proc/$pid/cwd/pg_wal ;; esac
  if [ "$(uname -m)" = x86_64 ]; then echo "$writes,unlink"; else echo "$writes,?unlink,unlinkat"; fi
  echo "On a real full disk, PostgreSQL crashes only when its allocated WAL is used up, and may fail statements before." \
    "Its recovery also fails sooner there, which can decide whether Patroni fails over."
  for place in "$wal" "/proc/$pid/cwd/pg_xact" "/proc/$pid/cwd/pg_subtrans"; do segments "$place/"; done
  echo standby.signal
)

works() (
  has_process 'walwriter|walreceiver' && exit
  data=/proc/$(postmaster)/cwd
  [ -e "$data/standby.signal" ] && has_process 'startup +(recovering|waiting)' &&
    grep -qE '^(ready|standby)' "$data/postmaster.pid"
)

# Version 18 waits for ever if its recovery from a crash crashes too. It then has no process that recovers or serves.
# A server that shuts down looks the same, but its checkpointer writes, or waits for the disk.
signs_of_being_stuck() {
  has_process 'startup|walwriter|walreceiver|walsender|archiver' && return
  for pid in $(titled '^postgres: (.*: )?checkpointer'); do
    grep -q '^State:.S' "/proc/$pid/status" && echo "$pid $(grep '^wchar' "/proc/$pid/io")"
  done
}

# This is an immediate shutdown. It spares a supervisor such as Patroni, whose death may trip a watchdog.
end_stuck_server() { stuck=$(postmaster) && kill -QUIT "$stuck" && within 15 has_ended "$stuck"; }
