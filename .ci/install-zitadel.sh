#!/usr/bin/env bash
# Installs ZITADEL's official release (licence AGPL-3.0) as FOLDER/zitadel, in the version of platform/upstream.
#
#   install-zitadel.sh FOLDER
#
# It is the program for Linux, also on macOS, where `make chaos-container` runs it.
# Environment: RELEASES, the address of a mirror of its releases.
set -euo pipefail
refuse() { echo "install-zitadel.sh: $*" >&2 && exit 2; }

(($# == 1)) || refuse "name one folder, as in: install-zitadel.sh /opt/zitadel"
version=$(sed -n 's/^image: {tag: &version \(.*\)}$/\1/p' "$(dirname "$0")/../platform/upstream/zitadel.yaml")
case $(uname -m) in
x86_64) name=zitadel-linux-amd64 ;;
aarch64 | arm64) name=zitadel-linux-arm64 ;;
*) refuse "ZITADEL has no release for $(uname -m): build it from its source" ;;
esac
from=${RELEASES:-https://github.com/zitadel/zitadel/releases/download}/$version
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

for file in "$name.tar.gz" checksums.txt; do
  curl --fail --silent --location --retry 3 --output "$work/$file" "$from/$file" ||
    refuse "$from/$file cannot be downloaded: check the network, or set RELEASES to a mirror"
done
sum=$(if command -v sha256sum >/dev/null; then sha256sum; else shasum -a 256; fi <"$work/$name.tar.gz")
grep --quiet "^${sum%% *} .*$name\.tar\.gz$" "$work/checksums.txt" ||
  refuse "$name.tar.gz does not have the checksum of its release: download it again"
tar --extract --file "$work/$name.tar.gz" --directory "$work" "$name/zitadel"
mkdir -p "$1"
install -m 755 "$work/$name/zitadel" "$1/zitadel"
