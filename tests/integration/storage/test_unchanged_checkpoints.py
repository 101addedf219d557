"""An idle broker does not rewrite its checkpoints, but keeps them right and their time current."""
import os
from pathlib import Path

from tests.harness.admin import create
from tests.harness.batches import batch
from tests.harness.penstock import Broker, run, wait_for


def only_a_change_is_written() -> None:
    broker = Broker(settings=["replica.high.watermark.checkpoint.interval.ms=20"]).start()
    path = Path(broker.dir, "replication-offset-checkpoint")
    create(broker.client(), "t")
    assert broker.client().produce("t", batch([b"one"])) == (0, 0)
    for harm in lambda: None, path.unlink, lambda: path.write_text(path.read_text().replace("t 0 1", "t 0 7")):
        harm()
        wait_for(lambda: path.exists() and "t 0 1\n" in path.read_text(), "the checkpoint")
    with open(path) as old:
        for wrong in 1, 2 ** 31 - 1:
            os.utime(path, (wrong, wrong))
            wait_for(lambda wrong=wrong: path.stat().st_mtime != wrong, "a new file time")
        assert os.fstat(old.fileno()).st_nlink == 1, "the file was replaced"
    broker.stop()


run(only_a_change_is_written)
