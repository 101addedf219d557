"""A restore tells the operator what it could not prevent, and prints no command that does harm."""
import re

from tests.harness.admin import BROKER, alter, create
from tests.harness.penstock import run
from tests.harness.restoring import FREQUENT, BackedUpBroker


def started(name: str) -> BackedUpBroker:
    broker = BackedUpBroker(name, FREQUENT).start()
    for topic in "used", "empty":
        create(broker.client(), topic, {}, 2)
    broker.fill("used", 3)
    broker.wait_for_round()
    return broker


def a_restore_names_the_topics_whose_offsets_begin_again():
    broker = started("offsets")
    broker.kill()
    done = broker.offline("restore", broker.url, broker.dir + ".killed")
    assert re.findall(r"(\S+) had no record in any round", done.stderr) == ["empty"]
    assert re.search("a gap in used; .*Faust.*write a record", done.stdout)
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


run(a_restore_names_the_topics_whose_offsets_begin_again, the_command_of_a_rehearsal_spares_the_real_broker,
    a_start_without_the_backup_does_not_hide_the_earlier_rounds, a_bucket_that_now_serves_only_tiering_still_verifies)
