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

now_ms() { date +%s%3N; }
# Prints the value of a broker metric.  It uses bash's sockets, so the demo needs no HTTP client.
metric() {
    http_port=$(sed -n 's/.* http\.listening address=[^ ]*:\([0-9]*\).*/\1/p' "$dir/log")
    bash -c 'exec 3<>"/dev/tcp/127.0.0.1/$1" && printf "GET /metrics HTTP/1.0\r\n\r\n" >&3 && cat <&3' - "$http_port" |
        awk -v name="$1" '$1 == name { print $2 }'
}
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
say "broker up on 127.0.0.1:$port after $(($(now_ms) - started)) ms, data in $dir/data"
PENSTOCK_BROKER=127.0.0.1:$port
export PENSTOCK_BROKER

"$build/penstock" topics create demo
file=$dir/text
cat common/*.c protocol/*.c broker/core/*/*.c >"$file"
lines=$(wc -l <"$file")
bytes=$(wc -c <"$file")

began=$(now_ms)
"$build/penstock" produce -t demo -X batch.size=16384 <"$file" # the broker maps its files for batches of up to 100 KB
say "produced $lines lines, $bytes bytes, acknowledged, in $(($(now_ms) - began)) ms"

began=$(now_ms)
"$build/penstock" consume -t demo -o beginning -e >"$dir/back"
say "consumed them back in $(($(now_ms) - began)) ms"
cmp "$file" "$dir/back"
say "every byte is the same"

mapped=$(metric 'penstock_log_appended_bytes_total{method="mmap"}')
written=$(metric 'penstock_log_appended_bytes_total{method="write"}')
say "appended $mapped bytes through the mapping (mmap) and $written with pwritev"
say "served $(metric penstock_sendfile_bytes_total) bytes by sendfile"

rss=$(awk '/VmRSS/ { print $2 }' "/proc/$pid/status")
began=$(now_ms)
kill "$pid"
wait "$pid"
pid=
say "broker used $rss kB and stopped cleanly in $(($(now_ms) - began)) ms"
say
say "The same by hand:"
say "  $build/penstockd &"
say "  echo hello | $build/penstock produce -t greetings"
say "  $build/penstock consume -t greetings -o beginning -e"
