#!/usr/bin/env bash
# Two workers of kassa-stripe take card payments while webhooks go wrong, and while they and pods are killed. In the end kassa
# and the stand-in for Stripe must agree about every order, or both workers must list it. A third of the payments have no manual
# capture, and another cluster shares the account. In a second run one worker is that of 0.5.0, from git's history. In a third, with
# at most 200 payments, the example shops of 0.4.0 and 0.3.0 work beside them. Nothing may be paid twice.
# `[PAYMENTS=500] cards.sh [KASSA [PORT]]`
cd "$(dirname "$0")/.." || exit
# shellcheck source=tests/faults/lib.sh
. tests/faults/lib.sh

# build FOLDER
build() {
  [ "$1/node_modules/.package-lock.json" -nt "$1/package-lock.json" ] || npm --prefix "$1" ci --no-audit --no-fund
  npm --prefix "$1" run --silent build
}

payments=${PAYMENTS:-500}

# unpack VERSION COMMIT FOLDER…
unpack() {
  mkdir -p "$work/old/$1"
  git archive "${@:2}" | tar -C "$work/old/$1" -x
}

# take_payments COUNT [OPTION FOLDER]
take_payments() {
  TEST_KASSA_URL=$shop env -C clients/stripe node --test-reporter=spec dist/tests/cards/run.js "$1" "$data" "$port" "${@:2}"
  "$kassa" audit --data "$data"
  stop
  whole
}

build clients/typescript
build clients/stripe
start_behind_nginx
take_payments "$payments"

unpack 0.5.0 8176fcc0 clients/stripe clients/typescript
build "$work/old/0.5.0/clients/typescript"
build "$work/old/0.5.0/clients/stripe"
data=$work/second-cluster
start_behind_nginx
take_payments "$payments" --old-worker "$work/old/0.5.0/clients/stripe"

data=$work/third-cluster
start_behind_nginx
unpack 0.4.0 72d63d33 examples/shop clients/typescript
build "$work/old/0.4.0/examples/shop"
unpack 0.3.0 837e92ad examples/shop
# This build reads the cluster's OpenAPI document.
KASSA_URL=$shop build "$work/old/0.3.0/examples/shop"
take_payments $((payments < 200 ? payments : 200)) --old-shops "$work/old"
