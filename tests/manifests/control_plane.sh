# A real API server and controller manager on loopback, for the scripts that source this file in the root of the repository.
# There is no kubelet, so no pod runs. It needs `jq`, `kubectl`, `etcd`, and the programs of conda-forge's `kubernetes-server`.
# shellcheck shell=bash

work=$(mktemp -d)
servers=()
trap 'kill -KILL "${servers[@]}"; wait 2>/dev/null; rm -rf "$work"' EXIT
fail() { echo "$*"; exit 1; }

serve() {
  "$@" >"$work/$1.log" 2>&1 &
  servers+=($!)
}

# eventually RESULT COMMAND…
eventually() {
  local until=$((SECONDS + 120)) result
  until result=$("${@:2}" 2>&1) && [ "$result" = "$1" ]; do
    [ "$SECONDS" -lt "$until" ] || { tail -n 3 "$work"/*.log; fail "${*:2} gives '$result', and not '$1'"; }
    sleep 0.3
  done
}

start_control_plane() {
  local store peers api
  read -r store peers api < <(python3 -c 'import socket
print(*(s.getsockname()[1] for s in [socket.create_server(("127.0.0.1", 0)) for _ in range(3)]))')
  openssl genrsa -out "$work/accounts.key" 2048 2>/dev/null
  echo 'test,test,test,system:masters' >"$work/tokens"
  export KUBECONFIG=$work/kubeconfig KUBECACHEDIR=$work/cache
  cat >"$KUBECONFIG" <<END
clusters: [{name: test, cluster: {server: "https://127.0.0.1:$api", insecure-skip-tls-verify: true}}]
users: [{name: test, user: {token: test}}]
contexts: [{name: test, context: {cluster: test, user: test, namespace: kassa}}]
current-context: test
END
  serve etcd --data-dir "$work/etcd" --listen-peer-urls "http://127.0.0.1:$peers" \
    --listen-client-urls "http://127.0.0.1:$store" --advertise-client-urls "http://127.0.0.1:$store"
  serve kube-apiserver --etcd-servers "http://127.0.0.1:$store" --bind-address 127.0.0.1 --secure-port "$api" --cert-dir "$work/certs" \
    --advertise-address 127.0.0.1 --endpoint-reconciler-type none --token-auth-file "$work/tokens" --service-account-issuer test \
    --service-account-key-file "$work/accounts.key" --service-account-signing-key-file "$work/accounts.key" \
    --disable-admission-plugins ServiceAccount,TaintNodesByCondition,StorageObjectInUseProtection
  eventually ok kubectl get --raw /readyz
  serve kube-controller-manager --kubeconfig "$KUBECONFIG" --secure-port 0 --leader-elect=false \
    --controllers statefulset,deployment,replicaset,persistentvolume-binder
  kubectl apply --filename k8s/base/namespace.yaml >/dev/null
}

pods() { kubectl get pods --selector "app.kubernetes.io/name=$1" --output json | jq --raw-output ".items | $2"; }
statefulset() { kubectl get statefulset kassa --output json | jq --raw-output "$1"; }
