#!/usr/bin/env bash
# Creates a new cluster: superuser, repmgr's role and database, and the platform's roles and databases; sourced.

create_cluster() {
  local new=$DATA/pgdata.new
  log "no data and no primary: making a new cluster"
  rm -rf "$new"
  # Small WAL segments: a promotion copies the last one, and a standby that follows a new primary streams it again.
  initdb --wal-segsize=4 -D "$new" -U postgres --pwfile="$SECRETS/postgres-password" --auth=scram-sha-256 \
    --encoding=UTF8 --locale=C.UTF-8 --no-instructions --no-sync >/dev/null
  # Until a standby has streamed, this instance may restart as primary without asking a peer.
  touch "$DATA/alone"
  mv "$new" "$PGDATA_DIR"
  start_postgres
  wait_until 30 answers
  create_roles
  "$PG_BIN/repmgr" -f "$REPMGR_CONF" primary register --force
}

# A role for each password in $SECRETS. psql reads them from stdin. No statement waits for a standby, because there is none yet.
create_roles() {
  local file name
  {
    echo "SET synchronous_commit = local;"
    # A failed statement would be logged with its password.
    echo "SET log_statement = none; SET log_min_error_statement = panic;"
    for file in "$SECRETS"/*-password; do
      name=$(basename "$file" -password)
      case $name in
        postgres) ;; # initdb has created it
        pgpool) echo "CREATE ROLE pgpool LOGIN PASSWORD $(quoted pgpool-password) IN ROLE pg_monitor;" ;;
        repmgr) role_statements repmgr SUPERUSER ;;
        zitadel) role_statements zitadel CREATEROLE ;;
        *) role_statements "$name" NOSUPERUSER ;;
      esac
    done
    echo "ALTER ROLE repmgr SET synchronous_commit = local;"
  } | psql -XqAt -v ON_ERROR_STOP=1 -d "host=$(host_of "$INSTANCE") port=$PG_PORT user=postgres dbname=postgres" >/dev/null
}

# role_statements NAME ATTRIBUTE: a role and its database.
role_statements() {
  echo "CREATE ROLE $1 LOGIN $2 PASSWORD $(quoted "$1-password");"
  echo "CREATE DATABASE $1 OWNER $1;"
}

# A secret as an SQL literal.
quoted() {
  local value
  value=$(<"$SECRETS/$1")
  value=${value//\\/\\\\}
  echo "E'${value//\'/\'\'}'"
}
