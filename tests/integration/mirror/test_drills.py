#!/usr/bin/env -S PYTHONPATH=. python3
"""Two single nodes take turns as the standby. Each test goes on where the one before it has ended."""
from tests.harness.admin import GROUP, TOPIC, alter, create, own_settings
from tests.harness.batches import CONTROL, batch, record
from tests.harness.metrics import scrape
from tests.harness.mirroring import Target, await_copy, committed_records, end_offsets, mirror_settings, read_log
from tests.harness.penstock import Broker, run, wait_for
from tests.harness.switching import FAST_GROUPS, FAST_SOURCE, NOW, groups_of, promote_by_force_and_resume, write
from tests.harness.transactions import Producer

LEDGER = {"flush.messages": "1", "flush.ms": "3600000", "penstock.index": "key"}
FILTERED = {"penstock.copy.of": "orders", "penstock.copy.filter": "tag:urgent"}
WORKERS = {"share.isolation.level": "read_committed", "errors.deadletterqueue.topic.name": "workers.dead"}
mirror = Target.mirror
a, b = (Broker(name, FAST_GROUPS, http=True).keep_port() for name in "ab")
urgent: list[bytes] = []


def follow(standby: Broker, active: Broker | None) -> None:
    """Starts a stopped broker with that source, or with none."""
    standby.settings = [one for one in standby.settings if not one.startswith("penstock.mirror.")]
    standby.settings += mirror_settings(standby.dir + ".properties", active, properties=FAST_SOURCE) if active else []
    standby.start()


def await_status(broker: Broker, status: int, words: str = "") -> None:
    wait_for(lambda: (done := mirror(broker, "status", "--max-lag", "0s", status=None)).returncode == status and words in done.stdout,
             "the status %d with %r" % (status, words), 60)


def failed_checks(broker: Broker) -> set[str]:
    return {name.split('"')[1] for name, value in scrape(broker).items() if name.startswith('penstock_health_problems{check="mirror') and value}


def work(active: Broker) -> None:
    urgent.append(b"urgent %d" % len(urgent))
    data = batch(urgent[-1:], records=record(0, b"k", urgent[-1], headers={"tag": b"urgent"}), producer=(*active.client().init_producer_id(), 0))
    assert active.client().produce("orders", data)[0] == 0
    write(active, "orders", 1)
    producer = Producer(active.client(), "bookkeeper")
    assert producer.send("ledger", urgent[-1:])[0] == 0 and producer.end() == 0
    for topic in "urgent", "ledger":
        wait_for(lambda topic=topic: urgent[-1] in [one.value for one in committed_records(active, topic)], "the record in " + topic, 60)
        assert [one.value for one in committed_records(active, topic)] == urgent


def assert_nothing_is_dropped_or_invented(active: Broker) -> None:
    for kind, name, wanted in (TOPIC, "ledger", LEDGER), (TOPIC, "urgent", FILTERED), (GROUP, "workers", WORKERS):
        assert wanted.items() <= own_settings(active.client(), kind, name).items(), name
    for topic in "orders", "urgent", "ledger":
        assert not [raw for raw in read_log(active, topic).batches if raw.attributes & CONTROL and raw.producer < 0]


def the_plan_lists_what_stays_behind():
    follow(a, None)
    for topic, settings in (("orders", {"min.insync.replicas": "1", "retention.ms": str(1 << 50)}), ("ledger", LEDGER), ("urgent", FILTERED),
                            ("workers.dead", {"errors.deadletterqueue.group.enable": "true"})):
        create(a.client(), topic, settings)
    assert alter(a.client(), GROUP, "workers", WORKERS)[0] == 0
    assert alter(a.client(), GROUP, "slow", {"consumer.session.timeout.ms": 59000, "consumer.heartbeat.interval.ms": 6000})[0] == 0
    a.cli("queues", "create", "jobs")
    work(a)
    b.settings.append("group.consumer.max.session.timeout.ms=50000")
    follow(b, a)
    await_status(b, 0)
    assert b.get("/topics/orders")["retention_ms"] == a.get("/topics/orders")["retention_ms"] > 0
    plan = mirror(b, "promote", "--leave-jobs").stderr
    assert "jobs: it is part of a queue" in plan and "min.insync.replicas=1 of the topic orders" in plan and "marker" not in plan, plan
    assert "consumer.session.timeout.ms=59000 of the group slow" in plan and plan.count("not carried over") == 2, plan
    assert not own_settings(b.client(), GROUP, "workers")


def three_drills_keep_everything():
    for turn, (active, standby) in enumerate([(a, b), (b, a)] * 3):
        if turn > 0:
            standby.stop()
            follow(standby, active)
            await_status(standby, 1, "mirror attach orders")
            mirror(standby, "attach", "--execute")
        if turn != 3:  # so one cluster leaves no position in the filtered topic
            work(active)
        position = end_offsets(active, "orders")[0]
        assert groups_of(active).commit("billing", {("orders", 0): position}) == 0
        await_status(standby, 0)
        assert groups_of(standby).committed("billing") == {("orders", 0): (position, "")}
        mirror(standby, "promote", "--leave-jobs", *NOW)
        assert_nothing_is_dropped_or_invented(standby)
    assert own_settings(b.client(), GROUP, "slow") == {"consumer.heartbeat.interval.ms": "6000"} and not own_settings(b.client(), GROUP, "jobs")


def a_restarted_side_knows_whether_it_is_active():
    """The topic workers.dead has never had a record, so its own cuts do not tell."""
    for side, other in (b, a), (a, b):
        side.stop()
        follow(side, other)
    wait_for(lambda: (done := mirror(a, "status", "--max-lag", "0s", status=None)).returncode == 0 and "cannot be read" not in done.stdout,
             "a good status with the source in reach", 60)
    await_status(b, 1, "workers.dead: both clusters have promoted it")


def the_active_side_cannot_be_attached():
    work(a)
    assert "the only copy" in mirror(a, "attach", "--execute", status=1).stderr
    assert "the only copy" in mirror(a, "attach", "--force").stderr
    write(a, "workers.dead", 1)
    await_status(b, 1, "records since the promotion")
    mirror(b, "promote", *NOW, status=1)


def a_forced_promotion_has_the_settings_and_needs_no_source():
    mirror(b, "attach", "--execute")
    LEDGER["flush.ms"] = "7200000"
    assert alter(a.client(), TOPIC, "ledger", LEDGER)[0] == 0
    await_status(b, 0)
    b.kill()
    write(a, "orders", 1)
    a.stop()
    promote_by_force_and_resume(b.start())
    work(b)
    assert_nothing_is_dropped_or_invented(b)
    await_status(b, 0, "the source cannot be read")
    assert not failed_checks(b) and scrape(b)["penstock_mirror_source_up"] == 0


def the_lost_cluster_returns():
    follow(a, b)
    await_status(b, 1, "orders: the source has got records since the promotion, in partition 0 from offset %d;" % (end_offsets(a, "orders")[0] - 1))
    wait_for(lambda: "mirror_stopped" in failed_checks(b), "the health check", 60)
    assert a.client().delete_topic("orders") == 0
    mirror(a, "attach", "--execute")
    await_copy(b, a, "orders", "ledger", "urgent")
    await_status(a, 0)
    await_status(b, 0)
    # The topic was copied from its start, where it has an id that this node gave out before it had a source.
    assert "get a marker" in mirror(a, "promote", *NOW).stderr
    work(a)


def only_the_standby_follows_a_deletion_up_to_the_cut():
    for topic in "purged", "retired":
        create(a.client(), topic)
        write(a, topic, 1)
    await_copy(a, b, "purged", "retired")
    mirror(b, "promote", "purged", "retired", *NOW)
    for side, topic in (b, "purged"), (a, "retired"):
        side.cli("records", "delete", topic, "-p", "0", "-o", str(end_offsets(a, topic)[0]))
    assert "has deleted" in mirror(b, "attach", "retired", "--execute", status=1).stderr
    write(b, "purged", 1)
    mirror(a, "attach", "purged", "--execute")
    await_copy(b, a, "purged")


run(the_plan_lists_what_stays_behind, three_drills_keep_everything, a_restarted_side_knows_whether_it_is_active, the_active_side_cannot_be_attached,
    a_forced_promotion_has_the_settings_and_needs_no_source, the_lost_cluster_returns, only_the_standby_follows_a_deletion_up_to_the_cut)
a.stop()
b.stop()
