"""Group members join, leave and are killed while messages are produced. See README.md."""
import json, os, signal, subprocess, threading, time

from tests.clients.install import CACHE, INSTALL, Failure, go, java, node, python
from tests.harness import penstock
from tests.harness.batches import batch
from tests.harness.client import Closed
from tests.harness.consumer_protocol import ConsumerClient
from tests.harness.penstock import wait_for

HERE = os.path.dirname(os.path.abspath(__file__))

PARTITIONS, SECONDS = 6, 120
STATIC_SESSION_MS = 120000  # the session timeout of static members; the member programs use the same value


# In the consumer protocol, the broker sets the timeouts that classic members choose themselves.
SETTINGS = ["group.initial.rebalance.delay.ms=500", "group.consumer.min.session.timeout.ms=6000",
            "group.consumer.session.timeout.ms=6000", "group.consumer.min.heartbeat.interval.ms=500",
            "group.consumer.heartbeat.interval.ms=500"]


class Poller:
    """Calls step() in a loop on its own thread, and reconnects after a broker restart."""

    def __init__(self, port):
        self.port, self.client, self.stopping = port, ConsumerClient(port), False
        self.thread = threading.Thread(target=self.run, daemon=True)
        self.thread.start()

    def run(self):
        while not self.stopping:
            try:
                self.client = self.client or ConsumerClient(self.port)
                self.step()
            except (Closed, OSError):
                self.client = None
                time.sleep(0.05)


class Source(Poller):
    """Produces the numbers from 0 up, round-robin over the partitions, until it is stopped."""

    def __init__(self, port, topic):
        self.topic, self.count, self.ends, self.is_confirmed = topic, 0, [0] * PARTITIONS, True
        super().__init__(port)

    def step(self):
        partition = self.count % PARTITIONS
        if not self.is_confirmed:  # the last response was lost, so check whether the record was appended
            end = self.client.list_offset(self.topic, -1, partition)
            assert end[0] == 0 and end[2] - self.ends[partition] in (0, 1), (end, self.ends)
            self.is_confirmed = True
            if end[2] > self.ends[partition]:
                self.has_sent(partition)
                return
        self.is_confirmed = False
        error, offset = self.client.produce(self.topic, batch([b"%d" % self.count]), partition)
        assert error == 0 and offset == self.ends[partition], (error, offset)
        self.is_confirmed = True
        self.has_sent(partition)
        time.sleep(0.002)

    def has_sent(self, partition):
        self.ends[partition] += 1
        self.count += 1

    def stop(self):
        self.stopping = True
        self.thread.join()


class Watcher(Poller):
    """Polls the committed offsets, which must never decrease."""

    def __init__(self, port, group, topic):
        self.group, self.topic, self.offsets, self.failure = group, topic, [0] * PARTITIONS, None
        super().__init__(port)

    def step(self):
        found = self.client.committed(self.group)
        now = [max(found.get((self.topic, p), (0, ""))[0], 0) for p in range(PARTITIONS)]
        if any(new < old for new, old in zip(now, self.offsets)):
            self.failure, self.stopping = "committed offsets went from %s to %s" % (self.offsets, now), True
        self.offsets = now
        time.sleep(0.01)

    def wait_for(self, ends, what):
        wait_for(lambda: self.failure or all(o >= e for o, e in zip(self.offsets, ends)),
                 "%s: committed %s of %s" % (what, self.offsets, ends), SECONDS)
        if self.failure:
            raise Failure(self.failure)


class Members:
    def __init__(self, suite, scenario, broker, topic, group):
        self.suite, self.scenario, self.running, self.files = suite, scenario, [], []
        self.arguments = ["127.0.0.1:%d" % broker.port, topic, group]

    def start(self, program, protocol, instance="-"):
        out = os.path.join(self.suite.scratch, "%s-member-%d" % (self.scenario, len(self.files)))
        log = open(self.suite.log, "ab")
        process = subprocess.Popen(program(*self.arguments, out, protocol, instance), stdin=subprocess.DEVNULL, stdout=log,
                                   stderr=log, cwd=self.suite.scratch)
        log.close()
        self.files.append(out)
        self.running.append(process)
        return process, out

    def wait_for_messages(self, started):
        process, out = started
        wait_for(lambda: process.poll() is not None or os.path.exists(out) and os.path.getsize(out),
                 "messages of a new member", SECONDS)
        if process.poll() is not None:
            raise Failure("a member exited with %d" % process.returncode)

    def stop(self, started):
        started[0].send_signal(signal.SIGTERM)
        code = started[0].wait(SECONDS)
        if code not in (0, -signal.SIGTERM, 128 + signal.SIGTERM):
            raise Failure("a member that was asked to leave exited with %d" % code)
        self.running.remove(started[0])

    def kill(self, started):
        started[0].kill()
        started[0].wait()
        self.running.remove(started[0])

    def numbers(self):
        found = set()
        for out in self.files:
            with open(out) as f:
                # A killed member's last line may be incomplete. In that case its offset was not committed.
                found.update(int(line.split()[2]) for line in f.read().split("\n")[:-1])
        return found


class Scenario:
    """The group `workers` consumes numbers while they are produced. Leaving the `with` block kills the remaining members."""

    def __init__(self, suite, name, settings=()):
        self.suite, self.broker = suite, suite.broker("group-" + name, SETTINGS + list(settings)).start()
        self.client = ConsumerClient(self.broker.port)
        assert self.client.create_topic("numbers", PARTITIONS)[0] == 0
        assert self.client.find_coordinator("workers")[0] == 0
        self.source = Source(self.broker.port, "numbers")
        self.watcher = Watcher(self.broker.port, "workers", "numbers")
        self.members = Members(suite, name, self.broker, "numbers", "workers")

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.source.stopping = self.watcher.stopping = True
        for process in self.members.running:
            process.kill()
            process.wait()
        self.watcher.thread.join()
        self.source.thread.join()

    def join(self, program, protocol, instance="-"):
        member = self.members.start(program, protocol, instance)
        self.members.wait_for_messages(member)
        return member

    def wait_for_commits(self, what):
        """Waits until the group has committed everything that was produced before this call."""
        self.watcher.wait_for(list(self.source.ends), what)

    def restart(self, end):
        end()
        self.broker.start(self.broker.port)
        self.client = ConsumerClient(self.broker.port)

    def assignment(self):
        """Returns (group epoch or number of rebalances, {instance ID: partitions}), or None until each member has two partitions."""
        time.sleep(0.1)  # the caller polls, and each call starts a process
        output = self.suite.output([os.path.join(penstock.BUILD, "penstock"), "groups", "members", "workers", "-J", "-b",
                                    "127.0.0.1:%d" % self.broker.port]).decode()
        members = [json.loads(line) for line in output.splitlines()]
        shares = {member["instance"]: sorted(p["partition"] for p in member["partitions"]) for member in members}
        if sorted(map(len, shares.values())) != [2, 2, 2]:
            return None
        group = self.client.describe("workers")[0]
        if group["error"] == 0:
            return group["epoch"], shares
        with open(self.broker.log) as f:
            return f.read().count("group.rebalanced group=workers"), shares

    def end(self, *left):
        self.source.stop()
        self.watcher.wait_for(self.source.ends, "at the end")
        for member in left:
            self.members.stop(member)
        lost = set(range(self.source.count)) - self.members.numbers()
        if lost or self.watcher.failure:
            raise Failure(self.watcher.failure or "%d of %d messages were not consumed: %s" % (
                len(lost), self.source.count, sorted(lost)[:10]))

    def is_over(self):
        return self.client.describe_group("workers")[1] != "Stable"


def join_and_leave(suite, program, protocol):
    with Scenario(suite, protocol) as scenario:
        first, second, third = [scenario.members.start(program, protocol) for _ in range(3)]
        for member in (first, second, third):
            scenario.members.wait_for_messages(member)
        scenario.members.stop(first)
        scenario.wait_for_commits("after one has left")
        scenario.members.kill(second)
        scenario.wait_for_commits("after one was killed")
        scenario.end(third, scenario.join(program, protocol))
        wait_for(scenario.is_over, "the end of the group", SECONDS)
    scenario.broker.stop()


def rejoin_static(suite, program, protocol):
    """A static member that rejoins within its session timeout gets its partitions back, and the other members keep theirs.

    The group does not rebalance unless a member requests it. Only libpenstock is checked for that: other clients may request
    a rebalance, as kafka-python sometimes does when a restarted group leader first learns of the topic."""
    settings = ["group.consumer.%ssession.timeout.ms=%d" % (prefix, STATIC_SESSION_MS) for prefix in ("", "max.")]
    with Scenario(suite, "static-" + protocol, settings) as scenario:
        members = {name: scenario.members.start(program, protocol, name) for name in ("one", "two", "three")}
        for member in members.values():
            scenario.members.wait_for_messages(member)
        before = wait_for(scenario.assignment, "two partitions for each member", SECONDS)
        # In the consumer protocol, a killed member can rejoin only after its session has expired.
        ends = {"one": scenario.members.stop, **({} if protocol == "consumer" else {"two": scenario.members.kill})}
        for name, end in ends.items():
            end(members[name])
            members[name] = scenario.join(program, protocol, name)
            scenario.wait_for_commits("after one has come back")
            now = wait_for(scenario.assignment, "two partitions for each member again", SECONDS)
            if now[1] != before[1] or (program is penstock_member and now != before):
                raise Failure("the group was at %s, and is at %s after %s came back" % (before, now, name))
        scenario.end(*members.values())
    scenario.broker.stop()


def from_classic_to_consumer_and_back(suite, java_member, python_member):
    """Replaces the members one by one. In between, the broker is killed once and stopped once."""
    with Scenario(suite, "mixture") as scenario:
        kind = lambda: "classic" if scenario.client.describe("workers")[0]["error"] else "consumer"
        old = [scenario.join(java_member, "classic"), scenario.join(python_member, "classic")]
        assert kind() == "classic"
        new = [scenario.join(java_member, "consumer")]
        assert kind() == "consumer"
        scenario.members.stop(old.pop(0))
        scenario.restart(scenario.broker.kill)
        scenario.wait_for_commits("after the broker was killed")
        new.append(scenario.join(python_member, "consumer"))
        scenario.restart(scenario.broker.stop)
        scenario.wait_for_commits("after the broker was stopped")
        scenario.members.kill(old.pop())
        scenario.wait_for_commits("with new members only")
        old.append(scenario.join(java_member, "classic"))
        for member in new:
            scenario.members.stop(member)
        scenario.wait_for_commits("with old members again")
        assert kind() == "classic"
        scenario.end(*old)
    scenario.broker.stop()


def mixture(suite):
    INSTALL["java"]()
    INSTALL["python"]()
    suite.test("a group changes its protocol and back, member by member", from_classic_to_consumer_and_back, suite,
               lambda *a: java("Member", *a), lambda *a: python("member_confluent.py", *a))


def group_of(install, program, protocols=("classic",), static=()):
    """Returns a suite that tests dynamic members with each of `protocols`, and static members with each of `static`."""
    def run_suite(suite):
        if install:
            INSTALL[install]()
        for protocol in protocols:
            suite.test("members join, leave and are killed (%s)" % protocol, join_and_leave, suite, program, protocol)
        for protocol in static:
            suite.test("static members rejoin (%s)" % protocol, rejoin_static, suite, program, protocol)
    return run_suite


def penstock_member(bootstrap, topic, group, out, protocol, instance):
    """Runs `penstock consume`, which prints to standard output and flushes it before each commit."""
    settings = {"classic": ["group.protocol=classic"], "consumer": ["group.protocol=consumer"],
                "cooperative": ["group.protocol=classic", "partition.assignment.strategy=cooperative-sticky"]}[protocol]
    settings += ["session.timeout.ms=6000"] if instance == "-" else \
        ["session.timeout.ms=%d" % STATIC_SESSION_MS, "group.instance.id=" + instance]
    options = [word for setting in settings + ["heartbeat.interval.ms=500", "auto.commit.interval.ms=100"]
               for word in ("-X", setting)]
    return ["sh", "-c", 'out=$1; shift; exec "$@" >"$out"', "sh", out, os.path.join(penstock.BUILD, "penstock"), "consume",
            "-b", bootstrap, "-G", group, "-o", "beginning", "-f", "%p %o %s\\n", *options, topic]


BOTH, ALL = ("classic", "consumer"), ("classic", "cooperative", "consumer")
SUITES = {
    "groups-penstock": group_of(None, penstock_member, ALL, BOTH),
    "groups-librdkafka": group_of("librdkafka", lambda *a: [os.path.join(CACHE, "librdkafka-member"), *a],
                                  ("classic", "cooperative"), ("cooperative",)),
    "groups-confluent-kafka": group_of("python", lambda *a: python("member_confluent.py", *a), ALL, BOTH),
    "groups-kafka-python": group_of("python", lambda *a: python("member_kafka_python.py", *a), ("classic", "cooperative"),
                                    ("classic",)),
    "groups-aiokafka": group_of("python", lambda *a: python("member_aiokafka.py", *a), static=("classic",)),
    "groups-java": group_of("java", lambda *a: java("Member", *a), ALL, BOTH),
    "groups-franz-go": group_of("go", lambda *a: go("franz-go", "member", *a), ALL, BOTH),
    "groups-sarama": group_of("go", lambda *a: go("sarama", "member", *a), static=("classic",)),
    "groups-kafka-go": group_of("go", lambda *a: go("kafka-go", "member", *a)),
    "groups-kafkajs": group_of("node", lambda *a: node("kafkajs_member.js", *a)),
    "groups-platformatic": group_of("node", lambda *a: node("platformatic_member.js", *a), BOTH),
    "groups-mixture": mixture,
}
