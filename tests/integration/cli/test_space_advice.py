"""On a full disk, penstock cluster status prints a command that fits the largest topic, and that command frees its space. Needs root."""
import contextlib
import os
import re
import subprocess
import sys
from pathlib import Path

from tests.harness.admin import create
from tests.harness.batches import batch
from tests.harness.file_systems import Disk, Unavailable, enter_mount_namespace
from tests.harness.groups import GroupClient
from tests.harness.messages import ask
from tests.harness.mirroring import Target, await_copy
from tests.harness.penstock import BUILD, TMP, Broker, run, wait_for
from tests.harness.tiering import TieredBroker

try:
    enter_mount_namespace()
except Unavailable as why:
    print(why)
    sys.exit(77)


def shell(line):
    return subprocess.run(line, shell=True, env={**os.environ, "PATH": os.path.abspath(BUILD), "XDG_CONFIG_HOME": os.path.abspath(TMP)},
                          stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=60)


@contextlib.contextmanager
def on_small_disk(broker):
    broker.disk = Disk(os.path.basename(broker.dir) + "-disk", 64)
    broker.dir = broker.disk.path + "/data"
    broker.settings += ["penstock.log.append.mode=write", "offsets.topic.num.partitions=1", "share.coordinator.state.topic.num.partitions=1"]
    yield broker.start()
    broker.kill()
    broker.disk.unmount()


def write(broker, topic, partition=0, count=20):
    client = broker.client()
    for key in range(count):  # the broker may not have noticed the free space yet
        data = batch([b"x" * 20000], keys=[b"%d" % key])
        wait_for(lambda data=data: client.produce(topic, data, partition)[0] == 0, "room for a record")


def await_disk(broker, is_full, what):
    wait_for(lambda: (broker.text().rfind(" log.dir.full ") > broker.text().rfind(" log.dir.space ")) == is_full, what)


def follow_advice(broker, flags=None, source=None, status=None):
    """Fills the disk up to the margin, runs the command that `status` advises, and returns it without the flags."""
    flags = flags or "-b 127.0.0.1:%d" % broker.port
    space = os.statvfs(broker.dir)
    with open(broker.disk.path + "/other", "wb") as other:
        os.posix_fallocate(other.fileno(), 0, space.f_bavail * space.f_frsize - 500000)
    await_disk(broker, True, "a full disk")
    text = shell(status or "penstock cluster status " + flags).stdout
    (command, where), = re.findall(r"(?m)^  to .*, run `(.*)`( at the source)?$", text)
    assert "look for other files first" in text and bool(where) == bool(source) == (flags not in command)
    assert ("do not delete _schemas: " in text) == ("largest topics: _schemas " in text)
    done = shell(command + (" -b 127.0.0.1:%d" % source.port if source else ""))
    assert done.returncode == 0, done
    await_disk(broker, False, "space after " + command)
    os.remove(other.name)
    return command.replace(" " + flags, "")


def a_plain_topic_gives_up_its_records_and_the_schemas_stay():
    with on_small_disk(Broker("plain")) as broker:
        create(broker.client(), "_schemas", {"cleanup.policy": "compact"})
        create(broker.client(), "-events", partitions=2)
        write(broker, "_schemas", count=30)
        write(broker, "-events", 1)
        Path(TMP, "my settings").write_text("bootstrap.servers=127.0.0.1:%d\n" % broker.port)
        assert follow_advice(broker, "-F '%s/my settings'" % TMP) == "penstock records delete -p all -o all -- -events"


def the_command_names_the_cluster_of_a_variable_and_no_password():
    with on_small_disk(Broker("variables")) as broker:
        create(broker.client(), "orders")
        address = "127.0.0.1:%d" % broker.port
        Path(TMP, "penstock").mkdir(0o700)
        Path(TMP, "penstock/far.properties").touch(0o600)
        Path(TMP, "penstock/far.properties").write_text("bootstrap.servers=%s\n" % address)
        for variable, flags in ("PENSTOCK_BROKER=" + address, "-b " + address), ("PENSTOCK_PROFILE=far", "--profile far"):
            write(broker, "orders")
            status = variable + " penstock cluster status -X security.protocol=PLAINTEXT -X sasl.password=secret"
            assert follow_advice(broker, flags, status=status) == "penstock records delete orders -p all -o all"


def a_compacted_topic_is_deleted():
    with on_small_disk(Broker("compacted")) as broker:
        create(broker.client(), "table", {"cleanup.policy": "compact"})
        write(broker, "table")
        assert follow_advice(broker) == "penstock topics delete table"


def a_tiered_topic_loses_nothing():
    with on_small_disk(TieredBroker("tiered")) as broker:
        create(broker.client(), "history", {"remote.storage.enable": "true"})
        write(broker, "history")
        assert follow_advice(broker) == "penstock configs set -t history local.retention.ms=1000"
        assert len(broker.values("history")) == 20


def a_queue_is_purged_only_for_a_backlog():
    with on_small_disk(Broker("queues")) as broker:
        for queue in "done", "backlog":
            broker.cli("queues", "create", queue)
        write(broker, "done")
        broker.cli("queues", "receive", "done", "-c", "20")
        assert follow_advice(broker) == "penstock queues set done --finished-retention 0"
        write(broker, "backlog")
        assert follow_advice(broker) == "penstock queues set backlog --finished-retention 0 && penstock queues purge backlog"


def delayed_jobs_and_dead_letters_go_without_the_other_jobs():
    with on_small_disk(Broker("parts")) as broker:
        broker.cli("queues", "create", "mail")
        broker.cli("queues", "send", "mail", "kept")
        broker.cli("queues", "send", "mail", "--delay", "1d", stdin=("x" * 20000 + "\n") * 20)
        assert follow_advice(broker) == "penstock records delete mail.later -p all -o all"
        write(broker, "mail.dead")
        assert follow_advice(broker) == "penstock records delete mail.dead -p all -o all"
        assert broker.cli("queues", "receive", "mail", "-c", "1") == "kept\n"


def a_copy_follows_a_deletion_at_its_source():
    source = Broker("source").start()
    create(source.client(), "orders")
    write(source, "orders")
    with on_small_disk(Target(source)) as broker:
        await_copy(source, broker, "orders")
        assert follow_advice(broker, source=source) == "penstock records delete orders -p all -o all"
    source.kill()


def a_stopped_or_compacted_copy_is_deleted_here():
    for policy in "delete", "compact":
        source = Broker("source-" + policy).start()
        create(source.client(), "orders", {"cleanup.policy": policy})
        write(source, "orders")
        with on_small_disk(Target(source, "copy-" + policy)) as broker:
            await_copy(source, broker, "orders")
            if policy == "delete":
                source.cli("topics", "delete", "orders")
                create(source.client(), "orders")
                broker.wait_for_event(" mirror.stopped ")
            assert follow_advice(broker) == "penstock topics delete orders"
        source.kill()


def an_offline_queue_is_deleted():
    with on_small_disk(Broker("offline-queue")) as broker:
        broker.cli("queues", "create", "mail")
        write(broker, "mail")
        broker.stop()
        Path(broker.dir, "mail-0/partition.metadata").write_text("garbage")
        assert follow_advice(broker.start()) == "penstock queues delete mail"


def a_topic_whose_store_fails_gives_up_its_records():
    with on_small_disk(TieredBroker("outage", ["penstock.tier.request.timeout.ms=100"])) as broker:
        broker.create_tiered("history", {"internal.segment.bytes": "100000"})
        os.rename(broker.bucket, broker.bucket + ".away")
        write(broker, "history")
        wait_for(lambda: "store_failing" in shell("penstock cluster status -J -b 127.0.0.1:%d" % broker.port).stdout, "the outage")
        assert follow_advice(broker) == "penstock records delete history -p all -o all"


def a_log_that_cannot_be_opened_counts():
    with on_small_disk(Broker("offline")) as broker:
        for topic, count in ("broken", 20), ("small", 1):
            create(broker.client(), topic)
            write(broker, topic, count=count)
        broker.stop()
        Path(broker.dir, "broken-0/partition.metadata").write_text("garbage")
        assert follow_advice(broker.start()) == "penstock topics delete broken"


def the_status_says_when_commits_have_stopped_too():
    with on_small_disk(Broker("progress")) as broker:
        client, status = GroupClient(broker.port), "penstock cluster status -b 127.0.0.1:%d" % broker.port
        create(client, "orders")
        client.find_coordinator("billing")
        assert client.commit("billing", {("orders", 0): 0}) == 0
        request = {"groupId": "billing", "generationIdOrMemberEpoch": -1,
                   "topics": [{"name": "orders", "partitions": [{"partitionIndex": 0, "committedOffset": 0, "committedMetadata": "m" * 4000}]}]}

        def is_reported():
            broker.disk.fill()
            error = ask(client, "OffsetCommit", 7, request)["topics"][0]["partitions"][0]["errorCode"]
            return error != 0 and "have stopped too" in shell(status).stdout

        wait_for(is_reported, "the warning")
        broker.disk.free()
        await_disk(broker, False, "free space")
        wait_for(lambda: "all is well" in shell(status).stdout, "the end of the warning")


run(the_status_says_when_commits_have_stopped_too, the_command_names_the_cluster_of_a_variable_and_no_password,
    a_stopped_or_compacted_copy_is_deleted_here, an_offline_queue_is_deleted, a_topic_whose_store_fails_gives_up_its_records,
    a_compacted_topic_is_deleted, a_tiered_topic_loses_nothing, a_queue_is_purged_only_for_a_backlog,
    a_plain_topic_gives_up_its_records_and_the_schemas_stay,
    delayed_jobs_and_dead_letters_go_without_the_other_jobs, a_copy_follows_a_deletion_at_its_source, a_log_that_cannot_be_opened_counts)
