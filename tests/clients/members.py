"""Members of a group that come, leave and are killed while messages arrive: see README.md."""
import json, os, signal, subprocess, sys, threading, time

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path.insert(0, os.path.join(os.path.dirname(HERE), "integration/lib"))
from consumer_protocol import ConsumerClient
from install import CACHE, Failure, INSTALL, go, java_client, node, python
import penstock
from penstock import Closed, batch, wait_for

PARTITIONS, SECONDS = 6, 120
STATIC_SESSION_MS = 120000  # how long members with names of their own are waited for; the members know it too


# with the consumer protocol the broker decides what members of the classic one say themselves
SETTINGS = ["group.initial.rebalance.delay.ms=500", "group.consumer.min.session.timeout.ms=6000",
            "group.consumer.session.timeout.ms=6000", "group.consumer.min.heartbeat.interval.ms=500",
            "group.consumer.heartbeat.interval.ms=500"]


class Persistent:
    """Does one thing again and again, with a new connection whenever the broker has been away."""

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


class Source(Persistent):
    """Numbers from 0 on, each to the next partition, until it is told to end."""

    def __init__(self, port, topic):
        self.topic, self.count, self.ends, self.is_sure = topic, 0, [0] * PARTITIONS, True
        super().__init__(port)

    def step(self):
        partition = self.count % PARTITIONS
        if not self.is_sure:  # the answer to the last one was lost: did it arrive?
            end = self.client.list_offset(self.topic, -1, partition)
            assert end[0] == 0 and end[2] - self.ends[partition] in (0, 1), (end, self.ends)
            self.is_sure = True
            if end[2] > self.ends[partition]:
                self.has_sent(partition)
                return
        self.is_sure = False
        error, offset = self.client.produce(self.topic, batch([b"%d" % self.count]), partition)
        assert error == 0 and offset == self.ends[partition], (error, offset)
        self.is_sure = True
        self.has_sent(partition)
        time.sleep(0.002)

    def has_sent(self, partition):
        self.ends[partition] += 1
        self.count += 1

    def stop(self):
        self.stopping = True
        self.thread.join()


class Watcher(Persistent):
    """Looks at the committed offsets all the time: they must not go back."""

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
    def __init__(self, suite, story, broker, topic, group):
        self.suite, self.story, self.running, self.files = suite, story, [], []
        self.arguments = ["127.0.0.1:%d" % broker.port, topic, group]

    def start(self, program, protocol, instance="-"):
        out = os.path.join(self.suite.scratch, "%s-member-%d" % (self.story, len(self.files)))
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
            raise Failure("a member ended with %d" % process.returncode)

    def stop(self, started):
        started[0].send_signal(signal.SIGTERM)
        code = started[0].wait(SECONDS)
        if code not in (0, -signal.SIGTERM, 128 + signal.SIGTERM):
            raise Failure("a member that was asked to leave ended with %d" % code)
        self.running.remove(started[0])

    def kill(self, started):
        started[0].kill()
        started[0].wait()
        self.running.remove(started[0])

    def numbers(self):
        found = set()
        for out in self.files:
            with open(out) as f:
                # the last line of a killed member may be cut: it was not committed then
                found.update(int(line.split()[2]) for line in f if line.endswith("\n"))
        return found


class Story:
    """A group `workers` that reads numbers while they are sent; `with` ends whatever is left of it."""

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

    def goes_on(self, what):
        """What has been sent by now is read and committed."""
        self.watcher.wait_for(list(self.source.ends), what)

    def restart(self, end):
        end()
        self.broker.start(self.broker.port)
        self.client = ConsumerClient(self.broker.port)

    def assignment(self):
        """How often partitions were distributed, and {instance: partitions}; None before each has its share."""
        time.sleep(0.1)  # asked again and again, and each time by a process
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
            raise Failure(self.watcher.failure or "%d of %d messages were read by nobody: %s" % (
                len(lost), self.source.count, sorted(lost)[:10]))

    def is_over(self):
        return self.client.describe_group("workers")[1] != "Stable"


def come_and_go(suite, program, protocol):
    with Story(suite, protocol) as story:
        first, second, third = [story.members.start(program, protocol) for _ in range(3)]
        for member in (first, second, third):
            story.members.wait_for_messages(member)
        story.members.stop(first)
        story.goes_on("after one has left")
        story.members.kill(second)
        story.goes_on("after one was killed")
        story.end(third, story.join(program, protocol))
        wait_for(story.is_over, "the end of the group", SECONDS)
    story.broker.stop()


def come_back(suite, program, protocol):
    """Members with names of their own: who comes back within the session finds its partitions, and the others keep theirs.

    Nor does the group rebalance, unless a member asks for it: other people's may, as when a new process that leads the group
    learns of the topic (kafka-python, now and then)."""
    settings = ["group.consumer.%ssession.timeout.ms=%d" % (prefix, STATIC_SESSION_MS) for prefix in ("", "max.")]
    with Story(suite, "static-" + protocol, settings) as story:
        members = {name: story.members.start(program, protocol, name) for name in ("one", "two", "three")}
        for member in members.values():
            story.members.wait_for_messages(member)
        before = wait_for(story.assignment, "two partitions for everybody", SECONDS)
        # the consumer protocol lets a member that was killed come back only when its session has ended
        ends = {"one": story.members.stop, **({} if protocol == "consumer" else {"two": story.members.kill})}
        for name, end in ends.items():
            end(members[name])
            members[name] = story.join(program, protocol, name)
            story.goes_on("after one has come back")
            now = wait_for(story.assignment, "two partitions for everybody again", SECONDS)
            if now[1] != before[1] or (program is penstock_member and now != before):
                raise Failure("the group was at %s, and is at %s after %s came back" % (before, now, name))
        story.end(*members.values())
    story.broker.stop()


def from_classic_to_consumer_and_back(suite, java_member, python_member):
    """Members are replaced one by one, and the broker is killed and stopped in between."""
    with Story(suite, "mixture") as story:
        kind = lambda: "classic" if story.client.describe("workers")[0]["error"] else "consumer"
        old = [story.join(java_member, "classic"), story.join(python_member, "classic")]
        assert kind() == "classic"
        new = [story.join(java_member, "consumer")]
        assert kind() == "consumer"
        story.members.stop(old.pop(0))
        story.restart(story.broker.kill)
        story.goes_on("after the broker was killed")
        new.append(story.join(python_member, "consumer"))
        story.restart(story.broker.stop)
        story.goes_on("after the broker was stopped")
        story.members.kill(old.pop())
        story.goes_on("with new members only")
        old.append(story.join(java_member, "classic"))
        for member in new:
            story.members.stop(member)
        story.goes_on("with old members again")
        assert kind() == "classic"
        story.end(*old)
    story.broker.stop()


def mixture(suite):
    INSTALL["java"]()
    INSTALL["python"]()
    suite.test("a group changes its protocol and back, member by member", from_classic_to_consumer_and_back, suite,
               lambda *a: java_client("Member", *a), lambda *a: python("member_confluent.py", *a))


def group_of(install, program, protocols=("classic",), static=()):
    """protocols, and those of them in which its members can have names of their own"""
    def run_suite(suite):
        if install:
            INSTALL[install]()
        for protocol in protocols:
            suite.test("members come, leave and are killed (%s)" % protocol, come_and_go, suite, program, protocol)
        for protocol in static:
            suite.test("static members come back (%s)" % protocol, come_back, suite, program, protocol)
    return run_suite


def penstock_member(bootstrap, topic, group, out, protocol, instance):
    """The command line prints to its standard output, and flushes before it commits."""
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
    "groups-java": group_of("java", lambda *a: java_client("Member", *a), ALL, BOTH),
    "groups-franz-go": group_of("go", lambda *a: go("franz-go", "member", *a), ALL, BOTH),
    "groups-sarama": group_of("go", lambda *a: go("sarama", "member", *a), static=("classic",)),
    "groups-kafka-go": group_of("go", lambda *a: go("kafka-go", "member", *a)),
    "groups-kafkajs": group_of("node", lambda *a: node("kafkajs_member.js", *a)),
    "groups-platformatic": group_of("platformatic", lambda *a: node("platformatic_member.js", *a), BOTH),
    "groups-mixture": mixture,
}
