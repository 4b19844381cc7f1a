#!/usr/bin/env bash
# Installs or updates kassa, and keeps the number of pods that runs: apply.sh OVERLAY [FLAGS OF KUBECTL APPLY]
#
# `kubectl apply -k` would set `replicas` back to what the manifests say, or to 1 if they say nothing. It would also give an untried
# image to any pod that is deleted during the rollout, and from Kubernetes 1.37 on, to any pod that is unready for a moment.
# So this script holds all pods but the last one back, with the StatefulSet's `partition`, until the last one is updated and ready.
#
# READY_WITHIN_S=600 limits that wait. KUBECTL="kubectl --context test" chooses another cluster.
set -euo pipefail
read -ra kubectl <<<"${KUBECTL:-kubectl}"
if [ $# = 0 ] || [ ! -d "$1" ]; then
  echo 'usage: apply.sh OVERLAY, a folder such as k8s/overlays/minikube' >&2
  exit 2
fi
overlay=$(cd "$1" && pwd)
shift

IS_KASSA='and (eq .kind "StatefulSet") (eq .metadata.name "kassa")'
# If `rollingUpdate` is missing or empty, the partition is printed as "-".
STRATEGY='{{.spec.updateStrategy.type}} {{with .spec.updateStrategy.rollingUpdate}}{{or .partition 0}}{{else}}-{{end}}'
PODS=app.kubernetes.io/name=kassa

# The overlay knows the namespace. If the cluster cannot be asked, the script ends here.
running=$("${kubectl[@]}" get --kustomize "$overlay" --ignore-not-found --output "go-template={{range .items}}{{if $IS_KASSA}}\
{{.spec.replicas}} {{or .status.readyReplicas 0}} {{.metadata.namespace}}{{end}}{{end}}")
read -r replicas ready_pods namespace <<<"$running"

work=$(mktemp -d)
is_held_back=false
trap 'rm -rf "$work"; if $is_held_back; then explain_unfinished_update; fi' EXIT
trap 'exit 1' INT TERM
ln -s "$overlay" "$work/overlay"
# A new installation gets three pods, also with the autoscaler's component, which leaves the number out.
cat >"$work/kustomization.yaml" <<END
resources: [overlay]
patches:
  - target: {kind: StatefulSet, name: kassa}
    patch: '[{"op": "add", "path": "/spec/replicas", "value": ${replicas:-3}}]'
END

kube() { "${kubectl[@]}" --namespace "$namespace" "$@"; }
apply() { "${kubectl[@]}" apply --kustomize "$work" "$@"; }

# Pods whose number is below the partition keep their revision, even if they are deleted.
partition_patch() { echo "{\"spec\": {\"updateStrategy\": {\"type\": \"RollingUpdate\", \"rollingUpdate\": {\"partition\": $1}}}}"; }
set_partition() { kube patch statefulset kassa --patch "$(partition_patch "$1")" >/dev/null; }

is_dry_run() { [[ " $* " == *' --dry-run'* && " $* " != *' --dry-run=none '* ]]; }

# Whether the operator decides when each pod is updated: with `OnDelete`, or with values under `rollingUpdate` in the overlay.
is_updated_by_hand() {
  local wanted type own_partition
  wanted=$("${kubectl[@]}" create --dry-run=client --validate=false --kustomize "$overlay" \
    --output "go-template={{if $IS_KASSA}}$STRATEGY{{end}}") || exit
  read -r type own_partition <<<"$wanted"
  [ "$type" = OnDelete ] || [ "$own_partition" != - ]
}

# Prints `needless` if the other pods have the newest revision already, `ready` if the last pod has it and is ready, and otherwise
# `waiting`.
state_of_trial() {
  local revision pods is_ready='{.status.conditions[?(@.type=="Ready")].status}{.metadata.deletionTimestamp}'
  revision=$(kube get statefulset kassa --output \
    'go-template={{if eq .metadata.generation (or .status.observedGeneration 0)}}{{.status.updateRevision}}{{end}}') || return
  pods=$(kube get pods --selector "$PODS" --output \
    "jsonpath={range .items[*]}{.metadata.name} {.metadata.labels.controller-revision-hash} $is_ready{'\n'}{end}") || return
  awk -v last="$last_pod" -v revision="$revision" '
    $1 != last && $2 != revision { is_needed = 1 }
    $1 == last && $2 == revision && $3 == "True" { is_ready = 1 }
    END { print (revision != "" && !is_needed ? "needless" : is_ready ? "ready" : "waiting") }' <<<"$pods"
}

# Returns when the other pods may follow. Like Kubernetes, it trusts only a pod that has stayed ready for `minReadySeconds`.
wait_for_last_pod() {
  local limit_s=${READY_WITHIN_S:-600} began=$SECONDS ready_since='' min_ready_s state is_told=false
  min_ready_s=$(kube get statefulset kassa --output 'go-template={{or .spec.minReadySeconds 0}}')
  while :; do
    state=$(state_of_trial) || state=waiting
    case $state in
      needless) return ;;
      ready) [ $((SECONDS - ${ready_since:=$SECONDS})) -le "$min_ready_s" ] || break ;;
      waiting) ready_since='' ;;
    esac
    if [ "$state" = waiting ] && [ $((SECONDS - began)) -ge "$limit_s" ]; then
      echo "$last_pod is not updated and ready after $limit_s s." >&2
      exit 1
    fi
    $is_told || echo "waiting until $last_pod is updated and ready"
    is_told=true
    sleep 1
  done
  echo "$last_pod is ready, and the other pods follow"
}

explain_unfinished_update() {
  local command="${kubectl[*]} -n $namespace"
  cat >&2 <<END
The update is not finished, and is held back from all pods but $last_pod. Until it is finished or undone, no rollout restarts those pods.
To see why:       $command get pods; $command logs $last_pod
To undo it:       put the old values back into $overlay, and run this script again
To finish it:     correct the overlay if necessary, and run this script again
If another pod is unready and needs this update, Kubernetes may be waiting for that pod. Then update all pods without a trial:
  $command patch statefulset kassa -p '$(partition_patch 0)'
END
}

if [ -z "$replicas" ] || is_dry_run "$@" || is_updated_by_hand; then
  apply "$@"
elif [ "$replicas" = 0 ] || [ "$ready_pods" = 0 ]; then
  # A pod cannot become ready alone, so a trial would hold up a fix for good.
  apply "$@"
  # An unfinished trial may have left its partition.
  set_partition 0
  [ "$replicas" = 0 ] || cat <<END
No pod is ready, so the update is not tried on one pod first. Kubernetes before 1.37 may update only one pod, and wait for it.
If the other pods need this update to start, delete them:
  ${kubectl[*]} -n $namespace delete pods -l $PODS
END
else
  last_pod=kassa-$((replicas - 1))
  set_partition $((replicas - 1))
  is_held_back=true
  # If kubectl refuses one object, it still applies the others. So the StatefulSet may have changed even after a failure.
  code=0
  apply "$@" || code=$?
  # If the previous overlay had a `rollingUpdate` of its own, the apply has removed the partition with it.
  set_partition $((replicas - 1))
  wait_for_last_pod
  set_partition 0
  is_held_back=false
  exit "$code"
fi
