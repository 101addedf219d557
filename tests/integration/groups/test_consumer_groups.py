"""Consumer groups with the protocol of KIP-848: compares the responses to a script of requests with Apache Kafka 4.3.1's,
and follows members across restarts of the broker. The assignment epochs of the two empty groups follow the rule of Kafka 4.4.

  test_consumer_groups.py --record PORT    rewrites consumer_groups.expected from the responses of the broker on that port
                                           (Kafka with the SETTINGS below)"""
import concurrent.futures, os, sys

from tests.harness import recorded_requests
from tests.harness.admin import alter
from tests.harness.consumer_protocol import ConsumerClient, Member, settle
from tests.harness.groups import decode_assignment, encode_assignment, encode_subscription
from tests.harness.penstock import Broker, run, wait_for

EXPECTED = os.path.join(os.path.dirname(os.path.abspath(__file__)), "consumer_groups.expected")
SETTINGS = ["group.consumer.assignment.interval.ms=0", "group.initial.rebalance.delay.ms=0"]


class Script:
    """Records requests and responses as lines of text, with topics by name."""

    def __init__(self, port):
        self.port, self.client = port, ConsumerClient(port)
        self.client.find_coordinator("x")
        self.lines = []
        for name, partitions in (("foo", 3), ("bar", 2)):
            self.client.create_topic(name, partitions)
        self.ids = self.client.topic_ids("foo", "bar")

    def say(self, line):
        self.lines.append(line)

    def owned(self, text):
        """Converts "foo:0,1 bar:0" to the request's form."""
        return None if text is None else [(self.ids[t], [int(p) for p in parts.split(",")])
                                          for t, parts in (item.split(":") for item in text.split())]

    def show(self, assignment):
        return " ".join(sorted("%s:%s" % (self.ids[t], ",".join(map(str, parts))) for t, parts in assignment)) or "-"

    def beat(self, group, member, epoch, owned=None, silent=False, **more):
        response = self.client.beat(group, member, epoch, owned=self.owned(owned), **more)
        said = ["%s/%s epoch=%d" % (group, member, epoch)] + ["%s=%s" % item for item in more.items()]
        said += [] if owned is None else ["owned=%s" % (owned or "-")]
        if response["error"]:
            got = "error %d" % response["error"]
        else:
            got = "epoch %d" % response["epoch"]
            got += "" if response["assignment"] is None else ", has " + self.show(response["assignment"])
        if not silent:
            self.say("%s -> %s" % (" ".join(said), got))
        return response

    def join(self, group, member, names=("foo",), **more):
        return self.beat(group, member, 0, owned="", rebalance_ms=60000, names=None if names is None else list(names),
                         **more)

    def until_epoch(self, group, member, epoch, wanted, owned=""):
        """Patterns are resolved asynchronously, after an unspecified number of heartbeats."""
        response = wait_for(lambda: (lambda a: a if a["epoch"] != epoch else None)(
            self.beat(group, member, epoch, owned=owned, silent=True)), "epoch %d" % wanted, 60)
        self.say("%s/%s later -> epoch %d, has %s" % (group, member, response["epoch"], self.show(response["assignment"] or [])))
        return response["epoch"]

    def describe(self, *groups):
        for g in sorted(self.client.describe(*groups), key=lambda g: g["group"]):
            if g["error"]:
                self.say("%s: error %d" % (g["group"], g["error"]))
                continue
            self.say("%s: %s, epoch %d, assignment %d, %s" % (g["group"], g["state"], g["epoch"], g["assignment_epoch"],
                                                              g["assignor"]))
            for m in g["members"]:
                self.say("  %s" % " ".join("%s=%s" % (k, m[k]) for k in sorted(m)))


def names(s):
    s.join("names", "a")
    s.beat("names", "a", 2)
    s.beat("names", "a", 1)
    s.beat("names", "a", 1, owned="")
    s.beat("names", "a", 3)
    s.beat("names", "a", 2, owned="foo:0,1,2")
    s.beat("names", "a", 2, owned="foo:0,1,2", rebalance_ms=60000, names=["foo"])
    s.describe("names")
    s.join("names", "b", assignor="range")
    s.beat("names", "a", 2, owned="foo:0,1,2")
    s.describe("names")
    s.beat("names", "b", 3, owned="")
    s.beat("names", "a", 2, owned="foo:0,1")
    s.beat("names", "b", 3, owned="")
    s.describe("names")
    s.beat("names", "b", 3, owned="foo:2", names=["bar"])
    s.beat("names", "b", 3, owned="")
    s.beat("names", "b", 4, owned="bar:0,1", names=[])
    s.beat("names", "b", 4, owned="")
    s.beat("names", "a", 3, owned="foo:0,1")
    s.beat("names", "b", -1)
    s.beat("names", "b", -1)
    s.beat("names", "a", -1)
    s.describe("names", "unknown", "")
    s.join("names", "a", ["unknown"])
    s.beat("names", "a", 9, owned="")
    s.beat("names", "a", -1)


def instances(s):
    s.join("static", "a", instance="i")
    s.join("static", "b", instance="i")
    s.join("static", "a", instance="i")
    s.beat("static", "b", 2, instance="i")
    s.beat("static", "a", -2)
    s.beat("static", "a", -2, instance="i")
    s.describe("static")
    s.beat("static", "a", 2, instance="i")
    s.join("static", "b", instance="i")
    s.beat("static", "a", 2, instance="i")
    s.beat("static", "b", -2, instance="i")
    s.join("static", "b", ["bar"], instance="i")
    s.beat("static", "b", 2, owned="", instance="i")
    s.beat("static", "b", -1, instance="i")
    s.beat("static", "b", -1, instance="i")
    s.describe("static")


def mistakes(s):
    s.beat("none", "a", 1)
    s.beat("none", "a", -1)
    s.beat("none", "a", -2)
    s.beat("none", "a", -2, instance="i")
    s.beat("none", "a", -3)
    s.join("none", "")
    s.join("", "a")
    s.join("none", "a", None)
    s.join("none", "a", assignor="sticky")
    s.join("none", "a", instance=" ")
    s.join("none", "a", rack=" ")
    s.join("none", "a", None, regex="(")
    s.beat("none", "a", 0, owned="", names=["foo"])
    s.beat("none", "a", 0, rebalance_ms=1000, names=["foo"])
    s.beat("none", "a", 0, owned="foo:0", rebalance_ms=1000, names=["foo"])
    s.describe("none")


def patterns(s):
    s.join("regex", "a", None, regex="fo+")
    epoch = s.until_epoch("regex", "a", 1, 2)
    s.describe("regex")
    s.beat("regex", "a", epoch, owned="foo:0,1,2", regex="")
    s.beat("regex", "a", epoch, owned="")
    s.beat("regex", "a", epoch + 1, owned="", regex="foo|ba[rz]")
    epoch = s.until_epoch("regex", "a", epoch + 1, epoch + 2)
    s.beat("regex", "a", epoch, owned="foo:0,1,2 bar:0,1", names=["foo"], regex="")
    s.beat("regex", "a", epoch, owned="foo:0,1,2")
    s.describe("regex")


class Classic:
    """A consumer of the classic protocol; the broker generates its id, so the script uses its name."""

    def __init__(self, script, group, name, topics=("foo",)):
        self.script, self.group, self.name, self.topics = script, group, name, topics
        self.client = ConsumerClient(script.port)
        self.id, self.generation, self.owned = "", -1, {}

    def subscription(self):
        return encode_subscription(self.topics, self.owned)

    def join(self):
        error, self.generation, protocol, leader, member, _ = self.client.join(
            self.group, self.id, [("range", self.subscription())], session=300000, rebalance=300000)
        self.id = member or self.id
        self.is_leader = leader == self.id
        return "error %d" % error if error else "generation %d, %s, %s" % (
            self.generation, protocol, "leads" if self.is_leader else "follows")

    def sync(self, assignments=None):
        given = {m.id: encode_assignment(owned) for m, owned in (assignments or {}).items()}
        error, data = self.client.sync(self.group, self.generation, self.id, given)
        if error:
            return "error %d" % error
        version, assigned = decode_assignment(data)
        self.owned = {topic: tuple(sorted(parts)) for topic, parts in assigned.items()}
        # only counts: which partitions a member gets depends on its generated id
        return "version %d, has %s" % (version, {t: len(parts) for t, parts in self.owned.items()})

    def beat(self):
        return "error %d" % self.client.heartbeat(self.group, self.generation, self.id)

    def leave(self):
        return "error %d" % self.client.leave(self.group, self.id)

    def does(self, *actions):
        for action in actions:
            self.script.say("%s/%s %s -> %s" % (self.group, self.name, action, getattr(self, action)()))


def together(*members):
    """Sends the joins concurrently, because they wait for each other."""
    with concurrent.futures.ThreadPoolExecutor(len(members)) as pool:
        for m, response in zip(members, list(pool.map(lambda m: m.join(), members))):
            m.script.say("%s/%s join -> %s" % (m.group, m.name, response.replace("leads", "in it").replace("follows", "in it")))


def mixture(s):
    """A group with members of both protocols, from classic to consumer and back."""
    one, two = Classic(s, "mixed", "one"), Classic(s, "mixed", "two")
    one.does("join")
    s.say("mixed/one sync -> " + one.sync({one: {"foo": (0, 1, 2)}}))
    s.join("mixed", "new", assignor="range")
    one.does("beat", "join", "sync")
    one.owned = {}
    s.beat("mixed", "new", 2, owned="")
    one.does("beat", "join", "sync", "beat")
    s.beat("mixed", "new", 2, owned="")  # every partition has an owner now; which one does not matter below
    one.generation -= 1
    one.does("beat", "sync")
    one.generation += 1
    two.does("join", "sync", "beat")
    s.say("describe -> %s" % (s.client.describe_group("mixed")[:4],))
    s.beat("mixed", "new", -1)
    one.does("beat", "sync")
    s.describe("mixed")
    s.say("describe -> %s" % (s.client.describe_group("mixed")[:2],))
    together(one, two)
    leader, other = (one, two) if one.is_leader else (two, one)
    s.say("leader sync -> " + leader.sync({leader: {"foo": (0, 1)}, other: {"foo": (2,)}}))
    s.say("other sync -> " + other.sync())
    one.does("beat", "leave", "leave")


def settings(s):
    """The GROUP resource; Kafka has settings for its other kinds of groups too."""
    requester, group = recorded_requests.Requester(s.port), 32

    def show(name, *keys):
        response = requester.call("DescribeConfigs", 4, {"includeSynonyms": 1, "resources": [
            {"resourceType": group, "resourceName": name, "configurationKeys": list(keys) or None}]})["results"][0]
        s.say("%s: error %d" % (name, response["errorCode"]))
        for entry in sorted(response["configs"], key=lambda e: e["name"]):
            if entry["name"].startswith("consumer."):
                s.say("  %s" % " ".join("%s=%s" % item for item in sorted(entry.items())))

    def change(name, key, operation, value):
        error, message = alter(requester.client, group, name, {key: value}, operation=operation)
        s.say("%s: %s %d %s -> error %d %s" % (name, key, operation, value, error, message))

    show("settings")
    show("")
    for value in ("50000", "60001", "1", "x", ""):
        change("settings", "consumer.session.timeout.ms", 0, value)
    change("settings", "consumer.heartbeat.interval.ms", 0, "7000")
    change("settings", "consumer.session.timeout.ms", 2, "1")
    change("settings", "retention.ms", 0, "1")
    change("", "consumer.session.timeout.ms", 0, "50000")
    show("settings")
    show("settings", "consumer.heartbeat.interval.ms")
    wait_for(lambda: s.client.beat("settings", "a", 0, rebalance_ms=1000, names=[], owned=[])["interval"] == 7000,
             "the interval the group has", 60)
    change("settings", "consumer.heartbeat.interval.ms", 1, None)
    show("settings", "consumer.heartbeat.interval.ms")


def play(port):
    script = Script(port)
    for part in (names, instances, mistakes, patterns, mixture, settings):
        script.say("# " + part.__name__)
        part(script)
    return script.lines


def responses_match_kafka():
    broker = Broker("script", SETTINGS).start()
    lines = play(broker.port)
    with open(EXPECTED) as f:
        expected = f.read().splitlines()
    for ours, kafkas in zip(lines, expected):
        assert ours == kafkas, "\n ours: %s\nkafka: %s" % (ours, kafkas)
    assert len(lines) == len(expected)
    broker.stop()


def members_continue_after_a_broker_restart():
    """The broker is killed or stopped between heartbeats. No epoch is reused, and no partition is lost or shared."""
    broker = Broker("restart", SETTINGS).start()
    client = ConsumerClient(broker.port)
    client.create_topic("foo", 12)
    client.find_coordinator("g")
    client.topic_ids("foo")
    members = [Member(client, "g", name, names=["foo"]) for name in "abc"]
    settle(*members)
    for turn in range(6):
        had = [m.partitions() for m in members]
        (broker.stop if turn % 2 else broker.kill)()
        broker.start()
        client = ConsumerClient(broker.port)
        for m in members:
            m.client = client
        settle(*members)
        assert had == [m.partitions() for m in members]
        leaver = members.pop(0)
        assert leaver.beat()["error"] == 0
        assert client.beat("g", leaver.id, -1)["error"] == 0
        epoch = max(m.epoch for m in members)
        members.append(Member(client, "g", "new%d" % turn, names=["foo"]))
        settle(*members)
        assert min(m.epoch for m in members) > epoch
        assert [len(m.partitions()) for m in members] == [4, 4, 4]
        assert len(set.union(*(m.partitions() for m in members))) == 12
    broker.stop()


if sys.argv[1:2] == ["--record"]:
    with open(EXPECTED, "w") as f:
        f.write("\n".join(play(int(sys.argv[2]))) + "\n")
else:
    run(responses_match_kafka, members_continue_after_a_broker_restart)
