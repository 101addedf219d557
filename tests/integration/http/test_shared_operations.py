#!/usr/bin/env -S PYTHONPATH=. python3
"""On one node, the command and the JSON API redrive, discard, abort and judge health alike, and do only what was planned."""
import json
import os
import subprocess
import urllib.parse

from tests.harness import shared_operations as cases
from tests.harness.penstock import BUILD, Broker, run
from tests.harness.redriving import HoldingProxy
from tests.harness.transactions import Producer, patient, read_committed

INIT_PRODUCER_ID = 22
SMALL = ["offsets.topic.num.partitions=1", "share.coordinator.state.topic.num.partitions=1", "transaction.state.log.num.partitions=1"]


def redrives_and_discards() -> None:
    cases.jobs_that_fail_again_are_sent_back_once(broker)
    cases.a_plan_covers_only_what_it_has_counted(broker)
    cases.a_plan_is_refused_after_a_reset_or_a_new_queue(broker)


def transactions() -> None:
    cases.transactions_are_listed_and_aborted([broker])


def the_command_aborts_only_the_transaction_that_it_has_shown() -> None:
    proxy = HoldingProxy()
    hidden = Broker("hidden", [*SMALL, "advertised.listeners=PLAINTEXT://127.0.0.1:%d" % proxy.port]).start()
    proxy.target = hidden.port
    client = hidden.client()
    client.create_topic("t")
    producer = Producer(client, "racing")
    assert patient(lambda: producer.send("t", [b"shown"]), "a write")[0] == 0
    proxy.api_key, proxy.left = INIT_PRODUCER_ID, 1
    with subprocess.Popen([os.path.join(BUILD, "penstock"), "transactions", "abort", "racing", "--execute", "-b", "127.0.0.1:%d" % proxy.port],
                          stdout=subprocess.DEVNULL, stderr=subprocess.PIPE, text=True) as process:
        release = proxy.held.get(timeout=60)
        assert producer.end() == 0 and patient(lambda: producer.send("t", [b"next"]), "a write")[0] == 0
        release.set()
        assert "nothing was aborted" in process.communicate()[1] and process.returncode == 1
    assert producer.end() == 0 and read_committed(client, "t", max_wait=500)[0] == b"shown"
    hidden.stop()


def health() -> None:
    broker.cli("cluster", "defaults", "penstock.log.cleanup.paused=true", "--execute")
    cases.await_agreement([broker], "paused")


def a_connection_is_closed_only_at_the_given_address() -> None:
    client = broker.client()
    client.create_topic("connected")
    one = broker.get("/connections")["connections"][-1]
    path = "/connections/%s?address=" % one["id"]
    assert broker.ask("DELETE", path + "127.0.0.1:1")[0] == 404 and one["address"] in json.dumps(broker.get("/connections"))
    assert broker.ask("DELETE", path + urllib.parse.quote(one["address"]))[0] == 204


broker = Broker(settings=SMALL, http=True).start()
run(a_connection_is_closed_only_at_the_given_address, redrives_and_discards, transactions,
    the_command_aborts_only_the_transaction_that_it_has_shown, health)
broker.stop()
