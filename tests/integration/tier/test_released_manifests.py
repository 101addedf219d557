"""The buckets and data directories of the releases with manifests still serve, verify and restore, however old they are."""
from tests.harness.old_buckets import WITH_QUEUE, records_of, state_of, unpack
from tests.harness.penstock import run

AGE_DAYS = 1000
# The jobs of the fixtures are older than a day, so a check of the retention would delete the finished ones.
NO_RETENTION = ["log.retention.check.interval.ms=3600000"]


def check_contents(broker, state):
    assert state_of(broker) == state, (state_of(broker), state)
    assert "dead" in broker.cli("queues", "dead-letters", "mail")
    assert broker.cli("queues", "receive", "mail", "-e", "--ack", "accept").split() == ["ready"]


def test_an_upgraded_broker_serves_and_continues_its_bucket():
    for fixture in WITH_QUEUE:
        broker, state = unpack(fixture, "upgraded-" + fixture, NO_RETENTION, age_days=AGE_DAYS)
        check_contents(broker.start(), state)
        broker.stop()
        assert broker.has_logged("backup.complete") and not broker.has_logged("tier.rival")
        assert broker.look("verify").lines[-1]["isOneMoment"]
        broker.come_back()
        assert state_of(broker) == state
        broker.kill()


def test_a_restore_gives_everything_back():
    for fixture in WITH_QUEUE:
        flags = ["--download"] if fixture.endswith("_killed") else []
        broker, state = unpack(fixture, "restored-" + fixture, NO_RETENTION, age_days=AGE_DAYS)
        broker.look("verify")
        broker.come_back(*flags)
        check_contents(broker, state)
        broker.undelete("deleted")
        assert records_of(broker, "deleted") == state["records"]["orders"][:16]
        broker.kill()


run(test_an_upgraded_broker_serves_and_continues_its_bucket, test_a_restore_gives_everything_back)
