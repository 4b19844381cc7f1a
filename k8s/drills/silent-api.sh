#!/usr/bin/env bash
# Goes from five pods to three, and keeps the API server from the pods for 80 s while two of them leave.
# By default it takes their right to ask away. PAUSE and RESUME may name commands that really stop the API server and let it go on.
# shellcheck source=k8s/drills/lib.sh
. "$(dirname "$0")/lib.sh"
SILENT_S=80

set_verb() { kube patch role kassa --type json --patch "[{\"op\": \"replace\", \"path\": \"/rules/0/verbs\", \"value\": [\"$1\"]}]" >/dev/null; }
silence() { if [ -n "${PAUSE:-}" ]; then sh -c "$PAUSE"; else set_verb watch; fi; }
resume() { if [ -n "${PAUSE:-}" ]; then sh -c "$RESUME"; else set_verb get; fi; }
[ -z "${PAUSE:-}" ] || [ -n "${RESUME:-}" ] || fail 'PAUSE needs RESUME'

kube scale statefulset kassa --replicas=5 >/dev/null
until_true settled 5
clients_begin
follow_log kassa-3
follow_log kassa-4
trap 'resume; clean_up' EXIT
kube scale statefulset kassa --replicas=3 >/dev/null
for pod in kassa-3 kassa-4; do ASK_EVERY_S=0.05 until_true grep 'no longer wanted' "$work/$pod"; done
silence
sleep "$SILENT_S"
resume
until_true kube get statefulset kassa
echo "after $SILENT_S s without the API server, $(kube get pods kassa-3 kassa-4 --ignore-not-found --output name | wc -l) of the 2 pods are still there"
follow_clients
until_true settled 3
clients_end 'pods leave without the API server'
