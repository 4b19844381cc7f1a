#!/usr/bin/env bash
# The alert rules and the dashboard, tried with a real Prometheus: `run.sh [KASSA [PORT]]`. It needs `promtool`, `prometheus` and `jq`.
# With `--faults` in front each alert has to fire under the fault that it is for, as far as that can be brought about on one machine.
# The cluster listens around PORT as `kassa up` does, Prometheus on PORT + 50, and `kassa webhooks` on PORT + 51.
set -euo pipefail
cd "$(dirname "$0")/../.."
faults=; [ "${1:-}" != --faults ] || { faults=yes; shift; }
kassa=$(realpath "${1:-target/release/kassa}")
port=${2:-18000}
# Every pod leads something, as on several machines.
export KASSA_CLUSTER_LEADERS=spread
here=k8s/components/monitoring
work=$(mktemp -d)
data=$work/cluster
running=()
finish() {
  for pid in "${running[@]}"; do kill "$pid" 2>/dev/null || true; done
  wait || true
  umount "$work/small" 2>/dev/null || true
  rmdir /sys/fs/cgroup{,/memory}/"kassa-test-$port" 2>/dev/null || true
  rm -rf "$work"
}
trap finish EXIT

# As Prometheus reads them: what the resource wraps.
sed '1,/^spec:/d; s/^  //' "$here/rules.yaml" >"$work/kassa.rules.yaml"
cp tests/monitoring/rules.yaml "$work/rules.test.yaml"
promtool test rules "$work/rules.test.yaml"
sed -n 's/^ *runbook: //p' "$here/rules.yaml" | while IFS='#' read -r file alert; do
  grep -qix "### $alert" "$file" || { echo "$file says nothing of $alert"; exit 1; }
done

prometheus=http://127.0.0.1:$((port + 50))
query() { curl -fsS "$prometheus/api/v1/query" --data-urlencode "query=$1" | jq -c .data.result; }
# Waits until the command succeeds.
eventually() {
  for _ in $(seq 600); do
    if "${@:2}" >/dev/null 2>&1; then echo "  $1"; return; fi
    sleep 0.1
  done
  echo "never: $1"; exit 1
}

start_prometheus() {
  # What takes minutes takes seconds here.
  sed -Ei 's/for: .*/for: 2s/; s/\[5m\]/[10s]/g' "$work/kassa.rules.yaml"
  cat >"$work/prometheus.yaml" <<END
global: {scrape_interval: 1s, evaluation_interval: 1s}
rule_files: [kassa.rules.yaml]
scrape_configs:
  - job_name: kassa
    static_configs: [{targets: [127.0.0.1:$((port + 100)), 127.0.0.1:$((port + 101)), 127.0.0.1:$((port + 102))]}]
  - job_name: kassa-webhooks
    static_configs: [{targets: [${webhooks_metrics:-}]}]
END
  prometheus --config.file="$work/prometheus.yaml" --storage.tsdb.path="$work/series" \
    --web.listen-address="127.0.0.1:$((port + 50))" >"$work/prometheus.log" 2>&1 &
  running+=($!)
}

start_cluster() {
  : >"$work/up.log"
  "$kassa" up --data "$data" --http-port "$port" "$@" >"$work/up.log" 2>&1 &
  running+=($!)
  eventually 'the cluster is ready' grep -q 'is ready' "$work/up.log"
}

if [ -n "$faults" ]; then
  . tests/monitoring/faults.sh
  exit
fi

webhooks_metrics=127.0.0.1:$((port + 51))
start_prometheus
start_cluster --tls --zones 3
# The component's own configuration, on this machine's ports. The load makes no event of the chosen type.
echo "whsec_$(head -c 32 /dev/urandom | base64)" >"$work/secrets"
sed "s|/data|$work|; s|/secrets/|$work/|; s|\[::\]:8300|$webhooks_metrics|; s|kassa:8000|127.0.0.1:$port|
  /^\[feed]/a from = 'start'\ntypes = ['kassa.order.expired']" k8s/components/webhooks/webhooks.toml >"$work/webhooks.toml"
WEBHOOKS_URL=http://$webhooks_metrics "$kassa" webhooks --config "$work/webhooks.toml" >"$work/webhooks.log" 2>&1 &
running+=($!)
"$kassa" bench --overwrite --data "$data" --seconds 15 --mix checkout=8,edit=1,read=1 >"$work/bench" &
load=$!
for pod in 0 1 2; do curl -fsS "http://127.0.0.1:$((port + 100 + pod))/metrics" | promtool check metrics; done
sees_all() { query 'sum(up) == 4' | grep -q metric; }
eventually 'Prometheus sees all pods and the webhooks' sees_all
curl -fsS "http://$webhooks_metrics/metrics" | promtool check metrics
wait "$load" || { cat "$work/bench"; exit 1; }

# Every query of the dashboard has an answer.
wrong=0
while read -r expression; do
  [ "$(query "${expression//\$__rate_interval/20s}")" != '[]' ] || { echo "no answer: $expression"; wrong=1; }
done < <(jq -r '.panels[].targets[].expr' "$here/dashboard.json")
# A rule has none while all is well; but what it asks for is there.
for metric in $(sed '/expr:/,/for:/!d' "$here/rules.yaml" | grep -oE '\b(kassa_|process_|up)[a-z_]*' | sort -u); do
  job=kassa; [[ $metric != kassa_webhooks_* ]] || job='kassa-webhooks'
  [ "$(query "$metric{job=\"$job\"}")" != '[]' ] || { echo "no such metric: $metric"; wrong=1; }
done
echo "$(jq '[.panels[].targets[]] | length' "$here/dashboard.json") queries of the dashboard were run"
exit "$wrong"
