#!/usr/bin/env bash
# Lints, type-checks and tests both clients, and compares their generated files with the binary's OpenAPI document.
#   check.sh KASSA               with LONG=1, each client makes 2,000 purchases among faults, and not 100,
#                                and Python's tests also run with the newest dependencies
#   check.sh --generate KASSA    only writes the generated files
set -euo pipefail

mode=check
if [ "${1:-}" = --generate ]; then
  mode=generate
  shift
fi
KASSA_BIN=$(realpath -e "${1:?usage: clients/check.sh [--generate] KASSA}")
cd "$(dirname "$0")/.."
venv=$(realpath -m "${TEST_VENV:-target/venv}")
export KASSA_BIN RUFF_NO_CACHE=true MYPY_CACHE_DIR=$venv/mypy-cache PIP_DISABLE_PIP_VERSION_CHECK=1
PATH=$venv/bin:$PWD/clients/typescript/node_modules/.bin:$PATH

[ -x "$venv/bin/pip" ] || python3 -m venv "$venv"
pip install --quiet --requirement clients/python/requirements-dev.txt
[ clients/typescript/node_modules/.package-lock.json -nt clients/typescript/package-lock.json ] ||
  npm --prefix clients/typescript ci --no-audit --no-fund

if [ "$mode" = generate ]; then
  "$KASSA_BIN" openapi | python3 clients/generator/generate.py
  exit
fi
"$KASSA_BIN" openapi | python3 clients/generator/generate.py --check

# Files that are older than these checks are left as they are.
added() { git diff --name-only --diff-filter=A 837e92ad -- "$@"; }
mapfile -t scripts < <(added '*.[jt]s' '*.[cm][jt]s' '*.[jt]sx')
mapfile -t python_tests < <(added 'tests/clients/*.py' 'tests/hosts/*.py' 'benches/clients/*.py')
biome lint --error-on-warnings "${scripts[@]}"
mapfile -t console < <(git diff --name-only --diff-filter=A 72d63d33 -- 'pod/console/*.[jt]s')
biome check --error-on-warnings clients tests/clients tests/hosts benches/clients "${console[@]}"
npm --prefix clients/typescript run --silent build
ruff check clients "${python_tests[@]}"
ruff format --check clients "${python_tests[@]}"
mypy --strict --python-version 3.10 clients/generator clients/python/src benches/clients

pip install --quiet --no-build-isolation --no-deps --force-reinstall clients/python
pytest --quiet -p no:cacheprovider tests/clients/test_python*.py
# Once more with the newest httpx and other dependencies that the package allows, which is what a new user gets.
if [ -n "${LONG:-}" ]; then
  rm -rf "$venv/newest"
  pip install --quiet --no-build-isolation --target "$venv/newest" clients/python
  PYTHONPATH=$venv/newest python3 -c 'import httpx; print("with httpx", httpx.__version__)'
  PYTHONPATH=$venv/newest pytest --quiet -p no:cacheprovider tests/clients/test_python*.py
fi
node --test --test-concurrency=1 --test-reporter=spec tests/clients/*.test.mjs
