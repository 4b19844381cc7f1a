#!/usr/bin/env bash
# Backs a cluster up to a real S3 server while it sells, while its pods are killed, and while it grows from 3 pods to 5. Then every disk
# is deleted, and the backup is restored three ways: run.sh [KASSA [PORT]]. It needs nginx, jq, and `weed` of SeaweedFS.
# S3 listens on PORT + 60, and the rest of SeaweedFS on the seven ports above that.
# shellcheck source=tests/faults/lib.sh
. "$(dirname "$0")/../faults/lib.sh"
shoppers=$(realpath "$(dirname "$0")/shoppers.py")
s3=$((port + 60))
backup=s3://backups/a/shop
export AWS_ACCESS_KEY_ID=kassa-test-key AWS_SECRET_ACCESS_KEY=kassa-test-secret AWS_ENDPOINT_URL=http://127.0.0.1:$s3 AWS_REGION=us-east-1
weed='' follower=''
finish() {
  for pid in $follower $weed; do kill -9 "$pid" 2>/dev/null || true; done
  clean_up
}
trap finish EXIT

signed() { curl -fsS --aws-sigv4 "aws:amz:$AWS_REGION:s3" --user "$AWS_ACCESS_KEY_ID:$AWS_SECRET_ACCESS_KEY" -H 'x-amz-content-sha256: UNSIGNED-PAYLOAD' "$@"; }
start_s3() {
  mkdir -p "$work/s3"
  weed server -dir="$work/s3" -ip=127.0.0.1 -ip.bind=127.0.0.1 -master.telemetry=false -master.volumeSizeLimitMB=256 -volume.max=64 \
    -master.port=$((s3 + 1)) -master.port.grpc=$((s3 + 2)) -volume.port=$((s3 + 3)) -volume.port.grpc=$((s3 + 4)) \
    -filer.port=$((s3 + 5)) -filer.port.grpc=$((s3 + 6)) -s3 -s3.port="$s3" -s3.port.grpc=$((s3 + 7)) -s3.port.iceberg=0 >>"$work/weed.log" 2>&1 &
  weed=$!
  eventually signed "$AWS_ENDPOINT_URL/"
}
follow() {
  "$kassa" backup "$backup" --follow --data "$data" >>"$work/follow" 2>&1 &
  follower=$!
}
# In milliseconds, by the cluster's metric.
reached() { statuses 5 | jq 'map(.backup_ms) | max // 0'; }
has_reached() { [ "$(reached)" -ge "$1" ]; }
catch_up() {
  local now
  now=$(date +%s%3N)
  for _ in 1 2 3; do if (eventually has_reached "$now") 2>/dev/null; then return; fi; done
  fail "the backup does not catch up: $(cat "$work/follow")"
}
kill_pod() { kill -9 "$(cat "$data/pod-$1/pid")"; }

start_s3
eventually signed -X PUT "$AWS_ENDPOINT_URL/backups"
start_behind_nginx
python3 "$shoppers" buy "$shop" "$work/acknowledged" &
clients=$!
eventually test -s "$work/acknowledged"

echo '== wrong credentials are refused, and not shown'
! AWS_SECRET_ACCESS_KEY=another-secret AWS_SESSION_TOKEN=a-token "$kassa" backup "$backup" --data "$data" >"$work/said" 2>&1 || fail 'a wrong key is taken'
cat "$work/said"
! grep -E 'kassa-test-key|another-secret|a-token' "$work/said" || fail 'credentials are shown'

echo '== the backup follows, while pods die and come'
follow
kill_pod 0
catch_up
"$kassa" scale 5 --data "$data"
for pod in 1 2; do
  sleep 3
  kill_pod "$pod"
  eventually ready "$pod"
done
kill -9 "$follower"
follow
"$kassa" scale 5 --data "$data" --wait >/dev/null
catch_up

echo '== S3 goes away, and comes back'
kill -STOP "$weed"
sleep 8
kill -CONT "$weed"
catch_up

echo '== another backup takes over, and deletes unnamed files on more than one page of a listing'
signed -o /dev/null -X PUT --data x "$AWS_ENDPOINT_URL/backups/a/shop/files/tail/000001-9[00000001-00001100].kassa"
"$kassa" backup "$backup" --full --data "$data" || "$kassa" backup "$backup" --full --data "$data"
! wait "$follower" || fail 'two backups write to one place'
grep 'taken this backup over' "$work/follow"
! signed "$AWS_ENDPOINT_URL/backups?list-type=2&prefix=a%2Fshop%2Ffiles%2Ftail%2F000001-9" | grep -q '<Key>' || fail 'unnamed files stay'
follow
catch_up

echo '== every disk is lost'
lag=0
for _ in $(seq 40); do
  behind=$(($(date +%s%3N) - $(reached)))
  lag=$((behind > lag ? behind : lag))
  sleep 0.5
done
echo "the backup was at most $lag ms behind"
kill -9 "$up" "$follower"
for pod in 0 1 2 3 4; do kill_pod "$pod" 2>/dev/null || true; done
kill "$clients"
wait "$clients"
up='' follower='' clients=''
rm -rf "$data"
TMPDIR=$work "$kassa" audit "$backup"
! grep -E 'kassa-test-(key|secret)' "$work/follow" || fail 'credentials are shown'

for flags in '--pods 3' '--pods 5' '--shards 48 --without-carts'; do
  echo "== restore $flags"
  # shellcheck disable=SC2086 # Its words are arguments.
  "$kassa" restore "$backup" --into "$data" $flags >"$work/restored"
  grep -v '^  order' "$work/restored"
  # shellcheck disable=SC2119 # A restored directory needs no flags.
  start
  shop=http://127.0.0.1:$port
  python3 "$shoppers" check "$shop" "$work/acknowledged" "$(sed -n 's/^the books balance as of //p' "$work/restored")" "$flags"
  KASSA_ALLOW_TEST_DATA=true sells 1
  "$kassa" audit --data "$data"
  stop
  rm -rf "$data"
done
echo 'everything that was acknowledged before the cut is restored'
