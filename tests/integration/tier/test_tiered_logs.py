"""The local files of a tiered log: leader epochs, moves between directories, and the offline commands."""
import os
import shutil
import subprocess

from tests.harness.messages import ask
from tests.harness.penstock import BUILD, TMP, run, wait_for
from tests.harness.tiering import EARLIEST, EARLIEST_LOCAL, TieredBroker


def epochs_after_adding_a_partition(broker):
    client = broker.start().client()
    request = {"timeoutMs": 30000, "topics": [{"name": "t", "count": 2, "assignments": None}]}
    assert ask(client, "CreatePartitions", 1, request)["results"][0]["errorCode"] == 0
    partitions = ask(client, "Metadata", 9, {"topics": [{"name": "t"}]})["topics"][0]["partitions"]
    broker.stop()
    return [partition["leaderEpoch"] for partition in partitions]


def an_old_copy_of_the_data_uses_no_epoch_again():
    broker = TieredBroker("epochs", faults=True).start()
    broker.create_tiered("t")
    broker.stop()
    shutil.copytree(broker.dir, broker.dir + ".copy")
    used = epochs_after_adding_a_partition(broker)
    shutil.rmtree(broker.dir)
    os.rename(broker.dir + ".copy", broker.dir)
    broker.shift_clock(60000)
    assert min(epochs_after_adding_a_partition(broker)) > max(used)


def a_moved_log_keeps_its_remote_part_and_passes_the_offline_checks():
    disks = [os.path.join(TMP, name) for name in ("disk1", "disk2")]
    broker = TieredBroker("moved", ["log.dirs=" + ",".join(disks)]).start()
    broker.create_tiered("t")
    values = broker.fill("t", 13)
    broker.wait_for_offset("t", EARLIEST_LOCAL, 12)
    assert broker.client().delete_records("t", 2) == (0, 2)
    target, source = sorted(disks, key=lambda disk: os.path.exists(disk + "/t-0"))
    ask(broker.client(), "AlterReplicaLogDirs", 1, {"dirs": [{"path": target, "topics": [{"name": "t", "partitions": [0]}]}]})
    wait_for(lambda: not os.path.exists(source + "/t-0"), "the move")
    values += broker.fill("t", 4)
    broker.wait_for_offset("t", EARLIEST_LOCAL, 16)
    broker.kill()
    assert broker.start().offset("t", EARLIEST) == 2
    broker.stop()
    for command in ["dump", "--verify", target, *broker.objects("t")], ["recover", "--dry-run", target]:
        result = subprocess.run([os.path.join(BUILD, "penstock"), *command], capture_output=True, check=False)
        assert result.returncode == 0, result
    assert broker.start().values("t", offset=2) == values[2:]
    broker.stop()


run(an_old_copy_of_the_data_uses_no_epoch_again, a_moved_log_keeps_its_remote_part_and_passes_the_offline_checks)
