#!/usr/bin/env bash
# Keeps pod 2 away while one item sells 100,000 times. The pod has to catch up within its 256 MiB while customers buy, and then has to
# make up the majority while pod 0 is deleted. PURCHASES=300000 chooses another number. RATE does not limit those purchases.
# shellcheck source=k8s/drills/lib.sh
. "$(dirname "$0")/lib.sh"
purchases=${PURCHASES:-100000}

limit=$(kube get statefulset kassa --output 'jsonpath={.spec.template.spec.containers[0].resources.limits.memory}')
[ "$limit" = 256Mi ] || fail "the pods must be limited to 256Mi, as in the minikube overlay, and have ${limit:-no limit}"
until_true settled 3

# The purchases that pods 0 and 1 have coordinated.
sold() {
  { page_of 0 metrics && page_of 1 metrics; } | awk '/^kassa_checkouts_total.*"committed"/ { sum += $2 } END { print sum }'
}
has_sold() { [ "$(sold)" -ge "$1" ]; }
# A container that exceeds its memory is killed, and Kubernetes starts it again.
restarts() { kube get pods "$@" --output 'jsonpath={.items[*].status.containerStatuses[0].restartCount}'; }
expect_restarts() { [ "$(restarts kassa-0 kassa-1 kassa-2)" = "$1" ] || fail "a pod was killed, perhaps for its memory: $(kube get pods)"; }

restarts_before=$(restarts kassa-0 kassa-1)
RATE='' clients_begin --orders purchases --hot --merge 64
take_down 2
sold_before=$(sold)
# The clients end by themselves after 900 s.
READY_WITHIN_S=800 until_true has_sold $((sold_before + purchases))
clients_end "$purchases purchases while a pod is away"

PODS=(kassa-0 kassa-1)
clients_begin --orders purchases
began=$SECONDS
bring_back
until_true ready kassa-2
echo "pod 2 is ready after $((SECONDS - began)) s"
expect_restarts "$restarts_before 0"

restarts_before=$(restarts kassa-1 kassa-2)
kube delete pod kassa-0
until_true ready kassa-0
expect_restarts "0 $restarts_before"
clients_end 'it returns, and another pod is deleted'
