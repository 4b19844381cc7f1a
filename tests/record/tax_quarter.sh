#!/usr/bin/env bash
# Records the data directory of one pod in the middle of a quarter, as tax-quarter.tgz: tax_quarter.sh BINARY tests/released/COMMIT PORT
# A sale of November 2024 is trimmed, and has a refund in January 2025. Needs faketime, and a release with level 6 and no higher.
set -euo pipefail
# shellcheck source=tests/record/lib.sh
. "$(dirname "$0")/lib.sh"

library=$(faketime -m -f +0 printenv LD_PRELOAD)
operator=--url=127.0.0.1:$((port + 100))
put() { curl -sf --retry 5 -o /dev/null -X PUT "$(pod 0)/v1/customers/old/orders/$1" -d "$2"; }

# at TIME COMMAND…: runs the command while the pod's clock shows that time.
at() {
  LD_PRELOAD=$library TZ=UTC FAKETIME=@$1 FAKETIME_DONT_FAKE_MONOTONIC=1 FAKETIME_FORCE_MONOTONIC_FIX=0 NO_FAKE_STAT=1 \
    "$kassa" serve --pod 0 --peers "0=127.0.0.1:$((port + 200))" --data pod-0 --set cluster.shards=2 --set cluster.join_only=false \
    --set cluster.replicas=1 --set stock.write_quorum=1 \
    --http "127.0.0.1:$port" --operator "127.0.0.1:$((port + 100))" --fabric "127.0.0.1:$((port + 200))" 2>>up.log &
  background=($!)
  eventually curl -sf -o /dev/null "$(pod 0)/readyz"
  "${@:2}"
  kill "${background[0]}"
  wait "${background[0]}"
}

# Level 7 would refuse both the second order's region and the refund's tax.
sell() {
  local lamps='"lines": [{"sku": "lamp", "quantity": 2, "stock": false, "unit_price": "120", "tax_rate": "20"}]'
  local terms='"currency": "EUR", "payment": "external", "tax_included": true'
  put lamps "{$lamps, $terms, \"tax_region\": \"FR\", \"reference\": \"no-lamps\"}"
  put padded "{$lamps, $terms, \"tax_region\": \"FR \"}"
}
refund_and_trim() {
  put lamps/refunds/worn '{"amount": "60", "tax": "9", "reason": "worn"}'
  "$kassa" trim --before "2024-12-01 UTC" --without-backup "$operator"
}
at '2024-11-15 12:00:00' sell
at '2025-01-10 12:00:00' refund_and_trim
tar --sparse --sort=name --owner=0 --group=0 --numeric-owner -cf - pod-0 | gzip -9n >"$out/tax-quarter.tgz"
