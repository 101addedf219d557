#!/bin/bash
# make demo-cluster: starts three nodes on 127.0.0.1, produces, kills one, consumes everything back, and stops.
# Usage: demo-cluster.sh BUILD
set -eu
build=$1
cd "$(dirname "$0")/.."
dir=$(mktemp -d "${TMPDIR:-/tmp}/penstock-demo.XXXXXX")
pids=() # by node id
stop() {
    [ "${#pids[@]}" = 0 ] || kill "${pids[@]}" 2>/dev/null || true
    wait
    rm -rf "$dir"
}
trap stop EXIT
trap 'exit 1' INT TERM

now_ms() { date +%s%3N; }
is_taken() { (: <>"/dev/tcp/127.0.0.1/$1") 2>/dev/null; }
is_ready() {
    (exec 3<>"/dev/tcp/127.0.0.1/$1" && printf 'GET /health/ready HTTP/1.0\r\n\r\n' >&3 && grep -q '^HTTP/1.. 200' <&3) 2>/dev/null
}

# The controllers must know each other's ports in advance. These lie below the range of outgoing connections.
ports=()
for ((port = 20000 + RANDOM % 10000; ${#ports[@]} < 9; port++)); do
    is_taken "$port" || ports+=("$port")
done
broker_port() { echo "${ports[$1 - 1]}"; }
controller_port() { echo "${ports[$1 + 2]}"; }
http_port() { echo "${ports[$1 + 5]}"; }

cluster_id=$(head -c 16 /dev/urandom | base64 | tr '+/' 'AB' | tr -d =)
began=$(now_ms)
for id in 1 2 3; do
    cat >"$dir/node$id.properties" <<END
node.id=$id
process.roles=broker,controller
penstock.cluster.id=$cluster_id
controller.quorum.voters=1@127.0.0.1:$(controller_port 1),2@127.0.0.1:$(controller_port 2),3@127.0.0.1:$(controller_port 3)
controller.listener.names=CONTROLLER
listeners=PLAINTEXT://127.0.0.1:$(broker_port $id),CONTROLLER://127.0.0.1:$(controller_port $id)
penstock.http.listener=http://127.0.0.1:$(http_port $id)
log.dirs=$dir/data$id
default.replication.factor=3
min.insync.replicas=2
END
    "$build/penstockd" -c "$dir/node$id.properties" 2>"$dir/log$id" &
    pids[id]=$!
done
for id in 1 2 3; do
    until is_ready "$(http_port $id)"; do
        for other in 1 2 3; do
            if ! kill -0 "${pids[other]}" 2>/dev/null || [ $(($(now_ms) - began)) -gt 300000 ]; then
                echo "node $other has not started:"
                tail -n 20 "$dir/log$other"
                exit 1
            fi
        done
        sleep 0.1
    done
done
echo "three nodes ready after $(($(now_ms) - began)) ms; the first has this file:"
sed 's/^/  /' "$dir/node1.properties"
export PENSTOCK_BROKER
PENSTOCK_BROKER=127.0.0.1:$(broker_port 1),127.0.0.1:$(broker_port 2),127.0.0.1:$(broker_port 3)

"$build/penstock" topics create demo -p 1
cat common/*.c protocol/*.c >"$dir/before"
cat broker/core/*/*.c >"$dir/after"
"$build/penstock" produce -t demo <"$dir/before"
echo "produced $(wc -l <"$dir/before") lines, acknowledged by all replicas"

leader=$("$build/penstock" topics describe demo -J | sed -n 's/.*"leader":\([0-9]\).*/\1/p')
began=$(now_ms)
{ kill -9 "${pids[leader]}" && wait "${pids[leader]}"; } 2>/dev/null || true
unset 'pids[leader]'
echo "killed node $leader, the topic's leader, with SIGKILL"
"$build/penstock" produce -q -t demo <"$dir/after"
echo "produced $(wc -l <"$dir/after") more lines, $(($(now_ms) - began)) ms after the kill"

"$build/penstock" consume -q -t demo -o beginning -e >"$dir/back"
cat "$dir/before" "$dir/after" | cmp - "$dir/back"
echo "consumed $(wc -l <"$dir/back") lines back: every byte is the same"

kill "${pids[@]}"
for id in "${!pids[@]}"; do
    wait "${pids[id]}" || { tail -n 20 "$dir/log$id"; exit 1; }
done
pids=()
echo "the other two nodes stopped cleanly"
