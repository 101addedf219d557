"""No batch is acknowledged whose sync fails. There is a case for each way to the log that produce.c lists."""
import contextlib
from pathlib import Path

from tests.harness.admin import TOPIC, alter, create
from tests.harness.batches import batch
from tests.harness.client import produce_request
from tests.harness.messages import ask
from tests.harness.mock_registry import framed
from tests.harness.penstock import Broker, run, wait_for
from tests.harness.schemas import Schemas
from tests.harness.teams import packed
from tests.harness.transactions import Producer

STORAGE_ERROR = 56
VALUE = framed(1, b"\2")
TIMESTAMP = 1234567890123  # marks the batch in the file, whatever its codec


class SyncingBroker(Broker):
    """It has a second directory, so that it keeps running when that of the topic "t" fails."""

    def __init__(self, name):
        super().__init__(name, ["num.network.threads=1", "transaction.state.log.num.partitions=1"], http=True, faults=True)
        self.dirs = {Path(self.dir, "a"), Path(self.dir, "b")}
        self.settings.append("log.dirs=" + ",".join(map(str, sorted(self.dirs))))

    def home(self):
        return next(path for path in self.dirs if (path / "t-0").exists())

    def fail_syncs(self, directory=None):
        """The process stands still meanwhile, so that no sync succeeds between the end of a hold and this fault."""
        with self.suspended():
            self.fail("fdatasync", "{0}/t-0/*.log|{0}/.journal.[01]".format(directory or self.home()), "EIO")

    def check_refusal(self, data):
        self.fail_syncs()
        assert self.client().produce("t", data, acks=1)[0] == STORAGE_ERROR

    def check_refusal_after_hold(self, directory=None):
        client = self.client()
        client.api_versions()
        client.send_request("Produce", 3, produce_request("t", marked([VALUE]), timeout_ms=600000))
        self.client().api_versions()  # the only loop has now read the earlier request
        assert not self.has_written()
        self.fail_syncs(directory)
        assert client.read_produce(client.receive()[1])[0] == STORAGE_ERROR

    def has_written(self):
        with self.suspended():
            return any(TIMESTAMP.to_bytes(8, "big") in path.read_bytes() for path in Path(self.dir).glob("*/t-0/*.log"))


def marked(values, **more):
    return batch(values, TIMESTAMP, **more)


@contextlib.contextmanager
def running(name, topic_settings=None):
    broker = SyncingBroker(name).start()
    try:
        create(broker.client(), "t", {"retention.ms": "-1", **(topic_settings or {})})
        assert broker.client().produce("t", batch([VALUE])) == (0, 0)
        yield broker
    finally:
        broker.kill()
    assert broker.has_written(), "the batch was refused before its sync"


def on_the_loop():
    with running("loop") as broker:
        broker.check_refusal(marked([VALUE]))


def when_the_file_is_closed():
    with running("closed") as broker:
        broker.stop()
        broker.start().check_refusal(marked([VALUE]))


def when_the_check_takes_long():
    with running("long") as broker:
        broker.check_refusal(packed(20, bytes(500000), timestamp=TIMESTAMP))


def with_another_codec():
    with running("codec", {"compression.type": "gzip"}) as broker:
        broker.check_refusal(marked([bytes(300000)]))


def with_a_schema_check():
    with running("schema") as broker:
        Schemas(broker).register("t-value", '"int"')
        assert alter(broker.client(), TOPIC, "t", {"confluent.value.schema.validation": "true"})[0] == 0
        broker.check_refusal(marked([VALUE]))


def when_it_opens_a_transaction():
    for epochs in True, False:
        with running("transaction-%s" % epochs) as broker:
            producer = Producer(broker.client(), "writer", epochs)
            broker.fail_syncs()
            assert producer.send("t", [VALUE], build=marked)[0] == STORAGE_ERROR


def when_the_partition_is_moving():
    with running("moving") as broker:
        (target,) = broker.dirs - {broker.home()}
        broker.fail("open", "%s/t-0/" % target, "HOLD")
        ask(broker.client(), "AlterReplicaLogDirs", 2, {"dirs": [{"path": str(target), "topics": [{"name": "t", "partitions": [0]}]}]})
        wait_for((target / "t-0").exists, "the last step of the move", 60)
        broker.check_refusal_after_hold(target)


def when_the_directory_is_stalled():
    with running("stalled") as broker:
        broker.stop()
        broker.settings.append("penstock.log.dirs.stall.ms=1000")
        broker.start().fail("*", str(broker.home()), "HOLD")
        wait_for(lambda: any(str(broker.home()) in line for line in broker.logged_lines(" log.dir.stalled ")), "the stall", 60)
        broker.check_refusal_after_hold()


run(on_the_loop, when_the_file_is_closed, when_the_check_takes_long, with_another_codec, with_a_schema_check, when_it_opens_a_transaction,
    when_the_partition_is_moving, when_the_directory_is_stalled)
