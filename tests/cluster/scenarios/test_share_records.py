"""The records of a share group while the leaders of its partitions and its share coordinators move, die and are cut off. The second
cluster has a broker of Apache Kafka, which takes each of the two roles. `penstock` or `apache` as an argument runs only one cluster."""
import glob
import os
import signal
import sys
from collections.abc import Callable

from tests.cluster.loads.share import Load, ask_share_coordinator
from tests.cluster.testbed import SETTINGS, Testbed, sanitizer_reports
from tests.cluster.workers import Writer
from tests.harness import penstock
from tests.harness.batches import batch
from tests.harness.client import Client
from tests.harness.penstock import TMP, run
from tests.harness.share_client import ACCEPT, Member, Partition, offsets, topic_id

STATE_TOPIC, TOPIC, PARTITIONS = "__share_group_state", Load.topic, Load.partition_count
NOT_LEADER, NOT_AVAILABLE = 6, 15


def place(leader: int, coordinator: int) -> None:
    bed.make_leader(leader, TOPIC)
    bed.make_leader(coordinator, STATE_TOPIC)
    bed.wait_for_progress(bed.workers, "with broker %d as the leader and broker %d as the coordinator" % (leader, coordinator))


def lone_member(name: str) -> tuple[Member, Partition]:
    """Returns a member of its own group, on a topic with four records that broker 1 leads."""
    bed.routes.create_topic(name, 1, 3)
    bed.make_leader(1, name)
    client = Client(bed.node(1).port, 120)
    partition = topic_id(client, name), 0
    bed.wait(lambda: client.produce(name, batch([b"v"] * 4))[0] == 0, "the records")
    bed.wait(lambda: ask_share_coordinator(bed.routes, "InitializeShareGroupState", name, partition, stateEpoch=1), "the state")
    return Member(client, name, [partition]), partition


def leaders_and_coordinators_move() -> None:
    for leader, coordinator in ((1, 2), (1, 3), (2, 3), (3, 3), (3, 1), (1, 1), (2, 1)):
        place(leader, coordinator)


def the_leader_and_the_coordinator_are_killed() -> None:
    for victim in (1, 2):
        place(1, 2)
        bed.kill(victim)
        bed.wait_for_progress(bed.workers, "without broker %d" % victim)
        bed.start(victim)
        bed.wait_until_in_sync()


def a_replaced_leader_delivers_nothing() -> None:
    """The test reads the state as a new leader would, of which broker 1 has not heard."""
    place(1, 2)
    member, partition = lone_member("replaced")
    assert offsets(member.take(most=1, strict=True)) == [0]
    ask_share_coordinator(bed.routes, "ReadShareGroupState", "replaced", partition, leaderEpoch=1000)
    assert member.fetch() == [] and member.errors == {partition: NOT_LEADER}, member.response


def a_reset_reaches_a_leader_on_another_broker() -> None:
    member, partition = lone_member("reset")
    assert len(member.take()) == 4 and member.ack((0, 3, ACCEPT)) == 0
    ask_share_coordinator(bed.routes, "InitializeShareGroupState", "reset", partition, stateEpoch=2, startOffset=2)
    assert offsets(Member(Client(bed.node(1).port, 120), "reset", [partition], "next").take()) == [2, 3]


def jobs_with_the_offsets_of_lost_ones_are_delivered() -> None:
    """The only replica loses its second batch. The share coordinator moves before the next fetch."""
    bed.routes.create_topic("lossy", 3, 1)
    client = Client(bed.node(1).port, 120)
    pattern = bed.node(1).dir + "/*/lossy-*/*.log"
    bed.wait(lambda: any(client.produce("lossy", batch([b"kept"] * 2), index)[0] == 0 for index in range(3)), "the first batch")
    segment, = glob.glob(pattern)
    partition = topic_id(client, "lossy"), int(os.path.dirname(segment)[-1])
    assert client.produce("lossy", batch([b"lost"] * 3), partition[1])[0] == 0
    bed.wait(lambda: ask_share_coordinator(bed.routes, "InitializeShareGroupState", "lossy", partition, stateEpoch=1), "the state")
    member = Member(client, "lossy", [partition])
    assert len(member.take()) == 5 and member.ack((0, 2, ACCEPT), (4, 4, ACCEPT)) == 0
    bed.kill(1)
    os.truncate(segment, len(batch([b"kept"] * 2)))
    bed.node(1).lose_journal(os.path.dirname(os.path.dirname(segment)))
    bed.start(1)
    bed.wait_until_in_sync()
    client = Client(bed.node(1).port, 120)
    # They follow a gap if a checkpoint has come before the kill.
    _, first = bed.wait(lambda: (result := client.produce("lossy", batch([b"new"] * 4), partition[1]))[0] == 0 and result, "the new records")
    for coordinator in 3, 2:
        bed.make_leader(coordinator, STATE_TOPIC)
    delivered = offsets(Member(client, "lossy", [partition], "next").take())
    assert delivered == list(range(first, first + 4)), delivered


def create_again(group: str, partition: Partition) -> None:
    """The new state has the epoch of the old one."""
    ask_share_coordinator(bed.routes, "DeleteShareGroupState", group, partition)
    ask_share_coordinator(bed.routes, "InitializeShareGroupState", group, partition, stateEpoch=1, startOffset=0)


def a_late_write_of_a_deleted_group_does_not_reach_its_successor() -> None:
    member, partition = lone_member("late")
    assert len(member.take()) == 4 and member.ack((0, 2, ACCEPT)) == 0
    create_again("late", partition)
    assert member.ack((3, 3, ACCEPT)) == NOT_LEADER
    assert offsets(Member(Client(bed.node(1).port, 120), "late", [partition], "next").take()) == [0, 1, 2, 3]


def a_new_session_does_not_inherit_the_position_of_a_deleted_group() -> None:
    """After the test's read the coordinator accepts the old group's writes, as Kafka's does, so only the leader can notice."""
    member, partition = lone_member("again")
    assert len(member.take(most=3, strict=True)) == 3 and member.ack((0, 2, ACCEPT)) == 0
    create_again("again", partition)
    ask_share_coordinator(bed.routes, "ReadShareGroupState", "again", partition, leaderEpoch=0)
    successor = Member(Client(bed.node(1).port, 120), "again", [partition], "next")
    assert offsets(successor.take()) == [0, 1, 2, 3]
    assert Member(Client(bed.node(1).port, 120), "again", [partition], "third").fetch() == []
    assert successor.ack((0, 3, ACCEPT)) == 0, "a session that finds the state unchanged takes no records from the others"


def an_acknowledgement_waits_for_the_followers() -> None:
    """The coordinator has the record in its log, but its followers cannot fetch it."""
    member, _ = lone_member("replicated")
    bed.make_leader(1, STATE_TOPIC)
    assert len(member.take()) == 4
    for node_id in (2, 3):
        bed.node(node_id).process.send_signal(signal.SIGSTOP)
    try:
        bed.wait(lambda: all(open("/proc/%d/stat" % bed.node(node_id).process.pid).read().split()[2] == "T" for node_id in (2, 3)), "the pause")
        assert member.ack((0, 3, ACCEPT)) in (NOT_AVAILABLE, NOT_LEADER)
    finally:
        for node_id in (2, 3):
            bed.node(node_id).process.send_signal(signal.SIGCONT)
    bed.wait_until_in_sync()
    bed.wait_for_progress(bed.workers, "after the pause")


def the_history_is_right() -> None:
    for worker in bed.workers:
        worker.ending.set()
    bed.wait(lambda: not any(worker.is_alive() for worker in bed.workers), "the load to end")
    assert bed.verdict(load.check_records) == []
    print(load.summary())
    for node_id in bed.daemons:
        bed.stop(node_id)
    assert sanitizer_reports(daemon.log for daemon in bed.daemons.values()) == []


def in_cluster(name: str, *tests: Callable[[], None]) -> None:
    global bed, load
    if sys.argv[1:] not in ([], [name]):
        return
    penstock.TMP = os.path.join(TMP, name)
    os.makedirs(penstock.TMP)
    bed = Testbed(1, 180)
    load = Load(bed)
    try:
        bed.build(1, False, name == "apache", False, None)
        bed.routes.create_topic(TOPIC, PARTITIONS, 3)
        bed.workers += [*(Writer(bed.cluster, TOPIC, partition) for partition in range(PARTITIONS)), *load.set_up()]
        for worker in bed.workers:
            worker.start()
        bed.wait_until_in_sync()
        run(*tests, the_history_is_right)
    finally:
        bed.cluster.stop()


SETTINGS.append("share.coordinator.state.topic.num.partitions=4")
in_cluster("penstock", leaders_and_coordinators_move, the_leader_and_the_coordinator_are_killed, a_replaced_leader_delivers_nothing,
           a_reset_reaches_a_leader_on_another_broker, a_late_write_of_a_deleted_group_does_not_reach_its_successor,
           a_new_session_does_not_inherit_the_position_of_a_deleted_group, an_acknowledgement_waits_for_the_followers,
           jobs_with_the_offsets_of_lost_ones_are_delivered)
in_cluster("apache", leaders_and_coordinators_move)
