"""The same traffic with the previous release and this build: the states of synced transactions, a burst, and requests in small TLS records."""
import itertools
import socket
import ssl
import time
from pathlib import Path

from tests.harness.admin import create
from tests.harness.batches import batch
from tests.harness.certificates import make_self_signed
from tests.harness.client import Client, produce_request, produce_results
from tests.harness.messages import ask
from tests.harness.penstock import wait_for
from tests.harness.releases import needs_earlier_release
from tests.harness.transactions import Producer, patient, read_committed
from tests.integration.releases.comparison import compare, observe
from tests.integration.releases.installation import Installation, home_of

BURST_PARTITIONS, BURST_REQUESTS, BURST_VALUE = 10, 100, bytes(100000)  # less than the smallest limit of a disk's backlog
TLS_VALUES = [bytes([size % 251]) * size for size in (1, 2000, 9000, 1, 32000, 200000, 1)]
END_TXN_WAIT_SECONDS = 0.5  # on a slow disk, the coordinator then responds without the markers
right = {}


def described(client, name):
    def describe():
        (found,) = ask(client, "DescribeTransactions", 0, {"transactionalIds": [name]})["transactionStates"]
        return found["errorCode"], found["transactionState"]
    return patient(describe, "the coordinator")[1]


def completed(client, name):
    """A kill right after EndTxn can lose the completion. The state is then Prepare until the marker is repeated."""
    wait_for(lambda: not described(client, name).startswith("Prepare"), "the markers")
    return described(client, name)


def listed(client, name):
    return next(row["transactionState"] for row in ask(client, "ListTransactions", 0, {})["transactionStates"] if row["transactionalId"] == name)


def transaction_states(site, name, epochs, commits):
    """Each view gets a transaction of its own, because a look at the state can complete it."""
    create(site.client(), name)
    producer, state = Producer(site.client(), name, epochs), "CompleteCommit" if commits else "CompleteAbort"

    def transact():
        assert patient(lambda: producer.send(name, [b"ended"]), "the record")[0] == 0
        ended.append(b"ended")
        began = time.monotonic()
        assert producer.end(commits) == 0
        return time.monotonic() - began

    result, ended = {}, []
    for view in described, listed:
        wait_for(lambda: transact() < END_TXN_WAIT_SECONDS, "an EndTxn that has waited for its markers", 120)
        result[view.__name__] = view(producer.client, name)
    transact()
    producer.client = site.restart().client()
    result["after a kill"] = completed(producer.client, name)
    result["open"] = site.shell("penstock transactions list -J")
    result["hanging"] = site.shell("penstock transactions hanging --older-than 0 -J")
    assert patient(lambda: producer.send(name, [b"next"]), "the record")[0] == 0
    result["the next one"] = described(producer.client, name)
    assert producer.end(not commits) == 0
    completed(producer.client, name)
    right[name] = {"described": state, "listed": state, "after a kill": state, "the next one": "Ongoing", "has its records": True}
    return result | {"has its records": read_committed(producer.client, name) == (ended if commits else [b"next"])}


def burst(site):
    client, request = site.client(), produce_request("burst", batch([BURST_VALUE]), range(BURST_PARTITIONS))
    assert client.create_topic("burst", BURST_PARTITIONS)[0] == 0
    for _ in range(BURST_REQUESTS):
        client.send_request("Produce", 9, request)
    responses = [client.receive_response("Produce", 9) for _ in range(BURST_REQUESTS)]
    result = {"errors": sum(part["errorCode"] != 0 for each in responses for part in produce_results(each)),
              "throttled": any(each["throttleTimeMs"] for each in responses), "saturated": site.has_logged("log.dir.saturated")}
    client = site.restart().client()
    right["a burst"] = {"errors": 0, "throttled": False, "saturated": False, "ends": [BURST_REQUESTS] * BURST_PARTITIONS}
    return result | {"ends": [client.list_offset("burst", -1, index)[2] for index in range(BURST_PARTITIONS)]}


def small_tls_records(site, name, certificate, record_bytes, has_nagle):
    """The client waits for each response, so no later request can wake a broker that has missed the end of this one."""
    create(site.client(), name)
    client = Client(site.port_of("SSL"))
    client.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, not has_nagle)
    client.socket = ssl.create_default_context(cafile=certificate).wrap_socket(client.socket, server_hostname="127.0.0.1")
    for offset, value in enumerate(TLS_VALUES):
        frame = client.frame(0, 3, client.produce_body(name, batch([value])))
        for start in range(0, len(frame), record_bytes):
            client.send_raw(frame[start:start + record_bytes])
        assert client.read_produce(client.receive()[1]) == (0, offset)
    right[name] = {"records": TLS_VALUES}
    return {"records": client.read_all(name)}


def run_cases(release):
    site, results = Installation(release, ["log.flush.interval.messages=1"], "synced"), {}
    for epochs, commits in itertools.product((False, True), repeat=2):
        name = "%s-in-version-%d" % ("commit" if commits else "abort", 1 + epochs)
        results[name] = transaction_states(site, name, epochs, commits)
    site.stop()

    certificate, key = make_self_signed(home_of(release))
    store = home_of(release) / "store.pem"
    store.write_text(Path(key).read_text() + Path(certificate).read_text())
    site = Installation(release, ["listeners=PLAINTEXT://127.0.0.1:0,SSL://127.0.0.1:0", "ssl.keystore.type=PEM", "ssl.keystore.location=%s" % store])
    for record_bytes, has_nagle in itertools.product((100, 2000, 16384), (False, True)):
        name = "tls-records-of-%d%s" % (record_bytes, "-with-nagle" * has_nagle)
        results[name] = small_tls_records(site, name, certificate, record_bytes, has_nagle)
    results["a burst"] = burst(site)
    site.stop()
    return results


@needs_earlier_release
def the_traffic_agrees():
    compare("traffic", observe(run_cases), right)


the_traffic_agrees()
