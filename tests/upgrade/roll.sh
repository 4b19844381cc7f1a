#!/usr/bin/env bash
# Three pods of a release are rolled forward, back and forward, and the level is raised. Meanwhile `kassa verify` runs again
# and again, beside clients of `kassa bench` that never retry. If the level has risen, the release has to be refused.
# shop.sh adds purchases, holds, refunds with tax, corrections and a backup. The release is 0.4.0 or later.
#   roll.sh NEW_KASSA PORT OLD_KASSA      `build.sh COMMIT` makes the old one. Needs nginx, jq and Python.
# CLIENTS=2 RATE=5 makes the load lighter, for debug builds.
# shellcheck source=tests/faults/lib.sh
. "$(dirname "$0")/../faults/lib.sh"
new=$kassa
old=$(realpath "${3:?usage: roll.sh NEW_KASSA PORT OLD_KASSA}")
operators=http://127.0.0.1:$((port + 100))
client_count=${CLIENTS:-8}
# shellcheck source=tests/upgrade/shop.sh
. "$(dirname "$0")/shop.sh"

highest_level() { "$1" --version | sed -E 's/.*highest cluster level ([0-9]+).*/\1/'; }
old_level=$(highest_level "$old")
new_level=$(highest_level "$new")
[ "$new_level" -ge "$old_level" ] || fail "$new supports only lower levels than $old"
with_new_level() { if [ "$new_level" -gt "$old_level" ]; then "$@"; fi; }

# `kassa up` starts a pod that has ended from this path again, whichever build lies there by then.
installed=$work/kassa
install_build() { cp "$1" "$installed.next" && mv "$installed.next" "$installed"; }

pid_of() { cat "$data/pod-$1/pid"; }
has_restarted() { [ "$(pid_of "$1")" != "$2" ] && ready "$1"; }

# roll BUILD POD…
roll() {
  local pod before
  install_build "$1"
  for pod in "${@:2}"; do
    place_holds
    before=$(pid_of "$pod")
    kill "$before"
    eventually has_restarted "$pod" "$before"
    cmp -s "/proc/$(pid_of "$pod")/exe" "$1" || fail "pod $pod does not run $1"
    end_holds
    refund_book
    track_empty_reference
    verified_once_more
  done
  echo "pods ${*:2} run $("$1" --version)"
}

verify_until_told() {
  until [ -e "$work/enough" ]; do
    KASSA_ALLOW_TEST_DATA=true "$new" verify --url "$shop" --orders $((25 * client_count)) --clients "$client_count" >"$work/verify" 2>&1 ||
      { touch "$work/wrong"; return; }
    echo >>"$work/verified"
  done
}
runs() { wc -l <"$work/verified"; }
has_run() { [ -e "$work/wrong" ] || [ "$(runs)" -ge "$1" ]; }
verified_once_more() {
  eventually has_run $(($(runs) + 1))
  [ ! -e "$work/wrong" ] || fail "$(cat "$work/verify")"
}

is_raised() { statuses 3 | jq -e --argjson level "$new_level" 'length == 3 and all(.level == $level and .disk_level == $level)'; }

# refuses CODE TEXT COMMAND…
refuses() {
  local code=0
  "${@:3}" >"$work/said" 2>&1 || code=$?
  if [ "$code" != "$1" ] || ! grep -F "$2" "$work/said"; then fail "${*:3} ended with $code: $(cat "$work/said")"; fi
}

old_build_is_refused() {
  local empty
  # The old build on its old disk ends with 4, so that `kassa up` does not start it again.
  install_build "$old"
  kill "$(pid_of 2)"
  eventually grep 'pod 2 ended (exit code 4)' "$work/up"
  grep -F "identity is of cluster level $new_level, and" "$data/pod-2/log" || fail 'the old build gave no reason'

  "$old" serve --config "$data/pod-2/kassa.toml" --data "$work/empty" --http "127.0.0.1:$((port + 52))" --with-parent $$ \
    >"$work/empty.log" 2>&1 &
  empty=$!
  eventually grep -F 'a newer kassa' "$work/empty.log"
  grep -m1 -F 'a newer kassa' "$work/empty.log"
  kill "$empty"
  wait "$empty"
}

install_build "$old"
kassa=$installed start_behind_nginx
clients_begin --overwrite --clients "$client_count" ${RATE:+--rate "$RATE"}
: >"$work/verified"
verify_until_told &
verifier=$!
trap 'kill $verifier $shoppers $corrector $follower 2>/dev/null || true; clean_up' EXIT
shop_begins
refund_book

roll "$new" 0 1
with_new_level refuses 3 "pod 2 runs $("$old" --version | cut -d ' ' -f 1,2)" "$new" upgrade --url "$operators" --yes
roll "$new" 2
follow_with "$new"
with_new_level refuses 3 'There is no way back' "$new" upgrade --url "$operators"
roll "$old" 2 1 0
follow_with "$old"
roll "$new" 1 2 0
follow_with "$new"
stop_following
audit_backup_with "$old"
audit_backup_with "$new"
follow_with "$new"
"$new" upgrade --data "$data" --yes
verified_once_more
eventually is_raised
roll "$new" 2

touch "$work/enough"
wait "$verifier"
[ ! -e "$work/wrong" ] || fail "$(cat "$work/verify")"
echo "$(runs) runs of kassa verify found nothing wrong"
clients_end
shop_ends

with_new_level old_build_is_refused
KASSA_ALLOW_TEST_DATA=true sells 0
stop
whole
restore_all
echo 'the upgrade lost nothing'
