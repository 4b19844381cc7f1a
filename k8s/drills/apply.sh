#!/usr/bin/env bash
# From nothing to the first checkout: apply.sh [OVERLAY]. It may take 20 s where all images are on the nodes.
. "$(dirname "$0")/lib.sh"
overlay=${1:-$(dirname "$0")/../overlays/minikube}
# Claims that were spared may hold a real shop, which the overlay would mark as a test cluster.
existing=$(kube get statefulsets,persistentvolumeclaims --selector app.kubernetes.io/name=kassa --output name)
[ -z "$existing" ] || fail 'there is a cluster already. "Clean up" in k8s/README.md removes it, with its data'

now_ms() { date +%s%3N; }

# The tour of README.md. A port is forwarded to one pod of nginx, once there is one.
buy() {
  local shop user item order
  kill -0 "${forward:-}" 2>/dev/null || {
    kube port-forward service/nginx :80 >"$work/port" 2>&1 &
    forward=$!
  }
  shop=http://127.0.0.1:$(sed -n 's/^Forwarding from 127.0.0.1:\([0-9]*\) .*/\1/p' "$work/port")
  ask() { curl -fsX POST "$shop/$1"; }
  id() { cut -d'"' -f4; }
  user=$(ask payment/create_user | id) && ask "payment/add_funds/$user/100" &&
    item=$(ask stock/item/create/7.25 | id) && ask "stock/add/$item/10" &&
    order=$(ask "orders/create/$user" | id) && ask "orders/addItem/$order/$item/2" &&
    ask "orders/checkout/$order"
}

begun=$(now_ms)
"${KUBECTL[@]}" apply --kustomize "$overlay"
ASK_EVERY_S=0.2 until_true buy
took=$(($(now_ms) - begun))
kill "$forward"
printf '%-44s %6s ms\n' 'from apply to the first checkout' "$took"
[ "$took" -le 20000 ] || fail 'it may take 20 s'
