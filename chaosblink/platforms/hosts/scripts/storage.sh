# Says which calls of a server a full disk fails, and sees to it that the server works afterwards.
# Needs all_pids and the functions of timer.sh. A product's disk.sh may replace each function above `recover`.
# shellcheck shell=sh disable=SC2154

writes=write,writev,pwrite64,pwritev,pwritev2,fallocate

# open_files MODE: print the size, device and path of each open file, except standard streams and shared memory.
# The mode is 200 for files that are written, and 600 for those that are also read.
open_files() {
  for pid in $(all_pids); do find "/proc/$pid/fd" -type l -perm "-$1" ! -name '[012]' 2>/dev/null; done |
    while read -r link; do
      if [ -f "$link" ]; then printf '%s %s\n' "$(stat -Lc '%s %d' "$link")" "$(readlink "$link")"; fi
    done 2>/dev/null | grep -E '^[0-9]+ [0-9]+ /' | grep -vE '^[0-9 ]+/(dev|proc|sys)/| \(deleted\)$' | sort -rn
}

# Print the calls that fail, then how a real full disk differs, then each file. Print nothing without a data file.
# Logs are only written, so the largest file that is also read shows the data's file system.
plan_full_disk() (
  device=$({ open_files 600; open_files 200; } | awk 'NR == 1 { print $2 }')
  [ -n "$device" ] || exit 0
  echo "$writes"
  echo "On a real full disk, the server goes on until the free space inside its files is used up, and new files fail too."
  open_files 200 | sed -n "s/^[0-9]* $device //p" | sort -u
)

works() { [ -n "$(all_pids)" ]; }

# Print something if the server neither works nor recovers. The text must change whenever the server makes progress.
# May use $ended, the fault's end in seconds since 1970, and $hit_pids, the server's processes when it began.
signs_of_being_stuck() { :; }
end_stuck_server() { :; }

# recover SECONDS: watch the server, and print `works`, `down`, `recovering`, or `stuck` after ending it.
recover() (
  since=$(seconds_since_boot) seen=
  deadline=$((since + $1))
  while sleep 0.5 2>/dev/null || sleep 1; do # the last failed write may only now be ending it
    signs=$(signs_of_being_stuck) now=$(seconds_since_boot)
    if [ -z "$(all_pids)" ]; then
      echo down && break
    elif [ -z "$signs" ] && works; then
      echo works && break
    elif [ -z "$signs" ] || [ "$signs" != "$seen" ]; then
      if [ "$now" -gt "$deadline" ]; then echo recovering && break; fi
      seen=$signs since=$now
    elif [ "$now" -gt $((since + 10)) ]; then
      end_stuck_server >/dev/null
      echo stuck && break
    fi
  done 2>/dev/null
)

has_ended() { ! grep -qs '^State:.[^ZX]' "/proc/$1/status"; }

# titled PATTERN: print the server's processes whose command line matches.
titled() { all_pids | sed 's|.*|/proc/&/cmdline|' | xargs grep -lsaE -e "$1" /dev/null | cut -d / -f 3; }
