#!/usr/bin/env bash
# The commands of the nightly's jobs (.github/workflows/nightly.yml).
#
#   nightly.sh install [TARGET...]         install the suite, and make these targets of the Makefile, such as packages
#   nightly.sh shard REPORT NUMBER COUNT   run one shard of a report of shards.py; ROUNDS overrides the files' rounds
#   nightly.sh combine REPORT FOLDER       combine the runs below FOLDER, and compare them with the last signed run
#   nightly.sh hunt STORE                  hunt for ten minutes
#   nightly.sh cluster                     `make test-kind`, or the part of it that this machine's cores can carry
#   nightly.sh charts FOLDER               download the pinned vault-helm chart
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."
PATH=$PWD/.tox/chaos/bin:$PATH

install() {
  make "$@" .venv/bin/tox
  .venv/bin/tox run -q -e chaos --notest
}

shard() {
  local listed words
  listed=$(python .ci/shards.py "$1" shard "$2" "$3")
  [[ -n $listed ]] || return 0
  mapfile -t words <<<"$listed"
  # Interrupt the run before GitHub kills the job, so that it still writes its report.
  timeout --foreground --kill-after 15m 320m chaosblink run "${words[@]}"
}

combine() {
  local report=$1 listed names runs signed=reports/signed-$1 options=(--history reports/trend.jsonl) status=0
  listed=$(python .ci/shards.py "$report" names)
  mapfile -t names <<<"$listed"
  mapfile -t runs < <(find "$2" -name run.json -printf '%h\n' | sort)
  ((${#runs[@]})) || { echo "nightly.sh: no shard of $report left a run in $2; read the shards' logs" >&2 && return 1; }
  [[ $report != openbao ]] || signed=reports/signed
  if [[ -d $signed ]]; then
    options+=(--baseline "$signed")
  else
    echo "::warning::$signed does not exist, so this run is not compared with a signed one"
  fi
  mkdir -p reports
  chaosblink combine "${runs[@]}" "${names[@]/#/--expect=}" "${options[@]}" || status=$?
  [[ -z ${GITHUB_STEP_SUMMARY:-} ]] || cat reports/runs/*-combined/summary.md >>"$GITHUB_STEP_SUMMARY" || true
  python -m defects.false_alarms "$2" || ((status)) || status=1
  return "$status"
}

hunt() { chaosblink hunt "$1" --budget 10m --set vault.product=vault; }

cluster() {
  export KIND_VALUES="--set vault.product=vault"
  if (($(nproc) >= 4)); then
    make test-kind
  else
    echo "::warning::the loss of a node is left out, because it needs four cores"
    make test-kind KIND_ENV=kind KIND_TESTS=postgresql-switchover
  fi
}

charts() {
  pinned() { yq ".releases[] | select(.name == \"vault\") | .$1" platform/upstream/releases.yaml; }
  helm pull vault --untar --untardir "$1" --repo "$(pinned repository)" --version "$(pinned version)"
}

case "${1:-} $#" in
"install "* | "shard 4" | "combine 3" | "hunt 2" | "cluster 1" | "charts 2") "$@" ;;
*) sed -n 's/^#   /usage: /p' .ci/nightly.sh >&2 && exit 2 ;;
esac
