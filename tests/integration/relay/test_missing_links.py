"""Topics whose link was never stored or is removed, and copies that are older than their retention."""
import os
import shutil
import subprocess
from pathlib import Path

from tests.harness.admin import TOPIC, alter, create
from tests.harness.batches import Sent
from tests.harness.messages import ask
from tests.harness.penstock import BUILD, NOT_DURABLE, TMP, run, wait_for
from tests.harness.relaying import HOUR, RelayBroker, now_ms, read_until, send, values

COPY_OF, FILTER, DELIVER_TO = "penstock.copy.of", "penstock.copy.filter", "penstock.deliver.to"


def command(*words: str) -> subprocess.CompletedProcess:
    return subprocess.run([os.path.join(BUILD, "penstock"), *words, "-b", "127.0.0.1:%d" % broker.port], capture_output=True, text=True, timeout=120)


def put(topic: str, *texts: bytes, **more: object) -> None:
    """The first letter of a value is its tag."""
    send(broker.client(120), topic, [Sent(text, [("tag", text[:1])]) for text in texts], **more)


def link(topic: str, source: str | None) -> None:
    assert alter(broker.client(120), TOPIC, topic, {COPY_OF: source})[0] == 0


def count_stop_notes() -> int:
    return sum(path.read_bytes().count(b" stopped") for path in Path(broker.dir).glob("__cluster_metadata-0/*.log"))


def grow(topic: str) -> str | None:
    request = {"timeoutMs": 60000, "topics": [{"name": topic, "count": 2, "assignments": None}]}
    return ask(broker.client(120), "CreatePartitions", 2, request)["results"][0]["errorMessage"]


def a_repeated_creation_warns_while_the_topic_lacks_its_link() -> None:
    create(broker.client(120), "other")
    create(broker.client(120), "later")
    creation = "topics", "create", "later", "--if-not-exists", "-c", DELIVER_TO + "=other"
    assert (plain := command(*creation[:4])).returncode == 0 and not plain.stderr
    assert (warned := command(*creation, "-q")).returncode == 0 and "warning: later: The topic exists without " + DELIVER_TO in warned.stderr
    assert (repeated := command(*creation[:3], *creation[4:])).returncode == 1
    assert "exists without " + DELIVER_TO in repeated.stderr and "TOPIC_ALREADY_EXISTS" in repeated.stderr
    broker.wait_for_event("relay.unlinked topic=later ")
    broker.cli("configs", "set", "-t", "later", DELIVER_TO + "=other")
    assert (linked := command(*creation)).returncode == 0 and not linked.stderr
    assert "exists without" not in command(*creation[:3], *creation[4:]).stderr


def a_script_may_create_a_filtered_topic_or_else_link_the_existing_one() -> None:
    for topic in "origin", "filtered":
        create(broker.client(120), topic)
    put("origin", b"a1")
    broker.cli("topics", "create", "filtered", "--if-not-exists", "-c", COPY_OF + "=origin")
    link("filtered", "origin")
    assert values(read_until(broker.client(120), "filtered", b"a1")) == [b"a1"]


def partitions_are_added_only_once_the_positions_are_stored() -> None:
    broker.settings.append(NOT_DURABLE)  # so the copies still need a sync
    broker.restart().settings.pop()
    create(broker.client(120), "wide", partitions=2)
    put("wide", b"a1", partition=1)
    create(broker.client(120), "narrow", {COPY_OF: "wide"})
    broker.await_status("narrow", "copy", lag=0, copied=1)
    broker.fail("fdatasync", "/narrow-0/*.log", "HOLD")
    removal = command("configs", "delete", "-t", "narrow", COPY_OF)
    broker.wait_for_event("relay.unconfirmed topic=narrow ")
    broker.kill()
    broker.work()
    broker.start()
    assert "has not stored how far" in str(grow("narrow"))
    assert removal.returncode == 0, "a single node has stopped copying"
    link("narrow", "wide")
    broker.await_status("narrow", "copy", lag=0, partitions=2)
    link("narrow", None)
    wait_for(lambda: grow("narrow") is None, "the positions", 60)
    link("narrow", "wide")
    put("wide", b"a2", partition=1)
    assert values(read_until(broker.client(120), "narrow", b"a2", 1)) == [b"a2"]


def records_at_reused_offsets_are_copied_after_a_start_without_the_link() -> None:
    """The logs go back to a copy from a clean stop, and the metadata does not. So only the note knows of the lost record."""
    create(broker.client(120), "restored")
    create(broker.client(120), "selected", {FILTER: "tag:a"})
    put("restored", b"b kept")
    broker.stop()
    shutil.copytree(broker.dir, broker.dir + ".old", ignore=shutil.ignore_patterns("__cluster_metadata-0", "metadata.copy", ".reserve*"))
    broker.start()
    put("restored", b"b lost")
    link("selected", "restored")
    broker.await_status("selected", "copy", lag=0)
    stops = count_stop_notes()
    link("selected", None)
    wait_for(lambda: count_stop_notes() > stops, "the note", 60)
    broker.stop()
    shutil.rmtree(os.path.join(broker.dir, "restored-0"))
    shutil.copytree(broker.dir + ".old", broker.dir, dirs_exist_ok=True)
    broker.start()
    put("restored", b"a1", b"a2")
    link("selected", "restored")
    assert values(read_until(broker.client(120), "selected", b"a2")) == [b"a1", b"a2"]


def copies_past_their_retention_cause_a_warning() -> None:
    for source, days in ("history", 10), ("recent", 1):
        create(broker.client(120), source, {"retention.ms": "-1"})
        put(source, b"a", timestamp=now_ms() - days * 24 * HOUR)
    for topic, source, setting in (("young", "recent", "retention.ms=7d"), ("kept", "history", "retention.ms=-1"),
                                   ("stamped", "history", "message.timestamp.type=LogAppendTime")):
        assert command("topics", "create", topic, "-c", COPY_OF + "=" + source, "-c", setting).stderr == ""
        broker.await_status(topic, "copy", copied=1)
    warning = command("topics", "create", "short", "-c", COPY_OF + "=history", "-c", "retention.ms=7d").stderr
    assert "older than the retention.ms of short" in warning
    wait_for(lambda: "relay.retention.short topic=short" in broker.text(), "the event", 60)
    assert broker.text().count("relay.retention.short") == 1
    assert "older than the retention.ms of short" in command("configs", "set", "-t", "short", COPY_OF + "=history").stderr
    broker.cli(*warning.split("run now: penstock ")[1].split())
    assert command("configs", "set", "-t", "short", COPY_OF + "=history").stderr == ""
    Path(TMP, "topics.yaml").write_text("topics:\n  - name: applied\n    config:\n      penstock.copy.of: history\n      retention.ms: 7d\n")
    assert "older than the retention.ms of applied" in command("apply", os.path.join(TMP, "topics.yaml"), "--execute").stderr


broker = RelayBroker("data").start()
run(a_repeated_creation_warns_while_the_topic_lacks_its_link, a_script_may_create_a_filtered_topic_or_else_link_the_existing_one,
    partitions_are_added_only_once_the_positions_are_stored,
    records_at_reused_offsets_are_copied_after_a_start_without_the_link, copies_past_their_retention_cause_a_warning)
broker.stop()
