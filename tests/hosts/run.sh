#!/usr/bin/env bash
# Runs small programs with the packed clients in the hosts that shops use: Next.js, Bun, workerd, Chromium, gunicorn,
# test runners and their doubles. Each client is built from a copy of its folder.
#   run.sh KASSA
set -euo pipefail

KASSA_BIN=$(realpath -e "${1:?usage: tests/hosts/run.sh KASSA}")
cd "$(dirname "$0")/../.."
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
export KASSA_BIN PROJECT=$work/project NEXT_TELEMETRY_DISABLED=1 DO_NOT_TRACK=1
export npm_config_audit=false npm_config_fund=false npm_config_loglevel=warn

mkdir "$work/client"
tar -C clients/typescript --exclude=node_modules --exclude=dist -c . | tar -C "$work/client" -x
cp -R tests/hosts/project "$PROJECT"
(
  cd "$work/client"
  npm ci
  mv "$(npm pack --silent)" "$PROJECT/kassa-client.tgz"
  cd "$PROJECT"
  npm install ./kassa-client.tgz
)

status=0
node --test --test-reporter=spec tests/hosts/hosts.test.mjs || status=1
tests/hosts/gunicorn.sh "$KASSA_BIN" || status=1
exit "$status"
