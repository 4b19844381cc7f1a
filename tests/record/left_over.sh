#!/usr/bin/env bash
# Records the data directory of a pod that has left its cluster, as left-over.tgz: left_over.sh BINARY tests/released/COMMIT PORT
set -euo pipefail
# shellcheck source=tests/record/lib.sh
. "$(dirname "$0")/lib.sh"

# `kassa up` would delete that directory.
peers=$(for pod in 0 1 2 3; do echo "$pod=127.0.0.1:$((port + 200 + pod))"; done | paste -sd,)
for pod in 0 1 2 3; do
  "$kassa" serve --pod "$pod" --peers "$peers" --data "pod-$pod" --set cluster.pods=3 --set cluster.shards=2 --set cluster.join_only=false \
    --http "127.0.0.1:$((port + pod))" --operator "127.0.0.1:$((port + 100 + pod))" --fabric "127.0.0.1:$((port + 200 + pod))" 2>>up.log &
  background+=($!)
done
eventually curl -sf -o /dev/null "$(pod 0)/readyz"
for pods in 4 3; do "$kassa" scale "$pods" --wait --url "127.0.0.1:$((port + 100))" >>up.log; done
kill "${background[3]}"
wait "${background[3]}"
tar --sparse --sort=name --owner=0 --group=0 --numeric-owner -cf - pod-3 | gzip -9n >"$out/left-over.tgz"
