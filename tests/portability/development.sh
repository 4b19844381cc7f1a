#!/usr/bin/env bash
# What a shop's developer does: the tour, the commands, and the fixtures of both clients, also in test runners that are killed.
#   development.sh KASSA
# Needs nginx, npm, python3 and ps. The workflow runs this script on macOS, which has bash 3 and none of GNU's tools.
set -euo pipefail
KASSA_BIN=$(realpath "${1:?usage: tests/portability/development.sh KASSA}")
cd "$(dirname "$0")/../.."
venv=$PWD/target/venv
export KASSA_BIN PIP_DISABLE_PIP_VERSION_CHECK=1
PATH=$venv/bin:$PWD/clients/typescript/node_modules/.bin:$PATH

[ -x "$venv/bin/pip" ] || python3 -m venv "$venv"
pip install --quiet --requirement clients/python/requirements-dev.txt
pip install --quiet --no-build-isolation --no-deps --force-reinstall clients/python
[ clients/typescript/node_modules/.package-lock.json -nt clients/typescript/package-lock.json ] ||
  npm --prefix clients/typescript ci --no-audit --no-fund
npm --prefix clients/typescript run --silent build

node --test --test-concurrency=1 --test-reporter=spec tests/portability/tour.test.mjs tests/clients/{fixtures,readmes}.test.mjs
