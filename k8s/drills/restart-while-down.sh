#!/usr/bin/env bash
# Begins a rolling restart while pod 0 is down. Pod 2 is told to stop, and has to serve on until pod 0 is back.
# shellcheck source=k8s/drills/lib.sh
. "$(dirname "$0")/lib.sh"
DOWN_S=20

is_terminating() { [ -n "$(kube get pod "$1" --output 'jsonpath={.metadata.deletionTimestamp}')" ]; }

clients_begin
follow_log kassa-2
take_down 0
kube rollout restart statefulset kassa >/dev/null
sleep 5
if ! is_terminating kassa-2; then
  echo 'this Kubernetes holds the rollout up by itself, so pod 2 is deleted instead'
  kube delete pod kassa-2 --wait=false >/dev/null
fi
sleep "$DOWN_S"
grep -o 'this pod serves on.*' "$work/kassa-2" || fail 'pod 2 does not say that it serves on'
is_terminating kassa-2 || fail 'pod 2 has stopped while pod 0 was down'
bring_back
kube rollout status statefulset kassa --timeout="${READY_WITHIN_S}s" >/dev/null
clients_end 'rolling restart while a pod is down'
