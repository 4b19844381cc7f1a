#!/usr/bin/env bash
# The HTTP interface against its own OpenAPI document, at each URL given: schemathesis makes requests that the document
# allows and that it forbids, and compares every answer with it. Without a URL, this only installs schemathesis.
set -euo pipefail

config=$(dirname "$0")/openapi.toml
venv=${SCHEMATHESIS_VENV:-$(dirname "$0")/../target/schemathesis}
[ -x "$venv/bin/pip" ] || python3 -m venv "$venv"
"$venv/bin/pip" install --quiet --disable-pip-version-check --no-compile schemathesis==4.32.5
for url in "$@"; do
  # A fixed seed: a failure is one of the change at hand.
  "$venv/bin/schemathesis" --config-file "$config" run "$url/openapi.json" --seed 1 --max-examples 25 --warnings off
done
