#!/usr/bin/env bash
# Has the real scheduler place the production overlay's pods, with and without components/require-zones, and takes the steps of
# k8s/README.md for a lost zone. Nodes and volumes are only objects, so no pod runs.
# control_plane.sh says what it needs.
set -euo pipefail
cd "$(dirname "$0")/../.."
# shellcheck source=tests/manifests/control_plane.sh
. tests/manifests/control_plane.sh

# Adds three nodes, and volumes that only this zone can use.
add_zone() {
  jq --null-input --arg zone "$1" '"topology.kubernetes.io/zone" as $key |
    (range(3) | "\($zone)\(.)" | {apiVersion: "v1", kind: "Node", metadata: {name: ., labels: {($key): $zone, "kubernetes.io/hostname": .}},
      status: {allocatable: {cpu: "8", memory: "16Gi", pods: "10"}}}),
    (range(8) | {apiVersion: "v1", kind: "PersistentVolume", metadata: {name: "\($zone)\(.)"}, spec: {
      storageClassName: "fast", capacity: {storage: "50Gi"}, accessModes: ["ReadWriteOnce"], local: {path: "/data"},
      nodeAffinity: {required: {nodeSelectorTerms: [{matchExpressions: [{key: $key, operator: "In", values: [$zone]}]}]}}}})' |
    kubectl create --filename - >/dev/null
}

# The zone of each pod, sorted. "-" is a pod for which the scheduler has found no node, and "?" one that it has not tried yet.
zones() { pods "$1" 'map(.spec.nodeName[:1] // if .status.conditions then "-" else "?" end) | sort | add'; }
in_zone() { pods "$1" ".[] | select(.spec.nodeName[:1] == \"$2\") | .metadata.name"; }
delete() { xargs kubectl delete --force --wait=false "$1" >/dev/null 2>&1; }
rules() {
  statefulset '.spec | [.updateStrategy.type, (.template.spec.topologySpreadConstraints[]
    | select(.topologyKey | endswith("zone")) | .whenUnsatisfiable, .minDomains // empty)] | join(" ")'
}
apply() { k8s/apply.sh "$work/k8s/overlays/production" >/dev/null; }

start_control_plane
serve kube-scheduler --kubeconfig "$KUBECONFIG" --secure-port 0 --leader-elect=false
cp -R k8s "$work/k8s"
kustomization=$work/k8s/overlays/production/kustomization.yaml
sed -i '/cert-manager$/d' "$kustomization"
sed 's|^provisioner:.*|provisioner: kubernetes.io/no-provisioner|' k8s/overlays/production/storage-class.yaml | kubectl create --filename - >/dev/null
add_zone a
add_zone b

apply
eventually 3 pods kassa 'map(.spec.nodeName // empty) | length'
echo 'by default, three pods start in two zones'

kubectl scale statefulset/kassa deployment/nginx --replicas=0 >/dev/null
eventually true statefulset '.status.observedGeneration == .metadata.generation'
kubectl delete pods,pvc --all --force >/dev/null 2>&1
sed -i '/require-zones$/s/# //' "$kustomization"
apply
eventually 'RollingUpdate DoNotSchedule 3' rules
kubectl scale statefulset kassa --replicas=3 >/dev/null
eventually -ab zones kassa
add_zone c
eventually abc zones kassa
kubectl scale statefulset kassa --replicas=6 >/dev/null
eventually aabbcc zones kassa
echo 'with the component, the third pod waits for a third zone'

kubectl taint nodes --selector topology.kubernetes.io/zone=c node.kubernetes.io/unreachable:NoSchedule >/dev/null
lost=$(in_zone kassa c)
delete pods <<<"$lost"
eventually --aabb zones kassa
in_zone kassa a | sed -n 1p | delete pods
eventually ---abb zones kassa

placed() { pods kassa '.[] | select(.spec.nodeName and (.metadata.deletionTimestamp | not)) | .metadata.uid'; }
before=$(placed)
sed -n '/^\*\*When a zone is lost/,/^```$/p' k8s/README.md | sed '1,/^```sh$/d; $d' | bash -e >/dev/null
eventually --aabb zones kassa
[ "$(placed | grep --count --fixed-strings "$before")" = 3 ] || fail 'the steps for a lost zone stop a pod in another zone'
for pod in $lost; do kubectl delete --force --wait=false "pvc/data-$pod" "pod/$pod" >/dev/null 2>&1; done
eventually aaabbb zones kassa
apply
eventually 'RollingUpdate DoNotSchedule 3' rules
echo 'the steps for a lost zone place all pods and stop none, and an update requires zones again'
