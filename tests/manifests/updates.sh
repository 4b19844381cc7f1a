#!/usr/bin/env bash
# Runs k8s/apply.sh against the real controller of StatefulSets, and follows the advice that it prints. The test takes the kubelet's
# part, and says which pods are ready. control_plane.sh says what it needs.
set -euo pipefail
cd "$(dirname "$0")/../.."
# shellcheck source=tests/manifests/control_plane.sh
. tests/manifests/control_plane.sh

overlay=$work/overlay
mkdir "$overlay"

# set_overlay TAG [FIELDS OF THE STATEFULSET'S SPEC]
set_overlay() {
  cat >"$overlay/kustomization.yaml" <<END
resources: [$(realpath --relative-to="$overlay" k8s/base)]
images: [{name: kassa, newTag: $1}]
patches:
  - patch: '{apiVersion: apps/v1, kind: StatefulSet, metadata: {name: kassa, namespace: kassa}, spec: {${2:-minReadySeconds: 1}}}'
END
}

# apply CODE [FLAGS]: runs the script, which has to end with that code.
apply() {
  local code=0
  k8s/apply.sh "$overlay" "${@:2}" >"$work/said" 2>&1 || code=$?
  [ "$code" = "$1" ] || fail "k8s/apply.sh ended with $code, and not with $1: $(cat "$work/said")"
}
# For runs that must not wait for a pod, and for those that would wait in vain.
apply_impatiently() { READY_WITHIN_S=0 apply "$@"; }

said() { grep --count "$1" "$work/said"; }
begin_to_apply() {
  : >"$work/said"
  k8s/apply.sh "$overlay" >"$work/said" 2>&1 &
  applying=$!
  servers+=("$applying")
  eventually 1 said '^waiting until'
}
# Returns the script's exit code.
wait_for_apply() {
  unset 'servers[-1]'
  wait "$applying"
}
# Runs the command that the script has printed last.
follow_advice() { tail -n 1 "$work/said" | bash -e >/dev/null; }

tags() { pods kassa 'map(.spec.containers[0].image | ltrimstr("kassa:")) | join(" ")'; }
partition() { statefulset .spec.updateStrategy.rollingUpdate.partition; }
is_observed() { statefulset '.status.observedGeneration == .metadata.generation'; }
# expect TAGS PARTITION
expect() {
  eventually true is_observed
  eventually "$1" tags
  [ "$(partition)" = "$2" ] || fail "the partition is $(partition), and not $2"
}

# set_ready True|False POD…
set_ready() {
  for pod in "${@:2}"; do
    kubectl patch pod "kassa-$pod" --subresource status --patch "{\"status\": {\"phase\": \"Running\",
      \"conditions\": [{\"type\": \"Ready\", \"status\": \"$1\", \"lastTransitionTime\": \"2020-01-01T00:00:00Z\"}]}}" >/dev/null
  done
}
ready_pods_are() { eventually "$1" statefulset '.status.readyReplicas // 0'; }

# finish_rollout OLD NEW: lets pods 1 and 0 follow the last pod.
finish_rollout() {
  expect "$1 $2 $2" 0
  set_ready True 1
  expect "$2 $2 $2" 0
  set_ready True 0
  eventually true statefulset '.status.currentRevision == .status.updateRevision'
}

start_control_plane

set_overlay mistyped
apply_impatiently 0
expect 'mistyped mistyped mistyped' 0
# As a tool would apply it, without the script.
set_overlay corrected
kubectl apply --kustomize "$overlay" >/dev/null
expect 'mistyped mistyped corrected' 0
kubectl delete pod kassa-0 >/dev/null
expect 'corrected mistyped corrected' 0
set_overlay first
apply_impatiently 0
follow_advice
expect 'first first first' 0
echo 'a first installation that does not start can be corrected'

set_ready True 0 1 2
eventually true statefulset '.status.currentRevision == .status.updateRevision'
ready_pods_are 3
set_overlay broken
generation=$(statefulset .metadata.generation)
for flag in --dry-run --dry-run=client --dry-run=server; do apply_impatiently 0 "$flag"; done
[ "$(statefulset .metadata.generation)" = "$generation" ] || fail 'a dry run changes the StatefulSet'
echo 'a first installation and a dry run wait for no pod'

apply_impatiently 1 --dry-run=none
expect 'first first broken' 2
kubectl delete pod kassa-0 >/dev/null
expect 'first first broken' 2
set_ready True 0
[ "$(said "^To undo it: *put the old values back into $overlay, and run this script again")" = 1 ] || fail "$(cat "$work/said")"
set_overlay first
apply 0
expect 'first first first' 0
echo 'a broken image reaches no second pod, even if that pod is deleted, and the update can be undone'

# The last pod is still unready.
apply 0
expect 'first first first' 0
set_ready True 2
apply 1 --no-such-flag
expect 'first first first' 0
echo 'an apply that changes no pod, or that fails, leaves no partition'

set_overlay second
begin_to_apply
kill "$applying"
if wait_for_apply || [ "$(said '^To finish it')" != 1 ]; then fail "an interrupted update says: $(cat "$work/said")"; fi
expect 'first first second' 2
begin_to_apply
expect 'first first second' 2
set_ready True 2
wait_for_apply
finish_rollout first second
echo 'a repeat finishes an interrupted update, once the last pod is ready'

kubectl rollout restart statefulset kassa >/dev/null
for pod in 2 1 0; do
  eventually true pods kassa ".[$pod].metadata.annotations | has(\"kubectl.kubernetes.io/restartedAt\")"
  set_ready True "$pod"
done
echo 'a rolling restart then reaches all pods'

ready_pods_are 3
set_overlay flapping 'minReadySeconds: 3600'
begin_to_apply
expect 'second second flapping' 2
set_ready True 2
kill "$applying"
wait_for_apply || true
# The script says that it waits only after it has seen the ready pod.
begin_to_apply
kill "$applying"
wait_for_apply || true
expect 'second second flapping' 2
echo 'a pod that has only just become ready is not trusted'

set_ready False 0 1 2
ready_pods_are 0
set_overlay fix
apply_impatiently 0
expect 'second second fix' 0
follow_advice
expect 'fix fix fix' 0
echo 'a fix reaches all pods while none is ready'

set_ready True 0 1 2
eventually true statefulset '.status.currentRevision == .status.updateRevision'
set_overlay untried
apply_impatiently 1
expect 'fix fix untried' 2
follow_advice
set_ready True 2
finish_rollout fix untried
echo 'the trial can be skipped'

set_overlay manual 'updateStrategy: {rollingUpdate: {partition: 3}}'
apply_impatiently 0
expect 'untried untried untried' 3
set_overlay manual 'updateStrategy: {type: OnDelete}'
apply_impatiently 1
[ "$(said 'rollingUpdate.*only allowed')" = 1 ] || fail "$(cat "$work/said")"
expect 'untried untried untried' 3
set_overlay manual 'updateStrategy: {type: OnDelete, rollingUpdate: null}'
apply_impatiently 0
expect 'untried untried untried' null
echo "an overlay's own strategy stays in force"

# As after the steps for a lost zone.
set_overlay broken
apply_impatiently 1
expect 'untried untried broken' 2
echo 'an overlay that brings rolling updates back is tried on one pod too'

for strategy in '{type: RollingUpdate}' '{rollingUpdate: {partition: 0}}'; do
  set_overlay untried "updateStrategy: $strategy"
  apply 0
  expect 'untried untried untried' 0
  set_ready True 2
  ready_pods_are 3
  set_overlay broken
  apply_impatiently 1
  expect 'untried untried broken' 2
done
echo 'an overlay that no longer states a strategy is tried on one pod too'
