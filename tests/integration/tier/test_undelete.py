"""A deleted topic comes back into a running broker, unless it was erased."""
import json
import os
import shutil

from tests.harness.admin import BROKER, TOPIC, alter, create, own_settings
from tests.harness.penstock import run
from tests.harness.restoring import FREQUENT, BackedUpBroker, changed, flipped
from tests.harness.tiering import EARLIEST_LOCAL, LATEST, value_at
from tests.harness.transactions import Producer

broker = BackedUpBroker("running", FREQUENT).start()


def delete(topic):
    broker.wait_for_round()
    assert broker.client().delete_topic(topic) == 0
    broker.wait_for_round()


def records(topic, partition):
    lines = broker.cli("consume", topic, "-p", str(partition), "-o", "beginning", "-e", "-J", "-q", "-X", "isolation.level=read_committed")
    return [(one["ts"], one["key"], one["payload"], one.get("headers")) for one in map(json.loads, lines.splitlines())]


def test_records_settings_and_groups_come_back():
    broker.create_tiered("orders", {"retention.ms": "86400000", "message.timestamp.type": "LogAppendTime", "penstock.share.priority": "3"}, 2)
    producer = Producer(broker.client(), "shop")
    for index in range(11):
        assert producer.send("orders", [value_at(index)])[0] == producer.end(commit=index % 3 != 0) == 0
    assert producer.send("orders", [b"aborted"])[0] == producer.end(commit=False) == producer.send("orders", [b"open"])[0] == 0
    broker.cli("produce", "-t", "orders", "-J", "-z", "gzip",
               stdin='{"partition":1,"key":"k","payload":null,"headers":["a","b","c",null]}\n{"partition":1,"key":null,"payload":""}\n')
    broker.wait_for_offset("orders", EARLIEST_LOCAL, 12)
    assert broker.client().delete_records("orders", 3)[0] == broker.groups().commit("billing", {("orders", 0): 10, ("orders", 1): 2}) == 0
    before, settings = [records("orders", index) for index in (0, 1)], own_settings(broker.client(), TOPIC, "orders")
    assert "no round has a deleted topic" in broker.undelete("orders", code=1).errors
    delete("orders")
    assert broker.undelete("orders", "--dry-run").partition("orders", 1)["endOffset"] == 2 and "orders" not in broker.cli("topics", "list")
    outcome = broker.undelete("orders")
    assert [records("orders", index) for index in (0, 1)] == before
    assert [(line["records"], line["keepsOffsets"]) for line in outcome.of("undeleted")] == [(6, False), (2, True)]
    assert broker.positions("billing") == {("orders", 0): 2, ("orders", 1): 2} and before[0][2][2] == value_at(5).decode()
    assert broker.groups().committed_by_id("billing", "orders", 0) == 2
    assert own_settings(broker.client(), TOPIC, "orders") == {**settings, "retention.ms": "-1"}
    assert [(line["name"], line["value"]) for line in outcome.of("withheld")] == [("retention.ms", "86400000")]


def test_a_second_run_continues_the_first():
    broker.create_tiered("long")
    wanted = broker.fill("long", 14)
    broker.wait_for_offset("long", EARLIEST_LOCAL, 12)
    delete("long")
    with changed(broker.objects("long")[1], flipped(100)):
        assert "damaged" in broker.undelete("long", code=1).errors and broker.offset("long", LATEST) == 4
    for _ in range(2):
        broker.undelete("long")
        assert broker.values("long") == wanted


def test_a_new_topic_of_that_name_is_left_alone():
    broker.create_tiered("reused")
    old = broker.fill("reused", 10)
    broker.wait_for_offset("reused", EARLIEST_LOCAL, 8)
    delete("reused")
    create(broker.client(), "reused")
    new = broker.fill("reused", 1, tag=b"new")
    broker.wait_for_round()
    assert "--as" in broker.undelete("reused", code=1).errors and not own_settings(broker.client(), TOPIC, "reused")
    os.unlink(broker.objects("reused")[1])
    assert "--accept-loss" in broker.undelete("reused", "--as", "old", code=1).errors
    broker.undelete("reused", "--as", "old", "--accept-loss")
    assert (broker.values("old"), broker.values("reused")) == (old[:4] + old[8:], new)


def test_an_erased_topic_is_gone_from_every_round():
    def is_stored():
        return any(b"private" in content for content in broker.bucket_files().values())

    create(broker.client(), "public")
    for count in 1, 6:  # the first has no segment object
        broker.create_tiered("people")
        broker.fill("people", count, tag=b"private")
        broker.fill("public", 1)
        before = broker.wait_for_round()
        delete("people")
    create(broker.client(), "people")
    broker.fill("people", 1)
    broker.wait_for_round()
    earlier = broker.undelete("people", "--as", "again", "--dry-run").errors.split("--at ")[1].split()[0]
    assert broker.undelete("people", "--as", "again", "--dry-run", "--at", earlier).partition("people")["endOffset"] == 1
    assert "no deleted topic" in broker.look("erase", "public", "--execute", code=1).errors
    assert len(broker.look("erase", "people").lines) == 2 and is_stored()
    broker.look("erase", "people", "--execute")
    assert not is_stored() and "erased" in broker.undelete("people", "--as", "again", code=1).errors
    assert broker.look("verify", "--at", before).partition("public")["endOffset"] == 2
    assert broker.look("verify").partition("people")["endOffset"] == 1


def test_a_size_limit_is_withheld():
    for topic, settings in ("limited", {"retention.bytes": "100000"}), ("inheriting", {}):
        create(broker.client(), topic, {**settings, "cleanup.policy": "compact,delete", "segment.bytes": "1048576"})
        broker.cli("produce", "-t", topic, "-K", ":", "-z", "zstd", "-X", "max.request.size=2000000",
                   stdin="".join("%d:%s\n" % (key, "x" * 1100000) for key in range(4)))
        before = records(topic, 0)
        delete(topic)
        assert alter(broker.client(), BROKER, "", {"log.retention.bytes": None if settings else "100000"})[0] == 0
        withheld = {line["name"]: line["value"] for line in broker.undelete(topic).of("withheld")}
        assert len(records(topic, 0)) == 4 and withheld["retention.bytes"] == settings.get("retention.bytes")
        assert records(topic, 0) == before and own_settings(broker.client(), TOPIC, topic)["retention.bytes"] == "-1"
    assert alter(broker.client(), BROKER, "", {"log.retention.bytes": None})[0] == 0


def test_a_new_waiting_topic_delivers_nothing_again():
    create(broker.client(), "jobs")
    create(broker.client(), "later")
    broker.fill("later", 2)
    delete("later")
    create(broker.client(), "later", {"penstock.deliver.to": "jobs"})
    assert "would repeat records" in broker.undelete("later", code=1).errors and broker.offset("later", LATEST) == 0


def test_a_derived_topic_copies_nothing_again():
    create(broker.client(), "source")
    create(broker.client(), "derived", {"penstock.copy.of": "source"})
    wanted = broker.fill("source", 2)
    delete("source")
    assert "a second time" in broker.undelete("source", code=1).errors
    assert broker.client().delete_topic("derived") == 0
    broker.undelete("source")
    assert broker.values("source") == wanted


def test_an_abandoned_run_is_not_taken_for_the_topic():
    broker.create_tiered("abandoned")
    wanted = broker.fill("abandoned", 10)
    broker.wait_for_offset("abandoned", EARLIEST_LOCAL, 8)
    delete("abandoned")
    with changed(broker.objects("abandoned")[1], flipped(100)):
        broker.undelete("abandoned", code=1)
    delete("abandoned")
    broker.undelete("abandoned", "--at", broker.undelete("abandoned", code=1).errors.split("--at ")[1].split()[0])
    assert broker.values("abandoned") == wanted


def test_a_damaged_manifest_hides_no_record():
    create(broker.client(), "hidden")
    broker.wait_for_round()
    create(broker.client(), "begins-a-series")
    wanted = broker.fill("hidden", 3)
    intact = broker.wait_for_round()
    delete("hidden")
    series = broker.in_bucket("manifests/%s-*" % intact)[0].rsplit("-", 1)[1]
    with changed(broker.in_bucket("manifests/*-" + series)[-1], flipped(9)):
        assert "--at" in broker.undelete("hidden", code=1).errors
        broker.undelete("hidden", "--at", intact)
    assert broker.values("hidden") == wanted


def test_an_erased_topic_that_returns_is_backed_up():
    other = BackedUpBroker("returned", [*FREQUENT, "penstock.tier.backup=false"]).start()
    create(other.client(), "people")
    wanted = other.fill("people", 2)
    other.stop()
    other.settings.pop()
    shutil.copytree(other.dir, other.dir + ".old")
    other.start().wait_for_round()
    assert other.client().delete_topic("people") == 0
    other.stop()
    other.look("erase", "people", "--execute")
    other.lose_disk()
    os.rename(other.dir + ".old", other.dir)
    create(other.start().client(), "brief")
    other.wait_for_round()
    assert other.client().delete_topic("brief") == 0
    other.stop()
    other.look("forget", other.heads()[0], "--execute")
    assert other.look("verify").partition("people")["endOffset"] == 2
    assert "has it again" in other.look("erase", "brief", "--execute", code=1).errors
    other.come_back()
    assert other.values("people") == wanted
    other.kill()


def test_a_queue_runs_no_job_again():
    broker.cli("queues", "create", "mail")
    broker.cli("queues", "send", "mail", "finished")
    broker.cli("queues", "receive", "mail", "-c", "1")
    delete("mail")
    assert "--as" in broker.undelete("mail", code=1).errors
    broker.undelete("mail", "--as", "old-mail")
    assert "penstock.queue" not in own_settings(broker.client(), TOPIC, "old-mail")


try:
    run(test_records_settings_and_groups_come_back, test_a_second_run_continues_the_first, test_a_new_topic_of_that_name_is_left_alone,
        test_an_erased_topic_is_gone_from_every_round, test_a_size_limit_is_withheld, test_a_new_waiting_topic_delivers_nothing_again,
        test_a_damaged_manifest_hides_no_record, test_an_erased_topic_that_returns_is_backed_up,
        test_a_derived_topic_copies_nothing_again, test_an_abandoned_run_is_not_taken_for_the_topic, test_a_queue_runs_no_job_again)
finally:
    broker.stop()
