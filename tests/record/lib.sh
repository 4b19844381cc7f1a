# shellcheck shell=bash
# What data.sh and surface.sh share: a cluster of `kassa up` in a temporary directory.
# Both take BINARY DIRECTORY PORT first. The cluster listens on 127.0.0.1, from PORT to PORT + 215.

[ $# -ge 3 ] || { echo "usage: $0 BINARY DIRECTORY PORT [NAME…]" >&2; exit 2; }
port=$3 up='' background=()
mkdir -p "$2"
# shellcheck disable=SC2034 # The scripts write there.
out=$(realpath "$2")
work=$(mktemp -d)
trap 'kill "${background[@]}" 2>/dev/null || true; [ -z "$up" ] || stop; rm -rf "$work"' EXIT
# Reports quote the command, and should not say where the binary was.
kassa=$work/kassa
ln -s "$(realpath "$1")" "$kassa"
cd "$work" || exit
for variable in $(compgen -e KASSA_); do unset "$variable"; done
export no_proxy=127.0.0.1

fail() {
  echo "$0: $*" >&2
  tail -n 5 up.log data/pod-*/log >&2 2>/dev/null
  exit 1
}

# eventually COMMAND…: repeats the command until it succeeds, for a minute at most.
eventually() {
  local deadline=$((SECONDS + 60))
  until "$@"; do
    [ "$SECONDS" -lt "$deadline" ] || fail "never succeeded: $*"
    sleep 0.05
  done
}

# The shops' port of a pod.
pod() { echo "http://127.0.0.1:$((port + $1))"; }

has_command() { "$kassa" "$1" --help >/dev/null 2>&1; }
has_flag() { [[ $("$kassa" "$1" --help) == *" $2 "* ]]; }

# The URL at which operators ask a pod. In e732328 that is the shops' port.
operators() { sed -n "$(($1 + 2))p" data/urls; }

# start [FLAG…]: starts a cluster in ./data with ./kassa.toml. The PATH leaves nginx out.
start() {
  PATH=/nonexistent "$kassa" up --data data --config kassa.toml --http-port "$port" "$@" >up.log 2>&1 &
  up=$!
  eventually is_started
}

is_started() {
  kill -0 "$up" 2>/dev/null || fail "the cluster did not start"
  grep -qs Ctrl-C up.log
}

stop() {
  kill "$up" 2>/dev/null || true
  wait "$up" || true
  up=
}

# Pod 2 loses its disk. `kassa up` starts the pod again, and it waits to be replaced.
lose_disk() {
  local pid
  pid=$(<data/pod-2/pid)
  kill -STOP "$pid"
  rm -r data/pod-2
  kill -KILL "$pid"
}

# Refills pod 2 as soon as it waits, and writes what `kassa replace --json` says into a file.
replace_disk() { eventually replace_once "$1"; }
replace_once() { "$kassa" replace --pod 2 --url "$(operators 0)" --json >"$1" 2>>up.log; }

# field NAME: the text of this field in the JSON on standard input.
field() { sed -E "s/.*\"$1\":\"([^\"]*)\".*/\1/"; }
