#!/usr/bin/env bash
# Upgrades a cluster of an older release: upgrade.sh OVERLAY. It applies the overlay, takes the pods back to the old image, applies
# the overlay again, and raises the cluster level, unless it is the build's highest already.
# `kassa verify` runs again and again meanwhile, beside the clients that never retry.
# shellcheck source=k8s/drills/lib.sh
. "$(dirname "$0")/lib.sh"
[ $# = 1 ] || fail 'usage: upgrade.sh OVERLAY, whose image is newer than the one that runs'

of_statefulset() { kube get statefulset kassa --output "jsonpath={$1}"; }
what_stays() {
  of_statefulset .spec.replicas
  kube get secret kassa-tls kassa-ca --ignore-not-found --output 'jsonpath={range .items[*]} {.metadata.resourceVersion}{end}'
}
level() { status_of "$1" | sed -n 's/.*"level":\([0-9]*\).*/\1/p'; }
rolled_out() {
  kube rollout status statefulset kassa --timeout="${READY_WITHIN_S}s" >/dev/null
  kube rollout status deployment nginx --timeout="${READY_WITHIN_S}s" >/dev/null
  echo "second $SECONDS: all pods run $(of_statefulset '.spec.template.spec.containers[0].image')"
}
apply() {
  KUBECTL="${KUBECTL[*]}" "$(dirname "$0")/../apply.sh" "$1" >/dev/null
  rolled_out
}
verify_until_told() {
  until [ -e "$work/enough" ]; do
    kube exec clients -- /kassa verify --url http://nginx --orders "${VERIFY_ORDERS:-1000}" --clients 4 >>"$work/verified" 2>&1 || return
  done
}

before=$(what_stays)
# nginx may be replaced as well, and then closes idle connections.
clients_begin --reconnect
old_image=$image
verify_until_told &
verifying=$!

apply "$1"
[ "$(of_statefulset '.spec.template.spec.containers[0].image')" != "$old_image" ] || fail "$1 has the image that ran before"
# Only the image goes back, so the old release has to take the new manifests.
kube set image statefulset kassa "kassa=$old_image"
rolled_out
apply "$1"
[ "$(what_stays)" = "$before" ] || fail "the number of pods or a Secret has changed: $before, and now $(what_stays)"

highest_level=$(kube exec kassa-0 -- /kassa --version | sed -n 's/.*highest cluster level \([0-9]*\).*/\1/p')
kube exec kassa-0 -- /kassa upgrade --url http://127.0.0.1:8100 --yes
for pod in $(seq 0 $(($(of_statefulset .spec.replicas) - 1))); do
  [ "$(level "$pod")" = "$highest_level" ] || fail "pod $pod is at level $(level "$pod"), and not $highest_level"
done

touch "$work/enough"
wait "$verifying" || { tail -n 30 "$work/verified"; fail 'kassa verify has failed'; }
echo "kassa verify has passed $(grep -c 'verify - checked' "$work/verified") times"
clients_end 'forward, back, forward, and level raised'
