"""Commands use the registry on port 9644 only if it is their broker's. The test has a network of its own, because it needs the default ports."""
import os, sys

from tests.harness import network
from tests.harness.penstock import Broker, run
from tests.integration.cli.pipelines import committed, content, penstock

USUAL_HTTP = "penstock.http.listener=http://127.0.0.1:9644"
REGISTRY = " -r http://127.0.0.1:9644/registry"


def the_brokers_own_registry_is_found() -> None:
    broker = Broker("own", [USUAL_HTTP]).start(9092)
    penstock("schemas register counts-value - --type avro", b'"int"')
    penstock("produce -q counts -s value=avro", b"7\n")
    assert content("counts", "-s value=avro") == b"7\n"
    broker.stop()


def another_brokers_registry_is_not_used() -> None:
    other, broker = Broker("other", [USUAL_HTTP]).start(), Broker("second", ["group.initial.rebalance.delay.ms=0"]).start(9092)
    penstock("schemas register counts-value - --type avro" + REGISTRY, b'"int"')
    penstock("schemas register shapes-value - --type protobuf" + REGISTRY, b'syntax = "proto3"; message Shape { int32 sides = 1; }')
    penstock("topics create counts shapes")
    for line in "produce counts -s value=avro", "consume counts -e -s value=avro", "schemas delete counts-value":
        penstock(line, b"7\n", 1, "http://127.0.0.1:9644/registry is not used: it does not have the broker's cluster id")
    assert content("counts") == b"" and b"counts-value" in penstock("schemas list -q" + REGISTRY)

    penstock("produce shapes", b"\x08\x03\n")
    penstock("produce shapes -s value=protobuf" + REGISTRY, b'{"sides":4}\n')
    printed = penstock("consume shapes -G shapes -o beginning -e --commit-unread -s value=protobuf", status=1, says="add --registry URL")
    assert len(printed.splitlines()) == 1 and committed("shapes") == [1], "a record that needs the registry stays for the next run"

    other.stop()
    penstock("schemas list", status=1, says="is not used: ")
    broker.stop()
    for line in "schemas list", "produce counts -s value=avro", "consume counts -s value=avro":
        penstock(line + " -X max.block.ms=100", status=1, says="No broker responds at 127.0.0.1:9092")


if not network.prepare():
    print("this machine allows no network namespace")
    sys.exit(77)
network.enter_network_namespace()
os.environ["PENSTOCK_BROKER"] = "127.0.0.1:9092"
run(the_brokers_own_registry_is_found, another_brokers_registry_is_not_used)
