"""A restore tells the operator what it could not prevent, and prints no command that does harm."""
import re
import time
from pathlib import Path

from tests.harness.admin import BROKER, alter, create
from tests.harness.batches import batch
from tests.harness.penstock import run, wait_for
from tests.harness.restoring import FREQUENT, BackedUpBroker


def started(name: str) -> BackedUpBroker:
    broker = BackedUpBroker(name, FREQUENT).start()
    for topic in "used", "empty":
        create(broker.client(), topic, {}, 2)
    broker.fill("used", 3)
    broker.wait_for_round()
    return broker


def a_restore_leaves_a_gap_even_in_a_topic_that_was_empty():
    broker = started("offsets")
    broker.kill()
    done = broker.offline("restore", broker.url, broker.dir + ".killed")
    assert re.search("a gap in (used, empty|empty, used); .*Faust.*write a record.*Spark", done.stdout)
    assert Path(broker.dir + ".killed", "empty-1", ".unknown-end.deleted").read_text() == "1000000"
    broker.start().stop()
    assert broker.offline("restore", broker.url, broker.dir + ".stopped").stderr == ""


def the_command_of_a_rehearsal_spares_the_real_broker():
    real = started("real")
    assert alter(real.client(), BROKER, "", {"penstock.log.cleanup.paused": "true"})[0] == 0
    real.environment["PENSTOCK_BROKER"] = "127.0.0.1:%d" % real.port
    trial = BackedUpBroker("trial", bucket=real.bucket)
    (command,) = re.findall(r"(?m)^ +penstock (.*)", real.offline("restore", "--rehearse", real.url, trial.dir).stdout)
    assert "HOST:PORT" in real.offline(*command.split(), code=2).stderr
    real.offline(*command.replace("HOST:PORT", "127.0.0.1:%d" % trial.start().port).split())
    assert "cleanup.paused" in real.cli("cluster", "defaults") and "cleanup.paused" not in trial.cli("cluster", "defaults")
    trial.stop()
    real.stop()


def a_start_without_the_backup_does_not_hide_the_earlier_rounds():
    broker = started("off")
    broker.stop()
    broker.settings.append("penstock.tier.backup=false")
    broker.start().wait_for_round()
    broker.stop()
    broker.lose_disk()
    refusal = broker.restore(code=1).errors
    assert "--accept-loss" not in refusal
    (at,) = re.findall(r"--at (\S+)", refusal)
    assert at in broker.look("verify", code=1).errors
    broker.look("verify", "used")
    broker.look("verify", "--at", at)
    broker.come_back("--at", at)
    assert len(broker.values("used")) == 3
    broker.stop()


def a_bucket_that_now_serves_only_tiering_still_verifies():
    broker = started("tiering")
    broker.create_tiered("tiered")
    broker.stop()
    broker.settings.append("penstock.tier.backup=false")
    broker.start().wait_for_round()
    broker.stop()
    assert "for its last backup, use --at" in broker.look("verify").errors


def resuming_the_cleanup_says_what_it_deletes():
    """The restored broker's file has a shorter retention than the lost one had. The gap's offsets are no records."""
    broker = BackedUpBroker("resumed", [*FREQUENT, "log.retention.hours=2160"]).start()
    for topic, settings in ("sales", {}), ("kept", {"retention.ms": "-1"}), ("table", {"cleanup.policy": "compact"}):
        create(broker.client(), topic, settings)
        assert broker.client().produce(topic, batch([b"old"] * 7, int(time.time() - 30 * 86400) * 1000, keys=[b"key"] * 7))[0] == 0
    broker.wait_for_round()
    broker.lose_disk()
    preview, resume = re.findall(r"(?m)^ +penstock (.*)", broker.offline("restore", broker.url, broker.dir).stdout)
    broker.settings.append("log.retention.hours=168")
    broker.start()

    def warnings_of(command: str) -> str:
        return broker.offline(*command.split(), "-b", "127.0.0.1:%d" % broker.port).stderr

    def counts_of(command: str) -> list[tuple[str, ...]]:
        return re.findall(r"deletes about (\d+) records of (\w+), which has retention.ms=(\d+)", warnings_of(command))

    overdue = [("7", "sales", "604800000")]
    assert counts_of(preview) == overdue, warnings_of(preview)
    assert counts_of("configs set -n 1 penstock.log.cleanup.paused=false --dry-run") == overdue
    assert counts_of("configs delete -n 1 penstock.log.cleanup.paused --dry-run") == []
    assert counts_of("cluster defaults penstock.log.cleanup.paused=true") == []
    assert "no record is beyond" in warnings_of(preview + " log.retention.ms=90d")
    assert broker.offset("sales", -2) == 0 and counts_of(resume) == overdue
    wait_for(lambda: broker.offset("sales", -2) >= 7, "retention")
    assert "retention" not in warnings_of(preview), "the cleanup is not paused"
    broker.stop()


def several_clusters_differ_by_their_partitions():
    broker = started("several")
    cluster = broker.look("show").lines[-1]["cluster"]
    broker.lose_disk()
    broker.start().stop()
    broker.lose_disk()
    found = dict(re.findall(r"(?m)^  (\S+) .*: (\d+) partitions, last round at 2\S+$", broker.restore(code=1).errors))
    assert found.pop(cluster) == "4" and list(found.values()) == ["0"]


run(resuming_the_cleanup_says_what_it_deletes, several_clusters_differ_by_their_partitions,
    a_restore_leaves_a_gap_even_in_a_topic_that_was_empty, the_command_of_a_rehearsal_spares_the_real_broker,
    a_start_without_the_backup_does_not_hide_the_earlier_rounds, a_bucket_that_now_serves_only_tiering_still_verifies)
