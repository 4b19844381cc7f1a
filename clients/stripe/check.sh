#!/usr/bin/env bash
# Lints, type-checks and tests kassa-stripe and the Python shop. tests/clients.sh tests the example shop. `check.sh KASSA`
set -euo pipefail

KASSA_BIN=$(realpath -e "${1:?usage: clients/stripe/check.sh KASSA}")
cd "$(dirname "$0")/../.."
venv=$(realpath -m "${TEST_VENV:-target/venv}")
export KASSA_BIN PYTHON=$venv/bin/python RUFF_NO_CACHE=true MYPY_CACHE_DIR=$venv/mypy-cache PIP_DISABLE_PIP_VERSION_CHECK=1
PATH=$venv/bin:$PWD/clients/typescript/node_modules/.bin:$PATH

[ -x "$venv/bin/pip" ] || python3 -m venv "$venv"
pip install --quiet --requirement clients/python/requirements-dev.txt --requirement examples/python-shop/requirements.txt
for package in clients/typescript clients/stripe; do
  [ $package/node_modules/.package-lock.json -nt $package/package-lock.json ] || npm --prefix $package ci --no-audit --no-fund
done

biome check --error-on-warnings clients/stripe
tsc --project clients/typescript
npm --prefix clients/stripe run --silent build
ruff check clients/stripe/stand-in examples/python-shop
ruff format --check clients/stripe/stand-in examples/python-shop
# Stripe's types keep mypy busy, while the tests mostly wait.
MYPYPATH=clients/python/src mypy --strict clients/stripe/stand-in examples/python-shop &
types=$!
trap wait EXIT
npm --prefix clients/stripe --silent test
wait "$types"
