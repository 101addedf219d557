"""Generates histories of streams groups. The sources are `a` and `b`, the repartition topics `r` and `s`, and the changelogs `c` and `d`."""
from tests.harness.admin import DELETE, SET
from tests.harness.streams_protocol import ROLES, internal_topic, key_values, subtopology, task_list, topology
from tests.histories.kafka.histories import Generator

NO_TASKS = dict.fromkeys(ROLES, [])
BAD_TOPOLOGIES = [
    [subtopology("0")], [subtopology("0", ["a b"])], [subtopology("0", ["__consumer_offsets"])], [subtopology("0", patterns=["a.*"])],
    [subtopology("0", ["a"], [internal_topic("c", partitions=2)])], [subtopology("0", ["a"], ["c/"])], [subtopology("0", repartitions=["r"])],
    [subtopology("0", ["a"], sinks=["__transaction_state"])],
    [subtopology("0", repartitions=["r"], sinks=["s"]), subtopology("1", repartitions=["s"], sinks=["r"])]]
BAD_FIELDS = [
    {"memberId": ""}, {"groupId": ""}, {"rackId": ""}, {"instanceId": ""}, {"instanceId": "static"}, {"memberEpoch": -2}, {"memberEpoch": -3},
    {"memberEpoch": 99}, {"rebalanceTimeoutMs": -1}, {"topology": None}, {"standbyTasks": None}, {"taskOffsets": []}, {"taskEndOffsets": []},
    *(NO_TASKS | {role: task_list([task])} for role in ROLES for task in (("0", 0), ("0", 7), ("0", -1), ("none", 0)))]
MEMBER_CHANGES = [{"rackId": "east"}, {"clientTags": key_values({"zone": "1", "floor": "2"})}, {"clientTags": []}, {"rebalanceTimeoutMs": 3000000},
                  {"userEndpoint": {"host": "moved", "port": 65535}}, {"endpointInformationEpoch": -1}, {"shutdownApplication": True}]
GROUP_SETTINGS = {"streams.num.standby.replicas": ["0", "1", "1", "2", "3", "-1"], "streams.session.timeout.ms": ["1", "3500000"],
                  "streams.heartbeat.interval.ms": ["1", "6000"], "streams.initial.rebalance.delay.ms": ["0", "-1"]}


class StreamsGenerator(Generator):
    def __init__(self, seed):
        super().__init__(seed)
        self.group = self.pick(*["streams"] * 6, "classic", "consumer")
        self.threads = self.random.sample(["s1", "s2", "s3", "s4"], self.pick(1, 2, 2, 3, 3, 4))
        self.weights = {self.heartbeat: 12, self.all_heartbeat: 2, self.inspect: 2, self.thread_commit: 3}
        for feature, weight in ((self.change_topic, 1), (self.change_internal_topic, 0.7), (self.configure, 1), (self.offsets, 3),
                                (self.bad_heartbeat, 2), (self.change_topology, 0.3), (self.all_leave, 0.7)):
            self.weights[feature] = weight * self.chance(0.6)
        self.weights[self.transaction] = 1.5 * bool(self.transactional)
        if self.group != "streams":
            self.weights |= {getattr(self, self.group): 2, self.all_leave: 3}
        self.add("streams_topology", topology=self.topology(), with_endpoints=self.pick(*[[]] * 4, ["s1", "s2"], self.threads))
        if self.chance(0.6):
            self.add("configure", name=self.group, changes=[["streams.num.standby.replicas", SET, self.pick("1", "1", "2")]])

    def changelogs(self, name):
        replicas = 3 if self.chance(0.02) else self.pick(0, 1, -1)
        return [internal_topic(name, 0, replicas, self.pick({}, {"cleanup.policy": "compact"}))] * self.chance(0.7)

    def repartition(self, name):
        return internal_topic(name, self.pick(0, 0, 0, 2, 3), configs=self.pick({}, {"retention.ms": "-1", "segment.bytes": "52428800"}))

    def topology(self):
        """A first subtopology reads `a`, and may write one or two repartition topics that further ones read."""
        other = ["b"] * ("b" in self.topics or self.chance(0.03))
        sinks = self.pick([], [], ["r"], ["r"], ["r", "s"])
        sources = ["a"] + other * (not sinks)
        parts = [subtopology("0", sources, self.changelogs("c"), sinks, copartitioned=[(list(range(len(sources))), [])] * self.chance(0.5))]
        onward = ["s"] * (sinks == ["r"] and self.chance(0.3))
        if sinks:
            joined = [(list(range(len(other))), list(range(len(sinks))))] * self.chance(0.5)
            parts.append(subtopology("1", other, self.changelogs("d"), onward, map(self.repartition, sinks), joined))
        if onward:
            parts.append(subtopology("2", repartitions=[self.repartition("s")]))
        self.random.shuffle(parts)
        return topology(*parts, epoch=self.pick(0, 0, 1))

    def beat(self, member=None, **arguments):
        self.add("streams_heartbeat", application=self.group, member=member or self.pick(*self.threads), **arguments)

    def heartbeat(self):
        if self.chance(0.15):
            self.beat(epoch=self.pick(0, -1, -1), fields={"shutdownApplication": self.chance(0.1)})
        elif self.chance(0.1):
            self.beat(fields=self.pick(*MEMBER_CHANGES))
        else:
            self.beat(reports=self.pick("assigned", "assigned", "assigned", "former", "nothing"), **self.stale())

    def all_heartbeat(self):
        for member in self.threads * 2:
            self.beat(member)

    def all_leave(self):
        for member in self.threads:
            self.beat(member, epoch=-1)
        if self.group != "streams":
            for member in ("m1", "m2", "static"):
                self.steps.append(["leave", {"member": member}] if self.group == "classic" else ["consumer_heartbeat", {"member": member, "epoch": -1}])
        if self.chance(0.4):
            self.add("delete_group", group=self.group)

    def bad_heartbeat(self):
        if self.chance(0.6):
            self.beat(epoch=self.pick(None, None, 0), fields=self.pick(*BAD_FIELDS))
        elif self.chance(0.3):
            self.beat(epoch=self.pick(0, 0, None), fields={"topology": self.topology()})
        else:  # an existing group would refuse any other topology, so most of these go to a new group
            self.add("streams_heartbeat", application=self.pick(self.group, *[f"new{len(self.steps)}"] * 3), member="s1", epoch=0,
                     fields={"topology": topology(*self.pick(*BAD_TOPOLOGIES))})

    def change_topology(self):
        self.all_leave()
        self.add("delete_group", group=self.group)
        self.add("streams_topology", topology=self.topology())

    def change_internal_topic(self):
        if self.chance(0.2):
            self.add("add_partitions", topic=self.pick(*"rcd"), count=3)
            return
        for topic in self.pick("r", "c", "rscd"):
            self.add("delete_topic", topic=topic, by_id=False, is_internal=True)

    def configure(self):
        key = self.pick(*GROUP_SETTINGS, *["streams.num.standby.replicas"] * 5)
        self.add("configure", name=self.group, changes=[[key, DELETE, None] if self.chance(0.2) else [key, SET, self.pick(*GROUP_SETTINGS[key])]])

    def thread_commit(self):
        place = {"group": self.group, "topic": self.pick(*self.topics * 3, "r", "c"), "partition": self.pick(0, 0, 1)}
        commit = {**place, "member": self.pick(*self.threads), "offset": len(self.steps)}
        if self.chance(0.1):
            self.add("delete_offset", **place)
        elif self.transactional and self.chance(0.4):
            self.add("commit_in_transaction", producer=self.pick(*self.transactional), **commit, behind=self.pick(0, 0, 1, -1))
        else:
            self.add("commit", **commit, version=self.pick(8, 9, 9, 9, 9), stale=self.chance(0.5))

    def inspect(self):
        if self.chance(0.8):
            self.add("streams_describe", application=self.group)
        else:
            self.add("list_group", application=self.group, types=self.pick([], ["Streams"], ["classic"]),
                     states=self.pick([], [], ["notready", "Stable"]))

    def final_reads(self):
        self.end_transactions()
        self.all_heartbeat()
        self.add("streams_describe", application=self.group)
        self.add("fetch_offsets", group=self.group)
