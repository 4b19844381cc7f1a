#!/usr/bin/env bash
# Puts HAProxy before three pods. Unlike kassa's nginx, it repeats no request, and relies on /readyz alone. It must take a pod out
# whose disk hangs, and must keep all pods while all disks hang. Needs haproxy and jq.
#   balancer.sh KASSA PORT
# shellcheck source=tests/faults/pods.sh
. "$(dirname "$0")/pods.sh"
pods=(0 1 2)
stats=127.0.0.1:$((port - 99))

{
  printf 'defaults\n mode http\n timeout connect 1s\n timeout client 10s\n timeout server 10s\n'
  printf 'listen stats\n bind %s\n stats uri /\n' "$stats"
  printf 'listen shop\n bind %s\n option httpchk GET /readyz\n' "${shop#http://}"
  for pod in "${pods[@]}"; do echo " server $pod 127.0.0.1:$((port + pod)) check inter 100ms fall 2 rise 2"; done
} >"$work/haproxy.cfg"

in_service() { curl -fs "http://$stats/;csv" | awk -F, '$1 == "shop" && $2 ~ /^[0-9]$/ && $18 ~ /^UP/ { printf "%s", $2 }'; }
is_in_service() { [ "$(in_service)" = "$1" ]; }
write() { curl -s -o /dev/null -w '%{http_code}\n' --max-time 2 -X POST "$1/payment/create_user" || true; }
keep_writing() { while :; do write "http://127.0.0.1:$port" >/dev/null; done; }

for pod in "${pods[@]}"; do start_pod "$pod" ''; done
PATH=$PATH:/usr/sbin haproxy -db -f "$work/haproxy.cfg" >"$work/up" 2>&1 &
up=$!
eventually is_in_service 012
keep_writing &
clients=$!

# A pod stops itself if one write takes 10 s.
slow_disk 1 8000
eventually is_in_service 02
answers=$(for _ in $(seq 30); do write "$shop"; done | sort -u)
[ "$answers" = 200 ] || fail "with one hung disk, the answers were $answers"
slow_disk 1 0
eventually is_in_service 012
echo 'a pod with a hung disk gets no requests, and gets them again afterwards'

for pod in "${pods[@]}"; do slow_disk "$pod" 4000; done
for _ in $(seq 100); do
  [ -n "$(in_service)" ] || fail 'all pods are out of service'
  sleep 0.1
done
echo "while all disks hang, these pods stay in service: $(in_service)"
