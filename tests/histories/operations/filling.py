"""Fills a new installation with everything that contents.py lists."""
import os

from tests.harness.admin import GROUP, alter, create
from tests.harness.batches import Sent, batch, batch_of, raw_batches
from tests.harness.penstock import wait_for
from tests.harness.queue_client import create_queue
from tests.harness.schemas import Schemas, avro_record
from tests.harness.tiering import EARLIEST_LOCAL, LATEST, listed_offset
from tests.histories.operations.case import Case
from tests.histories.operations.contents import ACCESS, DAY_MS, GROUP_SETTINGS, PASSWORD, PAUSED_QUEUE, QUEUES, SHARE_GROUP, TOPICS, USER
from tests.histories.operations.installation import PATIENCE_SECONDS, Installation


def create_all(site: Installation, names: list[str]) -> None:
    for name in names:
        if name in TOPICS:
            create(site.client(), name, {key: str(value) for key, value in TOPICS[name].settings.items()}, TOPICS[name].partitions)
            continue
        queue = create_queue(site.node, name, **QUEUES[name])
        if name == PAUSED_QUEUE:
            queue.put({"body": "waits for its retry", "key": "a"}, {"body": "waits for its turn", "key": "a"})
            queue.settle("release", queue.take(1))
            assert site.node.ask("POST", "/queues/%s/pause" % name, {})[0] < 300


def leave_gap(site: Installation) -> None:
    """A power cut takes the second record of the only topic, and the operator dismisses that loss."""
    node = site.node.start()
    create(site.client(), "gap")
    for value in b"kept", b"lost":
        assert site.client().produce("gap", batch([value]))[0] == 0
    first = next(raw_batches(site.client().fetch("gap", 0)[2]))
    node.stop()
    node.start().lose_power()
    os.truncate(os.path.join(node.dir, "gap-0", "%020d.log" % 0), len(first.data))
    node.start()
    wait_for(lambda: node.get("/losses")["losses"], "the report of the loss", PATIENCE_SECONDS)
    assert listed_offset(site.client(), "gap", LATEST) > 2 and node.ask("DELETE", "/losses/" + node.get("/losses")["digest"])[0] < 300


def register_schemas(registry: Schemas) -> None:
    assert registry.register("Note", avro_record("Note", "a")) == 1
    registry.register("Note", avro_record("Note", "a", b=0))
    registry.do("PUT", "/config/Note", {"compatibility": "FULL"})
    registry.register("Retired", avro_record("Retired", "a"))
    registry.do("DELETE", "/subjects/Retired")


def fill(case: Case) -> None:
    """The backup is turned on last, so that its first round has all topics, as a round of ten minutes would."""
    site, apps = case.site, case.apps
    leave_gap(site)
    register_schemas(Schemas(site.node))
    create_all(site, [name for name in (*TOPICS, *QUEUES) if name != "gap"])
    for group, settings in GROUP_SETTINGS.items():
        assert alter(site.client(), GROUP, group, settings)[0] == 0
    case.must("apply", "-", "--execute", stdin=ACCESS)
    case.must("users", "add", USER, stdin=PASSWORD + "\n")
    assert site.client().produce("quiet", batch([b"a row".ljust(16000)] * 3, keys=[b"a", b"b", b"c"]))[0] == 0
    assert site.client().produce("delayed", batch_of([Sent(b"tomorrow", {"penstock-id": b"tomorrow", "penstock-delay-ms": b"%d" % DAY_MS})]))[0] == 0
    case.take_first_picture()
    for _ in range(5):
        assert not (refusing := apps.write_everywhere()), refusing
    case.must("groups", "reset-offsets", SHARE_GROUP, "-t", "synced", "--share", "--to-offset", "2", "--execute")
    apps.expected.facts["commit %s synced 0" % SHARE_GROUP] = 2, ""
    apps.commit("archive", *TOPICS)
    case.use()
    wait_for(lambda: listed_offset(site.client(), "tiered", EARLIEST_LOCAL), "a segment that is only in the bucket", PATIENCE_SECONDS)
    site.node.stop()
    site.node.configure("penstock.tier.backup=true")
    site.node.start()
    case.compare()
    case.remember_round()
