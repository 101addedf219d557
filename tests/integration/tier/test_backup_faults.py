"""A backup while the store or the disk fails, and while the broker is killed."""
import collections
import itertools
import random
import re
import time
from pathlib import Path

from tests.harness.admin import TOPIC, alter, create
from tests.harness.copying import NEVER_CLEANED, SELDOM, WEEK, CopyingBroker
from tests.harness.client import Closed
from tests.harness.penstock import run, wait_for
from tests.harness.stores import FAULTS, HELD, SILENCE, S3Mock
from tests.harness.tiering import EARLIEST_LOCAL, EARLIEST_PENDING, SMALL_SEGMENTS

DENIED = 403, "AccessDenied"


class MockedBroker(CopyingBroker):
    def __init__(self, name, settings=()):
        self.store = S3Mock()
        super().__init__(name, [*self.store.settings(), *settings])
        self.environment = self.store.environment()

    def manifests(self):
        return sorted(key.rsplit("/", 1)[1] for key in list(self.store.objects) if "/manifests/" in key)

    def restore(self):
        self.url = self.store.url
        return super().restore()

    def write_without_backup(self, count):
        """Returns the batches, and leaves the broker stopped."""
        self.settings.append("penstock.tier.backup=false")
        create(self.start().client(), "table", NEVER_CLEANED)
        self.update(count)
        written = self.batches("table")
        self.stop()
        self.settings.pop()
        return written

    def update_until(self, fault, method, containing):
        """Appends until a matching request has got the fault."""
        seen = len(self.store.requests)
        self.store.fail(fault, method, containing)
        self.update(5)
        wait_for(lambda: any(request.fault for request in self.store.requests[seen:]), "%s %s" % (method, containing))


def test_a_kill_at_each_step_leaves_a_whole_copy():
    broker = MockedBroker("killed").start_with_table(NEVER_CLEANED, 5)
    for method, containing in ("DELETE", "/manifests/"), ("PUT", "/packs/"), ("PUT", "/manifests/"):  # a restore pauses the sweep
        saved = len(broker.batches("table"))
        broker.update_until(HELD, method, containing)
        written = broker.batches("table")
        broker.kill()
        broker.store.choose_fault = None
        broker.come_back()
        restored = broker.batches("table")
        assert len(restored) >= saved and restored == written[:len(restored)]
        broker.update(1, b"new")
        broker.wait_for_round()
    written = broker.batches("table")
    broker.store.release()  # the requests of the dead brokers arrive now
    broker.offline("bucket", "forget", broker.store.url, broker.manifest_in("bucket_taken"), "--execute")
    broker.stop_completely()
    broker.come_back()
    assert broker.batches("table") == written
    broker.stop()


def test_compaction_during_an_upload_does_not_change_the_copy():
    broker = MockedBroker("compacted", [SELDOM])
    written = broker.write_without_backup(22)
    broker.store.fail(HELD, "PUT", "/packs/")
    broker.start()
    wait_for(lambda: broker.store.count("PUT", "/packs/"), "the first part")
    broker.update(10)
    assert alter(broker.client(), TOPIC, "table", {"min.compaction.lag.ms": "0"})[0] == 0
    wait_for(lambda: written[-1] not in broker.batches("table"), "compaction")
    earlier = set(broker.manifests())
    with broker.store.lock:
        broker.store.release()
        broker.store.fail(DENIED, "PUT", "/packs/")
    wait_for(lambda: set(broker.manifests()) - earlier, "the copy")
    broker.kill()
    broker.store.release()
    broker.come_back()
    assert broker.batches("table") == written
    broker.stop()


def test_an_unreliable_store_gets_everything():
    broker = MockedBroker("unreliable", ["penstock.tier.request.timeout.ms=300"]).start_with_table(NEVER_CLEANED, 3)
    faults, chance = itertools.cycle(FAULTS), random.Random(1)
    broker.store.choose_fault = lambda method, key: next(faults) if "owner" not in key and chance.random() < 0.1 else None
    while {request.fault for request in list(broker.store.requests) if "/manifests/" in request.key} < {None, *FAULTS}:
        broker.update(3)
        broker.wait_for_round()
    broker.update(3)
    written = broker.batches("table")
    broker.stop_completely()
    broker.store.release()
    broker.come_back()
    assert broker.batches("table") == written
    broker.stop()


def test_the_age_grows_while_the_store_is_silent():
    broker = MockedBroker("silent", ["penstock.tier.stop.timeout.ms=200", "penstock.tier.request.timeout.ms=600000"])
    broker.start_with_table(NEVER_CLEANED, 1)
    wait_for(lambda: broker.backup_age() == 0, "a complete backup")
    broker.update_until(SILENCE, "PUT", "/packs/")
    since = time.time()
    wait_for(lambda: broker.backup_age() > 0.5, "the age")
    assert time.time() - since - 0.01 < broker.backup_age()
    broker.stop()
    assert broker.has_logged("backup.incomplete partitions=1") and not broker.has_logged("backup.complete")
    assert broker.process.returncode == 1

    broker.store.fail(DENIED)
    assert "AccessDenied" in broker.start().logged_lines(" backup.failed ")[0] and broker.backup_age() is None
    broker.store.release()
    wait_for(lambda: broker.backup_age() == 0, "a complete backup")
    assert broker.come_back().partition("table")["endOffset"] == 6
    broker.stop()


def test_a_store_that_refuses_deletions_still_gets_copies():
    broker = MockedBroker("locked").start_with_table(NEVER_CLEANED, 1)
    broker.update_until(DENIED, "DELETE", "")
    broker.wait_for_event(" backup.cleanup.failed ").update(1)
    broker.stop_completely()
    broker.lose_disk()
    assert broker.restore().partition("table")["endOffset"] == 7


def test_a_start_withdraws_the_clean_stop():
    broker = MockedBroker("withdrawn").start_with_table(NEVER_CLEANED, 1)
    broker.stop_completely()
    broker.store.choose_fault = lambda method, key: DENIED if method == "PUT" and not key.endswith("-1-1") else None
    broker.start().wait_for_event(" backup.failed ").update(1)
    broker.lose_disk()
    assert not broker.restore().partition("table")["isFinal"]


def test_a_failed_reading_of_the_manifests_continues_where_it_stopped():
    def refuse_each_once(method, key):
        if method != "GET" or not re.search(r"/manifests/\d+-", key):
            return None
        asked[key] += 1
        return DENIED if asked[key] == 1 else None

    broker, asked = MockedBroker("continued", [WEEK]).start_with_table(NEVER_CLEANED, 1), collections.Counter()
    for _ in range(6):
        broker.stop_completely()
        broker.start().update(1)
        broker.wait_for_round()
    broker.stop_completely()
    broker.store.choose_fault = refuse_each_once
    broker.start().update(1)
    broker.wait_for_round()
    # Each attempt begins with the broker's own last manifest and its base.
    assert len(asked) >= 7 and sum(count > 4 for count in asked.values()) <= 2, asked
    broker.kill()


def test_unsynced_records_are_not_copied():
    broker = CopyingBroker("unsynced", faults=True).start_with_table(NEVER_CLEANED, 1)
    broker.fail("fdatasync", "table-0", "EIO")
    try:
        broker.update(1)
    except (Closed, ConnectionError):
        pass  # the failed sync may end the broker before it responds
    broker.process.wait(60)
    assert not broker.has_logged("backup.complete") and broker.look("show").partition("table")["endOffset"] == 1


def test_a_full_disk_does_not_hold_back_the_last_records():
    broker = CopyingBroker("full", [SELDOM], faults=True).start()
    wait_for(lambda: broker.backup_age() == 0, "the first round")
    create(broker.client(), "plain")
    values = broker.fill("plain", 3)
    broker.fail("open", "penstock-bucket.tmp", "ENOSPC")
    broker.process.terminate()
    broker.process.wait(60)
    assert broker.has_logged("backup.complete"), broker.text()
    broker.work()
    broker.come_back()
    assert broker.values("plain") == values
    broker.stop()


def test_segments_leave_a_disk_that_has_no_room_for_the_note():
    broker = CopyingBroker("no-note", [SELDOM], faults=True).start()
    wait_for(lambda: broker.backup_age() == 0, "the first round")
    broker.fail("open", "penstock-bucket", "ENOSPC")
    broker.create_tiered("t")
    values = broker.fill("t", 9)
    broker.wait_for_offset("t", EARLIEST_LOCAL, 8)
    note = Path(broker.dir, "penstock-bucket")
    stale = note.read_bytes()
    broker.work()
    wait_for(lambda: note.read_bytes() != stale, "the note")
    broker.kill()
    assert broker.start().values("t") == values and " tier.data.old " not in broker.text()
    broker.stop_completely()


def test_a_stop_notices_vanished_objects():
    broker = MockedBroker("vanished", [SELDOM]).start()

    def lose(*patterns):
        wait_for(lambda: broker.backup_age() == 0, "the first round")
        for pattern in patterns:
            for key in filter(re.compile(pattern).search, list(broker.store.objects)):
                broker.store.objects.pop(key, None)

    create(broker.client(), "table", NEVER_CLEANED)
    for topic in "plain", "other":
        create(broker.client(), topic, SMALL_SEGMENTS)
    wanted = {topic: broker.fill(topic, 9) for topic in ("table", "plain", "other")}
    for topic in "plain", "other":
        broker.wait_for_offset(topic, EARLIEST_PENDING, 8)
    broker.stop_completely()
    for patterns in ["/manifests/"], ["/packs/", "/plain/.*seg$"]:
        broker.start()
        lose(*patterns)
        broker.stop_completely()
    broker.come_back()
    assert {topic: broker.values(topic) for topic in wanted} == wanted
    lose("/other/.*seg$")
    broker.stop()
    assert broker.has_logged("backup.incomplete partitions=1") and not broker.has_logged("backup.complete")


if __name__ == "__main__":
    run(test_a_kill_at_each_step_leaves_a_whole_copy, test_an_unreliable_store_gets_everything, test_the_age_grows_while_the_store_is_silent,
        test_a_store_that_refuses_deletions_still_gets_copies, test_unsynced_records_are_not_copied,
        test_a_full_disk_does_not_hold_back_the_last_records, test_compaction_during_an_upload_does_not_change_the_copy,
        test_a_stop_notices_vanished_objects, test_a_start_withdraws_the_clean_stop, test_segments_leave_a_disk_that_has_no_room_for_the_note,
        test_a_failed_reading_of_the_manifests_continues_where_it_stopped)
