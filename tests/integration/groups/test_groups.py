"""Classic groups through a real daemon: members on their own connections."""
import threading
from groups import *
from messages import ask

broker = Broker(settings=["group.initial.rebalance.delay.ms=100", "group.min.session.timeout.ms=100",
                          "group.coordinator.threads=3"]).start()
client = GroupClient(broker.port)
assert client.create_topic("t", 10)[0] == 0
assert client.find_coordinator("any")[0] == 0


def together(*calls):
    """Runs each on a thread; their results in order."""
    results = [None] * len(calls)

    def run_one(i):
        results[i] = calls[i]()
    threads = [threading.Thread(target=run_one, args=(i,)) for i in range(len(calls))]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    return results


def members_join_and_get_what_the_leader_assigns():
    clients = [GroupClient(broker.port) for _ in range(3)]
    answers = together(*[lambda c=c: c.join("g") for c in clients])
    while len({a[1] for a in answers}) > 1:  # somebody came too late for the first generation
        answers = together(*[lambda c=c, a=a: c.join("g", a[4]) for c, a in zip(clients, answers)])
    assert all(a[0] == 0 and a[3] == answers[0][3] for a in answers), answers
    leader = next(a for a in answers if a[5])
    assert set(leader[5]) == {a[4] for a in answers}
    assignments = {member: b"for " + member.encode() for member in leader[5]}
    synced = together(*[lambda c=c, a=a: c.sync("g", a[1], a[4], assignments if a is leader else None)
                        for c, a in zip(clients, answers)])
    assert synced == [(0, b"for " + a[4].encode()) for a in answers]
    assert client.list_groups()["g"] == "consumer"
    assert client.describe_group("g") == (0, "Stable", "consumer", "range", assignments)
    assert client.delete_group("g") == 68
    for c, a in zip(clients, answers):
        assert c.heartbeat("g", a[1], a[4]) in (0, 27)
        assert c.leave("g", a[4]) == 0
        c.close()
    assert client.describe_group("g")[1] == "Empty"
    assert client.delete_group("g") == 0
    assert client.describe_group("g")[1] == "Dead"


def a_member_that_hangs_up_while_it_waits_does_no_harm():
    gone = GroupClient(broker.port)
    gone.send(11, 1, string("h") + struct.pack(">ii", 500, 60000) + string("") + string("consumer") +
              array([string("range") + struct.pack(">i", 0)]))
    wait_for(lambda: client.describe_group("h")[1] == "PreparingRebalance", "the join")
    gone.close()
    answer = client.join("h")
    while client.sync("h", answer[1], answer[4])[0] == 27:  # the one who is gone led, until its session ended
        answer = client.join("h", answer[4])
    assert answer[0] == 0 and list(answer[5]) == [answer[4]], answer


def the_offsets_topic_says_how_large_a_group_may_be():
    """As with Kafka: a group is one record, and its topic's max.message.bytes the limit."""
    offers = [("range", bytes(2 << 20))]

    def synced():
        _, generation, _, _, member, _ = client.join("large", offers=offers)
        error = client.sync("large", generation, member, {member: b"mine"})[0]
        assert client.leave("large", member) == 0
        return error
    assert synced() == -1
    for value, error in (("4000000", 0), ("1000", -1)):
        answer = ask(client, "IncrementalAlterConfigs", 1, {"resources": [{"resourceType": 2, "resourceName": "__consumer_offsets", "configs": [
            {"name": "max.message.bytes", "value": value}]}]})
        assert answer["responses"][0]["errorCode"] == 0, answer
        wait_for(lambda: synced() == error, "error %d" % error, 60)


def a_coordinator_is_not_named_while_its_topic_is_made():
    """librdkafka gives COORDINATOR_NOT_AVAILABLE for its committed offsets to the application."""
    fresh = Broker("fresh", ["offsets.topic.num.partitions=300", "transaction.state.log.num.partitions=300"]).start()
    first, second = fresh.client(), fresh.client()
    for kind, topic, question in ((0, "__consumer_offsets", ("OffsetFetch", 7, {"groupId": "x", "topics": []})),
                                  (1, "__transaction_state", ("EndTxn", 3, {"transactionalId": "x", "producerId": 1}))):
        first.send_raw(first.frame(10, 1, string("x") + bytes([kind])))
        wait_for(lambda topic=topic: any(name.startswith(topic) for name in os.listdir(fresh.dir)), "the first of its logs")
        assert ask(second, "FindCoordinator", 2, {"key": "x", "keyType": kind})["errorCode"] == 0
        assert ask(second, *question)["errorCode"] in (0, 14, 49), topic  # it loads, or knows no such producer
        first.receive()
    fresh.stop()


run(members_join_and_get_what_the_leader_assigns, a_member_that_hangs_up_while_it_waits_does_no_harm,
    the_offsets_topic_says_how_large_a_group_may_be, a_coordinator_is_not_named_while_its_topic_is_made)
broker.stop()
