"""penstock records delete, for all partitions and by time."""
import json
import time

from tests.harness.batches import batch
from tests.harness.penstock import Broker, run
from tests.harness.transactions import Producer
from tests.integration.cli.actions import penstock

HOUR_MS = 3_600_000
broker = Broker(settings=["transaction.state.log.num.partitions=1"]).start()


def starts(topic: str) -> list[int]:
    return [json.loads(line)["start"] for line in broker.cli("offsets", topic, "-J").splitlines()]


def fill(topic: str, *ages: list[int]) -> None:
    """Each list has the ages of one partition's records, in hours."""
    broker.cli("topics", "create", topic, "-p", str(len(ages)))
    for partition, hours in enumerate(ages):
        for age in hours:
            assert broker.client().produce(topic, batch([b"x"], int(time.time() * 1000) - age * HOUR_MS), partition=partition)[0] == 0


def no_record_from_the_time_on_is_deleted() -> None:
    fill("aged", [5, 3, 0], [5, 5], [], [0, 5])
    for flags, count, expected in (("-p 0 -o e@-4h", 1, [1, 0, 0, 0]), ("-p all -o s@-2h", 3, [2, 2, 0, 0]), ("-p all -o @-2h", 0, [2, 2, 0, 0]),
                                   ("-p all -o all", 3, [3, 2, 0, 2])):
        assert "aged: %d record" % count in penstock("records delete aged --dry-run " + flags, broker.port).stdout
        assert "aged 0 now starts at %d" % expected[0] in penstock("records delete aged " + flags, broker.port).stdout
        assert starts("aged") == expected


def a_failed_partition_does_not_stop_the_others() -> None:
    fill("uneven", [0], [0, 0, 0])
    for flags in "--dry-run", "":
        assert "uneven 0: " in penstock("records delete uneven -p all -o 2 " + flags, broker.port, status=1).stderr
        penstock("records delete nothing -p all -o all " + flags, broker.port, status=1)
        penstock("records delete uneven -p 2 -o s@now " + flags, broker.port, status=1)
    for flags in "-o all", "-p some -o all", "-p -1 -o all", "-p all -o -1", "-p all -o -1h", "-p all -o s@", "-p all -o s@1714568400", "-p all -o ''":
        penstock("records delete uneven " + flags, broker.port, status=2)
    assert starts("uneven") == [0, 2]


def an_open_transaction_hides_no_record() -> None:
    fill("open", [5])
    assert Producer(broker.client(), "slow", timeout_ms=900_000).send("open", [b"a", b"b"])[0] == 0
    committed = " -X isolation.level=read_committed"
    for line in "topics delete open", "records delete open -p 0 -o all", "configs set -t open cleanup.policy=compact":
        done = penstock(line + " --dry-run" + committed, broker.port)
        assert " 3 records" in done.stdout + done.stderr
    penstock("records delete open -p all -o s@-1h" + committed, broker.port)
    assert starts("open") == [1]


try:
    run(an_open_transaction_hides_no_record, no_record_from_the_time_on_is_deleted, a_failed_partition_does_not_stop_the_others)
finally:
    broker.kill()
