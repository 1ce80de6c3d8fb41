#!/usr/bin/env bash
# Puts the pinned Helm into the cache, and changes nothing else on the machine. It comes ready-made from conda-forge
# where micromamba is there, and is built from Go's modules otherwise.
#
#   helm.sh            for this machine, as bin/helm
#   helm.sh --linux    for the suite's image, as helm/linux/helm
# shellcheck source=platform/kind/step.sh
source "$(dirname "${BASH_SOURCE[0]}")/step.sh"

system=${OSTYPE%%[-0-9]*}
case $* in
'') ;;
--linux) system=linux ;;
*) refuse "usage: helm.sh [--linux]" ;;
esac
folder=$CACHE/helm/$system

ready_made() {
  [[ $OSTYPE == "$system"* ]] && command -v micromamba >/dev/null || return 1
  micromamba create --yes --quiet --prefix "$folder/conda" --override-channels --channel conda-forge --no-deps \
    "kubernetes-helm=$HELM" || return 1
  cp -f "$folder/conda/bin/helm" "$folder" || return 1
  micromamba env remove --yes --quiet --prefix "$folder/conda"
}

# In a module of its own, because `go install` cannot put another system's program into a chosen folder.
built() (
  cd "$folder"
  echo "module chaosblink.invalid/helm" >go.mod
  go get "helm.sh/helm/v4/cmd/helm@v$HELM"
  GOOS=$system CGO_ENABLED=0 go build -buildvcs=false -trimpath -o helm \
    -ldflags "-s -w -X helm.sh/helm/v4/internal/version.version=v$HELM" helm.sh/helm/v4/cmd/helm
)

fetch() {
  command -v micromamba >/dev/null || command -v go >/dev/null ||
    refuse "Helm $HELM comes from micromamba or from Go (go.dev/doc/install): install one of them"
  mkdir -p "$folder"
  if ! ready_made; then built; fi
}

[[ -e $folder/helm ]] || forget "helm for $system"
once "helm for $system" "$HELM" fetch
(($#)) || ln -sf "../helm/$system/helm" "$CACHE/bin/helm"
