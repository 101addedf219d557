"""A single node repairs its metadata from the second copy or from memory, and takes no loss of it lightly.

tests/unit/broker/core/metadata/test_repair.c tries every byte and length."""
import contextlib, os, shutil, subprocess
from pathlib import Path

from tests.harness.batches import batch
from tests.harness.penstock import BUILD, Broker, run, wait_for

FOLDER, COPY = "__cluster_metadata-0", "metadata.copy"
AUTHORIZER = ["authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer", "allow.everyone.if.no.acl.found=true"]


def segment_of(broker):
    return max(Path(broker.dir, FOLDER).glob("*.log"))


def penstock(*words):
    done = subprocess.run([os.path.join(BUILD, "penstock"), *words], capture_output=True, text=True, timeout=60)
    return done.stdout + done.stderr


def status(broker):
    return penstock("cluster", "status", "-b", "127.0.0.1:%d" % broker.port)


def killed(name, keeps_copy=False):
    """Returns the broker, its metadata segment, and the segment's size and the synced end before the last change."""
    broker = Broker(name).start()
    segment = segment_of(broker)
    assert broker.client().create_topic("first")[0] == 0
    with broker.suspended():
        size, hidden = segment.stat().st_size, {path: path.read_bytes() for path in segment.parent.glob(".*")}
    assert broker.client().create_topic("second")[0] == 0
    broker.kill()
    if not keeps_copy:
        Path(broker.dir, COPY).unlink(missing_ok=True)
    return broker, segment, size, hidden


def refusal(broker):
    broker.launch()
    wait_for(lambda: broker.process.poll() is not None or broker.has_logged("daemon.ready"), "the outcome of the start")
    assert broker.process.poll() == 1 and not list(Path(broker.dir).glob("*-stray")), broker.text(broker.log_offset)
    assert "`penstock recover %s`" % broker.dir in broker.text(broker.log_offset)
    return broker.text(broker.log_offset)


def topics_after_a_start(broker):
    topics = broker.start().cli("topics", "list", "-q").split()
    broker.kill()
    return topics


def a_start_repairs_the_log_from_the_second_copy():
    broker, _, _, _ = killed("repaired", keeps_copy=True)
    for harm in (lambda path: path.write_bytes(path.read_bytes().replace(b"first", b"firsd")), Path.unlink,
                 lambda path: os.truncate(path, 100), lambda path: path.with_name(max(path.parent.glob("*.checkpoint")).name).unlink()):
        harm(segment_of(broker))
        assert topics_after_a_start(broker) == ["first", "second"] and broker.has_logged("metadata.repaired")
    assert "paused" not in broker.text()


def a_power_cut_may_leave_the_last_change_in_either_file():
    """The log and the copy are synced at the same time. tests/sim/test_crash_metadata.c also tears them."""
    for name in "log", "copy":
        broker, segment, size, hidden = killed("behind-" + name, keeps_copy=True)
        behind = segment if name == "log" else Path(broker.dir, COPY)
        os.truncate(behind, behind.stat().st_size - (segment.stat().st_size - size))
        for path, content in hidden.items():
            path.write_bytes(content)
        broker.lose_power()
        assert "all is well: 2 topics" in broker.start().cli("status") and not broker.has_logged("metadata.repaired")
        broker.stop()
        Path(broker.dir, COPY).unlink()
        assert topics_after_a_start(broker) == ["first", "second"]


def a_lost_last_change_is_reported_if_the_log_has_had_it():
    broker, segment, size, _ = killed("had", keeps_copy=True)
    os.truncate(segment, size)
    assert topics_after_a_start(broker) == ["first", "second"] and broker.has_logged("metadata.repaired")


def a_running_broker_writes_lost_files_again():
    broker = Broker("running").start()
    assert broker.client().create_topic("first")[0] == 0
    harms = (lambda: segment_of(broker).unlink(), lambda: os.rename(Path(broker.dir, FOLDER), broker.dir + ".gone"),
             lambda: max(Path(broker.dir, FOLDER).glob("*.checkpoint")).write_bytes(b"x"), Path(broker.dir, COPY).unlink)
    for count, harm in enumerate(harms, 1):
        harm()
        wait_for(lambda count=count: broker.text().count(" metadata.repaired ") >= count, "the repair")
    segment_of(broker).unlink()
    assert broker.client().create_topic("second")[0] == 0  # before the watch looks
    broker.kill()
    Path(broker.dir, COPY).unlink()
    segment_of(broker.start()).unlink()
    broker.stop()  # likewise
    Path(broker.dir, COPY).unlink()
    assert topics_after_a_start(broker) == ["first", "second"]


def a_copy_that_misses_a_change_is_removed_and_reported():
    broker = Broker("unwritable", faults=True).start()
    for topic, operation, error in (("first", "pwritev", "ENOSPC"), ("second", "pwritev", "EIO")):
        broker.fail(operation, COPY, error)
        assert broker.client().create_topic(topic)[0] == 0 and not Path(broker.dir, COPY).exists()
        wait_for(lambda: "both copies" in status(broker), "the health check")
        broker.work()
        wait_for(lambda: "both copies" not in status(broker), "the new copy")
    broker.kill()
    segment_of(broker).unlink()
    assert topics_after_a_start(broker) == ["first", "second"]


def a_copy_whose_sync_has_failed_is_not_kept():
    broker = Broker("unsynced", faults=True).start()
    broker.fail("fdatasync", COPY, "EIO")
    with Path(broker.dir, COPY).open("rb") as copy:
        assert broker.client().create_topic("first")[0] == 0 and os.fstat(copy.fileno()).st_nlink == 0
    broker.kill()


def damage_without_a_copy_stops_the_start():
    broker, segment, size, _ = killed("byte")
    intact = segment.read_bytes()
    for position in (size + 9, size + 16, len(intact) - 1):  # the length, the magic and a record
        damaged = bytearray(intact)
        damaged[position] ^= 1
        segment.write_bytes(damaged)
        assert "damaged at byte %d" % size in refusal(broker) and segment.read_bytes() == damaged
    assert "damaged at byte %d" % size in penstock("recover", "--dry-run", broker.dir)


def a_torn_append_is_cut_whatever_it_holds():
    broker, segment, _, hidden = killed("torn")
    segment.write_bytes(segment.read_bytes().replace(b"second", b"secomd"))
    for path, content in hidden.items():
        path.write_bytes(content)
    assert topics_after_a_start(broker) == ["first"] and "paused" not in broker.text()


@contextlib.contextmanager
def losing_these_changes(broker):
    """A file backup of a running broker can lose them in this way."""
    size, copy = segment_of(broker).stat().st_size, Path(broker.dir, COPY)
    copied = copy.read_bytes() if copy.exists() else b""
    yield
    broker.kill()
    os.truncate(segment_of(broker), size + 10)
    copy.write_bytes(copied)


def a_shortened_segment_pauses_cleanup_and_opens_no_access():
    broker = Broker("short", AUTHORIZER).start()
    assert broker.client().create_topic("secret")[0] == 0
    with losing_these_changes(broker):
        broker.cli("acls", "deny", "ANONYMOUS", "write", "topic", "secret")
    for _ in range(2):
        assert broker.start().client().produce("secret", batch([b"v"]))[0] == 29  # TOPIC_AUTHORIZATION_FAILED
        assert broker.has_logged("acl.suspended") and broker.has_logged("log.cleanup.paused")
        broker.stop()
    assert "has lost metadata" in penstock("cluster", "promote", broker.dir)
    broker.settings.append("super.users=User:ANONYMOUS")
    assert "`penstock cluster defaults penstock.acls.suspended= --execute`" in status(broker.start())
    broker.cli("cluster", "defaults", "penstock.acls.suspended=", "--execute")
    assert "super.users" not in status(broker)
    broker.settings.pop()
    assert broker.restart().client().produce("secret", batch([b"v"]))[0] == 0
    broker.stop()


def access_returns_without_a_restart():
    broker = Broker("live", [*AUTHORIZER, "super.users=User:ANONYMOUS", "sasl.enabled.mechanisms=SCRAM-SHA-512",
                             "listeners=PLAINTEXT://127.0.0.1:0,SASL_PLAINTEXT://127.0.0.1:0"]).start()
    broker.cli("topics", "create", "public", "secret")
    broker.cli("users", "add", "dave", stdin="password")
    login = ["-b", "127.0.0.1:%d" % broker.port_of("SASL_PLAINTEXT"), "-X", "security.protocol=SASL_PLAINTEXT",
             "-X", "sasl.mechanism=SCRAM-SHA-512", "-X", "sasl.username=dave", "-X", "sasl.password=password"]
    broker.cli("cluster", "defaults", "penstock.acls.suspended=true", "--execute")
    broker.cli("acls", "deny", "dave", "all", "topic", "secret")
    assert "public" not in penstock("topics", "list", *login)
    broker.cli("cluster", "defaults", "penstock.acls.suspended=", "--execute")
    visible = penstock("topics", "list", *login)
    assert "public" in visible and "secret" not in visible, visible
    broker.stop()


def a_shortened_segment_stops_a_node_with_users():
    broker = Broker("users").start()
    broker.cli("users", "add", "dave", stdin="old password")
    with losing_these_changes(broker):
        broker.cli("users", "add", "dave", stdin="new password")
    assert "shorter than it was" in refusal(broker)


def a_lost_segment_without_a_copy_stops_the_start():
    broker, segment, _, _ = killed("lost")
    for path in segment.parent.glob(".*"):  # as an earlier release leaves the folder
        path.unlink()
    for harm in (lambda: os.truncate(segment, 0), segment.unlink, lambda: shutil.rmtree(segment.parent)):
        harm()
        assert "no directory has __cluster_metadata-0 with records" in refusal(broker)


def a_lost_segment_after_a_snapshot_stops_the_start():
    broker = Broker("snapshot", ["metadata.log.max.record.bytes.between.snapshots=1"]).start()
    assert broker.client().create_topic("first")[0] == 0
    broker.kill()
    broker.settings.pop()
    assert broker.start().client().create_topic("second")[0] == 0
    broker.kill()
    Path(broker.dir, COPY).unlink()
    segment = segment_of(broker)
    for harm in (lambda: os.truncate(segment, 0), segment.unlink, segment.with_name(".synced-end").unlink):
        harm()
        assert segment.name + " is missing or empty" in refusal(broker)


run(a_start_repairs_the_log_from_the_second_copy, a_running_broker_writes_lost_files_again,
    a_copy_that_misses_a_change_is_removed_and_reported, damage_without_a_copy_stops_the_start,
    a_torn_append_is_cut_whatever_it_holds, a_shortened_segment_pauses_cleanup_and_opens_no_access,
    a_shortened_segment_stops_a_node_with_users, a_lost_segment_without_a_copy_stops_the_start,
    a_lost_segment_after_a_snapshot_stops_the_start, access_returns_without_a_restart, a_power_cut_may_leave_the_last_change_in_either_file,
    a_lost_last_change_is_reported_if_the_log_has_had_it, a_copy_whose_sync_has_failed_is_not_kept)
