#!/bin/sh
# make demo: starts a broker, produces and consumes the lines of a file, and prints the times.  Usage: demo.sh BUILD
set -eu
build=$1
cd "$(dirname "$0")/.."
dir=$(mktemp -d "${TMPDIR:-/tmp}/penstock-demo.XXXXXX")
pid=
stop() {
    [ -z "$pid" ] || kill "$pid" 2>/dev/null || true
    [ -z "$pid" ] || wait "$pid" 2>/dev/null || true
    rm -rf "$dir"
}
trap stop EXIT
trap 'exit 1' INT TERM

now_ms() { echo $(($(date +%s%N) / 1000000)); }
say() { printf '%s\n' "$*"; }

started=$(now_ms)
: >"$dir/log" # the loop below may read it before the daemon has opened it
"$build/penstockd" --set listeners=PLAINTEXT://127.0.0.1:0 --set "log.dirs=$dir/data" \
    --set penstock.http.listener=http://127.0.0.1:0 2>>"$dir/log" &
pid=$!
port=
while [ -z "$port" ]; do
    kill -0 "$pid" 2>/dev/null || { cat "$dir/log"; exit 1; }
    port=$(sed -n 's/.* daemon\.ready .*address=[^ ]*:\([0-9]*\) .*/\1/p' "$dir/log")
    [ -n "$port" ] || sleep 0.002
done
say
say "1. A temporary broker started on 127.0.0.1:$port in $(($(now_ms) - started)) ms."
PENSTOCK_BROKER=127.0.0.1:$port
export PENSTOCK_BROKER

"$build/penstock" topics create demo -q >/dev/null
file=$dir/text
cat common/*.c protocol/*.c broker/core/*/*.c >"$file"
lines=$(wc -l <"$file")
bytes=$(wc -c <"$file")

began=$(now_ms)
"$build/penstock" produce -t demo <"$file"
say "2. A producer sent it $lines records ($((bytes / 1000)) kB) in $(($(now_ms) - began)) ms."

began=$(now_ms)
"$build/penstock" consume -t demo -o beginning -e >"$dir/back"
took=$(($(now_ms) - began))
cmp "$file" "$dir/back"
say "3. A consumer read them back in $took ms, and every byte is the same."

rss=$(awk '/VmRSS/ { print $2 }' "/proc/$pid/status")
kill "$pid"
wait "$pid"
pid=
say "4. The broker used $((rss / 1024)) MiB of memory, and stopped cleanly."
say
say "Penstock works. Now start a broker of your own:"
say "  $build/penstockd &"
say "  echo hello | $build/penstock produce -t greetings"
say "  $build/penstock consume -t greetings -o beginning -e"
say
say "Kafka clients then connect to 127.0.0.1:9092, and the web console is at http://127.0.0.1:9644."
say "broker/docs/start/getting-started.md has the next steps."
