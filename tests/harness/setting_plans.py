"""The cases of changed settings and of deletions. Each runs through the command and through the JSON API, on any number of brokers."""
import re
import time
from collections.abc import Callable
from typing import NamedTuple

from tests.harness.admin import BROKER, TOPIC, alter, own_settings
from tests.harness.disk_limit import KEY
from tests.harness.full_disks import run_printed
from tests.harness.penstock import Broker, wait_for

DAY_MS = 86400000
Changes = dict[str, str | None]


class Outcome(NamedTuple):
    is_done: bool
    text: str
    digest: str = ""


class Command:
    """`owner` is a topic, "broker" for the one that gets the requests, or "cluster"."""

    def __init__(self, brokers: list[Broker]) -> None:
        self.brokers, self.broker = brokers, brokers[-1]
        self.node = self.broker.get("/overview")["node_id"]

    def run(self, words: str) -> Outcome:
        done = run_printed("penstock %s -b 127.0.0.1:%d" % (words, self.broker.port))
        return Outcome(done.returncode == 0, done.stdout + done.stderr)

    def settings(self, owner: str, changes: Changes, plan: Outcome | None = None) -> Outcome:
        """Without a plan, it makes one."""
        resource = {"broker": "-n %d" % self.node, "cluster": "-n default"}.get(owner, "-t " + owner)
        words = " ".join(key if value is None else "'%s=%s'" % (key, value) for key, value in changes.items())
        return self.run("configs %s %s %s %s" % ("delete" if None in changes.values() else "set", resource, words, "--execute" if plan else "--dry-run"))

    def delete_topic(self, topic: str, plan: Outcome | None = None) -> Outcome:
        return self.run("topics delete %s %s" % (topic, "" if plan else "--dry-run"))

    def delete_records(self, topic: str, partitions: int, offset: int) -> Outcome:
        return self.run("records delete %s -p all -o %d" % (topic, offset))


class Api(Command):
    def ask(self, method: str, path: str, body: dict | None = None) -> Outcome:
        status, found = self.broker.ask(method, path, body)
        if status >= 400:
            return Outcome(False, "%d %s" % (status, found["detail"]))
        found = found or {}
        return Outcome(True, "\n".join([*found.get("warnings", []), "%s records" % found.get("records")]), found.get("digest", ""))

    def settings(self, owner: str, changes: Changes, plan: Outcome | None = None) -> Outcome:
        body = {"set": {key: value for key, value in changes.items() if value is not None}, "reset": [key for key in changes if changes[key] is None],
                "all_brokers": owner == "cluster", **({"execute": True, "digest": plan.digest} if plan else {})}
        return self.ask("PATCH", "/settings" if owner in ("broker", "cluster") else "/topics/%s/settings" % owner, body)

    def delete_topic(self, topic: str, plan: Outcome | None = None) -> Outcome:
        return self.ask("DELETE", "/topics/%s?digest=%s" % (topic, plan.digest)) if plan else self.ask("GET", "/topics/%s/deletion" % topic)

    def delete_records(self, topic: str, partitions: int, offset: int) -> Outcome:
        return self.ask("DELETE", "/topics/%s/records" % topic, {"before": dict.fromkeys(range(partitions), offset)})


def value_on(broker: Broker, name: str, path: str = "/settings") -> str | None:
    return next(one["value"] for one in broker.get(path)["settings"] if one["name"] == name)


def set_on(way: Command, broker: Broker | None, key: str, value: str | None) -> None:
    """Sets a value for one broker or for all, and waits until the brokers have it."""
    name = "" if broker is None else str(broker.get("/overview")["node_id"])
    assert alter((broker or way.broker).client(), BROKER, name, {key: value})[0] == 0
    for one in [broker] if broker else way.brokers:
        wait_for(lambda one=one: (value is not None) == (key in own_settings(one.client(), BROKER, "") if broker is None else
                                                         any(s["name"] == key and s.get("set_for") == "broker"
                                                             for s in one.get("/settings")["settings"])), key)


def write(way: Command, topic: str, count: int, days: int = 0, partition: int = 0, size: int = 1) -> None:
    line = "%d %s\n" % (time.time() * 1000 - days * DAY_MS, "x" * size)
    way.broker.cli("produce", "-t", topic, "-p", str(partition), "-f", "%T %s\n", stdin=line * count)


def make_topic(way: Command, topic: str, *flags: str) -> None:
    """The topic has one replica of each partition. So a topic of one partition is on the first broker, which gets no requests in a cluster."""
    first = way.brokers[0].get("/overview")["node_id"]
    if "-p" in flags:
        way.broker.cli("topics", "create", topic, "-r", "1", *flags)
    else:
        assert way.broker.client().create_topic(topic, [[first]], [tuple(flag.split("=")) for flag in flags])[0] == 0
    for broker in way.brokers:
        wait_for(lambda broker=broker: broker.ask("GET", "/topics/" + topic)[0] == 200, topic)


def drop_topics(way: Command, *topics: str) -> None:
    way.broker.cli("topics", "delete", *topics)
    for broker in way.brokers:
        wait_for(lambda broker=broker: all(broker.ask("GET", "/topics/" + topic)[0] == 404 for topic in topics), "the deletion")


def execute_after_change(way: Command, old: Outcome, step: Callable[..., Outcome], news: str) -> None:
    """The API refuses the old plan. A command cannot keep one, and makes it again."""
    new = step()
    assert news in new.text and news not in old.text, (old, new)
    if isinstance(way, Api):
        assert step(old).text.startswith("409 nothing was") and step() == new
    assert step(new).is_done


def a_reset_plans_with_the_value_that_applies_afterwards(way: Command) -> None:
    holder = Api(way.brokers[:1]) if isinstance(way, Api) else Command(way.brokers[:1])
    set_on(way, None, "log.retention.ms", str(DAY_MS))
    set_on(way, holder.broker, "log.retention.ms", str(30 * DAY_MS))
    make_topic(way, "aged")
    write(way, "aged", 20, days=3)
    plan = holder.settings("broker", {"log.retention.ms": None})
    assert "log.retention.ms=86400000 lets the next cleanup delete about 20 records of aged: that is all of them" in plan.text, plan
    assert "broker %d keeps its own value" % holder.node in way.settings("cluster", {"log.retention.ms": "1h"}).text
    assert "of aged" not in way.settings("cluster", {"log.retention.ms": "1h"}).text
    assert way.settings("aged", {"retention.ms": "40d"}, way.settings("aged", {"retention.ms": "40d"})).is_done
    plan = way.settings("aged", {"retention.ms": None})
    assert "of aged" not in plan.text, "the broker with the replica has 30 days"
    set_on(way, holder.broker, "log.retention.ms", None)
    execute_after_change(way, plan, lambda *done: way.settings("aged", {"retention.ms": None}, *done), "about 20 records of aged")
    wait_for(lambda: own_settings(way.broker.client(), TOPIC, "aged") == {}, "the reset")
    assert "retention.ms is not set for this topic, so it stays" in way.settings("aged", {"retention.ms": None}).text
    drop_topics(way, "aged")
    set_on(way, None, "log.retention.ms", None)


def a_change_for_the_cluster_counts_the_records_of_every_broker(way: Command) -> None:
    set_on(way, None, "log.retention.ms", str(30 * DAY_MS))
    make_topic(way, "far")
    write(way, "far", 20, days=10)
    if len(way.brokers) > 1:
        way.settings("broker", {"log.retention.ms": None}, Outcome(True, ""))
        assert all(value_on(broker, "log.retention.ms") == str(30 * DAY_MS) for broker in way.brokers), "one broker's reset has changed all"
    plan = way.settings("cluster", {"log.retention.ms": None})
    assert re.search("log.retention.ms=604800000 lets the next cleanup delete about 20 records of far", plan.text), plan
    write(way, "far", 30, days=10)
    execute_after_change(way, plan, lambda *done: way.settings("cluster", {"log.retention.ms": None}, *done), "about 50 records of far")
    wait_for(lambda: all(value_on(broker, "log.retention.ms") == str(7 * DAY_MS) for broker in way.brokers), "the default")
    drop_topics(way, "far")


def compaction_is_planned(way: Command) -> None:
    make_topic(way, "keyless")
    plan = way.settings("keyless", {"cleanup.policy": "compact"})
    write(way, "keyless", 11)
    execute_after_change(way, plan, lambda *done: way.settings("keyless", {"cleanup.policy": "compact"}, *done),
                         "up to 11 records of keyless: it keeps the last record of each key, and none without a key")
    drop_topics(way, "keyless")


def a_disk_limit_is_planned_on_every_broker(way: Command) -> None:
    make_topic(way, "bulk")
    plan = way.settings("cluster", {KEY: "10MB"})
    assert plan.text.count("deletes nothing now") == len(way.brokers), plan
    write(way, "bulk", 24, size=500000)
    assert "so it fills before it reaches the limit" in way.settings("cluster", {KEY: "900PB"}).text
    execute_after_change(way, plan, lambda *done: way.settings("cluster", {KEY: "10MB"}, *done), "12.0 MB of bulk")
    wait_for(lambda: all(broker.get("/dirs")["dirs"][0]["limit_bytes"] == 10**7 for broker in way.brokers), "the limit")
    drop_topics(way, "bulk")
    set_on(way, None, KEY, None)


def the_end_of_a_topics_protection_is_planned(way: Command) -> None:
    make_topic(way, "contracts", "retention.ms=-1")
    make_topic(way, "traces")
    write(way, "contracts", 10, days=2)
    write(way, "traces", 1)
    plan = way.settings("contracts", {"retention.ms": "3650d"})
    assert "limit" not in plan.text, plan
    set_on(way, None, KEY, "10MB")
    wait_for(lambda: way.brokers[0].get("/dirs")["dirs"][0]["history_from_ms"], "the limit's history")
    news = "no longer spares contracts, and may delete up to 10 records, also at once; about 10 are older"
    for changes in {"retention.bytes": "1TB"}, {"retention.ms": None}:
        assert news in (text := way.settings("contracts", changes).text), text
    assert "limit" not in way.settings("contracts", {"retention.ms": "36500d"}).text + way.settings("traces", {"retention.ms": "3650d"}).text
    refusal = way.run("configs set -t contracts retention.ms=3650d")
    assert not refusal.is_done and "add --execute" in refusal.text and news in refusal.text, refusal
    execute_after_change(way, plan, lambda *done: way.settings("contracts", {"retention.ms": "3650d"}, *done), news)
    set_on(way, None, "log.cleanup.policy", "compact")
    assert "no longer spares traces" in way.settings("cluster", {"log.cleanup.policy": None}).text
    drop_topics(way, "contracts", "traces")
    for key in KEY, "log.cleanup.policy":
        set_on(way, None, key, None)


def a_limit_that_cannot_be_met_names_what_goes_later(way: Command) -> None:
    make_topic(way, "kept", "retention.ms=-1")
    make_topic(way, "orders")
    write(way, "kept", 22, size=500000)
    write(way, "orders", 2, size=500000)
    plan = way.settings("cluster", {KEY: "10MB"}).text
    assert re.search(r"(?s)deletes nothing now.*cannot meet its limit.*as soon as the limit can be met[^\n]*\n[^\n]*1\.0 MB of orders", plan), plan
    drop_topics(way, "kept", "orders")


def a_value_is_judged_as_in_a_file(way: Command) -> None:
    per_ip, overrides = "max.connections.per.ip", "max.connections.per.ip.overrides"
    for owner in "broker", "cluster":
        for key, value, reason in ((per_ip, "0", "no client could connect"), (overrides, "junk", "expected HOST:NUMBER"),
                                   (overrides, "127.0.0.1=0", "expected HOST:NUMBER"), ("log.retention.ms", "7 days", "such as"),
                                   ("message.max.bytes", "10GB", "no more than 2147483647")):
            refusal = way.settings(owner, {key: value})
            assert not refusal.is_done and reason in refusal.text, refusal
        assert way.settings(owner, {"log.retention.ms": " 12h "}).is_done
    set_on(way, None, overrides, "127.0.0.1:1000")
    set_on(way, way.broker, per_ip, "0")
    set_on(way, way.broker, overrides, "127.0.0.1:999")
    assert way.settings("broker", {overrides: None}).is_done, "the cluster's overrides remain"
    set_on(way, None, overrides, None)
    assert "no client could connect" in way.settings("broker", {overrides: None}).text
    set_on(way, way.broker, per_ip, None)
    set_on(way, way.broker, overrides, None)


def a_topics_deletion_is_planned(way: Command) -> None:
    make_topic(way, "source")
    plan = way.delete_topic("source")
    write(way, "source", 200)
    make_topic(way, "copy", "penstock.copy.of=source")
    assert "the filtered topic copy stops without its source" in way.delete_topic("source").text
    way.broker.cli("consume", "-G", "billing", "-o", "beginning", "-c", "1", "source")
    wait_for(lambda: "cannot tell" not in way.delete_topic("source").text, "the coordinators")
    assert "these groups read it, and lose their offsets: billing\n" in way.delete_topic("source").text
    assert not re.search("stops|groups", way.delete_topic("copy").text)
    execute_after_change(way, plan, lambda *done: way.delete_topic("source", *done), "200 records")
    wait_for(lambda: not way.delete_topic("source").is_done, "the deletion")
    drop_topics(way, "copy")


def a_later_topic_of_the_same_name_is_refused(way: Api) -> None:
    """Only the API keeps a plan."""
    make_topic(way, "twice")
    write(way, "twice", 3)
    deletion, change = way.delete_topic("twice"), way.settings("twice", {"cleanup.policy": "compact"})
    records = {"before": {0: 2}, "topic_id": way.broker.get("/topics/twice/deletion")["topic_id"]}
    drop_topics(way, "twice")
    make_topic(way, "twice")
    write(way, "twice", 3)
    for outcome in (way.delete_topic("twice", deletion), way.settings("twice", {"cleanup.policy": "compact"}, change),
                    way.ask("DELETE", "/topics/twice/records", records)):
        assert outcome.text.startswith("409 nothing was"), outcome
    assert way.delete_topic("twice").text == "3 records"
    drop_topics(way, "twice")


def records_are_deleted_at_every_leader(way: Command) -> None:
    make_topic(way, "spread", "-p", "3")
    for partition in range(3):
        write(way, "spread", 5 + partition, partition=partition)
    assert not way.delete_records("spread", 3, 8).is_done and "18 records" in way.delete_topic("spread").text
    assert way.delete_records("spread", 3, 4).is_done and "6 records" in way.delete_topic("spread").text
    if isinstance(way, Api):
        assert not way.delete_records("spread", 4, 5).is_done and way.delete_records("spread", 3, 4).text == "0 records"
        assert "6 records" in way.delete_topic("spread").text
    drop_topics(way, "spread")


CASES = [a_reset_plans_with_the_value_that_applies_afterwards, a_change_for_the_cluster_counts_the_records_of_every_broker, compaction_is_planned,
         a_disk_limit_is_planned_on_every_broker, the_end_of_a_topics_protection_is_planned, a_limit_that_cannot_be_met_names_what_goes_later,
         a_value_is_judged_as_in_a_file, a_topics_deletion_is_planned, records_are_deleted_at_every_leader]


def both_ways(brokers: list[Broker]) -> list[Callable[[], None]]:
    """Returns a test for each case and each way."""
    def bind(case: Callable[..., None], way: type[Command]) -> Callable[[], None]:
        def test() -> None:
            case(way(brokers))
        test.__name__ = "%s_by_%s" % (case.__name__, way.__name__.lower())
        return test

    return [bind(case, way) for case in CASES for way in (Command, Api)] + [bind(a_later_topic_of_the_same_name_is_refused, Api)]
