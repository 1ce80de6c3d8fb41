#!/usr/bin/env bash
# Limits the size of the audit logs: `rotate.sh PID FILE... &`. A full FILE replaces FILE.1, and SIGHUP makes PID open a new
# one. It ends with the process that started it. Environment: VAULT_AUDIT_MAX_MB (64).
set -euo pipefail
[[ -n ${ROTATES-} ]] || ROTATES=yes exec setpriv --pdeathsig KILL "$0" "$@"

# Nothing is ever written there: this pauses without starting a process.
exec {nothing}<> <(:)
while ! read -rt 10 -u "$nothing"; do
  for file in "${@:2}"; do
    size=$(stat -c %s "$file" 2>/dev/null) || continue
    if ((size > 10#${VAULT_AUDIT_MAX_MB:-64} << 20)) && mv -f "$file" "$file.1"; then
      true >>"$file" || true # a server that does not audit now would not create it
      kill -HUP "$1"
    fi
  done
done
