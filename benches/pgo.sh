#!/usr/bin/env bash
# Builds target/pgo/kassa with profile-guided optimization. It is the same program, but takes less processor time.
# The script builds kassa with counters, puts a cluster of it under load, and builds it again by these counts.
# Needs curl, jq and `rustup component add llvm-tools`.
#   [LLVM_PROFDATA=PROGRAM] [PORT=18000] benches/pgo.sh
set -euo pipefail
cd "$(dirname "$0")/.."
[ $# = 0 ] || { sed -n '2,5s/^# //p' benches/pgo.sh; exit 2; }

host=$(rustc --print host-tuple)
target=$(realpath -m "${CARGO_TARGET_DIR:-target}")
out=$target/pgo
profdata=${LLVM_PROFDATA:-$(rustc --print sysroot)/lib/rustlib/$host/bin/llvm-profdata}
llvm=$(rustc -vV | sed -n 's/^LLVM version: \([0-9]*\).*/\1/p')
if ! grep -q "version $llvm\." <<<"$("$profdata" --version 2>&1)"; then
  echo "$profdata is missing, or is not of LLVM $llvm. Run \`rustup component add llvm-tools\`, or set LLVM_PROFDATA." >&2
  exit 2
fi
for program in curl jq; do
  command -v "$program" >/dev/null || { echo "$program is missing. Install it." >&2; exit 2; }
done

# With a target, cargo builds its build scripts without these flags.
build() { RUSTFLAGS="${RUSTFLAGS:-} $1" cargo build --locked --profile dist --bin kassa --target "$host"; }

run() {
  echo "  kassa $*"
  "$kassa" "$@" >/dev/null 2>"$work/errors" || fail "kassa $1 has failed: $(cat "$work/errors")"
}
# A fast machine may sell all carts of a batch before the time is up. The load then ends early, which does no harm.
buy() { run bench --url "$shop" --seconds 6 --overwrite "$@"; }

echo '1/4: building kassa with counters'
rm -rf "$out/counts"
build "-Cprofile-generate=$out/counts"
set -- "$target/$host/dist/kassa" "${PORT:-18000}"
. tests/faults/lib.sh

# Code that does not run here becomes small instead of fast. So the load has all that a pod or a command spends much time on.
echo '2/4: counting under load'
KASSA_CLUSTER_LEADERS=gathered start
buy --orders purchases --clients 64
buy --orders purchases --clients 256 --merge 128
buy --orders holds
buy --clients 64 --count 100000
buy --clients 256 --count 100000 --skew one
buy --orders live --mix checkout=4,edit=1,read=4
run backup "$work/backup" --data "$data"
run export orders --data "$data"
run export entries --data "$data"
# A restore ends with an audit.
run restore "$work/backup" --into "$work/restored" --pods 1
stop
KASSA_CLUSTER_LEADERS=spread start --tls
buy --orders purchases
buy --orders changed --count 20000
run scale 4 --wait --data "$data"
stop

echo '3/4: building kassa by the counts'
"$profdata" merge --output "$out/kassa.profdata" "$out/counts"
build "-Cprofile-use=$out/kassa.profdata"

echo '4/4: verifying it'
start
sells 0
stop
whole
cp --remove-destination "$kassa" "$out/kassa"
echo "$out/kassa is ready"
