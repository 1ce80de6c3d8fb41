#!/usr/bin/env bash
# Moves data that was created with md5 to SCRAM; sourced. SCRAM cannot use the stored hashes, but the method md5 accepts
# both kinds. So that method stays until the primary has replaced the hashes, and this server has none left.

leaves_md5() { [[ $PG_AUTHENTICATION != md5 ]] && grep -qs ' md5$' "$PGDATA_DIR/pg_hba.conf"; }

# leave_md5 STATE: one attempt in the guard's session; true once this server requires SCRAM.
leave_md5() {
  local statements=""
  [[ $1 != primary* ]] || statements=$(new_hashes)
  ask "$statements
    SELECT coalesce(string_agg(quote_ident(rolname), ', '), '') FROM pg_authid WHERE rolpassword LIKE 'md5%'" || return 1
  if [[ -n $ANSWER ]]; then
    [[ $ANSWER == "${WITH_MD5-}" ]] || log "md5 is accepted until these roles have new passwords: $ANSWER"
    WITH_MD5=$ANSWER
    return 1
  fi
  write_hba "$PG_AUTHENTICATION"
  ask "SELECT pg_reload_conf()" && log "no md5 hash is left: every login now needs SCRAM"
}

# Statements that store each password in $SECRETS again, if its role has an md5 hash of it.
new_hashes() {
  local file password
  # A failed statement would be logged with its password.
  echo "SET log_statement = none; SET log_min_error_statement = panic;"
  for file in "$SECRETS"/*-password; do
    password=$(quoted "${file##*/}")
    echo "SELECT format('ALTER ROLE %I PASSWORD %L', rolname, $password) FROM pg_authid
      WHERE rolpassword = 'md5' || md5($password || rolname) \\gexec"
  done
}
