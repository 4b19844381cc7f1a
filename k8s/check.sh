#!/usr/bin/env bash
# Runs `kassa check` on the volume of a stopped pod, and ends with its exit code: check.sh POD_NUMBER
# KUBECTL="kubectl --context test" chooses another cluster.
set -euo pipefail
read -ra kubectl <<<"${KUBECTL:-kubectl}"
kube() { "${kubectl[@]}" --namespace kassa "$@"; }
if [ $# != 1 ] || [[ ! $1 =~ ^[0-9]+$ ]]; then
  echo 'usage: check.sh POD_NUMBER' >&2
  exit 2
fi
kube get persistentvolumeclaim "data-kassa-$1" >/dev/null
if [ -n "$(kube get pod "kassa-$1" --ignore-not-found --output name)" ]; then
  echo "kassa-$1 has to be stopped first: kubectl scale -n kassa statefulset kassa --replicas=0" >&2
  exit 3
fi
image=$(kube get statefulset kassa --output 'jsonpath={.spec.template.spec.containers[0].image}')
name=check-$1

kube create --filename - >/dev/null <<END
apiVersion: v1
kind: Pod
metadata: {name: $name}
spec:
  restartPolicy: Never
  serviceAccountName: kassa
  automountServiceAccountToken: false
  securityContext: {runAsNonRoot: true, runAsUser: 10001, runAsGroup: 10001, seccompProfile: {type: RuntimeDefault}}
  containers:
    - name: check
      image: $image
      imagePullPolicy: IfNotPresent
      args: [check, /data]
      securityContext: {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
      volumeMounts: [{name: data, mountPath: /data}]
  volumes: [{name: data, persistentVolumeClaim: {claimName: data-kassa-$1}}]
END
trap 'kube delete pod "$name" --now >/dev/null' EXIT

exit_code='{.status.containerStatuses[0].state.terminated.exitCode}'
kube wait "pod/$name" --for="jsonpath=$exit_code" --timeout=1h >/dev/null
kube logs "$name"
exit "$(kube get pod "$name" --output "jsonpath=$exit_code")"
