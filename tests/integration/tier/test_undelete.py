"""A deleted topic comes back into a running broker, unless it was erased."""
import concurrent.futures
import contextlib
import json
import os
import shutil
import subprocess
from pathlib import Path

from tests.harness.admin import GROUP, TOPIC, create, own_settings
from tests.harness.batches import batch
from tests.harness.messages import ask
from tests.harness.penstock import BUILD, run, wait_for
from tests.harness.restoring import FREQUENT, BackedUpBroker, changed, flipped
from tests.harness.share_client import ACCEPT, REJECT, Member, topic_id
from tests.harness.teams import AUTHORIZER
from tests.harness.tiering import EARLIEST_LOCAL, EARLIEST_PENDING, LATEST, value_at
from tests.harness.transactions import Producer, fetch, read_committed

EARLIEST = -2
NOT_ENOUGH_REPLICAS, STORAGE_ERROR = 19, 56
broker = BackedUpBroker("running", [*FREQUENT, "group.initial.rebalance.delay.ms=0"]).start()


def delete(topic):
    broker.wait_for_round()
    assert broker.client().delete_topic(topic) == 0
    broker.wait_for_round()


def records(topic, partition):
    lines = broker.cli("consume", topic, "-p", str(partition), "-o", "beginning", "-e", "-J", "-q", "-X", "isolation.level=read_committed")
    return [(one["offset"], one["ts"], one["key"], one["payload"], one.get("headers")) for one in map(json.loads, lines.splitlines())]


def test_records_settings_and_groups_come_back():
    broker.create_tiered("orders", {"retention.ms": "86400000", "message.timestamp.type": "LogAppendTime", "penstock.share.priority": "3"}, 2)
    producer = Producer(broker.client(), "shop", timeout_ms=900000)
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
    assert producer.end(commit=False) == 0
    assert broker.undelete("orders", "--dry-run").partition("orders", 1)["endOffset"] == 2 and "orders" not in broker.cli("topics", "list")
    outcome = broker.undelete("orders")
    assert [records("orders", index) for index in (0, 1)] == before
    assert [(line["records"], line["keepsOffsets"]) for line in outcome.of("undeleted")] == [(6, True), (2, True)]
    assert (broker.offset("orders", EARLIEST), broker.offset("orders", LATEST)) == (3, 25)
    assert broker.positions("billing") == {("orders", 0): 10, ("orders", 1): 2} and broker.groups().committed_by_id("billing", "orders", 0) == 10
    assert own_settings(broker.client(), TOPIC, "orders") == {**settings, "retention.ms": "-1"} and "undelete" not in broker.cli("export")
    assert [(line["name"], line["value"]) for line in outcome.of("withheld")] == [("retention.ms", "86400000")]
    broker.kill()
    assert broker.start() and [records("orders", index) for index in (0, 1)] == before


def test_a_second_run_continues_the_first():
    """Each segment is longer than one read from the store, and than one request."""
    create(broker.client(), "long", {"segment.bytes": "5000000"})
    wanted = [b"%d" % index * 900000 for index in range(10)] + [b"last" * 200000]
    for value in wanted:
        assert broker.client().produce("long", batch([value]))[0] == 0
    broker.wait_for_offset("long", EARLIEST_PENDING, 10)  # an object is visible before its upload has ended, and only then can a round name it
    delete("long")
    with changed(broker.objects("long")[1], flipped(7)):  # the first batch's offset, which its own CRC does not cover
        errors = broker.undelete("long", code=1).errors
    assert "damaged" in errors and "stays closed" in errors and 0 < broker.offset("long", LATEST) <= 5
    broker.kill()
    assert broker.start().client().produce("long", batch([b"early"]))[0] == NOT_ENOUGH_REPLICAS
    assert fetch(broker.client(), "long", 11)["errorCode"] == STORAGE_ERROR
    assert "topic long is closed" in broker.offline("cluster", "status", "-b", "127.0.0.1:%d" % broker.port).stdout
    for _ in range(2):
        broker.undelete("long")
        assert broker.values("long") == wanted


def test_a_producers_retry_is_a_duplicate():
    create(broker.client(), "once")
    sent = batch([b"a"], producer=(7, 0, 0))
    assert broker.client().produce("once", sent) == (0, 0)
    delete("once")
    broker.undelete("once")
    broker.undelete("once", "--at", broker.wait_for_round(), "--as", "twice")
    assert (broker.client().produce("once", sent), broker.client().produce("twice", sent)) == ((0, 0), (0, 1))


@contextlib.contextmanager
def consuming(group, topic):
    """Yields a function that returns what a running member has got."""
    output = Path(broker.dir + "." + group)
    with output.open("w") as file:
        member = subprocess.Popen([os.path.join(BUILD, "penstock"), "consume", "-b", "127.0.0.1:%d" % broker.port, "-G", group, topic,
                                   "-X", "auto.offset.reset=earliest", "-X", "auto.commit.interval.ms=50", "-X", "heartbeat.interval.ms=100"],
                                  stdout=file, stderr=subprocess.DEVNULL)
    try:
        yield lambda: output.read_text().split()
    finally:
        member.terminate()
        member.wait()


def test_a_restarted_group_goes_on_where_it_was():
    create(broker.client(), "busy", partitions=3)
    broker.cli("produce", "-t", "busy", "-p", "0", stdin="done\ndone\nwaiting\n")
    assert broker.groups().commit("app", {("busy", 0): 2}) == 0
    delete("busy")
    create(broker.client(), "busy")
    delete("busy")  # it never had a record
    create(broker.client(), "busy")
    with consuming("app", "busy") as got:
        wait_for(lambda: broker.positions("app") == {("busy", 0): 0}, "a commit on the new topic")
        assert "still has members" in broker.undelete("busy", code=1).errors
    assert len(broker.undelete("busy").of("undeleted")) == 3
    with consuming("app", "busy") as got:
        broker.cli("produce", "-t", "busy", "-p", "0", stdin="new\n")
        wait_for(lambda: "new" in got(), "the new record")
        assert got() == ["waiting", "new"]
        outcome = broker.undelete("busy", "--at", broker.wait_for_round(), "--as", "busy-earlier")
        assert "group app is not set" in outcome.errors and got() == ["waiting", "new"]


def test_new_records_follow_the_old_ones():
    create(broker.client(), "both", partitions=2)
    old = broker.fill("both", 3)
    assert broker.groups().commit("ahead", {("both", 0): 3}) == broker.groups().commit("behind", {("both", 0): 1}) == 0
    delete("both")
    create(broker.client(), "both")
    new = broker.fill("both", 2, tag=b"new")
    assert broker.groups().commit("ahead", {("both", 0): 1}) == broker.groups().commit("behind", {("both", 0): 2}) == 0
    assert "--merge" in broker.undelete("both", code=1).errors
    producer = Producer(broker.client(), "till")
    assert producer.send("both", [b"open"])[0] == 0
    with concurrent.futures.ThreadPoolExecutor() as pool:
        merging = pool.submit(broker.undelete, "both", "--merge")
        wait_for(lambda: fetch(broker.client(), "both", 0)["errorCode"] == STORAGE_ERROR, "the closing")
        assert producer.end() == 0
        assert [(line["records"], line["keepsOffsets"]) for line in merging.result().of("undeleted")] == [(3, True), (0, True), (3, False)]
    assert not broker.undelete("both", "--merge").lines
    assert read_committed(broker.client(), "both") == [*old, *new, b"open"]
    assert (broker.positions("ahead"), broker.positions("behind")) == ({("both", 0): 4}, {("both", 0): 1})


def test_an_interrupted_merge_forgets_neither_topic():
    broker.create_tiered("halves")
    old = broker.fill("halves", 10)
    broker.wait_for_offset("halves", EARLIEST_LOCAL, 8)
    delete("halves")
    damaged = broker.objects("halves")[1]
    create(broker.client(), "halves")
    new = broker.fill("halves", 1, tag=b"new")
    with changed(damaged, flipped(100)):
        broker.undelete("halves", "--merge", code=1)
    delete("halves")
    broker.undelete("halves")
    assert broker.values("halves") == old + new


def test_a_new_topic_of_that_name_is_left_alone():
    broker.create_tiered("reused")
    old = broker.fill("reused", 10)
    broker.wait_for_offset("reused", EARLIEST_LOCAL, 8)
    delete("reused")
    create(broker.client(), "reused")
    new = broker.fill("reused", 1, tag=b"new")
    broker.wait_for_round()
    assert "--as" in broker.undelete("reused", code=1).errors and broker.values("reused") == new
    os.unlink(broker.objects("reused")[1])
    assert "--accept-loss" in broker.undelete("reused", "--as", "old", code=1).errors
    broker.undelete("reused", "--as", "old", "--accept-loss")
    assert (read_committed(broker.client(), "old"), broker.values("reused")) == (old[:4] + old[8:], new)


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
    earlier = broker.undelete("people", "--as", "again", "--dry-run").errors.split("--id ")[1].split()[0]
    assert broker.undelete("people", "--as", "again", "--dry-run", "--id", earlier).partition("people")["endOffset"] == 1
    assert "no deleted topic" in broker.look("erase", "public", "--execute", code=1).errors
    interrupted = Path(broker.bucket, ".uploads", "interrupted")
    interrupted.write_bytes(b"private")
    assert len(broker.look("erase", "people").lines) == 2 and is_stored() and interrupted.exists()
    assert "has a newer topic people, whose records stay" in broker.look("erase", "people", "--execute").errors
    assert not is_stored() and not interrupted.exists() and "erased" in broker.undelete("people", "--as", "again", code=1).errors
    assert broker.look("verify", "--at", before).partition("public")["endOffset"] == 2
    assert broker.look("verify").partition("people")["endOffset"] == 1


def test_a_compacted_topic_keeps_its_batches():
    create(broker.client(), "table", {"retention.bytes": "100000", "cleanup.policy": "compact,delete", "segment.bytes": "1048576"})
    broker.cli("produce", "-t", "table", "-K", ":", "-z", "zstd", "-X", "max.request.size=2000000",
               stdin="".join("%d:%s\n" % (key, "x" * 1100000) for key in range(4)))
    before = broker.batches("table")
    delete("table")
    withheld = {line["name"]: line["value"] for line in broker.undelete("table").of("withheld")}
    assert [one[16:] for one in broker.batches("table")] == [one[16:] for one in before]  # without the leader epoch
    assert withheld == {"retention.bytes": "100000", "retention.ms": None, "min.compaction.lag.ms": None}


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
    assert broker.client().delete_topic("source") == 0  # before a round has its records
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
    broker.undelete("abandoned")
    assert broker.values("abandoned") == wanted


def test_a_gap_in_a_half_filled_topic_is_not_taken_for_records():
    """An earlier release that lost the end of such a log continued it after a gap, whose last batch the test installs here."""
    broker.create_tiered("cut")
    wanted = broker.fill("cut", 10)
    broker.wait_for_offset("cut", EARLIEST_LOCAL, 8)
    delete("cut")
    with changed(broker.objects("cut")[1], flipped(100)):
        broker.undelete("cut", code=1)
    ask(broker.client(), "Produce", 13, {"acks": -1, "timeoutMs": 30000, "install": {
        "topicId": topic_id(broker.client(), "cut"), "batches": batch([b"end"], base_offset=999999)}})
    assert "delete the topic, and run the command again" in broker.undelete("cut", code=1).errors
    delete("cut")
    broker.undelete("cut")
    assert broker.values("cut") == wanted


def test_a_refusal_does_not_call_the_topic_closed():
    """The request that would close the topic is refused, as by a broker of an earlier release."""
    guarded = BackedUpBroker("guarded", [*FREQUENT, AUTHORIZER, "allow.everyone.if.no.acl.found=true"]).start()
    create(guarded.client(), "kept")
    guarded.fill("kept", 1)
    guarded.wait_for_round()
    assert guarded.client().delete_topic("kept") == 0
    create(guarded.client(), "kept")
    guarded.cli("acls", "allow", "ANONYMOUS", "read,write,describe-configs", "topic", "kept")
    errors = guarded.undelete("kept", code=1).errors
    assert "uthoriz" in errors and "closed" not in errors, errors
    guarded.kill()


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


def test_a_queue_comes_back_with_its_jobs():
    def counts():
        status = json.loads(broker.cli("queues", "describe", "mail", "-J"))["status"]
        return status["ready"], status["delayed"], status["dead"]

    broker.cli("queues", "create", "mail", "--max-attempts", "2")
    broker.cli("queues", "send", "mail", "delivered", "--delay", "1ms")
    assert broker.cli("queues", "receive", "mail", "-c", "1") == "delivered\n"
    broker.cli("produce", "-t", "mail", "-X", "linger.ms=1000", stdin="first\nfinished\ndead\nlast\n")
    worker = Member(broker.client(), "mail", [(topic_id(broker.client(), "mail"), 0)])
    assert len(worker.take()) == 4
    assert worker.ack((2, 2, ACCEPT), (3, 3, REJECT)) == 0
    worker.close()
    for job in "later", "cancelled":
        broker.cli("queues", "send", "mail", job, "--delay", "1h")
    offset = [one["offset"] for one in map(json.loads, broker.cli("scheduled", "list", "mail.later", "-J").splitlines())][-1]
    broker.cli("scheduled", "cancel", "mail.later", "-p", "0", "-o", str(offset))
    wait_for(lambda: counts()[2] == 1, "the dead letter")
    rules = own_settings(broker.client(), GROUP, "mail")
    broker.cli("queues", "delete", "mail")
    assert len(broker.undelete("mail", "--as", "old-mail").of("undeleted")) == 1
    assert len(records("old-mail", 0)) == 5 and "penstock.queue" not in own_settings(broker.client(), TOPIC, "old-mail")
    for line in broker.undelete("mail").of("withheld"):
        broker.cli("configs", "set", "-t", line["topic"], "%(name)s=%(value)s" % line)
    wait_for(lambda: counts() == (2, 1, 1), "the jobs")
    assert own_settings(broker.client(), GROUP, "mail") == rules and json.loads(broker.cli("queues", "describe", "mail", "-J"))["complete"]
    assert broker.cli("queues", "receive", "mail", "-e", "--ack", "accept") == "first\nlast\n"


def test_records_come_back_that_a_producer_could_no_longer_send():
    create(broker.client(), "aim")
    create(broker.client(), "aim.later", partitions=2)
    broker.cli("produce", "-t", "aim", "-H", "penstock-delay-ms=5", stdin="early\n")
    for partition in "01":
        broker.cli("produce", "-t", "aim.later", "-p", partition, "-H", "penstock-id=a", "-H", "penstock-delay-ms=3600000", stdin="keyless\n")
    broker.cli("configs", "set", "-t", "aim.later", "penstock.deliver.to=aim")
    for topic in "aim", "aim.later":
        wanted = records(topic, 0)
        delete(topic)
        broker.undelete(topic)
        assert records(topic, 0) == wanted != []
    assert len(records("aim.later", 1)) == 1


def test_a_worker_that_keeps_running_gets_each_unfinished_job():
    def handled():
        return output.read_text().split()
    output = Path(broker.dir + ".jobs")
    broker.cli("queues", "create", "served")
    with output.open("w") as file:
        worker = subprocess.Popen([Path(BUILD, "penstock"), "queues", "receive", "served", "-b", "127.0.0.1:%d" % broker.port], stdout=file)
    try:
        broker.cli("queues", "send", "served", "finished")
        wait_for(lambda: handled() and json.loads(broker.cli("queues", "describe", "served", "-J"))["status"]["running"] == 0, "the first job")
        broker.cli("queues", "pause", "served")
        broker.cli("produce", "-t", "served", stdin="one\ntwo\n")
        delete("served")
        broker.undelete("served")
        broker.cli("queues", "resume", "served")
        broker.cli("queues", "send", "served", "new")
        wait_for(lambda: len(handled()) >= 4, "the other jobs", 60)
        assert worker.poll() is None and sorted(handled()) == ["finished", "new", "one", "two"], handled()
    finally:
        worker.kill()
        worker.wait()


def test_a_queue_that_has_lost_only_its_topic_comes_back():
    broker.cli("queues", "create", "torn")
    broker.cli("queues", "send", "torn", "ready")
    broker.cli("queues", "send", "torn", "delayed", "--delay", "1h")
    delete("torn")
    broker.undelete("torn")
    found = json.loads(broker.cli("queues", "describe", "torn", "-J"))
    assert found["complete"] and broker.cli("queues", "receive", "torn", "-c", "1") == "ready\n", found
    wait_for(lambda: json.loads(broker.cli("queues", "describe", "torn", "-J"))["status"]["delayed"] == 1, "the delayed job")


def test_an_empty_queue_of_that_name_gives_way():
    broker.cli("queues", "create", "post")
    broker.cli("queues", "send", "post", "finished", "--delay", "1ms")
    broker.cli("queues", "receive", "post", "-c", "1")
    broker.cli("queues", "send", "post", "ready")
    broker.cli("queues", "delete", "post")
    broker.cli("queues", "create", "post")
    broker.undelete("post")
    broker.cli("queues", "send", "post", "new", "--delay", "1ms")
    assert broker.cli("queues", "receive", "post", "-c", "2") == "ready\nnew\n"


try:
    run(test_records_settings_and_groups_come_back, test_a_second_run_continues_the_first, test_a_producers_retry_is_a_duplicate,
        test_a_restarted_group_goes_on_where_it_was, test_new_records_follow_the_old_ones, test_an_interrupted_merge_forgets_neither_topic,
        test_a_new_topic_of_that_name_is_left_alone, test_an_erased_topic_is_gone_from_every_round, test_a_compacted_topic_keeps_its_batches,
        test_a_new_waiting_topic_delivers_nothing_again, test_a_damaged_manifest_hides_no_record, test_an_erased_topic_that_returns_is_backed_up,
        test_a_derived_topic_copies_nothing_again, test_an_abandoned_run_is_not_taken_for_the_topic, test_a_queue_comes_back_with_its_jobs,
        test_an_empty_queue_of_that_name_gives_way, test_a_gap_in_a_half_filled_topic_is_not_taken_for_records,
        test_a_refusal_does_not_call_the_topic_closed, test_a_queue_that_has_lost_only_its_topic_comes_back,
        test_a_worker_that_keeps_running_gets_each_unfinished_job, test_records_come_back_that_a_producer_could_no_longer_send)
finally:
    broker.stop()
