#!/bin/sh
# Exit 0 when this Redis server answers and, as a replica, is in sync with its master.
# Environment: ADDRESS SECRETS.
set -eu

# The password goes through stdin: neither the environment of a process nor its arguments hold it.
IFS= read -r password <"$SECRETS/redis-password" || [ -n "$password" ] # the file may lack a final newline
info=$(printf 'AUTH "%s"\nINFO replication\n' "$password" | timeout 2 redis-cli -h "$ADDRESS" -p 6379)
case $info in
*role:master*) exit 0 ;;
*role:slave*master_link_status:up*) exit 0 ;;
esac
exit 1
