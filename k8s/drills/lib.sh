# What all drills share: 64 clients that never retry check out through nginx, from a pod of the cluster, while a drill
# does something to kassa's pods. Then the answers are counted, and stock and credit compared with them.
# CLIENTS=48 chooses another number, and RATE=50 limits their checkouts a second.
# KEEP=FILE keeps their report, which has the rate and the latency of each second.
# shellcheck shell=bash
set -euo pipefail

read -ra KUBECTL <<<"${KUBECTL:-kubectl}"
kube() { "${KUBECTL[@]}" --namespace kassa "$@"; }

PODS=(kassa-0 kassa-1 kassa-2)
# A pod is ready again within this: stopping, starting, catching up, and a new volume after a minute.
READY_WITHIN_S=300

fail() { echo "FAILED: $*" >&2; exit 1; }

command -v curl >/dev/null || fail 'the drills need curl; install it'

# This comes before the first change, and before the traps, which delete objects too.
real_shop=$(kube get statefulsets --field-selector metadata.name=kassa --selector 'kassa-drills!=allowed' --output name)
[ -z "$real_shop" ] || fail "drills overwrite data and delete volumes, and this cluster may be a real shop. Choose another with KUBECTL, or mark it as a test cluster:
  ${KUBECTL[*]} label --namespace kassa statefulset kassa kassa-drills=allowed"

work=$(mktemp -d)
# Each start of kubectl takes processor time from the pods of a small node. So frequent questions go through one proxy.
"${KUBECTL[@]}" proxy --unix-socket "$work/api" >/dev/null 2>&1 &
proxy=$!
followers=()
down_pod=
clean_up() {
  [ -z "$down_pod" ] || kube delete pod "$down_pod" --wait=false >/dev/null 2>&1 || true
  kill "$proxy" "${followers[@]}" 2>/dev/null || true
  kube delete pod clients --ignore-not-found --now >/dev/null 2>&1 || true
  rm -rf "$work"
}
trap clean_up EXIT

# Waits until a command succeeds.
until_true() {
  local until=$((SECONDS + READY_WITHIN_S))
  until "$@" >/dev/null 2>&1; do
    [ "$SECONDS" -lt "$until" ] || fail "after $READY_WITHIN_S s still not: $*"
    sleep "${ASK_EVERY_S:-1}"
  done
}

ready() { kube wait --for=condition=Ready --timeout=1s "${@/#/pod/}"; }

# page_of POD PATH: asks the operators' port of the pod with that number.
page_of() { curl -fs --max-time 10 --unix-socket "$work/api" "http://localhost/api/v1/namespaces/kassa/pods/kassa-$1:8100/proxy/$2"; }
status_of() { page_of "$1" status; }

is_down() { ! status_of "$1"; }

# Stops the pod with this number until `bring_back`, or until the drill ends.
take_down() {
  down_pod=kassa-$1
  # No image can have a name in capitals, so the container stops and does not start again.
  kube set image "pod/$down_pod" kassa=DOWN
  until_true is_down "$1"
}

bring_back() {
  kube delete pod "$down_pod" >/dev/null
  down_pod=
}

# Whether so many pods are there, and hold all the data that they are to have.
settled() {
  local last=kassa-$(($1 - 1)) status
  # Any pod that leads nothing there says null; one of them leads.
  for pod in $(seq 0 $(($1 - 1))); do
    status=$(status_of "$pod") || return 1
    grep -q "\"pods\":$1,[^}]*\"moving\":0" <<<"$status" || return 1
    ! grep -q '"left_to_move":[1-9]' <<<"$status" || return 1
  done
  [ "$(kube get pods --selector app.kubernetes.io/name=kassa --no-headers | wc -l)" = "$1" ] && ready "$last"
}

# Has the clients begin. More flags for `kassa bench` may follow.
clients_begin() {
  until_true ready "${PODS[@]}"
  kube delete pod clients --ignore-not-found --now >/dev/null 2>&1
  local more
  image=$(kube get statefulset kassa --output 'jsonpath={.spec.template.spec.containers[0].image}')
  # These kinds of orders never run out.
  [[ " $* " =~ \ (live|purchases|holds)\  ]] || set -- --count 1000000 "$@"
  [ -z "${RATE:-}" ] || [[ " $* " == *' --rate '* ]] || set -- --rate "$RATE" "$@"
  more=$(printf ', "%s"' "$@")
  kube apply --filename - >/dev/null <<EOF
apiVersion: v1
kind: Pod
metadata: {name: clients, labels: {app.kubernetes.io/name: kassa-clients}}
spec:
  restartPolicy: Never
  terminationGracePeriodSeconds: 120
  securityContext: {runAsNonRoot: true, runAsUser: 10001, seccompProfile: {type: RuntimeDefault}}
  containers:
    - name: clients
      image: $image
      imagePullPolicy: IfNotPresent
      # Or it starves while a pod starts on a small node, and takes its own wait for that of a request.
      resources: {requests: {cpu: 300m}}
      args: [bench, --json, --overwrite, --url, http://nginx, --clients, "${CLIENTS:-64}", --seconds, "900"$more]
      env: [{name: KASSA_ALLOW_TEST_DATA, value: "true"}]
      securityContext: {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
EOF
  until_true clients_have_started
  follow_clients
  until_true clients_run_or_ended
  grep -q 'the load runs' "$work/log" || fail "the clients did not begin: $(cat "$work/log")"
}

clients_have_started() { kube get pod clients --output 'jsonpath={.status.phase}' | grep -E 'Running|Succeeded|Failed'; }
clients_run_or_ended() { grep 'the load runs' "$work/log" || ! kill -0 "$logs"; }

# Copies the clients' log from its beginning. A drill that interrupts the API server calls it again.
follow_clients() {
  [ -z "${logs:-}" ] || kill "$logs" 2>/dev/null || true
  rm -f "$work/log"
  "${KUBECTL[@]}" --namespace kassa logs --follow clients >"$work/log" 2>&1 &
  logs=$!
}

# Copies what a pod logs into $work/POD, until the pod or the drill ends.
follow_log() {
  "${KUBECTL[@]}" --namespace kassa logs --follow "$1" >"$work/$1" 2>&1 &
  followers+=($!)
}

# Ends the load and prints what came of it: clients_end WHAT [LONGEST_MS]. Fails on any failed request, and on one that
# took longer than that.
clients_end() {
  sleep 3
  clients_report "$1"
  [ "$failed" = 0 ] || fail "$failed requests: $(sed -n '/"errors": {/,/}/p' "$work/log" | tr -d ' \n')"
  [ -z "${2:-}" ] || [ "$longest" -le "$2" ] || fail "a request took $longest ms, and may take $2"
}

# The same, where requests may fail. Books must be right all the same.
clients_report() {
  kube delete pod clients --wait=false >/dev/null
  wait "$logs" || true
  logs=
  local requests
  requests=$(value committed)
  failed=$(value errors_total)
  longest=$(value longest_request_ms)
  longest=${longest%.*}
  [ -z "${KEEP:-}" ] || sed -n '/^{/,$p' "$work/log" >"$KEEP"
  [ -n "$requests" ] || { cat "$work/log"; fail 'the clients did not report'; }
  printf '%-44s %9s requests  %6s failed  longest %6s ms\n' "$1" "$requests" "$failed" "$longest"
  [ "$(value orders_ran_out)" = false ] || fail 'the orders ran out before the drill was over'
  [ "$(value agree)" = true ] || { sed -n '/"books": {/,/}/p' "$work/log"; fail 'the books do not agree'; }
}

value() { sed -n "s/^ *\"$1\": \([^,]*\),*$/\1/p" "$work/log" | head -n 1; }
