"""Reads all that a user can observe, through the Kafka protocol, the HTTP API and the command line."""
import collections
import contextlib
import json
import os
import subprocess
from collections.abc import Iterator
from typing import NamedTuple

from tests.harness.admin import GROUP, TOPIC, own_settings
from tests.harness.batches import CONTROL, Record, batch
from tests.harness.client import Client, Closed
from tests.harness.groups import by_partition
from tests.harness.messages import ask
from tests.harness.mirroring import EARLIEST, LATEST, offset_of, records_of, responses, without_aborted
from tests.harness.permissions import acl_filter
from tests.harness.schemas import Schemas
from tests.harness.scram_client import scram
from tests.harness.transactions import TRANSACTIONAL, fetch
from tests.histories.operations.contents import GROUP_SETTINGS, PASSWORD, SET_BY_COMMANDS, USER, is_of_queue
from tests.histories.operations.installation import PATIENCE_SECONDS, Installation

Facts = Iterator[tuple[str, object]]
PROBE = b"probe"  # the value of the records that a topic should refuse
ABOUT_THE_MACHINE = ("disk_low", "disk_filling", "inodes_low")


class Partition(NamedTuple):
    committed: list[Record]
    uncommitted: list[Record]
    foreign: set[tuple[int, str]]  # the offsets and keys of control records that end no transaction, which some clients give to the application


class Picture(NamedTuple):
    facts: dict[str, object]  # by names such as "setting synced flush.messages"
    partitions: dict[tuple[str, int], Partition]


def read_partition(client: Client, topic: str, index: int) -> Partition:
    start, end = (offset_of(client, topic, index, which) for which in (EARLIEST, LATEST))
    stored = [raw for _, found in responses(client, topic, index, start, end, False) for raw in found]
    committed = [raw for response in responses(client, topic, index, start, end, True) for raw in without_aborted(*response)]
    levels = ([one for one in records_of(batches, start) if not (one.value or b"").startswith(PROBE)]
              for batches in (committed, [raw for raw in stored if not raw.attributes & CONTROL]))
    markers = [raw for raw in stored if raw.attributes & CONTROL and not (raw.attributes & TRANSACTIONAL and raw.producer >= 0)]
    return Partition(*levels, {(one.offset, one.key.hex()) for one in records_of(markers, start)})


def read_partitions(site: Installation) -> dict[tuple[str, int], Partition]:
    """The users of a queue, a delay topic or the registry see jobs and schemas, and not the records that hold them."""
    return {(topic, index): read_partition(site.client(leader), topic, index) for topic, leaders in site.leaders().items()
            if not is_of_queue(topic) and topic not in ("_schemas", "delayed") for index, leader in enumerate(leaders)}


def topics(site: Installation) -> Facts:
    leaders = site.leaders()
    resources = [{"resourceType": TOPIC, "resourceName": topic, "configurationKeys": None} for topic in leaders]
    for result in ask(site.client(), "DescribeConfigs", 1, {"resources": resources})["results"]:
        assert result["errorCode"] == 0, result
        topic = result["resourceName"]
        yield "topic " + topic, len(leaders[topic])
        yield from (("setting %s %s" % (topic, one["name"]), one["value"]) for one in result["configs"]
                    if one["value"] and one["name"] not in SET_BY_COMMANDS)


def commits(site: Installation) -> Facts:
    """The positions in a queue's topics show in its counts and dead letters."""
    listings = [ask(site.client(node_id), "ListGroups", 5, {}) for node_id in site.nodes]
    assert not any(listing["errorCode"] for listing in listings), listings
    for group in (one for listing in listings for one in listing["groups"]):
        name = group["groupId"]
        if group["groupType"].lower() == "share":
            (found,) = ask(site.coordinator(name), "DescribeShareGroupOffsets", 0, {"groups": [{"groupId": name, "topics": None}]})["groups"]
            positions = {(topic["topicName"], part["partitionIndex"]): (part["startOffset"], "")
                         for topic in found["topics"] for part in topic["partitions"]}
        else:
            found = ask(site.coordinator(name), "OffsetFetch", 7, {"groupId": name, "topics": None})
            positions = {place: (part["committedOffset"], part["metadata"]) for place, part in by_partition(found).items()}
        assert found["errorCode"] == 0, found
        yield from (("commit %s %s %d" % (name, *place), position) for place, position in positions.items() if not is_of_queue(place[0]))


def group_settings(site: Installation) -> Facts:
    for group in GROUP_SETTINGS:
        yield from (("group-setting %s %s" % (group, name), value) for name, value in own_settings(site.client(), GROUP, group).items())


def access(site: Installation) -> Facts:
    for one in ask(site.client(), "DescribeAcls", 3, acl_filter(None))["resources"]:
        yield "acl %(resourceType)d %(resourceName)s %(patternType)d" % one, sorted(tuple(acl.values()) for acl in one["acls"])
    for one in ask(site.client(), "DescribeClientQuotas", 1, {"components": [], "strict": False})["entries"]:
        yield "quota " + ",".join("%(entityType)s=%(entityName)s" % part for part in one["entity"]), one["values"]
    for one in ask(site.client(), "DescribeUserScramCredentials", 0, {"users": None})["results"]:
        yield "user " + one["user"], sorted(tuple(info.values()) for info in one["credentialInfos"])


def listed(site: Installation, path: str, items: str, field: str) -> list[str] | str:
    status, found = site.node.ask("GET", path + "?limit=100")
    return sorted(one[field] or "" for one in found[items]) if status == 200 else "refused: " + found["detail"]


def queues(site: Installation) -> Facts:
    """A running job is ready again once its worker has lost the lock, so the two states count together."""
    for queue in site.node.get("/queues")["queues"]:
        name, counts = queue["name"], queue["status"] or collections.defaultdict(lambda: None)
        found = {field: queue[field] for field in ("complete", "blocked", "paused")}
        found |= {"rules " + rule: value for rule, value in (queue["rules"] or {}).items()}
        found |= {"count due": None if None in (counts["ready"], counts["running"]) else counts["ready"] + counts["running"],
                  "count delayed": counts["delayed"], "count dead": counts["dead"],
                  "dead": listed(site, "/queues/%s/dead-letters" % name, "dead_letters", "body"),
                  "delayed": listed(site, "/topics/%s.later/scheduled" % name, "records", "id")}
        yield from (("queue %s %s" % (name, field), value) for field, value in found.items())
    if "delayed" in site.leaders():
        yield "scheduled delayed", listed(site, "/topics/delayed/scheduled", "records", "id")


def schemas(site: Installation) -> Facts:
    registry = Schemas(site.node)
    for one in registry.get("/schemas?deleted=true"):
        yield "schema %(subject)s %(version)d" % one, one
        yield "schema %(subject)s config" % one, registry.request("GET", "/config/" + one["subject"])
    yield "schema mode", registry.get("/mode")


def status(site: Installation) -> Facts:
    done = subprocess.run([os.path.join(site.programs, "penstock"), "cluster", "status", "-J", "-b", site.address],
                          capture_output=True, text=True, timeout=PATIENCE_SECONDS)
    checks = {line.get("problem") or line.get("state") for line in map(json.loads, done.stdout.splitlines())} - {None, *ABOUT_THE_MACHINE}
    assert checks or done.returncode == 0, done
    yield from (("status " + check, "reported") for check in checks)


def refusals(site: Installation) -> Facts:
    """Each topic gets a record that breaks its rules. The value of the fact is the error code."""
    leaders = site.leaders()
    for topic, what, data in (("validated", "garbage", batch([PROBE])), ("compacted", "no-key", batch([PROBE], keys=[None])),
                              ("tuned", "too-large", batch([PROBE + os.urandom(2000)])), ("tuned", "too-old", batch([PROBE], 1))):
        if topic in leaders:
            yield "probe %s %s" % (topic, what), site.client(leaders[topic][0]).produce(topic, data)[0]


def login(site: Installation) -> Facts:
    with contextlib.closing(Client(site.node.login_port, PATIENCE_SECONDS)) as client, contextlib.suppress(ValueError, Closed):
        ask(client, "SaslHandshake", 1, {"mechanism": "SCRAM-SHA-512"})
        yield "probe login", scram(lambda token: ask(client, "SaslAuthenticate", 1, {"authBytes": token})["authBytes"], "SCRAM-SHA-512", USER, PASSWORD)
        yield "probe denied", [topic for topic in ("quiet", "synced") if fetch(client, topic, -1)["errorCode"] == 29]


def lookup(site: Installation) -> Facts:
    """A search for a key finds what a consumer finds."""
    def is_found(record: Record) -> bool:
        _, found = site.node.ask("GET", "/topics/plain/find?key=" + record.key.decode())
        return record.offset in [one["offset"] for one in found.get("records", ())]

    records = read_partition(site.client(site.leaders()["plain"][0]), "plain", 0).committed
    yield "probe lookup", all(map(is_found, records[:1] + records[-1:]))


def take_picture(site: Installation) -> Picture:
    readers = [topics, commits, group_settings, access, login]
    if not site.is_kafka:
        readers += [queues, schemas, status, refusals, lookup]
    return Picture({name: value for reader in readers for name, value in reader(site)}, read_partitions(site))
