#!/usr/bin/env python3
"""Delayed delivery and derived topics through changes of leader at the dangerous points, and Penstock's own settings with controllers."""
import glob
import os
import sys

from nodes import HERE
from load_relay import DERIVED, TARGET, WAITING, Load, records_of
from messages import ask
from penstock import run
from permissions import SETTINGS
from relaying import HOUR, TOPIC, Sent, at, batch_of, cancel, now_ms, own_settings, values
from testbed import SETTINGS as BROKER_SETTINGS
from testbed import BROKERS, Testbed, sanitizer_reports

sys.path.append(os.path.join(os.path.dirname(HERE), "integration/relay"))
from test_derived_topics import check_added_partitions  # noqa: E402
from test_extra_configs import SCENARIOS  # noqa: E402


def chain(name: str, waiting_on: int, target_on: int, copy_on: int) -> None:
    """Records go from NAME-later to NAME, and from there to NAME-copy."""
    for topic, settings, leader in ((name, {}, target_on), (name + "-later", {"penstock.deliver.to": name}, waiting_on),
                                    (name + "-copy", {"penstock.copy.of": name}, copy_on)):
        bed.routes.create_topic(topic, 1, 3, settings)
        bed.make_leader(leader, topic)
    deliver(name, b"first")


def send(topic: str, records: list[Sent]) -> int:
    """There is one attempt, so call it only while the leader is settled."""
    bed.wait(lambda: bed.routes.to(bed.routes.leader(topic, 0)).list_offset(topic, -1)[0] == 0, "the leader of " + topic)
    error, offset = bed.routes.to(bed.routes.leader(topic, 0)).produce(topic, batch_of(records))
    assert error == 0, error
    return offset


def arrived(topic: str, last: bytes) -> list[bytes]:
    return bed.wait(lambda: (lambda found: last in found and found)(values(records_of(bed.routes, topic, 0))), "%r in %s" % (last, topic))


def deliver(name: str, value: bytes) -> list[bytes]:
    """Returns the target's values up to this one, which the copy must have too."""
    send(name + "-later", [at(value, 0)])
    found = arrived(name, value)
    assert arrived(name + "-copy", value) == found
    return found


def has_announced(node_id: int, topic: str, end_offset: int) -> bool:
    return bed.routes.to(node_id).list_offset(topic, -1)[2] >= end_offset


def a_new_leader_does_not_repeat_the_batch_that_the_old_one_has_sent() -> None:
    """The old leader cannot write that the batch has arrived."""
    chain("sent", 1, 2, 3)
    bed.wait(lambda: has_announced(1, "sent-later", 3), "the progress record after the first batch")
    offset = send("sent-later", [at(b"cancelled", now_ms() + HOUR), at(b"waiting", now_ms() + HOUR)])
    bed.daemons[1].expected = False
    bed.daemons[1].fail("pwritev", "/sent-later-0/*.log", "KILL", 2)
    send("sent-later", [cancel(offset), at(b"in doubt", 0)])
    bed.wait(lambda: not bed.daemons[1].is_alive(), "the kill")
    bed.daemons[1].work()
    bed.routes.forget()
    assert arrived("sent", b"in doubt") == [b"first", b"in doubt"]
    bed.start(1)
    bed.wait_until_in_sync()
    bed.make_leader(3, "sent-later")
    assert deliver("sent", b"last") == [b"first", b"in doubt", b"last"]


def the_late_request_of_an_old_leader_is_a_duplicate() -> None:
    """Its request is held up on the network until the new leader has delivered more batches than a log remembers of one producer."""
    chain("late", 1, 2, 3)
    bed.links[1, 2].drop()
    offset = send("late-later", [at(b"held up", 0)])
    bed.wait(lambda: has_announced(1, "late-later", offset + 2), "the announcement")
    assert values(records_of(bed.routes, "late", 0)) == [b"first"]
    bed.make_leader(3, "late-later")
    assert arrived("late", b"held up") == [b"first", b"held up"]
    more = [b"%d" % number for number in range(6)]
    for value in more:
        deliver("late", value)
    bed.links[1, 2].mend()
    bed.wait_until_in_sync()
    bed.make_leader(1, "late-later")  # its next request follows the late one on the same connection
    assert deliver("late", b"last") == [b"first", b"held up", *more, b"last"]


def a_late_request_does_not_reach_a_new_topic_with_the_name_of_its_target() -> None:
    def create_target() -> bool:
        return bed.routes.ask(2, "CreateTopics", 4, {"timeoutMs": 5000, "topics": [
            {"name": "reborn", "numPartitions": -1, "replicationFactor": -1, "assignments": [{"partitionIndex": 0, "brokerIds": [2]}],
             "configs": [{"name": "min.insync.replicas", "value": "1"}]}]})["topics"][0]["errorCode"] in (0, 36)

    def target_ends_at(offset: int) -> bool:
        error, _, end = bed.routes.to(2).list_offset("reborn", -1)[:3]
        return (error, end) == (0, offset)
    bed.wait(create_target, "the target")
    bed.routes.create_topic("reborn-later", 1, 3, {"penstock.deliver.to": "reborn"})
    bed.make_leader(1, "reborn-later")
    send("reborn-later", [at(b"first", 0)])
    bed.wait(lambda: has_announced(1, "reborn-later", 3), "the progress record after the first batch")
    bed.links[1, 2].drop()
    offset = send("reborn-later", [at(b"held up", 0)])
    bed.wait(lambda: has_announced(1, "reborn-later", offset + 2), "the announcement")
    bed.make_leader(3, "reborn-later")
    bed.wait(lambda: has_announced(3, "reborn-later", offset + 3), "the new leader to confirm the batch")
    assert bed.daemons[2].client(120).delete_topic("reborn") == 0
    bed.wait(create_target, "the new target")
    bed.wait(lambda: target_ends_at(0), "the new target's leader")
    bed.links[1, 2].mend()
    bed.wait_until_in_sync()
    bed.make_leader(1, "reborn-later")  # its next request follows the late one on the same connection
    send("reborn-later", [at(b"last", 0)])
    assert arrived("reborn", b"last") == [b"last"]


def a_batch_whose_response_is_lost_is_not_repeated_to_the_next_leader_of_the_target() -> None:
    """Broker 3 does not fetch, so the target's leader has the batch but cannot acknowledge it."""
    chain("lost", 1, 2, 2)
    bed.links[3, 2].drop()
    send("lost-later", [at(b"unacknowledged", 0)])
    (segment,) = glob.glob(os.path.join(bed.daemons[1].dir, "*/lost-0/*.log"))
    bed.wait(lambda: b"unacknowledged" in open(segment, "rb").read(4096), "broker 1 to replicate the batch")
    bed.kill(2)
    bed.links[3, 2].mend()
    bed.routes.forget()
    arrived("lost-copy", b"unacknowledged")
    bed.start(2)
    bed.wait_until_in_sync()
    assert deliver("lost", b"last") == [b"first", b"unacknowledged", b"last"]


def a_derived_topic_skips_what_a_remote_source_has_deleted() -> None:
    bed.routes.create_topic("trimmed", 1, 3)
    bed.make_leader(1, "trimmed")
    send("trimmed", [Sent(b"deleted", []), Sent(b"kept", [])])
    bed.routes.ask(1, "DeleteRecords", 2, {"timeoutMs": 5000, "topics": [{"name": "trimmed", "partitions": [{"partitionIndex": 0, "offset": 1}]}]})
    assert bed.routes.ask(2, "CreateTopics", 4, {"timeoutMs": 5000, "topics": [
        {"name": "rest", "numPartitions": -1, "replicationFactor": -1, "assignments": [{"partitionIndex": 0, "brokerIds": [2]}],
         "configs": [{"name": "penstock.copy.of", "value": "trimmed"}, {"name": "min.insync.replicas", "value": "1"}]}]})["topics"][0]["errorCode"] == 0
    assert arrived("rest", b"kept") == [b"kept"]


def a_broker_does_not_forward_partitions_that_would_repeat_copies() -> None:
    check_added_partitions(bed.daemons[2].client(120))


def elections_under_load_lose_and_repeat_nothing() -> None:
    load = Load(bed)
    bed.workers += load.set_up()
    for worker in bed.workers:
        worker.start()
    for turn in range(12):
        bed.make_leader(BROKERS[(turn + turn // 3) % 3], (WAITING, TARGET, DERIVED)[turn % 3])
        bed.wait_for_progress(bed.workers, "after an election")
    for worker in bed.workers:
        worker.ending.set()
        worker.join()
    assert [fault for check in load.checks() for fault in bed.verdict(check)] == []
    print(load.summary())


def our_settings_work_with_controllers() -> None:
    def stored_names() -> list[str]:
        """Asks a controller, which does not hide them."""
        controller = type(client)(bed.cluster.ports[0], 60)
        configs = ask(controller, "DescribeConfigs", 4, {"resources": [{"resourceType": 4, "resourceName": "", "configurationKeys": None}]})
        controller.close()
        return [one["name"] for one in configs["results"][0]["configs"] if one["name"].endswith("penstock.deliver.to")]
    client = bed.daemons[2].client(120)
    for scenario in SCENARIOS:
        scenario(client)
    bed.wait(lambda: own_settings(bed.daemons[3].client(), TOPIC, "b") == {"penstock.deliver.to": "c"}, "another broker to show the setting")
    before = len(stored_names())
    assert client.delete_topic("b") == 0
    bed.wait(lambda: len(stored_names()) == before - 1, "the setting of the deleted topic to be removed")


if __name__ == "__main__":
    BROKER_SETTINGS.extend(SETTINGS[:2])
    bed = Testbed(1, 120)
    try:
        bed.cluster.controllers[0].configure(SETTINGS[:2])
        bed.build(1, False, False, False, None)
        run(a_new_leader_does_not_repeat_the_batch_that_the_old_one_has_sent, the_late_request_of_an_old_leader_is_a_duplicate,
            a_late_request_does_not_reach_a_new_topic_with_the_name_of_its_target,
            a_batch_whose_response_is_lost_is_not_repeated_to_the_next_leader_of_the_target, a_derived_topic_skips_what_a_remote_source_has_deleted,
            a_broker_does_not_forward_partitions_that_would_repeat_copies, elections_under_load_lose_and_repeat_nothing,
            our_settings_work_with_controllers)
        for node_id in BROKERS:
            bed.stop(node_id)
    finally:
        bed.cluster.stop()
    assert sanitizer_reports(daemon.log for daemon in bed.daemons.values()) == []
