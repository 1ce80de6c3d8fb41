#!/usr/bin/env bash
# Publishes the suite's image with Docker, which must be logged in. Tags are the commit, and a git tag or `latest`.
#
#   publish-image.sh build REPOSITORY           build and push the image for this machine's architecture
#   publish-image.sh join REPOSITORY NAME       push one image for amd64 and arm64 as the commit and as NAME
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."
# shellcheck source=platform/kind/step.sh
source platform/kind/step.sh

case "${1:-} $#" in
"build 2" | "join 3") ;;
*) refuse "usage: publish-image.sh build REPOSITORY, or join REPOSITORY NAME" ;;
esac
repository=${2,,} # registries refuse capitals, which an account's name may have
image=$repository:$(git rev-parse --short=7 HEAD)

if [[ $1 == build ]]; then
  platform/images/build.sh --build-only suite
  built=$(sed -n 's/^suite=//p' "$CACHE/images.env")
  docker run --rm --network none "$built" chaosblink --version
  own=$image-$(docker image inspect --format '{{.Architecture}}' "$built")
  docker tag "$built" "$own"
  docker push "$own"
else
  docker buildx imagetools create --tag "$image" --tag "$repository:$3" "$image"-{amd64,arm64}
fi
