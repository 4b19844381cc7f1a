#!/usr/bin/env bash
# Three pods with 256 MiB of memory each get all that takes memory, one thing after the other and at once: large
# batches, large carts, a crowd that sends half of a request, a pod that reads nothing for a while. None of them is
# killed for it, and the books are right. Needs root, for control groups.
#
# usage: tests/faults/memory.sh [KASSA [PORT]]
set -euo pipefail
kassa=$(realpath "${1:-target/release/kassa}")
port=${2:-18000}
mib=${MIB:-256}
work=$(mktemp -d)
pids=()

if [ -f /sys/fs/cgroup/cgroup.controllers ]; then
  groups=/sys/fs/cgroup limit=memory.max killed=memory.events
  echo +memory >$groups/cgroup.subtree_control 2>/dev/null || true
else
  groups=/sys/fs/cgroup/memory limit=memory.limit_in_bytes killed=memory.oom_control
fi
group() { echo "$groups/kassa-test-$port-$1"; }

clean_up() {
  kill -CONT "${pids[@]}" 2>/dev/null || true
  kill "${pids[@]}" 2>/dev/null || true
  wait
  for pod in 0 1 2; do rmdir "$(group $pod)" 2>/dev/null || true; done
  rm -rf "$work"
}
trap clean_up EXIT

for pod in 0 1 2; do
  if ! mkdir "$(group $pod)" || ! echo $((mib << 20)) >"$(group $pod)/$limit"; then
    echo 'no memory can be limited here: what pods do with little of it is not tried'
    exit 0
  fi
done

url() { echo "http://127.0.0.1:$((port + $1))"; }
peers=0=127.0.0.1:$((port + 20)),1=127.0.0.1:$((port + 21)),2=127.0.0.1:$((port + 22))
for pod in 0 1 2; do
  (
    echo $BASHPID >"$(group $pod)/cgroup.procs"
    exec "$kassa" serve --pod $pod --peers "$peers" --data "$work/pod-$pod" --http 127.0.0.1:$((port + pod)) \
      --operator 127.0.0.1:$((port + 10 + pod)) --fabric 127.0.0.1:$((port + 20 + pod)) --set cluster.join_only=false 2>"$work/log-$pod"
  ) &
  pids+=($!)
done

all_live() {
  for pod in 0 1 2; do
    kill -0 "${pids[$pod]}" 2>/dev/null && ! grep -q '^oom_kill [1-9]' "$(group $pod)/$killed" || {
      echo "pod $pod was killed during: $1"
      tail -n 5 "$work/log-$pod"
      exit 1
    }
    peak=$(awk '/VmHWM/ { print int($2 / 1024) }' "/proc/${pids[$pod]}/status")
    echo "$1: pod $pod has used up to $peak MiB of its $mib"
  done
}

for pod in 0 1 2; do
  until curl -fs "$(url $pod)/readyz" >/dev/null; do all_live start >/dev/null; sleep 0.2; done
done
all_live start

for batch in payment/batch_init/1000000/1000000 stock/batch_init/1000000/1000000/1 \
  orders/batch_init/1000000/1000000/1000000/1; do
  curl -fsS -X POST "$(url 0)/$batch" >/dev/null
done
"$kassa" bench --overwrite --url "$(url 0)" --url "$(url 1)" --url "$(url 2)" --clients 256 --seconds 10 >"$work/bench"
all_live 'a million of each'

# Carts of some hundred lines, and all of them read again and again on every pod.
carts=()
for cart in $(seq "${CARTS:-60}"); do
  carts+=("$(curl -fsS -X POST "$(url 1)/orders/create/$cart" | cut -d'"' -f4)")
done
for cart in "${carts[@]}"; do
  curl -sS -X POST "$(url $((RANDOM % 3)))/orders/addItem/$cart/[1-${LINES_EACH:-400}]/1" >/dev/null &
  [ "$(jobs -rp | wc -l)" -lt 35 ] || wait -n
done
wait $(jobs -rp | grep -vxFf <(printf '%s\n' "${pids[@]}")) || true
lines=$(curl -fsS "$(url 0)/orders/find/${carts[0]}" | wc -c)
[ "$lines" -gt $((${LINES_EACH:-400} * 5)) ] || { echo "a cart has only $lines bytes of lines"; exit 1; }
for pod in 0 1 2; do printf "url = \"$(url $pod)/orders/find/%s\"\n" "${carts[@]}"; done >"$work/carts"
for _ in 1 2 3; do curl -sS -K "$work/carts" >/dev/null; done
all_live 'large carts'

# A crowd, each of whom sends most of a large head and then nothing.
ulimit -n 16384
head="GET / HTTP/1.1"$'\r\n'"a: $(head -c 40000 /dev/zero | tr '\0' x)"
crowd() {
  for _ in $(seq 1200); do
    exec {client}<>"/dev/tcp/127.0.0.1/$((port + $1))" && printf '%s' "$head" >&"$client" || true
  done
  sleep 2
}
for pod in 0 1 2; do crowd $pod 2>/dev/null & done
"$kassa" bench --overwrite --url "$(url 0)" --url "$(url 1)" --url "$(url 2)" --clients 256 --seconds 8 >"$work/bench" || true
all_live 'a crowd'

# One reads nothing while the others go on, and then has to catch up.
"$kassa" bench --overwrite --url "$(url 0)" --url "$(url 1)" --clients 256 --seconds 15 >"$work/bench" &
bench=$!
sleep 2
kill -STOP "${pids[2]}"
sleep 8
kill -CONT "${pids[2]}"
wait $bench
all_live 'a pod that reads nothing'

until curl -fs "$(url 2)/readyz" >/dev/null; do sleep 0.2; done
"$kassa" verify --url "$(url 2)" --orders 2000 >"$work/verify" || { cat "$work/verify"; exit 1; }
echo "nothing was killed, and the books are right"
