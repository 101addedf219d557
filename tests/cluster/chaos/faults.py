"""The faults. Each one breaks something, demands the progress that Kafka's protocol still promises, and undoes the damage.

Only one broker at a time loses data, and only while the other two are running or have stopped cleanly. With three replicas and
min.insync.replicas=2 no acknowledged record may then be lost. accidents.py has the faults that hit several brokers at once."""
import collections
import contextlib
import os
import random
import signal
import time
from collections.abc import Callable, Iterator

from tests.cluster import combined, disks
from tests.cluster.nodes import SESSION_MS
from tests.cluster.readback import check_batch, check_floods
from tests.cluster.routes import TXN
from tests.cluster.testbed import BROKERS, RARE_DELAYS, WRITING_BROKER, Daemon, Testbed, Violation, say
from tests.cluster.workers import Flood, NewTopics, Writer

SESSION_SECONDS = SESSION_MS / 1000
FAULTS: dict[str, str] = {}  # the name of each fault, and what it needs besides processes


def fault(needs: str = "") -> Callable:
    def register(function: Callable) -> Callable:
        FAULTS[function.__name__] = needs
        return function
    return register


def others(node_id: int) -> list[int]:
    return [other for other in BROKERS if other != node_id]


class Faults:
    """The first injection of a fault takes its most dangerous form; the seed chooses the form of later ones."""

    def __init__(self, bed: Testbed, seed: int) -> None:
        self.bed, self.random = bed, random.Random(seed)
        self.injected: collections.Counter[str] = collections.Counter()
        self.flooded = 0  # records acknowledged to the floods
        self.first = True

    def available(self) -> list[str]:
        """Apache's broker has neither links nor disks that fail on command."""
        offered = {"": True, "links": bool(self.bed.links), "combined": self.bed.is_combined}
        return [name for name, needs in FAULTS.items() if offered[needs]]

    def inject(self, name: str) -> None:
        self.first = not self.injected[name]
        self.injected[name] += 1
        getattr(self, name)()
        if self.bed.is_combined:
            self.bed.wait_for_voters()
        self.bed.wait_until_in_sync()
        self.bed.wait_for_progress(self.bed.workers, "after " + name)

    # ---- helpers ----

    def choose(self, *forms: object) -> object:
        return forms[0] if self.first else self.random.choice(forms)

    def shuffled(self) -> list[int]:
        return self.random.sample(BROKERS, len(BROKERS))

    def victim(self, node_id: int | None = None) -> Daemon:
        """Chooses a Penstock broker, and often makes it the leader of all partitions first."""
        node_id = node_id or self.random.choice(sorted(self.bed.daemons))
        if self.choose(True, False):
            self.bed.make_leader(node_id)
        return self.bed.daemons[node_id]

    def controller_of(self, node_id: int) -> int:
        return self.bed.wait(lambda: combined.controller_pid(self.bed.daemons[node_id]), "the controller of broker %d" % node_id)

    def writers(self) -> list[Writer]:
        return [worker for worker in self.bed.workers if isinstance(worker, Writer)]

    def serving(self, when: str) -> None:
        """With two healthy brokers, records, offsets and transactions have to be accepted."""
        self.bed.wait_for_progress([worker for worker in self.bed.workers if not isinstance(worker, NewTopics)], when)

    def take_down(self, node_id: int, cleanly: bool) -> None:
        say("%s broker %d" % ("stop" if cleanly else "kill -9", node_id))
        (self.bed.stop if cleanly else self.bed.kill)(node_id)

    def finish(self, workers: list) -> None:
        for worker in workers:
            worker.ending.set()
        self.bed.wait(lambda: not any(worker.is_alive() for worker in workers), "%s to end" % workers[0].name)
        for worker in workers:
            if worker.fault:
                raise Violation("%s: %s" % (worker.name, worker.fault))

    @contextlib.contextmanager
    def flood(self, in_flight: int = 32) -> Iterator[dict[int, Flood]]:
        """Saturates the brokers with writes to a topic of its own, which is checked and deleted afterwards."""
        bed, topic = self.bed, "flood%d" % self.injected.total()
        bed.wait(lambda: bed.routes.create_topic(topic, Flood.PARTITIONS, 3) or True, "a new topic")
        floods = {node_id: Flood(bed.cluster, topic, node_id, in_flight) for node_id in BROKERS}
        for flood in floods.values():
            flood.start()
        try:
            yield floods
        finally:
            for flood in floods.values():
                flood.ending.set()
        self.finish(list(floods.values()))
        self.flooded += sum(len(pairs) for flood in floods.values() for pairs in flood.acknowledged)
        bed.wait_until_in_sync()
        for found in bed.verdict(lambda: check_floods(bed.routes, list(floods.values()))):
            raise Violation(found)
        bed.wait(lambda: bed.routes.ask_any("DeleteTopics", 4, {"timeoutMs": 5000, "topicNames": [topic]})["responses"][0]["errorCode"] in (0, 3),
                 "the deletion of " + topic)

    @contextlib.contextmanager
    def delayed(self, delays: str) -> Iterator[None]:
        """Runs the Penstock brokers with these delay points (tests/harness/faults/delays.c). They are read at the start, so the brokers restart."""
        def restart_with(text: str) -> None:
            for node_id, daemon in self.bed.daemons.items():
                daemon.environment["PENSTOCK_DELAYS"] = "seed=%d,%s" % (self.random.randrange(1 << 32), text)
                self.bed.stop(node_id)
            self.bed.start(*self.bed.daemons)
            self.bed.wait_until_in_sync()
        say("restart the brokers with the delays " + delays)
        restart_with(delays)
        yield
        restart_with(RARE_DELAYS)

    # ---- leaders and topics ----

    def elections(self, in_flight: int) -> None:
        """Preferred elections of all partitions, one after the other, each against a leader that is saturated."""
        with self.flood(in_flight) as floods:
            leader = self.random.choice(BROKERS)
            for _ in range(10):
                leader = self.random.choice(others(leader))
                self.bed.make_leader(leader)
                self.bed.wait_for_progress([floods[leader]], "at the new leader", lambda: not self.bed.elect([leader, *others(leader)]))

    @fault()
    def move_leaders(self) -> None:
        self.elections(32)

    @fault()
    def move_leaders_delayed(self) -> None:
        """The brokers spend most of their time between an append and its acknowledgement, so that is where the role changes."""
        with self.delayed("before-append=0-1,produce=1-4,coordinator=10-30,shard-load=0-30"):
            self.elections(2)

    @fault()
    def move_leaders_in_markers(self) -> None:
        """The same for transaction markers. The coordinators stay where they are: a new one would write the markers again."""
        with self.delayed("marker=100-200"):
            leader = self.random.choice(BROKERS)
            for _ in range(10):
                leader = self.random.choice(others(leader))
                self.bed.make_leader(leader, "txn")
                time.sleep(self.random.uniform(0.5, 1))

    @fault()
    def new_topics(self) -> None:
        """Transactions in topics that the coordinator learns of last: its broker has many logs to create, and subscribers are delayed."""
        name = "new%d" % self.injected.total()
        with self.delayed("image=10-20"):
            home = self.bed.wait(lambda: self.bed.routes.coordinator(name, TXN), "a transaction coordinator")
            worker = NewTopics(self.bed.cluster, name, 0, [others(home)[:1]] + [[home]] * 100)
            worker.start()
            self.bed.wait_for_progress([worker], "of transactions in new topics")
            self.finish([worker])

    # ---- processes ----

    @fault()
    def kill(self) -> None:
        node_id = self.random.choice(BROKERS)
        self.take_down(node_id, False)
        if self.choose(True, False):
            self.serving("without broker %d" % node_id)
        self.bed.start(node_id)

    @fault()
    def kill_several(self) -> None:
        victims = self.shuffled()[:self.choose(3, 2)]
        for node_id in victims:
            self.take_down(node_id, False)
        for node_id in self.random.sample(victims, len(victims)):
            time.sleep(self.random.uniform(0, 1))
            self.bed.start(node_id)

    @fault()
    def pause(self) -> None:
        """The broker comes back and believes that it is still the leader."""
        node_id, seconds = self.random.choice(BROKERS), SESSION_SECONDS * self.choose(1.7, 1, 0.5)
        say("SIGSTOP broker %d for %.1f s" % (node_id, seconds))
        self.bed.node(node_id).process.send_signal(signal.SIGSTOP)
        time.sleep(seconds)
        self.bed.node(node_id).process.send_signal(signal.SIGCONT)

    @fault()
    def restart(self) -> None:
        """A rolling restart under saturating load."""
        with self.flood():
            for node_id in self.shuffled():
                self.take_down(node_id, True)
                self.bed.start(node_id)
                self.bed.wait_until_in_sync()

    @fault()
    def kill_controller(self) -> None:
        """Kills the active controller, or a random one if it cannot be found."""
        if self.bed.is_combined:
            node_id = self.bed.active_controller()
            say("kill -9 the controller of broker %d, which has to restart it" % node_id)
            old = self.controller_of(node_id)
            os.kill(old, signal.SIGKILL)
            self.bed.wait(lambda: combined.controller_pid(self.bed.daemons[node_id]) not in (old, None), "a new controller process")
            return
        index = self.random.randrange(len(self.bed.cluster.controllers))
        with contextlib.suppress(Exception):
            index = range(3001, 3001 + len(self.bed.cluster.controllers)).index(self.bed.routes.ask_any("DescribeQuorum", 0, {"topics": [
                {"topicName": "__cluster_metadata", "partitions": [{"partitionIndex": 0}]}]})["topics"][0]["partitions"][0]["leaderId"])
        say("kill -9 controller %d" % (index + 1))
        self.bed.restart_controller(index, self.random.uniform(0, 3))

    @fault()
    def pause_controllers(self) -> None:
        seconds = self.random.uniform(1, 2 * SESSION_SECONDS)
        say("SIGSTOP all controllers for %.1f s" % seconds)
        pids = [node.process.pid for node in self.bed.cluster.controllers] or [self.controller_of(node_id) for node_id in BROKERS]
        for pid in pids:
            os.kill(pid, signal.SIGSTOP)
        time.sleep(seconds)
        for pid in pids:
            os.kill(pid, signal.SIGCONT)

    def upgrade(self) -> None:
        """A rolling upgrade from the daemon that the brokers were started with. The second broker is killed instead of stopped."""
        for count, node_id in enumerate(self.shuffled()):
            self.take_down(node_id, count != 1)
            self.serving("without broker %d" % node_id)
            self.bed.daemons[node_id].program = "penstockd-faults"
            self.bed.start(node_id)
            self.bed.wait_until_in_sync()
            self.bed.make_leader(node_id)
            self.bed.wait_for_progress(self.bed.workers, "with the upgraded broker %d as the leader" % node_id)

    # ---- combined nodes ----

    def serving_with_quorum(self, when: str) -> None:
        """Two nodes have to accept records, and to change the metadata."""
        self.serving(when)
        self.bed.wait(lambda: self.bed.routes.create_topic("new-quorum%d" % self.random.randrange(1 << 32), 1, 2) or True, "a new topic " + when)

    @fault("combined")
    def lose_each_node(self) -> None:
        """One after the other, beginning with that of the active controller."""
        first = self.bed.active_controller()
        for node_id in [first, *others(first)]:
            self.take_down(node_id, False)
            self.serving_with_quorum("without node %d" % node_id)
            self.bed.start(node_id)
            self.bed.wait_for_voters()
            self.bed.wait_until_in_sync()

    @fault("combined")
    def freeze_node(self) -> None:
        """Both processes come back and believe that they are still leaders."""
        victim = self.victim(self.choose(self.bed.active_controller(), None))
        say("SIGSTOP node %d" % victim.node_id)
        combined.signal_node(victim, signal.SIGSTOP)
        self.serving("while node %d is stopped" % victim.node_id)
        combined.signal_node(victim, signal.SIGCONT)

    def lose_all_data(self, victim: Daemon, outage: bool) -> None:
        old, founded = combined.directory_id(victim.disks[0]), victim.text().count(" controller.founded ")
        say("node %d loses all its data, the controller's included" % victim.node_id)
        self.come_back(victim, False, outage, lambda: disks.wipe(victim.disks))
        if combined.directory_id(victim.disks[0]) == old or victim.text().count(" controller.founded ") > founded:
            raise Violation("the emptied node %d has kept its identity or founded a cluster" % victim.node_id)

    @fault("combined")
    def empty_node(self) -> None:
        """Afterwards the quorum has to rely on the new voter."""
        victim = self.victim(self.choose(self.bed.active_controller(), None))
        self.lose_all_data(victim, False)
        self.bed.wait_for_voters()
        self.bed.wait_until_in_sync()
        other = self.random.choice(others(victim.node_id))
        self.take_down(other, False)
        self.serving_with_quorum("with the new voter %d and without node %d" % (victim.node_id, other))
        self.bed.start(other)

    @fault("combined")
    def outage_empty_node(self) -> None:
        """At worst the emptied node is the founder, and starts while the others are down."""
        self.lose_all_data(self.victim(self.choose(BROKERS[0], None)), True)

    # ---- links ----

    def break_links(self, how: str, outgoing: bool, incoming: bool) -> None:
        """Cuts off a broker that leads nothing and still reaches the controllers: the other two have to go on.

        The leader has to stay, too. A busy machine can make it miss its heartbeats just then, and the controllers may even elect the
        broker that is cut off. The protocol allows that, so a new leader is a violation only when it appears four times in a row."""
        bed, (leader, victim, _) = self.bed, self.shuffled()
        links = [link for (source, target), link in bed.links.items() if outgoing and source == victim or incoming and target == victim]

        def deposed() -> bool:
            return any(part["leaderId"] != leader for (topic, _), part in bed.partitions(leader).items() if topic == "plain")

        for _ in range(4):
            bed.make_leader(leader)
            say("%s connections %s broker %d" % (how, "from and to" if outgoing and incoming else "from" if outgoing else "to", victim))
            for link in links:
                getattr(link, how)()
            time.sleep(1)
            bed.wait_for_progress(self.writers(), "while broker %d is cut off" % victim, deposed)
            excused = bed.wait(lambda: [deposed()], "metadata")[0]
            for link in links:
                link.mend()
            if not excused:
                return
            time.sleep(12)  # a busy spell passes, and so does a back-off of the broker that is cut off
            bed.wait_until_in_sync()
        raise Violation("broker %d was cut off four times, and each time the healthy broker %d lost its leadership" % (victim, leader))

    @fault("links")
    def refuse_both_ways(self) -> None:
        self.break_links("refuse", True, True)

    @fault("links")
    def drop_both_ways(self) -> None:
        self.break_links("drop", True, True)

    @fault("links")
    def refuse_one_way(self) -> None:
        outgoing = self.choose(True, False)
        self.break_links(self.choose("refuse", "cut"), outgoing, not outgoing)

    @fault("links")
    def drop_one_way(self) -> None:
        outgoing = self.choose(True, False)
        self.break_links("drop", outgoing, not outgoing)

    @fault("links")
    def random_links(self) -> None:
        """Any links fail, those to a leader too, so no progress is promised meanwhile."""
        broken = {pair: self.random.choice(["refuse", "drop", "cut"]) for pair in self.random.sample(sorted(self.bed.links), self.choose(4, 2, 6))}
        say(", ".join("%s %d to %d" % (how, *pair) for pair, how in broken.items()))
        for pair, how in broken.items():
            getattr(self.bed.links[pair], how)()
        time.sleep(self.random.uniform(2, 6))
        for pair in broken:
            self.bed.links[pair].mend()

    # ---- disks that change while the broker is down ----

    def come_back(self, victim: Daemon, cleanly: bool, outage: bool, change: Callable[[], None]) -> None:
        """In an outage the other brokers are down too. At worst the victim is the last to stop and the first to start."""
        node_id = victim.node_id
        stops = self.choose([*others(node_id), node_id], self.shuffled()) if outage else [node_id]
        starts = self.choose([node_id, *others(node_id)], self.shuffled()) if outage else [node_id]
        # A topic that is created while the victim is the only running broker has no other replica in its ISR: that would be the loss of all copies.
        suspended = [worker for worker in self.bed.workers if outage and isinstance(worker, NewTopics)]
        for worker in suspended:
            self.bed.wait(lambda: worker.busy.acquire(timeout=1), "the end of a transaction in a new topic")
        for stopped in stops:
            self.take_down(stopped, cleanly or stopped != node_id)
        for worker in suspended:
            worker.busy.release()
        change()
        say("start brokers %s" % starts)
        for started in starts:
            self.bed.start(started)
            if self.bed.is_combined and started != starts[-1]:
                time.sleep(self.random.uniform(1, 3))  # it may be unable to get ready yet, but has time to do something wrong

    def replace_disks(self, outage: bool) -> None:
        victim = self.victim()
        replaced = self.choose(victim.disks, victim.disks[:1], victim.disks[-1:]) if outage else self.choose(victim.disks[-1:], victim.disks)
        say("broker %d gets %d empty disks" % (victim.node_id, len(replaced)))
        self.come_back(victim, self.choose(True, False), outage, lambda: disks.wipe(replaced))

    def restore_backup(self, outage: bool) -> None:
        victim = self.victim()
        self.come_back(victim, True, False, lambda: disks.back_up(victim.disks))
        self.bed.wait_until_in_sync()
        self.serving("after the backup")
        self.come_back(victim, self.choose(False, True), outage, lambda: disks.restore(victim.disks))

    def lose_tails(self, cleanly: bool, outage: bool) -> None:
        victim, zeros = self.victim(), self.choose(True, False)
        say("the segments of broker %d %s" % (victim.node_id, "end in zeros" if zeros else "are truncated"))
        self.come_back(victim, cleanly, outage, lambda: disks.lose_tails(victim.disks, zeros))

    @fault()
    def empty_disk(self) -> None:
        self.replace_disks(False)

    @fault()
    def old_disk(self) -> None:
        self.restore_backup(False)

    @fault()
    def damaged_disk(self) -> None:
        self.lose_tails(self.choose(True, False), False)

    @fault()
    def damaged_batch(self) -> None:
        """Bytes change in the middle of a log, which startup does not verify. Once the batch is read, the replica has to repair itself."""
        victim, offsets = self.victim(), {}
        self.come_back(victim, True, False, lambda: offsets.update(disks.garble_batches(victim.disks, "plain")))
        self.bed.wait_until_in_sync()
        if self.choose(True, False):
            self.bed.make_leader(victim.node_id)
        for partition, offset in offsets.items():
            self.bed.wait(lambda: not check_batch(self.bed.routes, victim.node_id, "plain", partition, offset), "the repair of plain-%d" % partition)

    @fault()
    def outage_empty_disk(self) -> None:
        self.replace_disks(True)

    @fault()
    def outage_old_disk(self) -> None:
        self.restore_backup(True)

    @fault()
    def outage_damaged_after_stop(self) -> None:
        self.lose_tails(True, True)

    @fault()
    def outage_damaged_after_kill(self) -> None:
        self.lose_tails(False, True)

    @fault()
    def outage_removed_partitions(self) -> None:
        victim = self.victim()
        self.come_back(victim, self.choose(True, False), True, lambda: disks.remove_partitions(victim.disks, "plain"))

    @fault()
    def outage_unreadable_partitions(self) -> None:
        """The other two have to serve what the victim cannot open. Then the operator removes those folders."""
        victim = self.victim()
        self.come_back(victim, True, True, lambda: disks.garble_topic_ids(victim.disks, "plain"))
        self.serving("while broker %d cannot open its partitions" % victim.node_id)
        self.come_back(victim, True, False, lambda: disks.remove_partitions(victim.disks, "plain"))

    # ---- disks that fail while the broker runs; it may exit then, as Kafka's does ----

    @fault()
    def full_disk(self) -> None:
        """Writes to segments fail, or all writes do. A broker that maps its segments would go on in the space that it has allocated."""
        victim = self.victim(WRITING_BROKER)
        say("the disks of broker %d are full" % victim.node_id)
        victim.expected = False
        victim.fail("pwritev", victim.dir + self.choose("/*.log", "/"), "ENOSPC")
        self.serving("while the disks of broker %d are full" % victim.node_id)
        self.take_down(victim.node_id, False)
        say("start it with full disks")
        victim.launch()
        self.bed.wait(lambda: victim.has_logged("daemon.ready") or not victim.is_alive(), "broker %d to start or exit" % victim.node_id)
        self.serving("after broker %d has started with full disks" % victim.node_id)
        victim.work()
        self.take_down(victim.node_id, False)
        self.bed.start(victim.node_id)

    @fault()
    def failed_disk(self) -> None:
        """Every operation on one disk fails with EIO, and the disk is replaced."""
        victim = self.victim()
        disk = self.choose(victim.disks[-1], victim.disks[0])
        say("%s fails" % disk)
        victim.expected = False
        victim.fail("*", disk + "/", "EIO")
        self.serving("while a disk of broker %d has failed" % victim.node_id)
        self.take_down(victim.node_id, False)
        victim.work()
        disks.wipe([disk])
        self.bed.start(victim.node_id)
