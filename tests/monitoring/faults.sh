# For `run.sh --faults`: one fault after the other, and the alert that it is for.
# shellcheck shell=bash

fires() {
  firing() { query "ALERTS{alertname=\"$1\", alertstate=\"firing\"}" | grep -q metric; }
  eventually "$2: $1 fires" firing "$1"
}
passes() {
  quiet() { [ "$(query "ALERTS{alertname=\"$1\"}")" = '[]' ]; }
  eventually "$2: $1 has passed" quiet "$1"
}
ready() { curl -fs "http://127.0.0.1:$((port + 100 + $1))/readyz"; }
pid_of() { cat "$data/pod-$1/pid"; }
end() {
  kill -9 "$(pid_of "$1")"
  gone() { ! curl -s "http://127.0.0.1:$((port + 100 + $1))/healthz"; }
  eventually "pod $1 is gone" gone "$1"
}
# Starts a pod that `up` leaves where it lies; what is written to descriptor 7 makes it ill. `up` holds the pod's usual port for shops.
begin() {
  [ -p "$work/ill" ] || mkfifo "$work/ill"
  exec 7<>"$work/ill"
  "$kassa" serve --config "$data/pod-$1/kassa.toml" --http "127.0.0.1:$((port + 50 + $1))" --faults-from-stdin <&7 >"$work/pod-$1.log" 2>&1 &
  running+=($!)
}

sed -Ei 's/(age_seconds.*) > 60/\1 > 5/' "$work/kassa.rules.yaml"
start_prometheus
start_cluster --no-restart --tls
"$kassa" bench --overwrite --data "$data" --clients 8 --count 1000000 --seconds 600 >"$work/bench" 2>&1 &
running+=($!)

end 2
fires KassaPodDown 'a pod is killed'
begin 2
eventually 'pod 2 is ready' ready 2
passes KassaPodDown 'it is back'

echo 'slow-disk 200' >&7
fires KassaDiskSlow 'every write takes 0.2 s longer'
echo 'slow-disk 5000' >&7
fires KassaReplicaBehind 'every write takes 5 s longer'
echo 'slow-disk 20000' >&7
fires KassaEventLoopSilent 'every write takes 20 s longer'
echo heal >&7
passes KassaEventLoopSilent 'its event loop runs again'
passes KassaDiskSlow 'its disk is well again'
passes KassaReplicaBehind 'and it has caught up'

"$kassa" certs leaf "$data/tls" --days 10 --replace
fires KassaCertificate 'a certificate for ten days'
"$kassa" certs leaf "$data/tls" --replace
passes KassaCertificate 'one for ten years'

end 2
rm -r "$data"/pod-2/{identity,order,stock,payment}
begin 2
fires KassaVolumeLost 'a pod has lost its volume'
"$kassa" replace --data "$data" --pod 2
passes KassaVolumeLost 'it is refilled'

end 1
end 2
fires KassaNoLeader 'two of three pods are killed'
fires KassaRequestsFail 'and nobody can buy'
kill "${running[@]}" 2>/dev/null || true
wait "${running[@]}" || true
running=()

# Payment on one pod and stock on another. Root can also give them a small disk and little memory.
mkdir "$work/small"
if mount -t tmpfs -o size=2g tmpfs "$work/small" 2>/dev/null; then small=yes; else small=; fi
data=$work/small/cluster
start_prometheus
printf '[cluster]\nreplicas = 1\n' >"$work/single.toml"
start_cluster --no-restart --pods 2 --payment-pods 1 --stock-pods 1 --config "$work/single.toml"
if [ -n "$small" ]; then
  fallocate -l "$(($(df --output=avail -B1 "$work/small" | tail -n 1) - (200 << 20)))" "$work/small/filler"
  fires KassaDiskFilling 'a tenth of the disk is free'
  rm "$work/small/filler"
  passes KassaDiskFilling 'there is room again'

  group=/sys/fs/cgroup/memory/kassa-test-$port limit=memory.limit_in_bytes
  [ ! -f /sys/fs/cgroup/cgroup.controllers ] || group=/sys/fs/cgroup/kassa-test-$port limit=memory.max
  mkdir "$group"
  pid_of 1 >"$group/cgroup.procs"
  resident_kib=$(awk '/VmRSS/ { print $2 }' "/proc/$(pid_of 1)/status")
  echo $((resident_kib * 1024)) >"$group/$limit"
  fires KassaMemoryHigh 'a pod takes most of what it may'
  echo $((1 << 40)) >"$group/$limit"
  passes KassaMemoryHigh 'it may take more'
else
  echo '  no disk can be mounted here: KassaDiskFilling and KassaMemoryHigh are not tried'
fi
"$kassa" bench --overwrite --data "$data" --clients 64 --count 1000000 --seconds 600 >"$work/bench" 2>&1 &
running+=($!)
sells() { query 'sum(kassa_reservations) > 0' | grep -q metric; }
eventually 'checkouts are in flight' sells
end 0
fires KassaReservationStuck 'payment is gone while checkouts hold units'
