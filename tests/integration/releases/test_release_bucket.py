"""Undeletes, erasures, restores and repairs with the previous release and this build.

Each function gets its own broker, and yields its cases with their results."""
import os
import shutil

from tests.harness.admin import TOPIC, alter, create
from tests.harness.batches import batch
from tests.harness.groups import GroupClient
from tests.harness.messages import ask
from tests.harness.penstock import wait_for
from tests.harness.releases import PREVIOUS_RELEASE, needs_earlier_release
from tests.harness.restoring import FREQUENT, changed, flipped
from tests.harness.tiering import EARLIEST_LOCAL, EARLIEST_PENDING, LATEST, QUICK, SMALL_SEGMENTS, TIERED, listed_offset, value_at
from tests.harness.transactions import Producer, patient
from tests.integration.releases.comparison import compare, observe
from tests.integration.releases.installation import PATIENCE, Installation, home_of, programs_of

RIGHT = {
    "a dry run": {"offsets": [0, 5], "listed": ["orders"]},
    "an undelete after an outage and a kill": {"status": 0, "billing": [3], "values": [b"1", b"2", b"3", b"4", b"5"]},
    "an offset that was deleted before its topic": {"former": []},
    "the leader epoch after an undelete": {"has risen": True},
    "a queue": {"status": 0, "jobs": b"second\n"},
    "a merge": {"status": 0, "done": [3], "behind": [1]},
    "a merge after a transaction": {"status": 0, "done": [4]},
    "the earlier command": {"status": 0, "billing": [2]},
    "a repeated command with --at": {"statuses": [1, 0], "end": 7},
    "a topic whose uploads are off": {"status": 0},
    "an erasure": {"status": 0, "has records": False, "verify": 0},
    "compaction after a restore": {"compact": 40, "delete,compact": 0},
    "a restore that is undone": {"records": 15, "compact": 0},
    "a folder that is given up": {"values": b"old\nnew\n"},
    "a folder that is given up twice": {"values": b"old\nnew\n"},
    "a folder that is given up in an outage": {"values": b"new\n"},
}


class Site(Installation):
    def __init__(self, release, name):
        self.bucket = home_of(release) / (name + "-bucket")
        self.bucket.mkdir()
        self.url = "file://%s" % self.bucket
        super().__init__(release, ["penstock.tier.url=" + self.url, "penstock.tier.backup=true", *QUICK, *FREQUENT], name)

    def status(self, command, arguments=""):
        return self.shell("penstock %s %s %s" % (command, self.url, arguments))["status"]

    def lines(self, command, arguments, kind):
        return [line for line in self.shell("penstock %s -J %s %s" % (command, self.url, arguments))["output"] if line["type"] == kind]

    def back_up(self):
        """Restarts the broker, and returns the time of the round at its stop."""
        self.stop()
        time = self.lines("bucket show", "--rounds", "round")[-1]["time"]
        self.start()
        return time

    def restore(self, flags):
        self.stop()
        shutil.rmtree(self.dir)
        assert self.status("restore " + flags, self.dir) == 0
        self.start()

    def commit(self, group, topic, offset):
        client = GroupClient(self.port)
        client.find_coordinator(group)
        assert client.commit(group, {(topic, 0): offset}) == 0

    def fill(self, topic, values):
        assert all(self.client().produce(topic, batch([value]))[0] == 0 for value in values)

    def values(self, topic):
        return [one["value"] for one in self.stored(topic)]

    def wait_for_offset(self, topic, kind, offset):
        wait_for(lambda: listed_offset(self.client(), topic, kind) >= offset, "the uploads", PATIENCE)


def positions(release):
    def epoch():
        return ask(site.client(), "Metadata", 9, {"topics": [{"name": "orders"}]})["topics"][0]["partitions"][0]["leaderEpoch"]

    site = Site(release, "positions")
    site.prepare("""penstock topics create orders; seq 3 | penstock produce -t orders
                    penstock queues create mail; penstock queues send mail first; penstock queues receive mail -c 1; penstock queues send mail second""")
    for group in "billing", "former":
        site.commit(group, "orders", 1)
    site.back_up()
    away, old_epoch = site.bucket.rename(site.home / "away"), epoch()
    site.commit("billing", "orders", 3)
    assert ask(site.client(), "OffsetDelete", 0, {"groupId": "former", "topics": [
        {"name": "orders", "partitions": [{"partitionIndex": 0}]}]})["errorCode"] == 0
    site.prepare("seq 4 5 | penstock produce -t orders; penstock topics delete orders; penstock queues delete mail")
    site.kill()
    away.rename(site.bucket)
    site.start().back_up()
    plan = {line["topic"]: [line["startOffset"], line["endOffset"]] for line in site.lines("undelete", "orders --dry-run", "partition")}
    yield "a dry run", {"offsets": plan["orders"], "listed": sorted(plan), "topics": site.shell("penstock topics list -J")}
    yield "an undelete after an outage and a kill", {
        "status": site.status("undelete", "orders"), "billing": site.committed("billing"), "values": site.values("orders")}
    yield "an offset that was deleted before its topic", {"former": site.committed("former")}
    yield "the leader epoch after an undelete", {"has risen": epoch() > old_epoch}
    yield "a second undelete", {"status": site.status("undelete", "orders"), "values": site.values("orders")}
    yield "a queue", {"status": site.status("undelete", "mail"), "jobs": site.shell("penstock queues receive mail -e --ack accept")["output"]}
    site.commit("billing", "orders", 2)
    site.prepare("penstock topics delete orders")
    site.back_up()
    site.programs = programs_of(PREVIOUS_RELEASE)
    yield "the earlier command", {"status": site.status("undelete", "orders"), "billing": site.committed("billing"), "values": site.values("orders")}
    site.stop()


def merges(release):
    site = Site(release, "merges")
    for case, topic in ("a merge", "plain"), ("a merge after a transaction", "atomic"):
        create(site.client(), topic)
        if topic == "plain":
            site.fill(topic, [b"a", b"b"])
        else:
            producer = Producer(site.client(), "shop")
            assert patient(lambda producer=producer: producer.send("atomic", [b"a", b"b"]), "a write")[0] == producer.end() == 0
            site.wait_for_offset(topic, LATEST, 3)
        groups = {"done": 2, "behind": 1}
        for group, offset in groups.items():
            site.commit(topic + group, topic, offset)
        site.prepare("penstock topics delete $NAME; penstock topics create $NAME; seq 2 | penstock produce -t $NAME", topic)
        site.back_up()
        for group in groups:
            site.commit(topic + group, topic, 1)
        yield case, {"without the flag": site.status("undelete", topic), "dry run": site.status("undelete --merge --dry-run", topic),
                     "status": site.status("undelete --merge", topic), "values": site.values(topic),
                     **{group: site.committed(topic + group) for group in groups}}
    site.stop()


def tiered_topics(release):
    site = Site(release, "tiered")
    create(site.client(), "long", TIERED | {"internal.segment.bytes": "3000000"})
    create(site.client(), "stopped", {"remote.storage.enable": "true", "remote.log.copy.disable": "true"})
    site.fill("long", [b"private" + os.urandom(900000)] * 7)
    site.fill("stopped", [b"a"])
    site.wait_for_offset("long", EARLIEST_LOCAL, 6)
    site.prepare("penstock topics delete stopped")
    arguments = "long --as copy --at %d" % site.back_up()
    with changed(sorted(site.bucket.glob("*/topics/long/**/*.seg"))[1], flipped(7)):
        first = site.status("undelete", arguments)
    yield "a repeated command with --at", {"statuses": [first, site.status("undelete", arguments)], "end": listed_offset(site.client(), "copy", LATEST)}
    yield "a topic whose uploads are off", {"status": site.status("undelete", "stopped"), "values": site.values("stopped")}
    yield "the erasure of an existing topic", {"status": site.status("bucket erase", "long --execute")}
    site.prepare("penstock topics delete long copy")
    site.stop()
    yield "an erasure", {"preview": site.status("bucket erase", "long"),
                         "status": max(site.status("bucket erase", topic + " --execute") for topic in ("long", "copy")),
                         "has records": any(b"private" in path.read_bytes() for path in site.bucket.rglob("*") if path.is_file()),
                         "verify": site.status("bucket verify")}


def restores(release):
    def set_policy(policy):
        return alter(site.client(), TOPIC, "orders", {"cleanup.policy": policy})[0]

    site, times = Site(release, "restores"), []
    create(site.client(), "orders", SMALL_SEGMENTS)
    for first, end in (0, 6), (6, 15):
        site.fill("orders", map(value_at, range(first, end)))
        site.wait_for_offset("orders", EARLIEST_PENDING, end // 4 * 4)
        times.append(site.back_up())
    site.restore("--at %d" % times[0])
    yield "compaction after a restore", {policy: set_policy(policy) for policy in ("compact", "delete,compact", "delete")}
    site.prepare("penstock cluster defaults penstock.log.cleanup.paused= --execute")
    site.back_up()
    site.restore("--download --at %d" % times[1])
    yield "a restore that is undone", {
        "records": site.shell("penstock consume orders -o beginning -e -q")["output"].count(b"\n"), "compact": set_policy("compact")}
    site.stop()


def lost_folders(release):
    def give_up():
        site.prepare("penstock recover --accept-loss " + site.dir)

    def lose_folder(topic):
        create(site.client(), topic)
        site.fill(topic, [b"old"])
        site.stop()
        shutil.rmtree(os.path.join(site.dir, topic + "-0"))
        give_up()

    def go_on(topic):
        site.start()
        wait_for(lambda: site.client().produce(topic, batch([b"new"]))[0] == 0, "the partition", PATIENCE)
        return {"values": site.shell("penstock consume %s -o beginning -e -q" % topic)["output"]}

    site = Site(release, "folders")
    lose_folder("once")
    yield "a folder that is given up", go_on("once")
    lose_folder("twice")
    give_up()
    yield "a folder that is given up twice", go_on("twice")
    lose_folder("outage")
    site.bucket.rename(site.bucket.with_suffix(".away"))
    site.start().wait_for_event("backup.repair.failed").kill()
    give_up()
    yield "a folder that is given up in an outage", go_on("outage")
    site.kill()


def run_cases(release):
    return {case: result for cases in (positions, merges, tiered_topics, restores, lost_folders) for case, result in cases(release)}


@needs_earlier_release
def the_buckets_agree():
    compare("bucket", observe(run_cases), RIGHT)


the_buckets_agree()
