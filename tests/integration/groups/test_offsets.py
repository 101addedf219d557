"""Committed offsets through a real daemon: commit, fetch, restart, kill."""
import os, shutil

from tests import ROOT
from tests.harness.groups import NOT_AVAILABLE, GroupClient
from tests.harness.messages import ask
from tests.harness.penstock import Broker, run

broker = Broker().start()
client = GroupClient(broker.port)
assert client.create_topic("t", 10)[0] == 0 and client.create_topic("u")[0] == 0


def find_coordinator_creates_the_offsets_topic():
    assert ask(client, "OffsetFetch", 2, {"groupId": "early", "topics": None}) == {"topics": [], "errorCode": NOT_AVAILABLE}
    assert client.find_coordinator("readers")[:2] == (0, 1)
    assert client.fetch("__consumer_offsets", 0, partition=49)[0] == 0
    assert client.fetch("__consumer_offsets", 0, partition=50)[0] == 3


def committed_offsets_are_fetched():
    assert client.commit("readers", {("t", 0): 5, ("t", 3): 7, ("u", 0): 9}, metadata="märk") == 0
    assert client.committed("readers") == {("t", 0): (5, "märk"), ("t", 3): (7, "märk"), ("u", 0): (9, "märk")}
    assert client.committed("readers", [("t", 3), ("t", 4)]) == {("t", 3): (7, "märk"), ("t", 4): (-1, "")}
    assert client.committed("nobody", [("t", 0)]) == {("t", 0): (-1, "")}
    assert client.committed("nobody") == {}


def offsets_belong_to_partitions_that_exist():
    assert client.commit("readers", {("t", 10): 5}) == 3
    assert client.commit("readers", {("x", 0): 5}) == 3
    assert client.create_topic("brief")[0] == 0
    assert client.commit("readers", {("brief", 0): 5}) == 0
    assert client.delete_topic("brief") == 0
    assert client.committed("readers", [("brief", 0)]) == {("brief", 0): (-1, "")}


def a_member_of_no_group_is_refused():
    assert client.commit("unknown", {("t", 0): 5}, generation=3, member="m") == 22
    assert client.committed("unknown") == {}


def long_metadata_is_refused_only_for_its_partition():
    assert client.commit("long", {("t", 0): 5}, metadata="x" * 4097) == 12
    assert client.commit("long", {("t", 0): 6}, metadata="ü" * 4096) == 0
    assert client.committed("long", [("t", 0)]) == {("t", 0): (6, "ü" * 4096)}


def a_restart_and_a_kill_keep_every_offset():
    global client
    expected = {}
    for end in (broker.stop, broker.kill):
        for group in range(100):
            expected[group] = {("t", p): (group * 1000 + p, "") for p in range(10)}
            assert client.commit("g%d" % group, {k: v[0] for k, v in expected[group].items()}) == 0
        end()
        client = GroupClient(broker.start().port)
        for group in range(100):
            assert client.committed("g%d" % group) == expected[group], group


def groups_of_a_directory_kafka_has_written_are_found():
    vectors = os.path.join(ROOT, "tests/vectors/kafka-data")
    other = Broker("kafka", ["group.initial.rebalance.delay.ms=0"])
    metadata = os.path.join(other.dir, "__cluster_metadata-0")
    os.makedirs(metadata)
    shutil.copy(os.path.join(vectors, "meta.properties"), other.dir)
    shutil.copy(os.path.join(vectors, "cluster-metadata.log"), os.path.join(metadata, "0" * 20 + ".log"))
    shutil.copytree(os.path.join(vectors, "__consumer_offsets-28"), os.path.join(other.dir, "__consumer_offsets-28"))
    reader = GroupClient(other.start().port)
    assert reader.committed("readers") == {("codec-gzip", 0): (300, ""), ("codec-gzip", 1): (200, ""),
                                           ("txn", 0): (0, ""), ("txn", 1): (0, "")}
    assert reader.committed_by_id("readers", "codec-gzip", 1) == 200
    assert reader.list_groups() == {"readers": "consumer"}
    assert reader.describe_group("readers") == (0, "Empty", "consumer", "", {})
    assert reader.join("readers", session=6000)[:2] == (0, 3)
    other.stop()


run(find_coordinator_creates_the_offsets_topic, committed_offsets_are_fetched,
    offsets_belong_to_partitions_that_exist,    a_member_of_no_group_is_refused, long_metadata_is_refused_only_for_its_partition,
    a_restart_and_a_kill_keep_every_offset, groups_of_a_directory_kafka_has_written_are_found)
broker.stop()
