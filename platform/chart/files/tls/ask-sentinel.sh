#!/bin/sh
# Prints a Sentinel's answers: `ask-sentinel.sh SECONDS HOST COMMANDS [OPTION...]`, with one command a line and options of
# redis-cli. Environment: SECRETS, and SENTINEL_AUTH if the Sentinels require the password, which goes through stdin.
set -eu
seconds=$1 host=$2 commands=$3
shift 3
set -- timeout "$seconds" redis-cli "$@" -h "$host" -p 26379
if [ -z "${SENTINEL_AUTH-}" ]; then
  printf '%s\n' "$commands" | "$@"
else
  printf 'AUTH "%s"\n%s\n' "$(cat "$SECRETS/redis-password")" "$commands" | "$@" | sed 1d
fi
