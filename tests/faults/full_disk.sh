#!/usr/bin/env bash
# One pod's directory lies on a disk of its own, which fills up. That pod stops itself, and again whenever it is
# started; the others sell on. Once there is room it comes back whole. Needs root, for a small file system.
#
# usage: tests/faults/full_disk.sh [KASSA [PORT]]
. "$(dirname "$0")/lib.sh"

start
sells 0
stop

mkdir "$work/aside"
mv "$data/pod-1" "$work/aside/"
mkdir "$data/pod-1"
mount -t tmpfs -o size=48m tmpfs "$data/pod-1"
cp -a --sparse=always "$work/aside/pod-1/." "$data/pod-1/"
# The log has its room already. Tables need more, and are to be written all the time.
KASSA_LIMITS_LOG_BYTES_MAX=65536 start
sells 1

# The pod's log lies on the same disk, and this test reads it.
fallocate --keep-size --length 1m "$data/pod-1/log"
dd if=/dev/zero of="$data/pod-1/ballast" bs=4k status=none 2>/dev/null || true
sells 0
eventually grep -q 'pod 1 ended (exit code 70' "$work/up"
sells 2
# It is tried again and again, after growing pauses, and `up` says so once.
starts() { grep -c 'pod-1/.*No space left on device.*mend' "$data/pod-1/log"; }
tried_often() { [ "$(starts)" -ge 3 ]; }
eventually tried_often
sells 0
if grep -q 'not started again' "$work/up"; then fail 'it was given up'; fi
[ "$(grep -c 'pod 1 ended' "$work/up")" = 1 ] || fail 'it is told more than once'
tried=$(starts)
if "$kassa" doctor --data "$data" >"$work/doctor"; then fail 'the doctor finds nothing'; fi
grep -q 'pod.1: its disk is full' "$work/doctor" || fail "$(cat "$work/doctor")"
curl -sN --max-time 3 "http://127.0.0.1:$((port + 99))/events" >"$work/console" || true
grep -qE 'pod 1 has stopped itself[^"]*No space left|pod 1: its disk is full' "$work/console" || fail "$(cat "$work/console")"

rm "$data/pod-1/ballast"
eventually ready 1
sells 1
stop
whole
echo "full disk: pod 1 was started $tried times without room, nothing was lost"
