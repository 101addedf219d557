"""A closed partition takes batches at their own offsets, from a user who could do as much to that topic anyway."""
import base64
import os
import struct
import subprocess

from tests.harness.admin import TOPIC, alter, create
from tests.harness.batches import batch, record
from tests.harness.client import Client
from tests.harness.messages import ask
from tests.harness.penstock import BUILD, TMP, run, wait_for
from tests.harness.relaying import read, read_until, values
from tests.harness.share_client import topic_id
from tests.harness.teams import TeamBroker, grant

OUT_OF_RANGE, NOT_LEADER, NOT_AUTHORIZED = 1, 6, 29
TRANSACTIONAL, CONTROL = 0x10, 0x20
CLOSED = {"penstock.undelete": "filling"}
URL = "file://" + os.path.join(TMP, "bucket")


def install(client: Client, topic: str, batches: bytes, **more: int) -> tuple[int, int]:
    """Returns the error and the log's end."""
    response = ask(client, "Produce", 13, {"acks": -1, "timeoutMs": 30000, "install": {"topicId": topic_id(admin, topic), "batches": batches, **more}})
    (part,) = response["responses"][0]["partitionResponses"]
    return part["errorCode"], part["baseOffset"]


def leader_epoch(topic: str) -> int:
    return ask(admin, "Metadata", 9, {"topics": [{"name": topic}]})["topics"][0]["partitions"][0]["leaderEpoch"]


def only_a_closed_topic_takes_them() -> None:
    create(admin, "t")
    first, far = batch([b"a", b"b"], base_offset=5), batch([b"c"], base_offset=1 << 33)
    assert install(admin, "t", first)[0] == install(admin, "t", b"", leaderEpoch=7)[0] == NOT_LEADER and leader_epoch("t") == 0
    assert alter(admin, TOPIC, "t", CLOSED)[0] == 0
    assert install(admin, "t", first, knownEndOffset=1)[0] == OUT_OF_RANGE
    assert install(admin, "t", first, startOffset=6) == install(admin, "t", first) == (0, 7)
    wait_for(lambda: install(admin, "t", first + far) == (0, (1 << 33) + 1), "the segment after the gap")
    assert alter(admin, TOPIC, "t", {"penstock.undelete": None})[0] == 0
    assert admin.list_offset("t", -2)[2] == 6 and values(read(admin, "t", offset=6))[-2:] == [b"b", b"c"]


def bad_batches_are_refused() -> None:
    create(admin, "bad", CLOSED)
    for wrong in (batch([b"a"])[:-1], batch([b"a"], crc=1), batch([b"a"], count=2), batch([b"a"], base_offset=-1),
                  batch([b"a", b"b"], base_offset=(1 << 46) - 1), batch([b"a", b"b"], last_delta=0), batch([b"a"], producer=(1, 0, -1)),
                  batch([b"a", b"b"], records=record(1, b"k", b"a") + record(0, b"k", b"b")), batch([b"a"]) * 2,
                  batch([b"a"], attributes=TRANSACTIONAL, producer=(1, 0, 0)), batch([b"a"], attributes=CONTROL),
                  batch([b"a"], attributes=CONTROL, producer=(1, 0, 0))):
        assert install(admin, "bad", wrong)[0] != 0, wrong
    assert install(admin, "bad", b"")[1] <= 1  # of the two equal batches, the first is right


def a_long_request_is_appended_in_pieces() -> None:
    """Each batch may begin a segment, so one append of them all could use up the broker's file descriptors."""
    create(admin, "pieces", CLOSED)
    assert install(admin, "pieces", b"".join(batch([b"a"], base_offset=index) for index in range(40)) + batch([b"a"])[:-1])[0] != 0
    assert install(admin, "pieces", b"")[1] > 20


def it_takes_two_permissions() -> None:
    create(admin, "guarded", CLOSED)
    for rights, error in (["WRITE"], NOT_AUTHORIZED), (["ALTER_CONFIGS"], NOT_AUTHORIZED), (["WRITE", "ALTER_CONFIGS"], 0):
        grant(admin, "alice", *(right + " Topic guarded" for right in rights))
        assert install(broker.client_of("alice"), "guarded", batch([b"a"]), leaderEpoch=7)[0] == error
        assert (leader_epoch("guarded") >= 7) == (error == 0)


def an_internal_topic_cannot_be_closed() -> None:
    create(admin, "__consumer_offsets")
    assert alter(admin, TOPIC, "__consumer_offsets", CLOSED)[0] != 0 and install(admin, "__consumer_offsets", batch([b"a"]))[0] != 0


def an_installed_progress_record_cannot_choose_its_target() -> None:
    for topic in "other", "target":
        create(admin, topic)
    create(admin, "waiting", CLOSED)
    progress = struct.pack(">hqi16siqib", 0, 0, 1, base64.urlsafe_b64decode(topic_id(admin, "other") + "=="), 0, 1 << 62, 0, 0)
    control = batch([progress], keys=[b"\0\0PR"], attributes=CONTROL, producer=(-1, -1, 0), base_offset=1)
    assert install(admin, "waiting", batch([b"job"]) + control) == (0, 2)
    assert alter(admin, TOPIC, "waiting", {"penstock.undelete": None, "penstock.deliver.to": "target"})[0] == 0
    assert values(read_until(admin, "target", b"job")) == [b"job"] and not read(admin, "other")


def undelete_needs_no_right_on_the_cluster() -> None:
    create(admin, "mine")
    assert admin.produce("mine", batch([b"a"]))[0] == 0
    wait_for(lambda: b"mine" in subprocess.run([os.path.join(BUILD, "penstock"), "bucket", "show", URL], capture_output=True).stdout, "a round")
    assert admin.delete_topic("mine") == 0
    grant(admin, "alice", *(right + " Topic mine" for right in ("CREATE", "WRITE", "ALTER_CONFIGS")))
    broker.command_of("alice", "undelete", URL, "mine")
    assert values(read(admin, "mine")) == [b"a"]


os.mkdir(os.path.join(TMP, "bucket"))
broker = TeamBroker("install", ["penstock.tier.url=" + URL, "penstock.tier.backup=true", "penstock.tier.backup.interval.ms=100"]).start()
admin = broker.client(120)
try:
    run(only_a_closed_topic_takes_them, bad_batches_are_refused, a_long_request_is_appended_in_pieces, it_takes_two_permissions,
        an_internal_topic_cannot_be_closed, an_installed_progress_record_cannot_choose_its_target, undelete_needs_no_right_on_the_cluster)
finally:
    broker.stop()
