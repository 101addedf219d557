"""The backup and its commands, with a folder as the bucket. backup_week.py has a bucket with many rounds and a delay."""
from pathlib import Path

from tests.bench.features.trial import BROKER, COMMAND, VALUE, scenario


def bucket_has_records(trial):
    return any(VALUE.encode() in path.read_bytes() for path in Path(trial.path("bucket")).rglob("*") if path.is_file())


@scenario(1000000, COMMAND)
def backup(trial, count):
    """A bound has one sync for the records, and one for whatever then names them."""
    url, size = "file://" + trial.path("bucket"), count * len(VALUE)
    Path(trial.path("bucket")).mkdir()
    broker = trial.start()
    trial.command("topics", "create", "orders", "other")
    trial.fill("orders", count)
    trial.stop()
    broker.settings += ["penstock.tier.url=" + url, "penstock.tier.backup=true"]
    trial.interface = BROKER
    with trial.row("a start, the first backup and a clean stop", count, starts=1, syncs=2, written=size):
        trial.start(broker)
        trial.stop()
    assert broker.has_logged("backup.complete")
    trial.interface = COMMAND
    with trial.row("`bucket verify`", count, starts=1, read=size):
        trial.offline("bucket", "verify", url)
    with trial.row("`restore --download`", count, starts=1, syncs=2, written=size):
        trial.offline("restore", "--download", "--rehearse", url, trial.path("restored"))
    trial.start(name="restored")
    trial.check_records("orders", count)
    trial.stop()

    def delete_topic():
        """The stop's round tells the bucket."""
        trial.command("topics", "delete", "orders")
        trial.stop()

    trial.start(broker)
    delete_topic()
    trial.start(broker)
    with trial.row("`undelete`", count, starts=1, syncs=2, written=size):
        trial.command("undelete", url, "orders")
    trial.check_records("orders", count)
    delete_topic()
    assert bucket_has_records(trial)
    with trial.row("`bucket erase`", count, starts=1, syncs=2):
        trial.offline("bucket", "erase", url, "orders", "--execute")
    assert not bucket_has_records(trial)
