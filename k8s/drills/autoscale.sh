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
has_grown() { [ "$(wanted)" -ge 5 ] && settled "$(wanted)"; }
has_shrunk() { [ "$(wanted)" = 3 ] && settled 3; }

clients_begin --orders "${ORDERS:-batch}"
# The autoscaler's usual periods are minutes. And a pod that asks for a tenth of a processor uses much of that for a few customers.
kube apply --filename "$(dirname "$0")/../components/hpa/hpa.yaml" >/dev/null
kube patch horizontalpodautoscaler kassa --type merge --patch '{"spec": {
  "metrics": [{"type": "Resource", "resource": {"name": "cpu", "target": {"type": "Utilization", "averageUtilization": 150}}}],
  "behavior": {
  "scaleUp": {"stabilizationWindowSeconds": 75, "policies": [{"type": "Pods", "value": 1, "periodSeconds": 15}]},
  "scaleDown": {"stabilizationWindowSeconds": 15, "policies": [{"type": "Pods", "value": 1, "periodSeconds": 15}]}}}}' >/dev/null

began=$SECONDS
until_true has_grown
echo "$(wanted) pods hold the data after $((SECONDS - began)) s"
clients_end "autoscaler, up" 1000
began=$SECONDS
clients_begin --rate 20 --orders live
until_true has_shrunk
echo "3 pods hold the data after $((SECONDS - began)) s"
clients_end "autoscaler, down" 1000
