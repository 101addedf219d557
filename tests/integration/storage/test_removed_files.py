"""Another process removes files under the running daemon. Open files stay readable; a closed one loses only its own records."""
import contextlib, os, shutil

from tests.harness.batches import batch
from tests.harness.messages import ask
from tests.harness.penstock import Broker, run
from tests.harness.transactions import fetch

CORRUPT_MESSAGE, NOT_LEADER, STORAGE_ERROR = 2, 6, 56
COUNT = 12


def restarted(name):
    """Returns a broker that has not opened any segment of topic "t" yet. Each has one record, 1 ms after the last."""
    broker = Broker(name).start()
    client = broker.client()
    assert client.create_topic("t", configs=[("segment.bytes", "1048576")])[0] == 0
    for i in range(COUNT):
        assert client.produce("t", batch([b"%600000d" % i], timestamp=1000000 + i))[0] == 0
    broker.stop()
    return broker.start(), os.path.join(broker.dir, "t-0")


def segment(offset):
    return "%020d.log" % offset


def open_segments_are_read_without_their_directory():
    """A periodic check creates the directory again and gives up the records. An attempt that it interrupts shows nothing."""
    for attempt in range(5):
        broker, directory = restarted("directory%d" % attempt)
        values, again = broker.client().read_all("t"), None
        assert len(values) == COUNT
        os.rename(directory, broker.dir + ".removed")
        shutil.rmtree(broker.dir + ".removed")
        with contextlib.suppress(AssertionError):
            again = broker.client().read_all("t")
        broker.kill()
        if not os.path.exists(directory):
            break
    assert again == values, broker.text()


def a_segment_that_is_gone_costs_what_was_in_it():
    broker, directory = restarted("segment")
    client = broker.client()
    os.unlink(os.path.join(directory, segment(5)))
    assert [client.fetch("t", offset)[0] for offset in (4, 5, 6)] == [0, CORRUPT_MESSAGE, 0]
    assert "file=%s/%s " % (directory, segment(5)) in broker.text()
    assert client.list_offset("t", 1000005)[0] == CORRUPT_MESSAGE
    assert client.list_offset("t", 1000006) == (0, 1000006, 6)
    assert ask(client, "ListOffsets", 7, {"replicaId": -1, "topics": [
        {"name": "t", "partitions": [{"partitionIndex": 0, "timestamp": -3}]}]})["topics"][0]["partitions"][0]["offset"] == COUNT - 1
    broker.kill()


def a_segment_that_cannot_be_opened_is_an_error_of_the_storage():
    """This also works as root, which ignores file permissions."""
    broker, directory = restarted("unreadable")
    os.rename(os.path.join(directory, segment(5)), os.path.join(directory, "aside"))
    os.mkdir(os.path.join(directory, segment(5)))
    client = broker.client()
    assert client.list_offset("t", 1000005)[0] == STORAGE_ERROR
    assert fetch(client, "t", 5)["errorCode"] == STORAGE_ERROR
    assert ask(client, "Fetch", 5, {"replicaId": -1, "minBytes": 1, "topics": [
        {"topic": "t", "partitions": [{"partition": 0, "fetchOffset": 5, "partitionMaxBytes": 1}]}]}
               )["responses"][0]["partitions"][0]["errorCode"] == NOT_LEADER, "version 5 knows no other error that passes"
    broker.kill()


run(open_segments_are_read_without_their_directory, a_segment_that_is_gone_costs_what_was_in_it,
    a_segment_that_cannot_be_opened_is_an_error_of_the_storage)
