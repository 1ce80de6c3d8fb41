# A server that files of pids name. Needs $pid_files (one a line), $directory, and the quoted $start_words and $stop_words.
# shellcheck shell=sh disable=SC2154,SC2016,SC2034

# A process that is younger than the file has only inherited the number of a dead server.
pid_in() {
  { read -r pid _ <"$1" || [ -n "$pid" ]; } 2>/dev/null || return
  case $pid in '' | 0* | 1 | *[!0-9]*) return 1 ;; esac
  written=$(date -r "$1" +%s 2>/dev/null) || return # a server that ends removes its file at any moment
  look_at "$pid" && [ "$(started_at)" -le $((written + 2)) ] && echo "$pid"
}

main_pid() { (pid= && pid_in "$(echo "$pid_files" | head -n 1)"); }
roots() { echo "$pid_files" | while read -r file; do (pid= && pid_in "$file"); done; }

hold() { :; }
release() { :; }
is_held() { false; }

# A supervisor would start the server again. Its command may well fail for a server that is dead already.
keep_down() { [ -z "$stop_words" ] || eval "inside $stop_words" || :; }

stop() {
  if [ -n "$stop_words" ]; then eval "inside $stop_words"; else kill -TERM "$(main_pid)"; fi
}

# The command may stay in the foreground and write for years, so only the beginning of its output is kept.
# Its words reach the keeper through the environment, because a process list would show a secret among them.
start() {
  rm -f "$(folder)/status"
  keeper='f=$1; eval "set -- $chaosblink_words"; unset chaosblink_words
    { "$@" 2>&1; echo $? >"$f/status"; } | { dd bs=1 count=65536 of="$f/output"; exec cat; }'
  (export chaosblink_words="$start_words" && inside outlive sh -c "$keeper" chaosblink-start "$(folder)")
}

has_failed_to_start() { grep -qsvx 0 "$(folder)/status" && ! is_up; }
start_output() {
  cat "$(folder)/output"
  if has_failed_to_start; then echo "(the start command ended with exit code $(cat "$(folder)/status"))"; fi
}

dependants() { :; }
revive() { :; }
left_dependants() { :; }

# Print the log that is named after the first pid file: beside it, or below /var/log if that is below /run.
usual_log() {
  stem=$(echo "$pid_files" | head -n 1)
  stem=${stem%.pid}
  for file in "$stem.log" "$(echo "$stem.log" | sed -E 's,^(/var)?/run/,/var/log/,')"; do
    if [ -f "$file" ] && [ -r "$file" ] && [ ! -L "$file" ]; then echo "$file" && return; fi
  done
}

# Any other log must be named in the entry's `log`.
output_since() { :; }
