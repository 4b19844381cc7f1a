#!/usr/bin/env bash
# Has the autoscaler add pods under load, and take them away again once few customers are left. It needs the metrics server.
# With ORDERS=changed the stores first get a million orders.
. "$(dirname "$0")/lib.sh"
ASK_EVERY_S=5
# The autoscaler waits for each move, and for the metrics after it.
READY_WITHIN_S=600
end_autoscaler() { kube delete horizontalpodautoscaler kassa --ignore-not-found >/dev/null 2>&1 || true; }
trap 'end_autoscaler; clean_up' EXIT

wanted() { kube get statefulset kassa --output 'jsonpath={.spec.replicas}'; }
has_pods() { [ "$(wanted)" = "$1" ] && settled "$1"; }

# The autoscaler's line shows whether metrics are missing, or the load does not cross the target.
wait_for_pods() {
  local began=$SECONDS
  (until_true has_pods "$1") || { kube get horizontalpodautoscaler kassa >&2; exit 1; }
  echo "$1 pods hold the data after $((SECONDS - began)) s"
}

clients_begin --orders "${ORDERS:-batch}"
hpa=$(dirname "$0")/../components/hpa
kube apply --filename "$hpa/hpa.yaml" >/dev/null
kube patch horizontalpodautoscaler kassa --type merge --patch-file "$hpa/trial.yaml" >/dev/null

wait_for_pods 5
clients_end "autoscaler, up" 1000
clients_begin --rate 20 --orders live
# These few customers cost as much as a light load of checkouts, so the first target would keep five pods.
kube patch horizontalpodautoscaler kassa --type json \
  --patch '[{"op": "replace", "path": "/spec/metrics/0/resource/target/averageValue", "value": "200m"}]' >/dev/null
wait_for_pods 3
clients_end "autoscaler, down" 1000
