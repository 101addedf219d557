"""Folders of records that a replica has set aside: how long the broker keeps them, and what `penstock dump --export` prints."""
import json, os, shutil, struct, subprocess, time

from tests.harness.batches import batch, record
from tests.harness.penstock import BUILD, TMP, Broker, run, wait_for

TRANSACTIONAL, CONTROL = 0x10, 0x20
DAY = 86400


def penstock(*arguments, status=0):
    result = subprocess.run([os.path.join(BUILD, "penstock"), *arguments], capture_output=True, text=True, timeout=60)
    assert result.returncode == status, (arguments, result.returncode, result.stderr)
    return [json.loads(line) for line in result.stdout.splitlines()], result.stderr


def make_folder(parent, kind, age_seconds, segments):
    """Takes the batches of each segment by its base offset."""
    when = time.strftime("%Y%m%dT%H%M%SZ", time.gmtime(time.time() - age_seconds))
    folder = os.path.join(parent, "my.orders-3.aside-%s-%s-0123abcd-stray" % (kind, when))
    os.makedirs(folder)
    for base_offset, batches in segments.items():
        with open(os.path.join(folder, "%020d.log" % base_offset), "wb") as file:
            file.write(b"".join(batches))
    return folder


def in_txn(offset, producer_id, value):
    return batch([value], producer=(producer_id, 0, 0), attributes=TRANSACTIONAL, base_offset=offset)


def marker(offset, producer_id, commit):
    records = record(0, struct.pack(">hh", 0, commit), struct.pack(">hi", 0, 0))
    return batch([], producer=(producer_id, 0, -1), attributes=TRANSACTIONAL | CONTROL, base_offset=offset, records=records, count=1)


def an_export_has_only_committed_records():
    folder = make_folder(TMP, "committed", 0, {
        10: [batch([b"plain"], timestamp=5, base_offset=10), in_txn(11, 1, b"aborted"), in_txn(12, 2, b"committed")],
        13: [marker(13, 1, False), in_txn(14, 1, b"again"), marker(15, 2, True), marker(16, 1, True), in_txn(17, 2, b"open"), bytes(500)]})
    records, errors = penstock("dump", "--export", folder + "/")
    assert records[0] == {"partition": 3, "offset": 10, "ts": 5, "headers": [], "key": "k", "payload": "plain"}, records
    assert [found["payload"] for found in records] == ["plain", "committed", "again"], records
    assert "left out 1 records" in errors, errors
    records, errors = penstock("dump", "--export", "--open-transactions", "-o", "12", folder)
    assert [found["payload"] for found in records] == ["committed", "again", "open"] and not errors, (records, errors)
    assert penstock("du", "-J", "-d", TMP)[0][0]["topic"] == "my.orders"
    shutil.rmtree(folder)


def an_export_reports_damage_and_goes_on():
    folder = make_folder(TMP, "committed", 0, {0: [batch([b"bad"], crc=1), batch([b"good"], base_offset=1)]})
    records, errors = penstock("dump", "--export", folder, status=1)
    assert [found["payload"] for found in records] == ["good"] and errors.count("the CRC does not match") == 1, (records, errors)
    assert "found no segments" in penstock("dump", "--export", TMP, status=1)[1]
    assert "cannot be combined" in penstock("dump", "--export", "--verify", folder, status=2)[1]


def the_broker_removes_only_expired_folders():
    broker = Broker(settings=["penstock.log.set.aside.retention.days=3"]).start()
    broker.stop()
    kept = [make_folder(broker.dir, kind, age, {0: [batch([b"v"])]}) for kind, age in (("committed", 2 * DAY), ("uncertain", 3600))]
    expired = [make_folder(broker.dir, kind, age, {0: [batch([b"v"])]}) for kind, age in (("committed", 4 * DAY), ("obsolete", 2 * DAY))]
    broker.start()
    wait_for(lambda: not any(os.path.exists(folder) for folder in expired), "the removal of expired folders")
    broker.stop()
    assert all(os.listdir(folder) == ["%020d.log" % 0] for folder in kept)
    assert " log.set_aside.expired path=%s " % expired[0] in broker.text()


def committed_records_stay_by_default():
    broker = Broker("default").start()
    broker.stop()
    kept, witness = (make_folder(broker.dir, kind, 400 * DAY, {0: [batch([b"v"])]}) for kind in ("committed", "obsolete"))
    broker.start()
    wait_for(lambda: not os.path.exists(witness), "a sweep")
    broker.stop()
    assert "log.set_aside.expired" not in broker.text() and os.listdir(kept) == ["%020d.log" % 0]


run(an_export_has_only_committed_records, an_export_reports_damage_and_goes_on, the_broker_removes_only_expired_folders,
    committed_records_stay_by_default)
