"""The backup finds and replaces damage by itself, and stays one history through a move of the metadata or a downgrade."""
import itertools
import os
import time
from pathlib import Path

from tests.harness.admin import create
from tests.harness.batches import batch
from tests.harness.copying import NEVER_CLEANED, SELDOM, WEEK, CopyingBroker
from tests.harness.old_situations import left_by
from tests.harness.penstock import run, wait_for
from tests.harness.releases import PREVIOUS_RELEASE, build_commit, needs_earlier_release
from tests.harness.restoring import flipped
from tests.harness.stores import KEY_CHECK, S3Mock
from tests.harness.tiering import EARLIEST_LOCAL, EARLIEST_PENDING, SMALL_SEGMENTS, value_at


def flip(path, position):
    """The file keeps its inode."""
    with open(path, "r+b") as file:
        changed = flipped(position)(file.read())
        file.seek(position)
        file.write(changed[position:position + 1])


def test_damaged_objects_are_uploaded_again():
    broker = CopyingBroker("objects", [SELDOM, WEEK]).start()
    create(broker.client(), "plain", SMALL_SEGMENTS)
    broker.create_tiered("tiered")
    wanted = broker.fill("plain", 6)
    broker.fill("tiered", 6)
    broker.wait_for_offset("plain", EARLIEST_PENDING, 4)
    broker.wait_for_offset("tiered", EARLIEST_LOCAL, 4)
    broker.stop_completely()
    for path in *broker.objects("plain"), *broker.objects("tiered"), *broker.in_bucket("packs/*"):
        flip(path, 100)
    broker.look("verify", "plain", code=1)
    broker.start()
    assert "/tiered/" in wait_for(lambda: broker.problems().get("store_failing"), "the segment that only the store has")
    broker.stop_completely()
    flip(*broker.objects("tiered"), 100)
    broker.come_back()
    assert broker.values("plain") == wanted
    broker.kill()


def test_archived_objects_are_uploaded_again():
    store = S3Mock()
    broker = CopyingBroker("archived", [*store.settings(), SELDOM, WEEK], environment=store.environment()).start()
    create(broker.client(), "plain", SMALL_SEGMENTS)
    broker.fill("plain", 6)
    broker.wait_for_offset("plain", EARLIEST_PENDING, 4)
    broker.stop_completely()
    store.archived.update(key for key in store.objects if "/packs/" in key or key.endswith(".seg"))
    segments, packs = store.count("PUT", ".seg"), store.count("PUT", "/packs/")
    broker.start()
    wait_for(lambda: store.count("PUT", ".seg") > segments and store.count("PUT", "/packs/") > packs, "the uploads")
    broker.kill()
    store.stop()


def test_an_audit_reads_a_large_segment_in_several_steps():
    def read_bytes():
        ranges = [request.headers["range"].removeprefix("bytes=").split("-") for request in store.requests
                  if request.method == "GET" and request.key.endswith(".seg")]
        return sum(int(last) + 1 - int(first) for first, last in ranges)

    store = S3Mock()
    broker = CopyingBroker("large", [*store.settings(), SELDOM, WEEK, "penstock.tier.chunk.bytes=4194304"],
                           faults=True, environment=store.environment()).start()
    create(broker.client(), "t", {"segment.bytes": "80500000"})
    client, record = broker.client(), batch([bytes(1000000)])
    assert all(client.produce("t", record)[0] == 0 for _ in range(81))
    broker.wait_for_offset("t", EARLIEST_PENDING, 80)
    broker.stop_completely()
    (key,) = [key for key in store.objects if key.endswith(".seg")]
    store.objects[key] = flipped(79000000)(store.objects[key])
    store.requests.clear()
    broker.start()
    wait_for(lambda: broker.backup_age() == 0, "the round that follows the audit")
    assert read_bytes() < 70 << 20
    shifts = itertools.cycle([7 * 3600000] * 50 + [0] * 50)  # each jump makes an audit due
    wait_for(lambda: broker.shift_clock(next(shifts)) or store.count("PUT", ".seg"), "a later audit finds the damage", 120)
    broker.kill()
    store.stop()


def test_an_upload_checks_its_key_once_and_needs_no_answer():
    """S3 may deny the read of an absent key if the access key may list only a part of the bucket."""
    store = S3Mock()
    store.fail((403, "AccessDenied"), KEY_CHECK)
    broker = CopyingBroker("checking", [*store.settings(), SELDOM, WEEK], environment=store.environment()).start()
    create(broker.client(), "plain", SMALL_SEGMENTS)
    broker.fill("plain", 10)
    broker.wait_for_offset("plain", EARLIEST_PENDING, 8)
    assert store.count(KEY_CHECK) == store.count("PUT", ".seg") == 2
    broker.kill()
    store.stop()


def test_an_upload_spares_the_segment_of_a_clone_that_it_has_not_seen():
    def be_first(method, key):
        if method == KEY_CHECK and not taken:
            taken.append(key)
            store.objects[key], store.modified[key] = bytes(10000), time.time()

    taken = []
    store = S3Mock(be_first)
    broker = CopyingBroker("second", [*store.settings(), SELDOM, WEEK], environment=store.environment()).start()
    create(broker.client(), "plain", SMALL_SEGMENTS)
    broker.fill("plain", 6)
    broker.wait_for_offset("plain", EARLIEST_PENDING, 4)
    assert store.objects[taken[0]] == bytes(10000) and store.count("PUT", ".seg") == 1
    broker.kill()
    store.stop()


def test_damage_on_the_disk_starts_the_repair_and_the_backup_goes_on():
    broker = CopyingBroker("disk", [WEEK]).start()
    create(broker.client(), "plain")
    wanted = broker.fill("plain", 2)
    broker.wait_for_round()
    flip(Path(broker.dir, "plain-0", "%020d.log" % 0), 100)
    wanted += broker.fill("plain", 8)
    broker.wait_for_event(" backup.repaired topic=plain ")
    broker.stop_completely()
    assert broker.start().values("plain") == wanted
    broker.come_back()
    assert broker.values("plain") == wanted
    broker.kill()


def test_the_files_of_the_bucket_move_with_the_metadata():
    broker = CopyingBroker("moved", [WEEK]).start_with_table(NEVER_CLEANED, 3)
    for flags in (), ("--rehearse",):
        broker.come_back(*flags)
        broker.stop()
        target = "%s.metadata%d" % (broker.dir, len(flags))
        os.mkdir(target)
        broker.offline("recover", "--move-metadata", target, broker.dir)
        before = broker.bucket_files()
        broker.settings.append("metadata.log.dir=" + target)
        problems = broker.start().problems()
        broker.stop()
        broker.settings.pop()
        assert len(broker.heads()) == 1
    assert broker.bucket_files() == before and "rehearsal" in problems["backup_behind"]


def downgraded_to_0_4(broker):
    old, broker.program = broker.program, "penstockd"
    broker.start_with_table(NEVER_CLEANED, 3).stop_completely()
    broker.program = old
    create(broker.start().client(), "later")
    broker.fill("later", 2)
    broker.stop_completely()


def test_a_downgrade_leaves_one_history():
    broker = left_by(downgraded_to_0_4, CopyingBroker("downgraded", [WEEK, "log.retention.ms=-1"]))
    broker.start().stop_completely()
    broker.look("verify")
    broker.come_back()
    assert broker.values("later") == [value_at(0), value_at(1)]
    broker.kill()


@needs_earlier_release
def test_a_node_goes_back_and_forth():
    for ending in "stop", "kill":
        broker, wanted = CopyingBroker("back-" + ending, [WEEK]), []
        for turn, program in enumerate([os.path.join(build_commit(PREVIOUS_RELEASE), "penstockd"), "penstockd"] * 2):
            broker.program = program
            client = broker.start().client()
            if turn == 0:
                create(client, "kept")
            wanted.append(b"turn %d" % turn)
            assert client.produce("kept", batch(wanted[-1:]))[:2] == (0, turn), ending
            create(client, "deleted")
            client.delete_topic("deleted")
            assert broker.values("kept") == wanted and not broker.has_logged("log.loss"), ending
            getattr(broker, ending)()


def test_a_writer_that_gets_a_name_is_no_copy():
    """The chart names the writer with an upgrade."""
    broker = CopyingBroker("named", [WEEK]).start_with_table(NEVER_CLEANED, 3)
    broker.stop_completely()
    broker.settings.append("penstock.tier.writer=shop/penstock-0")
    broker.start().stop_completely()
    assert len(broker.heads()) == 1
    broker.lose_disk()
    assert "--head" not in broker.restore().errors


def test_a_restart_does_not_hide_for_how_long_the_backup_has_been_behind():
    broker = CopyingBroker("restarted", [SELDOM, WEEK], faults=True).start()
    create(broker.client(), "table", NEVER_CLEANED)
    broker.stop_completely()
    broker.settings.append("penstock.tier.backup=false")
    broker.start().update(20)
    broker.stop()
    broker.settings[-1] = "remote.log.manager.copy.max.bytes.per.second=1"
    broker.shift_clock(3600000)
    assert not broker.start().problems()
    broker.shift_clock(3660000)
    wait_for(lambda: "backup_behind" in broker.problems(), "the warning")
    broker.kill()


def test_a_store_that_hangs_does_not_hold_up_the_stop():
    broker = CopyingBroker("hanging", [SELDOM, WEEK, "penstock.tier.stop.timeout.ms=100"], faults=True).start()
    wait_for(lambda: broker.backup_age() == 0, "the first round")
    broker.fail("*", ".bucket", "HOLD")
    broker.process.terminate()
    broker.process.wait(120)
    assert broker.has_logged("daemon.stop.stalled")


run(test_damaged_objects_are_uploaded_again, test_archived_objects_are_uploaded_again, test_damage_on_the_disk_starts_the_repair_and_the_backup_goes_on,
    test_an_audit_reads_a_large_segment_in_several_steps, test_an_upload_checks_its_key_once_and_needs_no_answer,
    test_an_upload_spares_the_segment_of_a_clone_that_it_has_not_seen, test_the_files_of_the_bucket_move_with_the_metadata,
    test_a_downgrade_leaves_one_history, test_a_node_goes_back_and_forth,
    test_a_writer_that_gets_a_name_is_no_copy, test_a_restart_does_not_hide_for_how_long_the_backup_has_been_behind,
    test_a_store_that_hangs_does_not_hold_up_the_stop)
