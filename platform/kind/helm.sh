#!/usr/bin/env bash
# Puts Helm into the cache, unless Helm 4 is on the PATH; with --linux, the one for the suite's image. See tools.sh.
exec "$(dirname "${BASH_SOURCE[0]}")/tools.sh" "$@" helm
