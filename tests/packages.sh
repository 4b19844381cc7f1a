#!/usr/bin/env bash
# Follows each client's README in an empty project, with the files of `.ci/release`: the install, `kassa up`, and the test.
# The commands and the test come from the README itself. kassa and the test run with no program on the PATH.
#   packages.sh FOLDER
set -euo pipefail
files=$(realpath -e "${1:?usage: tests/packages.sh FOLDER}")
clients=$(realpath "$(dirname "$0")/../clients")
node=$(node --print process.execPath)
work=$(mktemp -d)
up=
trap '[ -z "$up" ] || kill "$up" 2>/dev/null || true; wait; rm -rf "$work"' EXIT
fail() { echo "$0: $readme: $*" >&2; exit 1; }
bare=(env --unset=KASSA_BIN --unset=PYTHONPATH "PATH=$work/no-programs")
export npm_config_ignore_scripts=true

# Prints the README's first block of code that contains the text.
block_with() {
  awk -v text="$1" 'BEGIN { RS = "```" } NR % 2 == 0 && index($0, text) { sub(/^[^\n]*\n/, ""); printf "%s", $0; found = 1; exit }
    END { exit !found }' "$readme" || fail "no block of code has '$1'"
}

# Makes the client's project, and enters it.
new_project() {
  readme=$clients/$1/README.md
  mkdir "$work/$1"
  cd "$work/$1"
  cp "$files"/*.{tgz,whl} .
}

install_packages() { block_with 'kassa up' | grep -v 'kassa up' | bash -e; }

# A launcher in front of the binary could keep a signal or an exit code to itself.
start_and_stop() {
  local command ready data status=0
  read -ra command <<<"$(block_with 'kassa up' | sed -n '/kassa up/ { s/#.*//; p; }')"
  mkfifo output
  "${bare[@]}" "${command[@]}" --free-ports --json >output &
  up=$!
  exec 3<output
  read -r -t 120 ready <&3 || fail "${command[*]} does not become ready"
  data=$(jq -er .data <<<"$ready")
  kill "$up"
  wait "$up" || fail "${command[*]} ends with the code $? after SIGTERM"
  up=
  [ ! -e "$data" ] || fail "${command[*]} leaves its data after SIGTERM"
  "${bare[@]}" "${command[@]}" --no-such-flag 2>/dev/null || status=$?
  [ "$status" = 2 ] || fail "a wrong flag gives the exit code $status, and not 2"
}

# expect_report PATTERN COMMAND…    A runner that skips its tests succeeds too, so its report has to count them.
expect_report() {
  "${bare[@]}" "${@:2}" | tee report
  grep -qE "$1" report || fail 'no test has passed'
}

new_project typescript
# Without this file, npm would look for a project in the folders above.
echo '{}' >package.json
install_packages
start_and_stop
block_with '// shop.test.mjs' >shop.test.mjs
expect_report '^ok 1 - a price' "$node" --test --test-reporter=tap

new_project python
install_packages
start_and_stop
block_with '# test_shop.py' >test_shop.py
expect_report '^[1-9][0-9]* passed in' .venv/bin/pytest --quiet --color=no

echo "in both languages, one install is enough for kassa up and for the README's test"
