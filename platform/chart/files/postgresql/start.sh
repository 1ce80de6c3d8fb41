#!/usr/bin/env bash
# One PostgreSQL instance: postgres, repmgrd and the guard under one main process, which ends with postgres or the guard.
#
# Environment: INSTANCE ADDRESS PEERS DATA SECRETS FILES (docs/reference/configuration.md); settings with defaults: settings.sh.
set -euo pipefail

RUN_AS=${RUN_AS:-postgres}

# As root: put files and secrets where the server's user can read them, then become that user (no fork).
drop_privileges() {
  install -d -o "$RUN_AS" -m 0700 "$DATA" "$DATA/files" "$DATA/secrets"
  install -o "$RUN_AS" -m 0700 "$FILES"/*.sh "$DATA/files"
  install -o "$RUN_AS" -m 0600 "$SECRETS"/*-password "$DATA/secrets"
  cd "$DATA"
  exec setpriv --reuid="$RUN_AS" --regid="$(id -g "$RUN_AS")" --init-groups \
    env HOME="$DATA" FILES="$DATA/files" SECRETS="$DATA/secrets" "$BASH" "$DATA/files/start.sh"
}

if [[ $EUID == 0 ]]; then
  drop_privileges
fi
umask 0077
mkdir -p "$DATA"
cd "$DATA"
for part in settings peers session vote configure md5 bootstrap rejoin guard hand-over serve role; do
  # shellcheck source=/dev/null
  source "$FILES/$part.sh"
done

trap stop_all TERM INT
trap 'hand_over || log "no standby streams from here: nothing to hand over"' USR1
trap 'kill -HUP "$POSTGRES" 2>/dev/null || true' HUP
[[ -z ${TRUSTED_CA-} ]] || "$FILES/on-renewal.sh" kill -HUP $$ &
rm -f "$DATA"/vote-*
write_client_files
while decide_and_start; do
  serve
  let_clients_return
done
