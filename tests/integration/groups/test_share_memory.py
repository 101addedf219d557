"""Backlogs of share groups stay within a memory limit that the kernel enforces, and hold up no other user. Needs root."""
import contextlib
import re
import sys

from tests.harness.admin import GROUP, alter, create
from tests.harness.batches import batch
from tests.harness.cgroups import MemoryCgroup
from tests.harness.file_systems import Unavailable, limit_memory
from tests.harness.http_workers import HttpWorker, counts, new_queue
from tests.harness.penstock import is_sanitized, run, wait_for
from tests.harness.share_client import SETTINGS, initialize, read_records, state, topic_id
from tests.harness.teams import TeamBroker, packed

LIMIT = 128 << 20
PARTITIONS, KEYS = 16, 3
ORDERED = {"share.auto.offset.reset": "earliest", "penstock.share.order": "key"}


def state_bytes() -> int:
    return int(re.search(rb"\npenstock_share_state_bytes (\d+)", broker.send("/metrics", login=broker.login).read())[1])


def reading_ahead_ends_with_the_users_part() -> None:
    create(client, "jobs", None, PARTITIONS)
    jobs = batch([b""] * 9000, keys=[b"%d" % (index % KEYS) for index in range(9000)])
    for partition in list(range(PARTITIONS)) * 5:
        assert client.produce("jobs", jobs, partition)[0] == 0
    for worker in workers:
        assert alter(client, GROUP, worker.group, ORDERED)[0] == 0
        held[worker.group] = worker.take(PARTITIONS * KEYS)
        assert worker.receive(wait_ms=300) == []
    assert LIMIT // 32 < state_bytes() < LIMIT // 8, state_bytes()


def another_user_looks_past_a_busy_key() -> None:
    worker = new_queue(broker, "other", ORDERED, login="bob:secret")
    worker.add(batch([b""] * 1001, keys=[b"busy"] * 1000 + [b"quiet"]))
    assert counts(worker.take(2)) == [(0, 1), (1000, 1)]


def every_group_goes_on() -> None:
    worker = workers[-1]
    jobs = held[worker.group]
    for _ in range(80):  # past all that the group had read ahead
        worker.settle("accept", jobs)
        jobs = worker.take(PARTITIONS * KEYS)
    assert {job["offset"] // KEYS for job in jobs} == {80}


def a_large_job_still_gets_its_memory() -> None:
    create(client, "dlq.large", {"errors.deadletterqueue.group.enable": "true"})
    worker = new_queue(broker, "large", ORDERED | {"errors.deadletterqueue.topic.name": "dlq.large"}, login="alice:secret")
    worker.add(packed(1, b"x" * (4 << 20), b"key"))
    worker.settle("reject", worker.take(1))
    wait_for(lambda: read_records(client, "dlq.large"), "the dead letter")


def far_beyond_the_limit_only_small_users_get_another_partition() -> None:
    create(client, "filler")
    partition = topic_id(client, "filler"), 0
    ranges = [{"firstOffset": 2 * at, "lastOffset": 2 * at, "deliveryState": 2, "deliveryCount": 1} for at in range(20000)]
    while state_bytes() < LIMIT // 4:
        group = "filler-%d" % state_bytes()
        initialize(client, group, partition)
        assert state(client, "WriteShareGroupState", group, partition, stateEpoch=-1, leaderEpoch=-1, stateBatches=ranges)["errorCode"] == 0
    small, large = new_queue(broker, "small", login="bob:secret"), HttpWorker(broker, "refused", "small", "alice:secret")
    assert alter(client, GROUP, large.group, ORDERED)[0] == 0
    small.add(1)
    small.settle("accept", small.take(1))
    status, answer = large.try_receive()
    assert status != 200 and "memory" in answer["detail"], answer
    workers[0].settle("accept", held[workers[0].group][:1])
    assert client.delete_topic("filler") == 0
    large.settle("accept", wait_for(lambda: large.try_receive()[1].get("jobs"), "the job"))


def the_memory_comes_back() -> None:
    assert client.delete_topic("jobs") == client.delete_topic("other") == 0
    wait_for(lambda: 0 < state_bytes() < 100000, "the state to go")


with contextlib.ExitStack() as stack:
    broker = TeamBroker("data", [*SETTINGS, "offsets.topic.num.partitions=1"], has_authorizer=False)
    try:
        if is_sanitized():  # a sanitizer needs more memory than the limit
            limit_memory(LIMIT)
        else:
            broker.wrapper = stack.enter_context(MemoryCgroup(LIMIT)).wrapper
    except (OSError, Unavailable) as why:
        print("no memory cgroup:", why)
        sys.exit(77)
    stack.callback(broker.kill)
    client = broker.start().client(120)
    workers, held = [HttpWorker(broker, "group-%d" % number, "jobs", "alice:secret") for number in range(6)], {}
    run(reading_ahead_ends_with_the_users_part, another_user_looks_past_a_busy_key, every_group_goes_on, a_large_job_still_gets_its_memory,
        far_beyond_the_limit_only_small_users_get_another_partition, the_memory_comes_back)
    broker.stop()
