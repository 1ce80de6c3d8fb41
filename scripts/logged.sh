#!/bin/sh
# logged.sh TITLE COMMAND...: print the title, and append the command's progress to reports/kind.log. Errors stay visible.
set -eu
echo "$(date +%T) $1; see reports/kind.log"
exec >>"$(dirname "$0")/../reports/kind.log"
echo "== $(date '+%F %T') $1"
shift
unset CHAOSBLINK_VERDICT_FILE # the verdict of one step must not pass for that of the whole run
exec "$@"
