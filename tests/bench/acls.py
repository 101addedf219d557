#!/usr/bin/env -S PYTHONPATH=. python3
"""Measures what ACLs cost a produce request, in broker instructions counted by callgrind.

    tests/bench/acls.py [--requests N] [--entries N ...]

Needs valgrind.  One connection sends small records one at a time, so the counts hardly change from run to run."""
import argparse
from typing import Any

from tests.bench.shared import callgrind
from tests.harness.batches import batch
from tests.harness.client import Client
from tests.harness.messages import ask
from tests.harness.penstock import NOT_DURABLE, Broker


AUTHORIZER = ["authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer"]
AT_ONCE = 10000  # the most ACLs that one request may create
TOPIC, LITERAL, PREFIXED, ALL, WRITE, ALLOW = 2, 3, 4, 2, 4, 3


def entry(number: int) -> dict[str, Any]:
    """Returns an ACL for the producer's principal on another topic.  Every tenth ACL has a prefixed pattern."""
    return {"resourceType": TOPIC, "resourceName": "other-%d" % number, "resourcePatternType": LITERAL if number % 10 else PREFIXED,
            "principal": "User:ANONYMOUS", "host": "*", "operation": WRITE, "permissionType": ALLOW}


def allow(client: Client, count: int) -> None:
    for first in range(0, count, AT_ONCE):
        entries = [entry(number) for number in range(first, min(first + AT_ONCE, count))]
        results = ask(client, "CreateAcls", 3, {"creations": entries})["results"]
        assert not any(result["errorCode"] for result in results)
    own = dict(entry(1), resourceName="t")
    assert ask(client, "CreateAcls", 3, {"creations": [own]})["results"][0]["errorCode"] == 0


def per_request(name: str, settings: list[str], entries: int | None, requests: int) -> float:
    broker = Broker(name, [NOT_DURABLE, *settings], wrapper=callgrind.command(name)).start()
    try:
        return measure(broker, entries, requests)
    finally:
        broker.stop()


def measure(broker: Broker, entries: int | None, requests: int) -> float:
    client = broker.client(600)
    assert client.create_topic("t")[0] == 0
    if entries is not None:
        allow(client, entries)
    data = batch([b"x" * 100])
    total = 0
    for _ in range(2):  # the first round absorbs one-time costs
        for _ in range(requests):
            assert client.produce("t", data, acks=1)[0] == 0
        total = callgrind.totals(callgrind.dump(broker)).instructions
    return total / requests


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--requests", type=int, default=2000)
    parser.add_argument("--entries", type=int, nargs="*", default=[0, 10000])
    args = parser.parse_args()
    without = per_request("without", [], None, args.requests)
    print("%-32s %8.0f instructions a request" % ("no authorizer", without), flush=True)
    for count in args.entries:
        settings = AUTHORIZER + ["allow.everyone.if.no.acl.found=true"]
        found = per_request("with-%d" % count, settings, count, args.requests)
        print("%-32s %8.0f, %.0f more" % ("%d entries" % (count + 1), found, found - without), flush=True)


if __name__ == "__main__":
    main()
