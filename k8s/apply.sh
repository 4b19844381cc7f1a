#!/usr/bin/env bash
# Installs or updates kassa, and keeps the number of pods that runs: apply.sh OVERLAY [FLAGS OF KUBECTL APPLY]
#
# `kubectl apply -k` would set `replicas` back to what the manifests say, or to 1 if they say nothing.
# KUBECTL="kubectl --context test" chooses another cluster.
set -euo pipefail
read -ra kubectl <<<"${KUBECTL:-kubectl}"
if [ $# = 0 ] || [ ! -d "$1" ]; then
  echo 'usage: apply.sh OVERLAY, a folder such as k8s/overlays/minikube' >&2
  exit 2
fi
overlay=$(cd "$1" && pwd)
shift

# The overlay knows the namespace. If the cluster cannot be asked, the script ends here.
replicas=$("${kubectl[@]}" get --kustomize "$overlay" --ignore-not-found --output \
  'go-template={{range .items}}{{if and (eq .kind "StatefulSet") (eq .metadata.name "kassa")}}{{.spec.replicas}}{{end}}{{end}}')

work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
ln -s "$overlay" "$work/overlay"
# A new installation gets three pods, also with the autoscaler's component, which leaves the number out.
cat >"$work/kustomization.yaml" <<END
resources: [overlay]
patches:
  - target: {kind: StatefulSet, name: kassa}
    patch: '[{"op": "add", "path": "/spec/replicas", "value": ${replicas:-3}}]'
END
"${kubectl[@]}" apply --kustomize "$work" "$@"
