#!/usr/bin/env bash
# Restarts all pods while data moves to two new ones, and kills a pod while it leaves.
. "$(dirname "$0")/lib.sh"
moves() { kube get --raw /api/v1/namespaces/kassa/pods/kassa-0:8100/proxy/status | grep -q "\"$1\":4"; }
clients_begin
kube scale statefulset kassa --replicas=5 >/dev/null
until_true moves to
kube rollout restart statefulset kassa >/dev/null
kube rollout status statefulset kassa --timeout="${READY_WITHIN_S}s" >/dev/null
until_true settled 5
kube scale statefulset kassa --replicas=3 >/dev/null
until_true moves from
# It is terminating already, and has an hour for that.
kube delete pod kassa-4 --now >/dev/null
until_true settled 3
clients_end 'restarts and a kill while data moves' 1000
