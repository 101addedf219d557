"""A large backlog reaches the bucket in steps, which a restart does not repeat."""
from tests.harness.admin import create
from tests.harness.batches import batch
from tests.harness.copying import SELDOM, CopyingBroker
from tests.harness.penstock import run, wait_for
from tests.harness.restoring import Outcome
from tests.harness.stores import SILENCE, Fault, S3Mock

MEGABYTE = batch([b"big." * 250000], keys=[b"k"])
BACKLOG_MB = 45  # a first step takes two of these five segments


class InterruptedBroker(CopyingBroker):
    def __init__(self, name: str) -> None:
        self.store = S3Mock()
        super().__init__(name, [*self.store.settings(), SELDOM])
        self.environment, self.url = self.store.environment(), self.store.url

    def create_topics(self) -> None:
        create(self.start().client(), "table", {"cleanup.policy": "compact", "min.compaction.lag.ms": "86400000", "segment.bytes": "9500000"})
        create(self.client(), "small")
        self.fill("small", 1)
        self.update(1)

    def add_backlog(self) -> None:
        assert all(self.client().produce("table", MEGABYTE)[0] == 0 for _ in range(BACKLOG_MB))

    def run_briefly(self, packs: int = 3) -> None:
        """The store takes this many packs, and the broker stays in the round that needs more."""
        seen, allowed = len(self.store.requests), iter([None] * packs)

        def choose(method: str, key: str) -> Fault:
            return next(allowed, SILENCE) if method == "PUT" and "/packs/" in key else None

        self.store.choose_fault = choose
        self.start()
        wait_for(lambda: any(request.fault for request in self.store.requests[seen:]), "one pack too many")

    def large_packs(self) -> set[str]:
        return {key for key, content in list(self.store.objects.items()) if b"big.big." in content}

    def finish(self) -> None:
        self.store.release()
        self.start()
        wait_for(lambda: self.backup_age() == 0, "the last step")
        self.stop_completely()

    def expect_table(self, end: int) -> Outcome:
        outcome = self.look("verify")
        assert outcome.partition("table")["endOffset"] == end, outcome.lines
        return outcome


def after_one_step(name: str) -> InterruptedBroker:
    broker = InterruptedBroker(name)
    broker.settings.append("penstock.tier.backup=false")
    broker.create_topics()
    broker.add_backlog()
    broker.stop()
    broker.settings.pop()
    broker.run_briefly()
    broker.kill()
    return broker


def a_first_backup_continues_after_each_kill() -> None:
    broker = after_one_step("first")
    outcome = broker.look("verify", code=1)
    assert outcome.partition("small")["endOffset"] == 1
    assert outcome.partition("table")["isUnfinished"] and outcome.partition("table")["endOffset"] == 0
    assert "table-0 has no complete backup" in broker.offline("restore", broker.url, broker.dir + ".new", code=1).stderr
    assert Outcome(broker.offline("restore", "-J", "--accept-loss", broker.url, broker.dir + ".new")).partition("table")["endOffset"] == 0
    first = broker.large_packs()
    broker.run_briefly(2)
    broker.kill()
    second = broker.large_packs()
    broker.finish()
    assert first < second < broker.large_packs() and len(broker.large_packs()) == 5
    assert broker.expect_table(1 + BACKLOG_MB).lines[-1]["isOneMoment"]
    written = broker.start().batches("table")
    broker.stop()
    broker.lose_disk()
    broker.restore()
    broker.run_briefly()  # no step may replace the manifest from which it was restored
    assert broker.batches("table") == written
    broker.kill()
    broker.expect_table(1 + BACKLOG_MB)


def one_moment_is_given_up_only_after_a_run_without_a_round() -> None:
    broker = InterruptedBroker("later")
    broker.create_topics()
    broker.stop_completely()
    broker.start()
    wait_for(lambda: broker.backup_age() == 0, "the first round")
    broker.store.fail(SILENCE, "PUT", "/packs/")
    broker.add_backlog()
    broker.kill()
    for is_one_moment in True, False:
        broker.run_briefly()
        broker.kill()
        assert broker.expect_table(1).lines[-1]["isOneMoment"] == is_one_moment
    broker.finish()
    assert broker.expect_table(1 + BACKLOG_MB).lines[-1]["isOneMoment"]


run(a_first_backup_continues_after_each_kill, one_moment_is_given_up_only_after_a_run_without_a_round)
