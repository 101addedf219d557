"""A full disk: producers get an error, consumers are served, and appends resume when there is room again.

On a small tmpfs, and on ext4 and XFS where loop devices may be used.  Needs root."""
import os, shutil, subprocess, sys

from tests.harness.batches import batch
from tests.harness.client import produce_request, produce_results
from tests.harness.file_systems import Disk, Unavailable, enter_mount_namespace
from tests.harness.mapping import HTTP, active_segment, appended_bytes, produce_to_all, produce_until_mapped
from tests.harness.messages import ask
from tests.harness.penstock import BUILD, TMP, Broker, left_out, run, wait_for
from tests.harness.transactions import Producer, read_committed

STORAGE_ERROR = 56
try:
    enter_mount_namespace()
except Unavailable as why:
    print(why)
    sys.exit(77)


def produce_until_refused(client, topic, sent, size=50000):
    """Adds the acknowledged batches to `sent`, and returns the first error."""
    while True:
        value = os.urandom(8) * (size // 8)
        (result,) = produce_results(ask(client, "Produce", 8, produce_request(topic, batch([value]))))
        if result["errorCode"] != 0:
            return result["errorCode"], result["errorMessage"]
        assert result["baseOffset"] == len(sent)
        sent.append(value)


def produce_when_there_is_room(client, topic, value, sent):
    """The broker checks the free space about once a second."""
    def accepted():
        error, offset = client.produce(topic, batch([value]))
        assert error == STORAGE_ERROR or (error, offset) == (0, len(sent)), (error, offset)
        return error == 0

    wait_for(accepted, "room for " + topic, 60)
    sent.append(value)


def create_until_refused(disk, client, name):
    """Sealing a segment frees its preallocated blocks, so the disk may have room again."""
    for i in range(100):
        disk.fill()
        error, text = client.create_topic("%s-%d" % (name, i))
        if error != 0:
            return error, text
    raise AssertionError("a hundred topics on a full disk")


def refused_without_room(broker):
    result = subprocess.run(broker.command(), capture_output=True, text=True, timeout=60)
    assert result.returncode == 1 and broker.dir in result.stderr and "no space left" in result.stderr, result.stderr


def producers_get_errors_and_consumers_are_served(mapped, name="tmpfs"):
    disk = Disk(name + "-" + mapped, 300 if name == "xfs" else 64, name)
    broker = Broker("%s-%s/data" % (name, mapped), [HTTP, "penstock.log.append.mode=" + ("auto" if mapped == "true" else "write")])
    broker.log = os.path.join(TMP, "%s-%s.log" % (name, mapped))
    broker.start()
    client, sent = broker.client(), []
    assert client.create_topic("t", configs=[("segment.bytes", "4000000")])[0] == 0
    for turn in range(3):
        if mapped == "true" and turn != 1:
            produce_until_mapped(broker, client, "t", sent)
        disk.fill()
        error, text = produce_until_refused(client, "t", sent)
        assert error == STORAGE_ERROR and "no space" in text, (error, text)
        assert client.read_all("t", check_crc=False) == sent
        error, text = create_until_refused(disk, client, "small-%d" % turn)
        assert error == STORAGE_ERROR and "space" in text, (error, text)
        disk.free()
        produce_when_there_is_room(client, "t", b"%d" % turn, sent)
        for _ in range(5):
            value = b"%d" % turn
            assert client.produce("t", batch([value])) == (0, len(sent))
            sent.append(value)
        error, text = client.create_topic("later-%d" % turn)
        assert error == 0, (name, text)
        assert client.produce("later-%d" % turn, batch([b"v"])) == (0, 0)
        if turn == 1:  # killed on a full disk: the reserve allows a start, and writes continue when there is room
            disk.fill()
            broker.kill()
            client = broker.start().client()
            assert client.read_all("t", check_crc=False) == sent
            disk.free()
            produce_when_there_is_room(client, "t", b"again", sent)
    assert "offline" not in broker.text(), broker.text()[-3000:]
    broker.stop()
    broker.start()
    client = broker.client()
    assert client.read_all("t", check_crc=False) == sent
    broker.stop()


def status_and_overview_report_a_full_disk():
    disk = Disk("status", 20)
    broker = Broker("status-data", http=True)
    broker.dir = disk.path + "/data"
    broker.start()
    status = lambda: subprocess.run([os.path.join(BUILD, "penstock"), "cluster", "status", "-b", "127.0.0.1:%d" % broker.port],
                                    capture_output=True, text=True, timeout=60)
    assert "\nall is well" in status().stdout
    with open(disk.path + "/most", "wb") as file:
        file.write(bytes(shutil.disk_usage(disk.path).free - 1000000))
    done = status()
    assert done.returncode == 0 and "NEARLY FULL" in done.stdout and "all is well" not in done.stdout, done
    assert [finding["level"] for finding in broker.get("/overview")["health"]] == ["warn"]
    disk.fill()
    wait_for(lambda: " log.dir.full " in broker.text(), "the broker's own judgement")
    done = status()
    assert done.returncode == 1 and "1 log directory is full" in done.stdout, done
    done = subprocess.run([os.path.join(BUILD, "penstock"), "doctor", "-q", "-b", "127.0.0.1:%d" % broker.port],
                          capture_output=True, text=True, timeout=60)
    assert done.returncode == 1 and done.stdout.startswith("FAILED disk"), done
    wait_for(lambda: "1 log directory is full" in broker.get("/overview")["health"][0]["text"], "the overview")
    os.remove(disk.path + "/most")
    broker.stop()


def written_batches():
    producers_get_errors_and_consumers_are_served("false")


def mapped_batches():
    producers_get_errors_and_consumers_are_served("true")


def mapped_batches_on_a_device():
    for kind in ("ext4", "xfs"):
        try:
            producers_get_errors_and_consumers_are_served("true", kind)
        except Unavailable as why:
            left_out(why)


def a_store_into_a_shared_block_needs_space():
    """After cp --reflink a block that was allocated ahead is copied on write, so a full disk makes the store fault."""
    try:
        disk = Disk("reflink", 300, "xfs")
    except Unavailable as why:
        left_out(why)
        return
    broker = Broker("reflink-data", [HTTP])
    broker.dir = disk.path + "/data"
    client, sent = broker.start().client(), []
    assert client.create_topic("t")[0] == 0
    produce_until_mapped(broker, client, "t", sent)
    subprocess.run(["cp", "--reflink=always", active_segment(broker.dir, "t"), disk.path + "/backup"], check=True)
    disk.fill()
    error, text = produce_until_refused(client, "t", sent, 200)
    assert error == STORAGE_ERROR and "space" in text, (error, text)
    disk.free()
    produce_when_there_is_room(client, "t", b"again", sent)
    assert "offline" not in broker.text(), broker.text()[-3000:]
    assert broker.restart().client().read_all("t") == sent
    broker.stop()


def windows_leave_the_room_to_the_records():
    """A window for each partition would take 25 MB."""
    disk, partitions = Disk("small", 16), range(400)
    broker = Broker("small/data", [HTTP])
    broker.log = os.path.join(TMP, "small.log")
    client = broker.start().client()
    assert client.create_topic("t", len(partitions))[0] == 0
    produce_to_all(client, "t", partitions, batch([b"x"]))
    records_bytes = disk.used_bytes()

    def many_are_mapped():
        produce_to_all(client, "t", partitions, batch([b"x"]))
        return appended_bytes(broker)["mmap"] > 200 * len(batch([b"x"]))

    wait_for(many_are_mapped, "appends through windows", 60)
    assert disk.used_bytes() - records_bytes < 8 << 20 and "log.dir.full" not in broker.text(), disk.used_bytes()
    du = subprocess.run([os.path.join(BUILD, "penstock"), "du", "-b", "127.0.0.1:%d" % broker.port], capture_output=True, text=True)
    mapped = int(du.stdout.split()[-1]) if "MAPPED" in du.stdout else 0
    assert ("count only records" in du.stderr) == (mapped >= 16), du
    broker.stop()


def an_abort_waits_for_room_in_the_transaction_index():
    """The marker fits into the segment's last page, but the index needs a new one."""
    for is_killed in (False, True):
        disk = Disk("abort-%s" % is_killed, 32)
        broker = Broker("abort-data-%s" % is_killed, ["penstock.log.dirs.reserve.bytes=0"])
        broker.dir = disk.path + "/data"
        client = broker.start().client()
        assert client.create_topic("t")[0] == 0
        producer = Producer(client, "orders")
        assert client.produce("t", batch([b"before"])) == (0, 0)
        assert producer.send("t", [b"aborted"]) == (0, 1)
        assert client.produce("t", batch([b"after"])) == (0, 2)
        disk.fill()
        assert producer.end(commit=False) == 0
        broker.logged_lines(" txn.marker ")
        assert read_committed(client, "t") == [b"before"]
        if is_killed:
            broker.kill()
        disk.free()
        if is_killed:
            client = broker.start().client()
        wait_for(lambda: read_committed(client, "t") == [b"before", b"after"], "the abort", 60)
        assert "offline" not in broker.text(), broker.text()[-3000:]
        broker.stop()


def deleting_all_records_frees_the_active_segment():
    disk = Disk("one-segment", 8)
    broker = Broker("one-segment-data")
    broker.dir = disk.path + "/data"
    client, sent = broker.start().client(), []
    assert client.create_topic("t")[0] == client.create_topic("kept")[0] == 0
    assert client.produce("kept", batch([b"deleted"])) == (0, 0) and client.produce("kept", batch([b"kept"])) == (0, 1)
    assert produce_until_refused(client, "t", sent)[0] == STORAGE_ERROR
    disk.fill()
    broker.wait_for_event(" log.dir.full ")
    assert client.delete_records("kept", 1) == (0, 1) and client.delete_records("t", -1) == (0, len(sent))
    produce_when_there_is_room(client, "t", b"again", sent)
    assert "offline" not in broker.text(), broker.text()[-3000:]
    broker.kill()
    broker.start()
    assert broker.cli("consume", "t", "-o", "beginning", "-e") == "again\n"
    assert broker.cli("consume", "kept", "-o", "1", "-e") == "kept\n" and not broker.has_logged("log.loss")
    broker.stop()


def deleting_all_records_frees_a_nearly_full_disk():
    """A full disk regains a little room when quiet logs release their preallocated blocks."""
    disk = Disk("nearly-full", 8)
    broker = Broker("nearly-full/data")
    client = broker.start().client()
    assert client.create_topic("t")[0] == 0
    for offset in range(100):
        assert client.produce("t", batch([bytes(50000)])) == (0, offset)
    assert client.delete_records("t", -1) == (0, 100) and client.produce("t", batch([b"again"])) == (0, 100)
    assert os.path.getsize(os.path.join(disk.path, "data/t-0/%020d.log" % 100)) > 0
    broker.kill()
    assert broker.start().cli("consume", "t", "-o", "beginning", "-e") == "again\n"
    broker.stop()


def a_start_without_room_says_so():
    disk = Disk("no-room", 4)
    disk.fill()
    broker = Broker("no-room/data")
    refused_without_room(broker)


run(status_and_overview_report_a_full_disk, written_batches, mapped_batches, mapped_batches_on_a_device,
    a_store_into_a_shared_block_needs_space, windows_leave_the_room_to_the_records, an_abort_waits_for_room_in_the_transaction_index,
    deleting_all_records_frees_the_active_segment, deleting_all_records_frees_a_nearly_full_disk, a_start_without_room_says_so)
