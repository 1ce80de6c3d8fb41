#!/usr/bin/env bash
# Writes the configuration of PostgreSQL, repmgr and their clients at every start; sourced.

# A line of pgpass (libpq, "The Password File"), with colon and backslash escaped.
pgpass_line() {
  local password
  password=$(<"$SECRETS/$2")
  password=${password//\\/\\\\}
  echo "*:*:*:$1:${password//:/\\:}"
}

write_client_files() {
  mkdir -p "$DATA/archive"
  { pgpass_line repmgr repmgr-password; pgpass_line postgres postgres-password; } >"$PGPASSFILE.new"
  mv "$PGPASSFILE.new" "$PGPASSFILE"
  write_repmgr_conf
}

write_repmgr_conf() {
  cat >"$REPMGR_CONF" <<CONF
node_id=$NODE_ID
node_name='$INSTANCE'
# repmgrd does not ping while a query hangs, so a dead connection delays the failover. Dropping a live one only costs a
# login. The timeout leaves room to resend a SYN, which takes a second.
conninfo='$(conninfo_of "$INSTANCE") tcp_user_timeout=1500'
data_directory='$PGDATA_DIR'
pg_bindir='$PG_BIN'
passfile='$PGPASSFILE'
config_directory='$PGDATA_DIR'
use_replication_slots=yes
failover=automatic
promote_command='$BASH $FILES/promote.sh'
follow_command='$BASH $FILES/follow.sh %n'
monitor_interval_secs=$REPMGR_MONITOR_INTERVAL
reconnect_attempts=$REPMGR_RECONNECT_ATTEMPTS
reconnect_interval=$REPMGR_RECONNECT_INTERVAL
# query would hang on a frozen primary and never fail over
connection_check_type=ping
primary_visibility_consensus=true
promote_check_timeout=10
promote_check_interval=1
primary_notification_timeout=10
node_rejoin_timeout=30
standby_reconnect_timeout=30
repmgrd_standby_startup_timeout=30
log_level=INFO
CONF
}

# The standbys by name: "*" would also count an archiver or a backup as a standby.
synchronous_standby_names() {
  local peer names="" needed
  needed=$(standbys_per_commit)
  for peer in $PEERS; do
    names+="${names:+, }\"${peer%%=*}\""
  done
  echo "ANY $((needed > 0 ? needed : 1)) ($names)"
}

secured() {
  [[ -z ${TRUSTED_CA-} ]] || cat <<CONF
ssl = on
ssl_cert_file = '$TLS/tls.crt'
ssl_key_file = '$TLS/tls.key'
CONF
}

write_server_conf() {
  cat >"$PGDATA_DIR/postgresql.conf" <<CONF
listen_addresses = '$PG_LISTEN'
port = $PG_PORT
unix_socket_directories = ''
max_connections = $PG_MAX_CONNECTIONS
shared_buffers = '$PG_SHARED_BUFFERS'
# In the data directory, because a killed server's files in /dev/shm would keep using the machine's memory.
dynamic_shared_memory_type = mmap
# No query here is long enough to gain from it, and loading LLVM stalls a session.
jit = off
shared_preload_libraries = 'repmgr'
password_encryption = '$PG_AUTHENTICATION'
authentication_timeout = 5s
# A crash ends the server, so a standby takes over at once. On a full disk, a recovery in place would only fail again.
restart_after_crash = off
# After a crash or a copy, one call instead of an fsync for each of thousands of files.
recovery_init_sync_method = syncfs
wal_level = replica
wal_log_hints = on
hot_standby = on
max_wal_senders = 10
max_replication_slots = 10
min_wal_size = 32MB
max_wal_size = '$PG_MAX_WAL_SIZE'
wal_keep_size = '$PG_WAL_KEEP_SIZE'
max_slot_wal_keep_size = '$PG_MAX_SLOT_WAL_KEEP_SIZE'
wal_sender_timeout = '$PG_WAL_SENDER_TIMEOUT'
wal_receiver_timeout = '$PG_WAL_RECEIVER_TIMEOUT'
wal_receiver_status_interval = 1s
wal_retrieve_retry_interval = 500ms
synchronous_commit = $PG_SYNCHRONOUS_COMMIT
synchronous_standby_names = '$(synchronous_standby_names)'
tcp_keepalives_idle = 2
tcp_keepalives_interval = 1
tcp_keepalives_count = 3
tcp_user_timeout = 5000
log_destination = 'stderr'
logging_collector = off
log_line_prefix = '%m [%p] %q%u@%d '
log_checkpoints = off
lc_messages = 'C'
timezone = 'UTC'
log_timezone = 'UTC'
$(secured)
CONF
  if leaves_md5; then write_hba md5; else write_hba "$PG_AUTHENTICATION"; fi
}

# write_hba METHOD
write_hba() {
  cat >"$PGDATA_DIR/pg_hba.conf" <<CONF
host all         all    127.0.0.1/32     $1
host all         all    samehost         $1
host all         all    $ALLOWED_NETWORK $1
host replication repmgr samehost         $1
host replication repmgr $ALLOWED_NETWORK $1
CONF
}

stands_by_for() { grep -q "^primary_conninfo = 'host=$(host_of "$1") " "$PGDATA_DIR/postgresql.auto.conf"; }

# write_upstream NAME: make this server a standby of NAME. Earlier values (after a copy, the source's own) are dropped.
# The file is replaced in one step, because the new primary's ALTER SYSTEM may read and rewrite it at the same moment.
write_upstream() {
  local conf=$PGDATA_DIR/postgresql.auto.conf draft=$PGDATA_DIR/upstream-$BASHPID.tmp
  touch "$conf"
  {
    sed '/^primary_conninfo\|^primary_slot_name/d' "$conf"
    echo "primary_conninfo = '$(conninfo_of "$1") application_name=$INSTANCE passfile=$PGPASSFILE'"
    echo "primary_slot_name = '$SLOT'"
  } >"$draft" && mv "$draft" "$conf"
  touch "$PGDATA_DIR/standby.signal"
}
