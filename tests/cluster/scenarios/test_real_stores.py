#!/usr/bin/env -S PYTHONPATH=. python3
"""Garage, MinIO and SeaweedFS, with TLS: the calls of the store, and a broker that tiers and is restored."""
import shutil
import subprocess
import sys

from tests.clients.install import Skip
from tests.harness.admin import create
from tests.harness.penstock import BUILD, run, wait_for
from tests.harness.real_stores import Garage, MinIO, SeaweedFS, find_nginx, install_servers
from tests.harness.restoring import KEEP_ROUNDS
from tests.harness.store_driver import LARGE, Store, check_store, fails
from tests.harness.stores import KEY_ID, SECRET, S3Server, isolate
from tests.harness.tiering import EARLIEST_LOCAL, EARLIEST_PENDING, TieredBroker, listed_offset

PACE = ["remote.log.manager.task.interval.ms=1000", "penstock.tier.backup.interval.ms=4000", "penstock.tier.chunk.bytes=100000"]
PAGE_KEYS = 1000


def check_calls(server: S3Server) -> None:
    with Store(server.url, server.environment()) as store:
        check_store(store)
    with Store("s3://bucket/pages", server.environment()) as store:
        keys = ["%04d" % number for number in range(1003)]
        for key in keys:
            store.put(key)
        assert store.keys() == keys and store.keys("", keys[0]) == keys[1:]
        store.put("large", LARGE * 40)
        assert server.request("GET", "/bucket/pages/large").read() == LARGE * 40


def check_errors(server: S3Server) -> None:
    with Store("s3://missing", server.environment()) as store:
        writes = [] if isinstance(server, SeaweedFS) else [store.put]  # there, an administrator's upload creates the bucket
        for call in (*writes, store.get, store.keys, store.delete):
            fails(lambda call=call: call("k"), "PST_IO", "create the bucket")
    with Store(server.url, server.environment(), key=(KEY_ID, "wrong")) as store:
        fails(lambda: store.put("k"), "PST_DENIED", "access key")
    with Store(server.url, dict(server.environment(), AWS_CA_BUNDLE="")) as store:
        fails(store.keys, "penstock.tier.ca.file")


def check_broker(server: S3Server) -> None:
    broker = TieredBroker(type(server).__name__, [*server.settings(), "penstock.tier.backup=true", *PACE]).start()
    broker.create_tiered("history", {"internal.segment.bytes": "300000"})
    values = broker.fill("history", 700)
    broker.wait_for_offset("history", EARLIEST_LOCAL, 500)
    assert broker.values("history") == values
    broker.stop()

    shutil.rmtree(broker.dir)
    for command in (["bucket", "verify", server.url], ["restore", server.url, broker.dir]):
        subprocess.run([BUILD + "/penstock", *command, "-q"], env=server.environment(), check=True)
    broker.start()
    assert broker.values("history") == values
    assert any("/topics/history/" in key for key in server.keys())
    broker.resume_cleanup()
    broker.cli("topics", "delete", "history")
    wait_for(lambda: not any("/topics/history/" in key for key in server.keys()), "the objects are deleted", 60)
    broker.stop()
    assert SECRET not in broker.text()


def check_long_listing(server: S3Server) -> None:
    """The servers disagree about the order of these topics, and a page of the listing ends within the second one."""
    url = server.url + "/long"
    broker = TieredBroker(type(server).__name__ + "-long",
                          [*server.settings(), "penstock.tier.url=" + url, "penstock.tier.backup=true", *KEEP_ROUNDS, *PACE])
    client, values = broker.start().client(), {}
    for topic in "orders", "orders-dlq":
        create(client, topic, {"internal.segment.bytes": "1500", "remote.storage.enable": "true"})
        values[topic] = broker.fill(topic, PAGE_KEYS // 2 + 10, tag=topic.encode())
    wait_for(lambda: all(listed_offset(client, topic, EARLIEST_PENDING) > PAGE_KEYS // 2 for topic in values), "the uploads", 900)
    broker.stop()
    assert broker.has_logged("backup.complete") and sum("/topics/orders" in key for key in server.keys()) > PAGE_KEYS

    shutil.rmtree(broker.dir)
    for command in (["bucket", "verify", url], ["restore", "--download", url, broker.dir]):
        subprocess.run([BUILD + "/penstock", *command, "-q"], env=server.environment(), check=True)
    broker.start()
    assert {topic: broker.values(topic) for topic in values} == values
    broker.stop()
    assert broker.has_logged("backup.complete")


def check_server(server: S3Server) -> None:
    check_errors(server)
    check_calls(server)
    check_broker(server)
    check_long_listing(server)


def garage():
    with Garage() as server:
        check_server(server)
        with Store(server.url, dict(server.environment(), AWS_REGION="other")) as store:
            fails(store.keys, "penstock.tier.region")


def minio():
    with MinIO() as server:
        check_server(server)
        with Store(server.url, server.environment(), key=(KEY_ID, "wrong")) as store:
            fails(lambda: store.put("k", LARGE * 40), "PST_DENIED")  # before the body is sent


def seaweedfs() -> None:
    with SeaweedFS() as server:
        check_server(server)


try:
    if not find_nginx():
        raise Skip("needs nginx; run conf/deps.sh --develop")
    install_servers()
except Skip as reason:
    print(reason)
    sys.exit(77)
isolate()
run(garage, minio, seaweedfs)
