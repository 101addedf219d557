"""penstock recover --from a download takes what the broker once wrote, and nothing that the restore has added."""
import calendar
import re
import shutil
import subprocess
import time
from pathlib import Path

from tests.harness.admin import create
from tests.harness.batches import batch, raw_batches
from tests.harness.old_situations import NOTHING_EXPIRES, left_by
from tests.harness.penstock import Broker, run, wait_for
from tests.harness.restoring import FREQUENT, KEEP_ROUNDS, BackedUpBroker, flipped
from tests.harness.transactions import Producer, patient, read_committed


def filled(name, settings=KEEP_ROUNDS):
    return fill(BackedUpBroker(name, settings))


def fill(broker):
    broker.start()
    for topic in "orders", "payments":
        create(broker.client(), topic)
        assert broker.client().produce(topic, batch([b"one", b"two"])) == (0, 0)
    broker.groups().commit("billing", {("payments", 0): 1})
    return broker


def download(broker, *flags):
    shutil.rmtree(path := broker.dir + ".download", ignore_errors=True)
    broker.offline("restore", "--download", *flags, broker.url, path)
    return path


def recover(broker, source, *flags, code=0):
    done = broker.offline("recover", "--from", source, *flags, broker.dir, code=code)
    return done.stdout + done.stderr


def files(folder):
    return {path: path.read_bytes() for path in Path(folder).rglob("*") if path.is_file()}


def spoil(path, position):
    path.write_bytes(flipped(position)(path.read_bytes()))


def spoil_metadata(broker):
    """Both copies lose the batch that creates the topic orders."""
    for path in *Path(broker.dir).glob("__cluster_metadata-0/*.log"), Path(broker.dir, "metadata.copy"):
        spoil(path, path.read_bytes().index(b"orders"))


def a_restored_broker_gets_all_records_of_its_file_backup():
    broker = filled("own")
    broker.stop()
    broker.come_back("--rehearse", "--download")
    assert broker.client().produce("orders", batch([b"three"]))[0] == 0
    broker.stop()
    backup = shutil.copytree(broker.dir, broker.dir + ".backup")
    assert Path(backup, "penstock-bucket-restored").exists()
    for _ in "with the directory's id", "without it":
        shutil.rmtree(Path(broker.dir, "orders-0"))
        recover(broker, backup)
        assert broker.start().client().read_all("orders") == [b"one", b"two", b"three"]
        broker.stop()
        Path(broker.dir, "meta.properties").unlink()


def the_groups_of_other_topics_keep_their_positions():
    broker = filled("groups")
    for lost in ["orders-0"], ["orders-0", "__consumer_offsets-0"]:
        broker.stop()
        before = files(source := download(broker, "--topic", "orders"))
        for name in lost:
            shutil.rmtree(Path(broker.dir, name))
        recover(broker, source)
        assert files(source) == before
        assert broker.start().positions("billing") == {("payments", 0): 1} and broker.client().read_all("orders") == [b"one", b"two"]
    broker.stop()
    spoil(Path(source, "penstock-bucket-restored"), 10)
    assert "download the backup again" in recover(broker, source, code=1)


def old_download(broker, suffix, *flags):
    """Uses the command of the broker's release."""
    program = Path(broker.program).with_name("penstock")
    subprocess.run([program, "restore", "-q", "--download", *flags, broker.url, broker.dir + suffix], check=True, timeout=120)


def one_topic_downloaded_by_0_9(broker):
    fill(broker).stop()
    old_download(broker, ".download", "--topic", "orders")


def the_download_of_an_earlier_release_is_limited_too():
    broker = left_by(one_topic_downloaded_by_0_9, BackedUpBroker("earlier", [*KEEP_ROUNDS, *NOTHING_EXPIRES]))
    source = broker.dir + ".download"
    spoil_metadata(broker)
    assert "with --topic" in recover(broker, source, code=1)
    assert "Any changes after" in recover(broker, source, "--accept-loss")
    assert broker.start().positions("billing") == {("payments", 0): 1}
    broker.stop()


def two_rounds_downloaded_by_0_9(broker):
    fill(broker).stop()
    first = broker.heads()[-1]
    broker.start().cli("configs", "set", "-t", "payments", "retention.bytes=987654321")
    broker.stop()
    # This copy of the broker has a change that no round has.
    ahead = Broker(Path(shutil.copytree(broker.dir, broker.dir + "-ahead")).name)
    ahead.program = broker.program
    ahead.start().cli("configs", "set", "-t", "payments", "retention.ms=-1")
    ahead.stop()
    old_download(broker, ".stale", "--head", first)
    old_download(broker, ".current")


def the_download_of_an_earlier_release_needs_consent_unless_it_is_current():
    broker = left_by(two_rounds_downloaded_by_0_9, BackedUpBroker("consent", [*KEEP_ROUNDS, *NOTHING_EXPIRES]))
    ahead, stale, current = Broker("consent-ahead"), broker.dir + ".stale", broker.dir + ".current"
    spoil_metadata(ahead)
    spoil_metadata(broker)
    assert "Any changes after" in broker.offline("recover", "--from", current, ahead.dir, code=1).stdout
    assert "A new download with this version" in recover(broker, stale, code=1)
    assert "check your latest changes" in recover(broker, current)
    assert "987654321" in broker.start().cli("configs", "describe", "-t", "payments") and broker.positions("billing") == {("payments", 0): 1}
    broker.stop()


def downloaded_before_the_stop_by_0_9(broker):
    fill(broker).wait_for_round()
    old_download(broker, ".download")
    broker.stop()


def the_download_of_an_earlier_release_may_lack_later_rounds():
    broker = left_by(downloaded_before_the_stop_by_0_9, BackedUpBroker("later", [*FREQUENT, *NOTHING_EXPIRES]))
    source = broker.dir + ".download"
    spoil_metadata(broker)
    assert "check your latest changes" in recover(broker, source)
    assert broker.start().positions("billing") == {("payments", 0): 1}
    broker.stop()


def only_the_last_round_replaces_metadata_whose_end_is_lost():
    broker = filled("end", FREQUENT)
    earlier = broker.wait_for_round()
    stale = Path(download(broker)).rename(broker.dir + ".stale")
    broker.cli("configs", "set", "-t", "payments", "retention.bytes=987654321")
    broker.stop()
    for path in *Path(broker.dir).glob("__cluster_metadata-0/*.log"), Path(broker.dir, "metadata.copy"):
        path.write_bytes(b"")
    assert "Any changes after" in recover(broker, stale, code=1)
    assert "Any changes after" in recover(broker, download(broker, "--at", earlier), code=1)
    assert "check your latest changes" in recover(broker, download(broker), "-q")
    assert "987654321" in broker.start().cli("configs", "describe", "-t", "payments")
    broker.stop()


def a_lost_change_after_the_last_round_needs_consent():
    broker = filled("after")
    broker.stop()
    source = download(broker)
    note = (note_path := Path(broker.dir, "penstock-bucket")).read_bytes()
    broker.start().cli("configs", "set", "-t", "payments", "retention.bytes=987654321")
    broker.kill()
    note_path.write_bytes(note)  # as if the broker had not reached its bucket since
    for path in *Path(broker.dir).glob("__cluster_metadata-0/*.log"), Path(broker.dir, "metadata.copy"):
        path.write_bytes(b"")
    assert "Any changes after" in recover(broker, source, code=1)


def an_open_transaction_stays_whole():
    broker = filled("transaction")
    producer = Producer(broker.client(), "app", timeout_ms=900000)
    assert producer.send("orders", [b"before"])[0] == producer.send("payments", [b"before"])[0] == 0
    broker.stop()
    shutil.rmtree(Path(broker.dir, "payments-0"))
    spoil_metadata(broker)
    recover(broker, download(broker, "--at", "now"), "--accept-loss")
    producer.client = broker.start().client()
    for topic in "orders", "payments":
        assert patient(lambda topic=topic: producer.send(topic, [b"after"]), "the coordinator") == (0, 3)
    assert patient(lambda: (producer.end(),), "the coordinator") == (0,)
    for topic in "orders", "payments":
        assert wait_for(lambda topic=topic: read_committed(producer.client, topic)[2:], "the marker") == [b"before", b"after"]
    broker.stop()


def the_records_of_a_rehearsal_stay_out():
    broker = filled("rehearsed")
    broker.stop()
    original = Path(broker.dir).rename(broker.dir + ".original")
    broker.come_back("--rehearse", "--download")
    assert broker.client().produce("orders", batch([b"test"]))[0] == 0
    broker.stop()
    rehearsal = Path(broker.dir).rename(broker.dir + ".rehearsal")
    original.rename(broker.dir)
    recover(broker, rehearsal)
    assert broker.start().client().read_all("orders") == [b"one", b"two"]
    broker.stop()


def only_a_lost_registry_skips_schema_ids():
    broker = filled("schemas")
    create(broker.client(), "_schemas", {"cleanup.policy": "compact"})
    assert broker.client().produce("_schemas", batch([b"{}"], keys=[b'{"keytype":"NOOP","magic":0}']))[0] == 0
    broker.stop()
    source, folder = download(broker), Path(broker.dir, "_schemas-0")
    for batch_count in 1, 2:
        recover(broker, source)
        assert sum(len(list(raw_batches(path.read_bytes()))) for path in folder.glob("*.log")) == batch_count
        shutil.rmtree(folder)


def lost_metadata_has_the_time_of_the_round():
    broker = filled("time")
    changed = int(time.time())
    wait_for(lambda: time.time() > changed + 1.1, "a second without changes")
    broker.stop()
    round_seconds = max(line["lastTime"] for line in broker.look("show").of("head")) // 1000
    wait_for(lambda: time.time() > round_seconds + 1.1, "a second after the round")
    shutil.rmtree(Path(broker.dir, "__cluster_metadata-0"))
    Path(broker.dir, "metadata.copy").unlink()
    named = re.search("Any changes after (.*) UTC", recover(broker, download(broker), "--new-metadata", code=1))[1]
    assert calendar.timegm(time.strptime(named, "%Y-%m-%d %H:%M:%S")) == round_seconds


def only_a_current_and_whole_download_has_all_metadata():
    broker = filled("metadata")
    Producer(broker.client(), "app")
    broker.stop()
    old = broker.heads()[-1]
    broker.start().cli("configs", "set", "-t", "payments", "retention.ms=-1")
    broker.stop()
    spoil_metadata(broker)
    assert "Any changes after" in recover(broker, download(broker, "--head", old), code=1)
    assert "with --topic" in recover(broker, download(broker, "--topic", "orders"), code=1)
    assert "loses nothing" in recover(broker, download(broker))
    assert broker.start().client().read_all("payments") == [b"one", b"two"] and not list(Path(broker.dir).glob("__transaction*-stray"))
    broker.stop()


run(a_restored_broker_gets_all_records_of_its_file_backup, the_groups_of_other_topics_keep_their_positions, an_open_transaction_stays_whole,
    the_records_of_a_rehearsal_stay_out, only_a_lost_registry_skips_schema_ids, lost_metadata_has_the_time_of_the_round,
    only_a_current_and_whole_download_has_all_metadata, the_download_of_an_earlier_release_is_limited_too,
    the_download_of_an_earlier_release_needs_consent_unless_it_is_current, the_download_of_an_earlier_release_may_lack_later_rounds,
    only_the_last_round_replaces_metadata_whose_end_is_lost, a_lost_change_after_the_last_round_needs_consent)
