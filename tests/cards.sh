#!/usr/bin/env bash
# Two workers of kassa-stripe take card payments while webhooks go wrong, and while they and pods are killed. In the end kassa
# and the stand-in for Stripe must agree about every order, or both workers must list it. In a second run, the example shops
# of 0.4.0 and 0.3.0 from git's history work beside them, and no refund may be paid twice. `[PAYMENTS=200] cards.sh [KASSA [PORT]]`
cd "$(dirname "$0")/.." || exit
# shellcheck source=tests/faults/lib.sh
. tests/faults/lib.sh

# build FOLDER
build() {
  [ "$1/node_modules/.package-lock.json" -nt "$1/package-lock.json" ] || npm --prefix "$1" ci --no-audit --no-fund
  npm --prefix "$1" run --silent build
}

# build_old_shop VERSION COMMIT FOLDER…
build_old_shop() {
  mkdir -p "$work/old/$1"
  git archive "${@:2}" | tar -C "$work/old/$1" -x
  build "$work/old/$1/examples/shop"
}

# take_payments [OLD_SHOPS]
take_payments() {
  TEST_KASSA_URL=$shop env -C clients/stripe node --test-reporter=spec dist/tests/cards/run.js "${PAYMENTS:-200}" "$data" "$port" "$@"
  "$kassa" audit --data "$data"
  stop
  whole
}

build clients/typescript
build clients/stripe
start_behind_nginx
take_payments

data=$work/second-cluster
start_behind_nginx
build_old_shop 0.4.0 72d63d33 examples/shop clients/typescript
# This build reads the cluster's OpenAPI document.
KASSA_URL=$shop build_old_shop 0.3.0 837e92ad examples/shop
take_payments "$work/old"
