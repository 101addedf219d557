"""The operations that delete something, bring it back, or destroy it for good."""
import json
import re
import shlex
import zlib
from collections.abc import Iterable

from tests.harness.messages import ask
from tests.harness.mirroring import EARLIEST, end_offsets
from tests.harness.penstock import wait_for
from tests.harness.tiering import EARLIEST_LOCAL, listed_offset
from tests.harness.transactions import Producer, patient
from tests.histories.checks import IN_DOUBT, Finding
from tests.histories.operations.case import PERIOD_SECONDS, Case
from tests.histories.operations.contents import COMPACTED, QUEUE, QUEUES, TOPICS
from tests.histories.operations.expectation import FINISHED
from tests.histories.operations.filling import create_all
from tests.histories.operations.installation import PATIENCE_SECONDS

LINKED = ("tagged", "delivered", "delayed", "filtered")  # in the order of their return; busy applications avoid the links until the last is back
UNLINKED = [name for name in TOPICS if name not in LINKED]
DESTROYED = ("plain", "compacted", "tiered", "debits", QUEUE)
GONE = "(?i)does not exist|unknown.topic|no queue|no such|not.found"
JOURNAL_SECONDS = 120  # for so long, the journal may have the bytes of a deleted record


def delete(case: Case, names: Iterable[str]) -> list[str]:
    """Returns those of the topics and queues that existed."""
    existing = case.site.leaders()
    names = [name for name in names if name in existing]
    topics = [name for name in names if name not in QUEUES]
    case.let_applications_work()
    case.apps.deleted.update(names)
    case.deleted_since_switch.update(names if case.standby else ())
    were_running, case.are_applications_running = case.are_applications_running, False  # a repeated deletion would take what they create
    if topics:
        case.must("topics", "delete", *topics, done=GONE)
    for queue in (name for name in names if name in QUEUES):
        case.must("queues", "delete", queue, done=GONE)
    case.are_applications_running = were_running
    return names


def put_back_settings(case: Case, output: str) -> None:
    """Runs the printed commands, except those that would make a filtered topic copy everything again."""
    for line in dict.fromkeys(re.findall(r"^ +penstock (configs (?!.*penstock\.copy\.).*)", output, re.M)):
        assert (result := case.execute(shlex.split(line))).status == 0, "penstock %s: %s" % (line, result.text)


def send_again(case: Case, name: str, refusal: str) -> None:
    """The new topic has other partitions, so the operator runs the printed commands, with the applications' partitioner."""
    were_running, case.are_applications_running = case.are_applications_running, False
    delete_new, *undeletes, consume, produce = map(shlex.split, re.findall(r"(?:^ |\|) penstock ([^|\n]*)", refusal, re.M)[-5:])
    case.must(*delete_new, done=GONE)
    for words in undeletes:
        put_back_settings(case, case.must(*words))
    assert (result := case.execute([*produce, "-X", "partitioner=consistent"], stdin=case.execute([*consume, "-q"]).text)).status == 0, result.text
    case.must("topics", "delete", consume[1], done=GONE)
    if "erase it from the bucket" in refusal:
        case.must("bucket", "erase", case.site.url, consume[1], "--execute", "--wait", done="no deleted topic")
    sent, count = case.expected.sent, len(case.site.leaders()[name])
    for content in list(sent[name, 0]):
        if index := zlib.crc32(content[1]) % count:
            sent[name, index][content] = sent[name, 0].pop(content)
    case.are_applications_running = were_running


def bring_back(case: Case, name: str) -> None:
    """The operator does what each message says."""
    flags = []
    for _ in range(6):
        status, text = case.run("undelete", case.site.url, name, *flags)
        if status == 0:
            put_back_settings(case, text)
            return case.apps.deleted.discard(name)
        if "send the new records again" in text:
            send_again(case, name, text)
            return case.apps.deleted.discard(name)
        if "--merge" in text and not flags:
            flags = ["--merge"]
        else:
            break
    raise AssertionError("penstock undelete %s has ended with %d: %s" % (name, status, text[-600:]))


def leader_epochs(case: Case) -> dict[str, int]:
    topics = ask(case.site.client(), "Metadata", 9, {"topics": None})["topics"]
    return {topic["name"]: min(one["leaderEpoch"] for one in topic["partitions"]) for topic in topics}


def undelete_all(case: Case, names: Iterable[str]) -> None:
    """The broker has restarted since the topics' creation, so a running librdkafka client would ignore an epoch that begins again."""
    before = leader_epochs(case)
    for name in delete(case, names):
        bring_back(case, name)
    fallen = [name for name, epoch in leader_epochs(case).items() if epoch < before.get(name, 0)]
    assert not fallen, "the leader epochs of %s have fallen" % fallen


def undelete(case: Case) -> None:
    """Just before the deletion, one group begins again, and another one sends its position with a transaction that ends after the next round."""
    site = case.site
    producer = Producer(site.coordinator("pipeline", True), "pipeline", timeout_ms=900000)
    site.await_backup()
    case.apps.commit("replay", "synced")
    assert (result := case.execute(["groups", "delete", "replay"])).status == 0, result.text
    case.apps.commit("replay", "synced")
    producer.client = site.coordinator("pipeline", True)
    assert producer.send_position(site.coordinator("archive"), "archive", "synced", 1) == 0
    names = delete(case, UNLINKED)
    case.execute(["undelete", "--dry-run", site.url, "synced"])  # waits for that round
    producer.client = site.coordinator("pipeline", True)
    assert patient(lambda: (producer.end(),), "the end of a transaction") == (0,)
    case.expected.facts["commit archive synced 0"] = 1, ""
    for name in names:
        bring_back(case, name)


def undelete_queues(case: Case) -> None:
    undelete_all(case, QUEUES)


def undelete_linked(case: Case) -> None:
    case.apps.deleted.add("filtered")
    case.await_records()
    undelete_all(case, LINKED)
    case.are_applications_running = False  # until the next picture shows which links are back


def merge(case: Case) -> None:
    """The producers create their topics again before the operator notices the deletion."""
    names = delete(case, ("plain", "compacted", "tiered", "validated", "gap"))
    case.apps.create_missing()
    case.apps.write_everywhere()
    for name in names:
        bring_back(case, name)


def give_up(case: Case) -> tuple[list[str], set[bytes]]:
    """Deletes a topic of each kind and a queue, and returns their names and values. Their applications have stopped."""
    case.stop_applications()
    names = delete(case, DESTROYED)
    return names, {value for name in names for value in case.expected.remove_topic(name)}


def begin_again(case: Case, names: list[str]) -> None:
    create_all(case.site, names)
    case.apps.deleted.clear()


def recreate(case: Case) -> None:
    names, values = give_up(case)
    case.expected.destroyed |= values
    begin_again(case, names)


def erase(case: Case, waits: bool = True) -> None:
    """Once the commands have succeeded, the bucket must not have the values. The disk loses them in the background."""
    names, values = give_up(case)
    for name in names:
        words = "bucket", "erase", case.site.url, name, "--execute"
        if waits or case.run(*words, done="no deleted topic").status:
            case.must(*words, "--wait", done="no deleted topic")
    case.report(case.remains_of(values, "bucket"))
    case.await_none(lambda: case.remains_of(values, "disk"), JOURNAL_SECONDS)
    begin_again(case, names)
    case.site.await_backup()
    case.report(case.remains_of(values, "bucket"))


def erase_at_once(case: Case) -> None:
    """The operator adds --wait only if the command fails without it."""
    erase(case, waits=False)


def purge(case: Case) -> None:
    """A job that is sent while the command runs may stay or go."""
    if QUEUE in case.site.leaders():
        jobs, before = case.expected.jobs, set(case.expected.jobs)
        case.must("queues", "purge", QUEUE)
        kept = {job["body"] for job in case.expected.running}
        jobs |= {body: FINISHED if body in before else IN_DOUBT for body in jobs.keys() - kept}


def delete_idle_groups(case: Case) -> None:
    """The operator deletes every group without members. A group whose deletion is refused must stay as it is."""
    case.stop_applications()
    for group in [line["group"] for line in map(json.loads, case.execute(["groups", "list", "-J"]).text.splitlines()) if line["state"] == "Empty"]:
        if case.run("groups", "delete", group, done=GONE).status == 0:
            case.expected.facts = {name: value for name, value in case.expected.facts.items() if not name.startswith("commit %s " % group)}


def change_settings(case: Case, topic: str, settings: dict[str, object]) -> None:
    case.must("configs", "set", "-t", topic, *("%s=%s" % pair for pair in settings.items()))
    case.expected.facts |= {"setting %s %s" % (topic, name): str(value) for name, value in settings.items()}


def delete_records(case: Case) -> None:
    """As in Kafka, deleted records stay on the disk as long as their segment does. So only those of closed segments have to leave."""
    case.stop_applications()
    if case.expected.setting("tiered", "internal.segment.bytes"):
        case.expected.destroyed.update(content[0] for content in list(case.expected.sent["tiered", 0])[:-4])
    for topic in "tiered", "gap":
        case.must("records", "delete", topic, "-p", "0", "-o", "all")
        case.expected.remove_records(topic)


def shorten_retention(case: Case) -> None:
    case.stop_applications()
    before, node = case.expected.setting("validated", "retention.ms"), case.site.node
    change_settings(case, "validated", {"retention.ms": 1})
    wait_for(lambda: end_offsets(node, "validated", EARLIEST) == end_offsets(node, "validated"), "the retention", PATIENCE_SECONDS)
    case.expected.destroyed |= case.expected.remove_records("validated")
    change_settings(case, "validated", {"retention.ms": before})


def start_compacting(case: Case) -> None:
    node = case.site.node
    if all(listed_offset(node.client(), "plain", EARLIEST_LOCAL, index) == start for index, start in end_offsets(node, "plain", EARLIEST).items()):
        change_settings(case, "plain", COMPACTED)
    else:
        result = case.run("configs", "set", "-t", "plain", "cleanup.policy=compact")
        assert result.status == 1 and "only in the bucket" in result.text, result.text


def delete_keys(case: Case) -> None:
    for name in TOPICS:
        if all(case.expected.setting(name, key) == str(value) for key, value in COMPACTED.items()):
            case.apps.delete_keys(name)


def wait_a_period(case: Case) -> None:
    """Every deleted value leaves the disk, and a period later the bucket. Compaction needs later records for that."""
    def remains(place: str) -> list[Finding]:
        case.apps.write_everywhere()
        case.site.await_backup()
        return case.remains_of(case.expected.destroyed, place)

    case.await_none(lambda: remains("disk"), JOURNAL_SECONDS)
    case.await_none(lambda: remains("bucket"), 4 * PERIOD_SECONDS)
    case.expected.destroyed.clear()
