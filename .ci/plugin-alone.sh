#!/usr/bin/env bash
# pytest-chaosblink as people install it: a wheel, beside the oldest pytest, with the engine in another environment.
# It must add no other package, and also work in the engine's environment.
#
#   plugin-alone.sh ENVIRONMENT    the absolute path of the engine's; it is not changed
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."
engine=${1:?name an environment that has the engine}
folder=$(mktemp --directory)
trap 'rm -rf "$folder"' EXIT
uv() { UV_BUILD_CONSTRAINT=${CHAOSBLINK_CONSTRAINTS:-constraints.txt} scripts/uv.sh "$@"; }

uv build --out-dir "$folder" pytest-chaosblink # the wheel is made from the source distribution, so both are tested
uv venv --no-project --python "$engine/bin/python" "$folder/project"
uv pip install --python "$folder/project" pytest==7.0.0 pluggy==1.0.0
uv pip install --python "$folder/project" --no-index "$folder"/*.whl # fails if it needs anything more
uv pip install --python "$engine" --target "$folder/both" --no-deps "$folder"/*.whl

cd "$folder"
cat >test_it.py <<'PYTHON'
import pytest
from pytest_chaosblink import Chaos

def test_the_engine_answers(chaos):
    assert isinstance(chaos, Chaos)
    with pytest.raises(pytest.fail.Exception, match="^chaosblink: .*absent.yaml"):
        chaos.on("absent.yaml").run("redis-master-kill")
PYTHON
passes() {
  said=$("$1" -m pytest -q -m chaos test_it.py) || true # a refused run gives exit code 2
  [[ $said == *"1 passed"* ]] || { echo "$said" >&2 && exit 1; }
}
PATH=$engine/bin:$PATH passes project/bin/python
PYTHONPATH=both passes "$engine/bin/python"
echo "plugin-alone.sh: the plugin works alone and beside the engine, $SECONDS s"
