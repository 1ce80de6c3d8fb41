#!/usr/bin/env bash
# BlinkChaos as people install it: a wheel, by Debian's own Python, outside the checkout and where the path has a space.
# Called in an empty folder, it must keep every promise about one killed leader and write its report there.
# That run has no network, so it asks for OpenBao; `make test` kills HashiCorp Vault's leader.
#
#   installed-wheel.sh [--no-run]    with --no-run, only list the experiments
#
# Run `make test` first. All that it makes is gone at the end, except the caches of pip and uv.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."
unset PYTHONDONTWRITEBYTECODE # uv compiles nothing, so every process would compile its libraries again

fail() {
  echo "installed-wheel.sh: $*" >&2
  exit 1
}

folder=$(mktemp --directory --suffix=" für Gäste")
trap 'rm -rf "$folder"' EXIT
/usr/bin/python3 -m venv "$folder/venv"
export PATH="$folder/venv/bin:$PATH" PIP_DISABLE_PIP_VERSION_CHECK=1
lock=${CHAOSBLINK_CONSTRAINTS:-constraints.txt}
PIP_CONSTRAINT=$lock pip wheel --quiet --no-deps --wheel-dir "$folder" .
wheel=("$folder"/chaosblink-*.whl)
found=$(python -m zipfile --list "${wheel[0]}" | sed -n '2,$ s|[/ ].*||p' | sort -u | grep -v '\.dist-info$' | xargs)
[[ $found == "blinkchamber chaosblink eventrelay videoapp zitadel_standin" ]] ||
  fail "the wheel puts other names into site-packages: $found"
# uv installs the dependencies much faster than pip.
platform/images/requirements.sh | scripts/uv.sh pip install --python "$folder/venv" --constraint "$lock" --requirement -
pip install --quiet --constraint "$lock" "${wheel[0]}"

commit=$(git rev-parse --short HEAD)
mkdir "$folder/empty"
cd "$folder/empty"
version=$(chaosblink --version)
[[ $version == *"($commit"* ]] || fail "built from $commit, and --version prints: $version"
[[ $(chaosblink run --list) == *vault-leader-kill* ]] || fail "the wheel lacks the experiments"
[[ $* != --no-run ]] || exit 0
# Settings that a process inherits from cron, `su` or a corporate network; none may affect the platform.
umask 027
nowhere=127.0.0.1:1
ALL_PROXY=socks://$nowhere https_proxy=http://$nowhere BAO_ADDR=http://$nowhere LANGUAGE=de PGSSLMODE=require \
  XDG_CACHE_HOME=$folder/cache CHAOSBLINK_CONDA_FORGE=http://$nowhere/conda-forge \
  VAULT_NAMESPACE=team-a PYTEST_ADDOPTS="--exitfirst --collect-only" \
  chaosblink run --name installed --experiment vault-leader-kill --rounds 1 --confirm \
  --set vault.product=openbao,monitoring.enabled=false,backup.enabled=false,mail.enabled=false,storage.enabled=false
compgen -G 'reports/runs/*/index.html' >/dev/null || fail "no report in the folder it was called in"
grep --quiet 'OpenBao 2' reports/runs/*/index.html || fail "the report does not name OpenBao"
echo "installed-wheel.sh: $version works from its wheel, $SECONDS s"
