#!/usr/bin/env bash
# Installs ZITADEL's official release (licence AGPL-3.0) as FOLDER/zitadel, as for a machine without a network.
#
#   install-zitadel.sh FOLDER
#
# Environment: RELEASES, another name for CHAOSBLINK_ZITADEL_RELEASES. A mirror needs CHAOSBLINK_ZITADEL_CHECKSUM.
set -euo pipefail
export CHAOSBLINK_ZITADEL_RELEASES=${RELEASES:-${CHAOSBLINK_ZITADEL_RELEASES:-}}
exec "$(dirname "$0")/../scripts/fetch-zitadel.sh" "$@"
