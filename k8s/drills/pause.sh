#!/usr/bin/env bash
# Scales to no pod at all under load, and back to three. Requests fail meanwhile, and nothing is lost.
. "$(dirname "$0")/lib.sh"
clients_begin --rate 200
sleep 3
kube scale statefulset kassa --replicas=0 >/dev/null
kube wait --for=delete --timeout="${READY_WITHIN_S}s" "${PODS[@]/#/pod/}" >/dev/null
kube scale statefulset kassa --replicas=3 >/dev/null
until_true settled 3
clients_report 'no pods, and three again'
clients_begin
clients_end 'afterwards'
