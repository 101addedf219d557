"""One chaos run: a cluster, its load, a sequence of faults, and the check of the history."""
import argparse
import importlib
import time
from collections.abc import Iterator

from tests.cluster.chaos.faults import Faults
from tests.cluster.readback import check_replicas, check_transactions, check_writer
from tests.cluster.testbed import BROKERS, Testbed, Violation, sanitizer_reports, say
from tests.cluster.workers import Member, NewTopics, Offsets, Transactions, Writer

PARTITIONS = 3


class Trial:
    def __init__(self, options: argparse.Namespace) -> None:
        self.options = options
        self.bed = Testbed(0 if options.combined else options.controllers, options.patience)
        self.faults = Faults(self.bed, options.seed)
        self.injected = self.faults.injected
        cluster = self.bed.cluster
        self.writers = [Writer(cluster, "plain", partition) for partition in range(PARTITIONS)]
        self.transactions = [Transactions(cluster, "txn", PARTITIONS, number, number % 2 == 0) for number in range(2)]
        self.offsets = [Offsets(cluster, "plain", number) for number in range(2)]
        self.topics = NewTopics(cluster, "new", 0.3)
        self.members: list[Member] = []
        self.loads = [importlib.import_module("tests.cluster.loads." + name).Load(self.bed) for name in options.loads]

    def run(self) -> list[str]:
        """Returns the violations."""
        try:
            self.set_up()
            self.inject_faults()
            found = self.check_history()
            for node_id in self.bed.daemons:  # a sanitizer reports leaks only at a normal exit
                self.bed.stop(node_id)
        except Violation as violation:
            found = [str(violation)]
        finally:
            for member in self.members:
                member.stop()
            self.bed.cluster.stop()
        return found + sanitizer_reports(process.log for process in [*self.bed.daemons.values(), *self.members])

    def set_up(self) -> None:
        bed, options = self.bed, self.options
        bed.build(options.disks, options.secured, options.apache, options.clocks, options.upgrade_from)
        if bed.is_combined:  # until then, the loss of one node can end the quorum
            bed.wait_for_voters()
        for topic in ("plain", "txn"):
            bed.wait(lambda: bed.routes.create_topic(topic, PARTITIONS, 3, {"segment.ms": "60000"}) or True, "the topic " + topic)
        # An old daemon may lose the marker of a transaction in a new topic, so that load begins after the upgrade.
        self.start_workers([*self.writers, *self.transactions, *self.offsets])
        self.members = [Member(bed.cluster, "plain", "readers", number) for number in range(2)]
        if options.upgrade_from:
            self.inject("upgrade")
        self.start_workers([self.topics, *(worker for load in self.loads for worker in load.set_up())])

    def start_workers(self, workers: list) -> None:
        self.bed.workers += workers
        for worker in workers:
            worker.start()
        self.bed.wait_for_progress(workers, "before any fault")
        self.bed.wait_until_in_sync()

    def schedule(self) -> Iterator[str]:
        """Yields every fault once, in an order that the seed decides, and repeats that until the time is over."""
        names, end = self.options.faults or self.faults.available(), time.monotonic() + self.options.seconds
        while True:
            for name in self.faults.random.sample(names, len(names)):
                yield name
                if self.options.seconds and time.monotonic() > end:
                    return
            if not self.options.seconds:
                return

    def inject(self, name: str) -> None:
        begun = time.monotonic()
        print(time.strftime("%H:%M:%S ", time.gmtime()) + name, flush=True)
        try:
            self.faults.inject(name)
        except Violation as violation:
            raise Violation("%s: %s" % (name, violation)) from None
        say("recovered after %.1f s" % (time.monotonic() - begun))

    def inject_faults(self) -> None:
        for name in self.schedule():
            self.inject(name)

    def check_history(self) -> list[str]:
        bed = self.bed
        self.faults.finish(bed.workers)
        checks = [lambda writer=writer: check_writer(bed.routes, writer) for writer in self.writers]
        checks += [lambda worker=worker: worker.verify() and [] for worker in self.offsets]
        checks += [lambda topic=topic: check_replicas(bed.routes, topic, PARTITIONS, list(BROKERS)) for topic in ("plain", "txn")]
        checks += [self.check_transactions, self.check_members, *(check for load in self.loads for check in load.checks())]
        return next(filter(None, map(bed.verdict, checks)), [])

    def check_transactions(self) -> list[str]:
        """A leader that has just been elected may hide the last transactions for a moment, so only a lasting fault counts."""
        found = check_transactions(self.bed.routes, self.transactions, are_alone=True)
        assert not found, "; ".join(found[:5])
        return []

    def check_members(self) -> list[str]:
        """The consumer group has read every acknowledged record."""
        wanted = {value for writer in self.writers for value in writer.acknowledged}
        missing = wanted.difference(*(member.seen.copy() for member in self.members))
        assert not missing, "the group has not read %d of %d records, for example %r" % (len(missing), len(wanted), min(missing))
        return []

    def summary(self) -> dict[str, int]:
        committed = sum(len(worker.committed) for worker in self.transactions)
        return {"faults injected": self.faults.injected.total(),
                "records acknowledged": sum(len(writer.acknowledged) for writer in self.writers) + self.faults.flooded + committed * PARTITIONS,
                "transactions committed": committed + self.topics.successes,
                "offsets committed": sum(worker.successes for worker in self.offsets),
                **{what: count for load in self.loads for what, count in load.summary().items()}}
