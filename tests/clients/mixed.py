"""Puts different clients into one group: kafka-clients, librdkafka (through kcat) and libpenstock (through the
command line)."""
import json, os, shutil, signal, subprocess, time

from tests.clients.install import INSTALL, Failure, Skip, java
from tests.harness import penstock

PARTITIONS, RECORDS = 7, 2000
SECONDS = 90
STRATEGIES = {
    "range": "org.apache.kafka.clients.consumer.RangeAssignor",
    "roundrobin": "org.apache.kafka.clients.consumer.RoundRobinAssignor",
    "sticky": "org.apache.kafka.clients.consumer.StickyAssignor",
    "cooperative-sticky": "org.apache.kafka.clients.consumer.CooperativeStickyAssignor",
}


class MixedGroup:
    """A topic, a group of the same name, and the group's members."""

    def __init__(self, suite, address, name, protocol, settings):
        self.suite, self.address, self.name = suite, address, name
        self.protocol, self.settings = protocol, settings
        self.program = os.path.join(penstock.BUILD, "penstock")
        self.members, self.files = [], []
        self.run("topics", "create", name, "-p", str(PARTITIONS))

    def run(self, *arguments, stdin=b""):
        return self.suite.output([self.program, *arguments, "-b", self.address], stdin)

    def join(self, command, has_file=False):
        """Starts a member. With has_file it writes its records to a file itself; otherwise its standard output goes to that file."""
        path = os.path.join(self.suite.scratch, "%s-%d" % (self.name, len(self.files)))
        self.files.append(path)
        with open(path, "wb") as out, open(self.suite.log, "ab") as log:
            self.members.append(subprocess.Popen(command(path), stdout=log if has_file else out, stderr=log,
                                                 stdin=subprocess.DEVNULL))
        return self.members[-1]

    def join_ours(self):
        settings = dict(self.settings, **{"group.protocol": self.protocol})
        options = [word for pair in settings.items() for word in ("-X", "%s=%s" % pair)]
        return self.join(lambda _: [self.program, "consume", "-b", self.address, "-G", self.name, "-o", "beginning",
                                    *options, self.name])

    def join_java(self):
        pairs = ["%s=%s" % (key, STRATEGIES.get(value, value)) for key, value in self.settings.items()]
        return self.join(lambda path: java("Member", self.address, self.name, self.name, path, self.protocol, "-", *pairs),
                         True)

    def join_kcat(self):
        options = [word for pair in self.settings.items() for word in ("-X", "%s=%s" % pair)]
        return self.join(lambda _: ["kcat", "-b", self.address, "-G", self.name, "-q", "-u", "-X", "auto.offset.reset=earliest",
                                    *options, self.name])

    def leave(self, member):
        member.send_signal(signal.SIGTERM)
        member.wait(SECONDS)
        self.members.remove(member)

    def wait(self, condition, what):
        end = time.monotonic() + SECONDS
        while time.monotonic() < end:
            for member in self.members:
                if member.poll() is not None:
                    raise Failure("a member exited with %d, see the log" % member.returncode)
            if condition():
                return
            time.sleep(0.05)
        raise Failure("waited %d s for: %s" % (SECONDS, what))

    def is_balanced(self):
        """Returns True if each partition has exactly one owner, and the members' partition counts differ by at most one."""
        try:
            lines = self.run("groups", "members", self.name, "-J").splitlines()
        except Failure:  # no member has joined yet
            return False
        owned = [[p["partition"] for p in json.loads(line)["partitions"]] for line in lines]
        counts = [len(partitions) for partitions in owned]
        return len(owned) == len(self.members) and sorted(sum(owned, [])) == list(range(PARTITIONS)) and \
            max(counts) - min(counts) <= 1

    def seen(self):
        found = set()
        for path in self.files:
            with open(path) as f:
                found.update(f.read().split())
        return found

    def close(self):
        for member in self.members:
            member.kill()
            member.wait()


def share(suite, address, name, protocol, settings, has_kcat=False):
    """libpenstock leads the group first, then another client does, so each must parse the other's subscriptions and assignments."""
    group = MixedGroup(suite, address, name, protocol, settings)
    try:
        first = group.join_ours()
        group.wait(group.is_balanced, "one member")
        group.join_java()
        group.wait(group.is_balanced, "libpenstock and Java")
        group.join_ours()
        group.wait(group.is_balanced, "two libpenstock members and Java")
        group.leave(first)
        group.wait(group.is_balanced, "Java and libpenstock")
        group.join_ours()
        group.wait(group.is_balanced, "Java and two libpenstock members")
        if has_kcat:
            group.join_kcat()
            group.wait(group.is_balanced, "Java, libpenstock and librdkafka")
        wanted = {"%s-%d" % (name, i) for i in range(RECORDS)}
        group.run("produce", "-t", name, "-X", "batch.size=500", stdin="".join(value + "\n" for value in wanted).encode())
        group.wait(lambda: group.seen() >= wanted, "every record")
    finally:
        group.close()


def mixed_groups(suite, address):
    INSTALL["java"]()
    for strategy in STRATEGIES:
        has_kcat = strategy != "sticky" and shutil.which("kcat") is not None  # librdkafka has no eager sticky assignor
        suite.test("%s, shared with Java%s" % (strategy, " and librdkafka" if has_kcat else ""), share, suite, address,
                   "mixed-" + strategy, "classic",
                   {"partition.assignment.strategy": strategy, "heartbeat.interval.ms": "200"}, has_kcat)

    def consumer_protocol():
        versions = suite.output([os.path.join(penstock.BUILD, "penstock"), "cluster", "api-versions", "-b", address])
        if b"ConsumerGroupHeartbeat" not in versions:
            raise Skip("the daemon does not serve ConsumerGroupHeartbeat")
        share(suite, address, "mixed-848", "consumer", {})

    suite.test("consumer protocol, shared with Java", consumer_protocol)
