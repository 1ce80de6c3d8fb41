#!/bin/sh
# Runs Dovecot, which stores all mailboxes: it receives mail over LMTP and serves it over IMAP and POP3.
# Debian packages, unpacked: dovecot-imapd dovecot-pop3d dovecot-lmtpd dovecot-pgsql
# Debian: 12
#
# Environment: ADDRESS DATA SECRETS FILES (docs/reference/configuration.md), DATABASE_HOST; MAIL_FRONTS: addresses or networks
# that may report a client's address (default: all, because a network policy admits only the fronts).
set -eu
umask 077
mkdir -p "$DATA/etc" "$DATA/state" "$DATA/mail"
sed "s|@DATA@|$DATA|; s|@ADDRESS@|$ADDRESS|; s|@FRONTS@|${MAIL_FRONTS:-0.0.0.0/0}|; s|@USER@|$(id -un)|; s|@GROUP@|$(id -gn)|
  " "$FILES/dovecot.conf" >"$DATA/etc/dovecot.conf"
# Without a database connection, Dovecot cannot quote a name. It sends the query with an empty name once it is connected,
# finds no such user and bounces a mail that was acknowledged. Here, an empty name divides by zero, so Postfix retries.
NAMED="1 / length('%Lu') >= 0"
# One connection: Dovecot retries a query once, and after a failover a second idle connection would be dead too.
cat >"$DATA/etc/sql.conf" <<CONF
driver = pgsql
connect = host=$DATABASE_HOST dbname=mail user=mail password=$(cat "$SECRETS/mail-password") maxconns=1 connect_timeout=2${TRUSTED_CA:+ sslmode=verify-full sslrootcert=$TRUSTED_CA}
default_pass_scheme = BLF-CRYPT
password_query = SELECT address AS user, password, '*:bytes=' || quota AS userdb_quota_rule FROM mailboxes WHERE address = '%Lu' AND enabled AND $NAMED
user_query = SELECT '*:bytes=' || quota AS quota_rule FROM mailboxes WHERE address = '%Lu' AND enabled AND $NAMED
iterate_query = SELECT address AS user FROM mailboxes WHERE enabled
CONF
# Left behind by a killed server; its pid may belong to another process now.
rm -f "$DATA/run/master.pid"
# Postfix delivers a mail again if the acknowledgement was lost, and Dovecot does not notice. Of two mails with the same
# Message-ID, keep the older. This opens every mailbox, so it runs only if one has changed since it last succeeded.
touch -d @0 "$DATA/deduplicated"
while sleep 5; do
  [ -n "$(find "$DATA/mail" -mindepth 3 -maxdepth 3 -type d -newer "$DATA/deduplicated" -print -quit)" ] || continue
  touch "$DATA/deduplicating"
  ! doveadm -c "$DATA/etc/dovecot.conf" deduplicate -A -m mailbox INBOX savedsince 1h ||
    mv "$DATA/deduplicating" "$DATA/deduplicated"
done &
exec dovecot -F -c "$DATA/etc/dovecot.conf"
