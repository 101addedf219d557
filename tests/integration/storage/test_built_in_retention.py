"""Unless a retention time is set, a record stays for seven days after its arrival too. One that is set goes by the timestamps."""
import json
import os
import subprocess
from pathlib import Path

from tests.harness.admin import create
from tests.harness.ageing import DAY_MS, FREQUENT_CHECKS, arrive_long_ago, backdate, days_ago, first_offset, let_retention_run, write_aged
from tests.harness.batches import batch, parse_batches
from tests.harness.messages import ask
from tests.harness.penstock import BUILD, Broker, run, wait_for
from tests.harness.tiering import EARLIEST, EARLIEST_LOCAL, TieredBroker


def warnings_of(broker: Broker, *words: str, text: str = "") -> str:
    return subprocess.run([BUILD + "/penstock", *words, "-b", "127.0.0.1:%d" % broker.port], input=text, capture_output=True, text=True,
                          timeout=60, check=True).stderr


def start_after_retention(broker: Broker, topic: str) -> int:
    let_retention_run(broker)
    return first_offset(broker, topic)


def copies_stay_for_a_week_across_restarts() -> None:
    broker = Broker("copies", [FREQUENT_CHECKS], faults=True).start()
    create(broker.client(), "archive", {"retention.ms": "-1"})
    write_aged(broker, "archive", 30, 10)
    line = json.dumps({"ts": days_ago(10), "payload": "old"}) + "\n"
    said = warnings_of(broker, "produce", "-J", "-t", "copy", text=line) + warnings_of(broker, "produce", "-J", "-t", "copy", text=line)
    said += warnings_of(broker, "topics", "create", "filtered", "-c", "penstock.copy.of=archive")
    wait_for(lambda: broker.client().list_offset("filtered", -1)[-1] == 2, "the copies")
    assert [start_after_retention(broker, topic) for topic in ("copy", "filtered")] == [0, 0]
    assert "retention" not in said and "relay.retention.short" not in broker.text(), said

    broker.stop()
    for topic in "copy", "filtered":
        arrive_long_ago(broker, topic, 6)
    broker.start().restart().stop()
    assert [start_after_retention(broker.start(), "copy"), first_offset(broker, "filtered")] == [0, 0]
    broker.shift_clock(2 * DAY_MS)
    wait_for(lambda: first_offset(broker, "copy") == first_offset(broker, "filtered") == 2, "the end of the week, which no restart has prolonged")
    broker.stop()


def a_young_timestamp_keeps_an_old_file() -> None:
    broker = Broker("young", [FREQUENT_CHECKS]).start()
    create(broker.client(), "t")
    write_aged(broker, "t", 6)
    arrive_long_ago(broker, "t")
    assert start_after_retention(broker, "t") == 0
    broker.stop()


def a_week_that_is_set_goes_by_the_timestamps() -> None:
    broker = Broker("set", [FREQUENT_CHECKS], http=True).start()
    for topic, resource, key in ("own", ["-t", "own"], "retention.ms"), ("all", ["-n", "default"], "log.retention.ms"):
        create(broker.client(), topic)
        write_aged(broker, topic, 10)
        assert start_after_retention(broker, topic) == 0
        assert "delete about 1 record" in broker.ask("PATCH", "/topics/%s/settings" % topic, {"set": {"retention.ms": str(7 * DAY_MS)}})[1]["warnings"][0]
        assert "delete about 1 record of " + topic in warnings_of(broker, "configs", "set", *resource, key + "=7d")
        assert start_after_retention(broker, topic) == 1
    broker.cli("configs", "delete", "-n", "default", "log.retention.ms")
    write_aged(broker, "all", 10)
    assert start_after_retention(broker, "all") == 1
    broker.settings.append("log.retention.hours=168")
    assert start_after_retention(broker.restart(), "all") == 2
    assert "older than the retention" in warnings_of(broker, "produce", "-J", "-t", "all", text=json.dumps({"ts": days_ago(10), "payload": "old"}))
    broker.stop()


def compaction_keeps_the_time_of_arrival() -> None:
    broker = Broker("compacted", [FREQUENT_CHECKS, "log.cleaner.backoff.ms=20"], faults=True).start()
    create(broker.client(), "t")
    for age in 40, 30, 20:
        assert broker.client().produce("t", batch([b"v"], days_ago(age), keys=[b"same"]))[0] == 0
    broker.stop()
    arrive_long_ago(broker, "t", 6)
    broker.start().cli("configs", "set", "-t", "t", "cleanup.policy=compact,delete")
    broker.wait_for_event("/t-0 offset=")
    assert start_after_retention(broker, "t") == 0 and [record[0] for record in parse_batches(broker.client().fetch("t", 0)[2])][:1] == [1]
    broker.shift_clock(2 * DAY_MS)
    wait_for(lambda: first_offset(broker, "t") == 3, "the end of the week")
    broker.stop()


def a_move_to_another_disk_keeps_the_time_of_arrival() -> None:
    broker = Broker("moved", [FREQUENT_CHECKS], faults=True)
    disks = [broker.dir, broker.dir + "-new"]
    create(broker.start().client(), "t")
    write_aged(broker, "t", 30, 10)
    broker.stop()
    arrive_long_ago(broker, "t", 6)
    broker.settings.append("log.dirs=" + ",".join(disks))
    ask(broker.start().client(), "AlterReplicaLogDirs", 2, {"dirs": [{"path": disks[1], "topics": [{"name": "t", "partitions": [0]}]}]})
    wait_for(Path(disks[1], "t-0").exists, "the move")
    assert start_after_retention(broker, "t") == 0
    broker.shift_clock(2 * DAY_MS)
    wait_for(lambda: first_offset(broker, "t") == 2, "the end of the week")
    broker.stop()


def a_removed_segment_holds_nothing_up() -> None:
    broker = Broker("removed", [FREQUENT_CHECKS]).start()
    create(broker.client(), "t")
    write_aged(broker, "t", 40, 30, 1)
    assert start_after_retention(broker, "t") == 0
    os.remove(Path(broker.dir, "t-0", "%020d.log" % 0))
    wait_for(lambda: arrive_long_ago(broker, "t") or first_offset(broker, "t") == 2, "retention")
    broker.stop()


def objects_stay_for_a_week() -> None:
    broker = TieredBroker("tiered", faults=True).start()
    for topic, settings in ("uploaded", {}), ("set", {"retention.ms": str(7 * DAY_MS)}):
        broker.create_tiered(topic, settings)
        broker.fill(topic, 10, timestamp=days_ago(10))
    broker.wait_for_offset("set", EARLIEST, 10)
    broker.wait_for_offset("uploaded", EARLIEST_LOCAL, 8)
    broker.let_rounds_pass()
    assert broker.offset("uploaded", EARLIEST) == 0

    broker.kill()  # afterwards only the store knows the times
    first, *later = broker.objects("uploaded")
    first_end = int(os.path.basename(first)[:20])  # the local retention can close a segment of old records before it is full
    assert later
    backdate([first], 8)
    backdate(later, 6)
    broker.start().wait_for_offset("uploaded", EARLIEST, first_end)
    broker.let_rounds_pass()
    assert broker.offset("uploaded", EARLIEST) == first_end and len(broker.values("uploaded", first_end)) == 10 - first_end
    broker.shift_clock(8 * DAY_MS)
    broker.wait_for_offset("uploaded", EARLIEST, 10)
    broker.stop()


def a_late_upload_does_not_prolong_the_week() -> None:
    broker = TieredBroker("late", faults=True).start()
    broker.create_tiered("t", {"remote.storage.enable": "false"})
    broker.fill("t", 10, timestamp=days_ago(10))
    broker.stop()
    arrive_long_ago(broker, "t", 6)
    broker.start().cli("configs", "set", "-t", "t", "remote.storage.enable=true")
    broker.wait_for_offset("t", EARLIEST_LOCAL, 8)
    assert broker.offset("t", EARLIEST) == 0
    broker.shift_clock(2 * DAY_MS)
    broker.wait_for_offset("t", EARLIEST, 10)
    broker.stop()


run(copies_stay_for_a_week_across_restarts, a_young_timestamp_keeps_an_old_file, a_week_that_is_set_goes_by_the_timestamps,
    compaction_keeps_the_time_of_arrival, a_move_to_another_disk_keeps_the_time_of_arrival, a_removed_segment_holds_nothing_up,
    objects_stay_for_a_week, a_late_upload_does_not_prolong_the_week)
