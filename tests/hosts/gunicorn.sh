#!/usr/bin/env bash
# Runs a small shop under gunicorn with --preload, and a shop's tests with respx and VCR.py.
# The Python client is built from a copy of its folder.
#   gunicorn.sh KASSA
set -euo pipefail

KASSA_BIN=$(realpath -e "${1:?usage: tests/hosts/gunicorn.sh KASSA}")
export KASSA_BIN PIP_DISABLE_PIP_VERSION_CHECK=1 PYTHONDONTWRITEBYTECODE=1
cd "$(dirname "$0")/../.."
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

cp -R clients/python "$work/client"
python3 -m venv "$work/venv"
"$work/venv/bin/pip" install --quiet --constraint clients/python/requirements-dev.txt "$work/client" \
  gunicorn==27.0.1 pytest respx==0.23.1 vcrpy==11.2.0
"$work/venv/bin/pytest" --quiet -p no:cacheprovider tests/hosts/gunicorn_test.py
KASSA_TRUST_ANSWERS=1 "$work/venv/bin/pytest" --quiet -p no:cacheprovider tests/hosts/doubles_test.py
