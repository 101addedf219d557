#!/usr/bin/env -S PYTHONPATH=. python3
"""Counts the broker's instructions, allocations and system calls for small requests, and the cache lines that two event loops share.
Needs valgrind, but no idle machine.

  tests/bench/counts.py                          this build
  tests/bench/counts.py --previous               beside the previous release
  tests/bench/counts.py --also old=FILE          beside another penstockd
  tests/bench/counts.py --only fetch --profile   with the functions that take the most instructions
  tests/bench/counts.py --table lines --profile  with the code that touches each shared line"""
import argparse
import functools
import http.client
import itertools
import json
import os
import re
import select
import shutil
import ssl
import subprocess
from pathlib import Path

from tests import ROOT
from tests.bench.shared import callgrind, two_loops
from tests.bench.shared.tables import number, record_comparison, table
from tests.bench.shared.two_loops import FETCH_VERSION, PRODUCE_VERSION, Step
from tests.harness.batches import batch
from tests.harness.certificates import make_self_signed
from tests.harness.client import Client, fetch_request, fetch_result, produce_request, produce_results
from tests.harness.groups import GroupClient
from tests.harness.messages import ask
from tests.harness.penstock import NOT_DURABLE, TMP, Broker
from tests.harness.queue_client import create_queue
from tests.harness.releases import PREVIOUS_RELEASE, build_commit

CONSUMERS = 20
SETTINGS = [NOT_DURABLE, "group.initial.rebalance.delay.ms=0",
            *(topic + ".num.partitions=1" for topic in ("offsets.topic", "share.coordinator.state.topic", "transaction.state.log"))]


def tls_settings() -> list[str]:
    keystore = Path(TMP, "keystore.pem")
    keystore.write_text("".join(Path(part).read_text() for part in make_self_signed(TMP)))
    return ["listeners=PLAINTEXT://127.0.0.1:0,SSL://127.0.0.1:0", "ssl.keystore.type=PEM", "ssl.keystore.location=%s" % keystore]


def producing(broker: Broker, topic: str = "produced") -> Step:
    client = broker.client(600)
    assert client.create_topic(topic)[0] == 0
    return produce_step(client, topic)


def producing_synced(broker: Broker) -> Step:
    client = Client(broker.port_of("SSL"), 600)
    client.socket = ssl.create_default_context(cafile=Path(TMP, "public.crt")).wrap_socket(client.socket, server_hostname="127.0.0.1")
    assert client.create_topic("synced", configs=[("flush.messages", "1")])[0] == 0
    return produce_step(client, "synced")


def produce_step(client: Client, topic: str) -> Step:
    request = produce_request(topic, batch([b"x" * 100]))

    def step() -> None:
        assert produce_results(ask(client, "Produce", PRODUCE_VERSION, request))[0]["errorCode"] == 0

    return step


def fetching(broker: Broker) -> Step:
    produce, consumers, offsets = producing(broker, "fetched"), [broker.client(600) for _ in range(CONSUMERS)], itertools.count()
    topic_id = ask(consumers[0], "Metadata", 12, {"topics": [{"name": "fetched"}]})["topics"][0]["topicId"]

    def step() -> None:
        request = fetch_request("", next(offsets), max_wait=60000) | {"isolationLevel": 1}
        request["topics"][0]["topicId"] = topic_id
        for consumer in consumers:
            consumer.send_request("Fetch", FETCH_VERSION, request)
        produce()
        for consumer in consumers:
            assert fetch_result(consumer.receive_response("Fetch", FETCH_VERSION))["records"]

    return step


def join(broker: Broker, group: str) -> tuple[GroupClient, int, str]:
    client = GroupClient(broker.port, 600)
    assert client.create_topic(group)[0] == client.find_coordinator(group)[0] == 0
    _, generation, _, _, member, _ = client.join(group, session=600000)
    assert client.sync(group, generation, member)[0] == 0
    return client, generation, member


def committing(broker: Broker) -> Step:
    (client, generation, member), offsets = join(broker, "committed"), itertools.count()

    def step() -> None:
        assert client.commit("committed", {("committed", 0): next(offsets)}, generation, member, version=9) == 0

    return step


def heartbeating(broker: Broker) -> Step:
    client, generation, member = join(broker, "alive")

    def step() -> None:
        assert ask(client, "Heartbeat", 3, {"groupId": "alive", "generationId": generation, "memberId": member})["errorCode"] == 0

    return step


def working(broker: Broker) -> Step:
    create_queue(broker, "mail", partitions=1).join()
    connection, receipts = http.client.HTTPConnection("127.0.0.1", broker.http_port, timeout=600), []

    def post(action: str, **body: object) -> dict:
        if connection.sock and select.select([connection.sock], [], [], 0)[0]:  # the broker has closed it during a slow dump
            connection.close()
        connection.request("POST", "/api/v1/queues/mail/" + action, json.dumps(body).encode(), {"Content-Type": "application/json"})
        response = connection.getresponse()
        assert response.status == 200, response.read()
        return json.load(response)

    def step() -> None:
        post("jobs", jobs=[{"body": "x" * 100}])
        (job,) = post("receive", accept=receipts, wait_ms=60000)["jobs"]
        receipts[:] = [job["receipt"]]

    return step


# Each load has the function that prepares its step, the number of steps, and the counted requests in one step.
LOADS = {"a small produce": (producing, 2000, 1), "a fetch at the tail": (fetching, 150, CONSUMERS), "a commit": (committing, 1000, 1),
         "a heartbeat": (heartbeating, 2000, 1), "a queue's job": (working, 200, 1), "a synced produce over TLS": (producing_synced, 500, 1)}


def measure(name: str, program: str, loads: list[str], shows_profile: bool) -> dict[str, list[float]]:
    broker = Broker(name, [*SETTINGS, *tls_settings(), "num.network.threads=1"], wrapper=callgrind.command(name), http=True)
    broker.program, broker.patience, found = os.path.abspath(program), 600, {}
    broker.start()
    for load in loads:
        prepare, steps, requests = LOADS[load]
        step = prepare(broker)
        for count in steps // 4, steps:  # the first round absorbs one-time costs
            for _ in range(count):
                step()
            profile = callgrind.dump(broker)
        found[load] = [total / steps / requests for total in callgrind.totals(profile)]
        if shows_profile:
            print("\n%s, %s: %d requests in %s" % (name, load, steps * requests, profile), flush=True)
            subprocess.run(["callgrind_annotate", "--auto=no", "--show=Ir", "--threshold=80", profile], check=True)
    broker.stop()
    return found


def measure_shared_lines(name: str, program: str, loads: list[str], shows_lines: bool) -> dict[str, list[float]]:
    settings = SETTINGS + tls_settings()
    columns = [two_loops.measure(name, program, settings, loads, is_secured, shows_lines) for is_secured in (False, True)]
    return {load: [column[load] for column in columns] for load in loads}


def table_of(headings: list[str], found: dict[str, dict[str, list[float]]], left_out: list[str]) -> str:
    """`found` has the figures of each build and load, one for each heading."""
    names = [name for name in found if name not in left_out]
    return table([[" / ".join(names), *headings],
                  *([load, *(" / ".join(number(round(found[name][load][column], 1)) for name in names) for column in range(len(headings)))]
                    for load in found["Penstock"])])


TABLES = {"counts": (list(LOADS), measure, ["instructions", "allocations", "system calls"]),
          "lines": (list(two_loops.LOADS), measure_shared_lines, ["shared lines in plain text", "with TLS, a login and ACLs"])}


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--build", default=os.path.join(ROOT, "build/release"), help="an optimised build")
    parser.add_argument("--previous", action="store_true", help="build the previous release from git, and count it too")
    parser.add_argument("--also", action="append", default=[], metavar="NAME=FILE", help="another penstockd")
    parser.add_argument("--only", default="", help="a regular expression for the names of the loads")
    parser.add_argument("--table", choices=TABLES, help="measure only the counts of one loop, or only the shared cache lines")
    parser.add_argument("--profile", action="store_true", help="print callgrind's profiles and the shared lines, and keep the files")
    parser.add_argument("--record", action="store_true", help="rewrite the tables in tests/bench/README.md")
    options = parser.parse_args()
    if not shutil.which("valgrind"):
        parser.error("valgrind is missing: install the package of that name")
    programs = {"Penstock": os.path.join(options.build, "penstockd"), **dict(also.split("=", 1) for also in options.also)}
    if options.previous:
        programs[PREVIOUS_RELEASE] = os.path.join(build_commit(PREVIOUS_RELEASE, optimized=True), "penstockd")
    for name in [options.table] if options.table else TABLES:
        all_loads, measure_build, headings = TABLES[name]
        if loads := [load for load in all_loads if re.search(options.only, load)]:
            found = {build: measure_build(build.replace(" ", "-"), program, loads, options.profile) for build, program in programs.items()}
            text = functools.partial(table_of, headings, found)
            print(text([]) + "\n", flush=True)
            if options.record:
                record_comparison(os.path.join(ROOT, "tests/bench/README.md"), name, text, programs, "tests/bench/counts.py")
    if not options.profile:
        shutil.rmtree(TMP)


if __name__ == "__main__":
    main()
