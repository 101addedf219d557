"""A start after a crash, in which the logs of a directory share their syncs, meets other trouble. Needs root."""
import re
import sys
from pathlib import Path

from tests.harness.admin import create
from tests.harness.batches import batch
from tests.harness.client import produce_request, produce_results
from tests.harness.file_systems import Disk, Unavailable, enter_mount_namespace
from tests.harness.messages import ask
from tests.harness.penstock import Broker, run, wait_for
from tests.harness.transactions import read_committed

PARTITIONS = 70  # in each directory; up to 64 logs sync themselves
EPOCHS = "leader-epoch-checkpoint"


def send(broker: Broker, value: bytes, partitions: range) -> None:
    results = produce_results(ask(broker.client(), "Produce", 3, produce_request("t", batch([value]), partitions)))
    assert [result["errorCode"] for result in results] == [0] * len(partitions)


def expect(broker: Broker, values: list[bytes], partitions: range) -> None:
    client = broker.client()
    assert [partition for partition in partitions if read_committed(client, "t", partition) != values] == []


def crashed(name: str, count: int = 1) -> tuple[Broker, list[Disk]]:
    """The epoch files are gone, as after a power cut soon after the first write, so the next start saves them."""
    disks = [Disk("%s.disk%d" % (name, number), 64) for number in range(count)]
    broker = Broker(name, ["log.flush.offset.checkpoint.interval.ms=3600000"], faults=True)
    broker.dir = ",".join(disk.path + "/data" for disk in disks)
    create(broker.start().client(), "t", {}, count * PARTITIONS)
    for value in b"first", b"second":
        send(broker, value, range(count * PARTITIONS))
    broker.kill()
    for disk in disks:
        assert len(list(Path(disk.path).glob("data/t-*"))) > 64
        for path in Path(disk.path).glob("data/t-*/" + EPOCHS):
            path.unlink()
    return broker, disks


def goes_on(broker: Broker, partitions: range) -> None:
    expect(broker, [b"first", b"second"], partitions)
    send(broker, b"third", partitions)
    expect(broker.restart(), [b"first", b"second", b"third"], partitions)
    assert " log.dir.offline " not in broker.text(broker.log_offset)
    broker.stop()


def a_failure_in_one_directory_spares_the_other() -> None:
    broker, disks = crashed("two", 2)
    broker.fail("rename", "disk0/data/t-*/" + EPOCHS, "EIO")
    client = broker.start().client()
    served = {partition for partition in range(2 * PARTITIONS) if client.fetch("t", 0, partition)[0] == 0}
    assert served == {int(path.name[2:]) for path in Path(disks[1].path).glob("data/t-*")}
    broker.kill()
    broker.work()
    goes_on(broker.start(), range(2 * PARTITIONS))


def a_damaged_log_spares_the_others() -> None:
    broker, (disk,) = crashed("damaged")
    segment = next(Path(disk.path).glob("data/t-0/*.log"))
    segment.write_bytes(segment.read_bytes().replace(b"first", b"fir5t"))
    broker.lose_journal()
    assert any("/t-0" in line for line in broker.start().logged_lines(" ERROR "))
    goes_on(broker, range(1, PARTITIONS))


def a_full_disk_starts() -> None:
    """Some file systems need space for a rename."""
    broker, (disk,) = crashed("full")
    disk.fill()
    broker.fail("rename", "/t-*/" + EPOCHS, "ENOSPC")
    expect(broker.start(), [b"first", b"second"], range(PARTITIONS))
    broker.work()
    disk.free()
    broker.wait_for_event(" log.dir.space ")
    goes_on(broker, range(PARTITIONS))


def a_hidden_quota_starts() -> None:
    """The next start trusts the epoch file up to the recovery point, so no checkpoint may run ahead of it."""
    for operation, name in ("rename", EPOCHS), ("pwritev", EPOCHS + ".tmp"):
        broker, _ = crashed("quota." + operation)
        broker.fail(operation, "/t-*/" + name, "ENOSPC", after=10)
        broker.settings = ["log.flush.offset.checkpoint.interval.ms=100"]
        expect(broker.start(), [b"first", b"second"], range(PARTITIONS))
        create(broker.client(), "later")
        assert broker.client().produce("later", batch([b"first"]))[0] == 0
        checkpoint = Path(broker.dir, "recovery-point-offset-checkpoint")
        wait_for(lambda path=checkpoint: path.exists() and "\nlater 0 " in path.read_text(), "a checkpoint")
        for partition in re.findall(r"^t (\d+) 2$", checkpoint.read_text(), re.MULTILINE):
            assert Path(broker.dir, "t-" + partition, EPOCHS).exists()
        broker.work()
        goes_on(broker, range(PARTITIONS))


try:
    enter_mount_namespace()
except Unavailable as why:
    print(why)
    sys.exit(77)
run(a_failure_in_one_directory_spares_the_other, a_damaged_log_spares_the_others, a_full_disk_starts, a_hidden_quota_starts)
