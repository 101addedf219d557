"""A deletion that a full disk has refused fails, also when it is repeated. One that succeeds outlasts a kill."""
from tests.harness.admin import create
from tests.harness.batches import batch
from tests.harness.groups import GroupClient
from tests.harness.messages import ask
from tests.harness.penstock import Broker, run, wait_for
from tests.harness.queue_client import create_queue
from tests.harness.queue_status import await_counts

REQUEST_TIMED_OUT, LOADING, NOT_AVAILABLE, NOT_COORDINATOR, STORAGE_ERROR = 7, 14, 15, 16, 56
broker = Broker(settings=["offsets.topic.num.partitions=1", "share.coordinator.state.topic.num.partitions=1", "penstock.log.append.mode=write"],
                http=True, faults=True).start()


def delete_on_full_disk(files, delete):
    """An error such as "not found" would tell the user that the deletion is done."""
    client = broker.client()
    broker.fail("pwritev", files, "ENOSPC")
    for _ in range(3):
        (error,) = wait_for(lambda: {delete(client)} - {LOADING}, "the coordinator", 60)
        assert error in (REQUEST_TIMED_OUT, NOT_AVAILABLE, NOT_COORDINATOR, STORAGE_ERROR)
    broker.work()
    wait_for(lambda: delete(client) == 0, "the deletion", 60)
    return GroupClient(broker.restart().port)


def of_a_topic():
    create(broker.client(), "doomed")
    assert broker.client().produce("doomed", batch([b"v"])) == (0, 0)
    delete_on_full_disk("/__cluster_metadata-0/*.log", lambda client: client.delete_topic("doomed"))
    assert broker.ask("GET", "/topics/doomed")[0] == 404


def of_an_offset_and_of_a_group():
    client = GroupClient(broker.port)
    create(client, "t", partitions=2)
    client.find_coordinator("g")
    assert client.commit("g", {("t", 0): 1, ("t", 1): 1}) == 0
    request = {"groupId": "g", "topics": [{"name": "t", "partitions": [{"partitionIndex": 0}]}]}
    client = delete_on_full_disk("/__consumer_offsets-0/", lambda client: ask(client, "OffsetDelete", 0, request)["errorCode"])
    assert list(client.committed("g")) == [("t", 1)]
    client = delete_on_full_disk("/__consumer_offsets-0/",
                                 lambda client: ask(client, "DeleteGroups", 2, {"groupsNames": ["g"]})["results"][0]["errorCode"])
    assert not client.committed("g")


def of_the_jobs_of_a_queue():
    create_queue(broker, "mail").put({"body": "job"})
    await_counts(broker, "mail", [1, 0, 0, 0])
    purge = {"topics": [{"name": "mail", "partitions": [{"partitionIndex": 0, "offset": 0}]}], "timeoutMs": 1000, "purgesQueue": True}
    delete_on_full_disk("/__share_group_state-0/", lambda client: ask(client, "DeleteRecords", 2, purge)["topics"][0]["partitions"][0]["errorCode"])
    await_counts(broker, "mail", [0, 0, 0, 0])


run(of_a_topic, of_an_offset_and_of_a_group, of_the_jobs_of_a_queue)
broker.stop()
