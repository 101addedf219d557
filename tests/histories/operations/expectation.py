"""What the next picture must show: the last picture, and all that was acknowledged since. This module does no I/O."""
import collections
import re
from collections.abc import Iterable, Iterator

from tests.harness.batches import Record
from tests.histories.checks import ABORTED, ACKNOWLEDGED, IN_DOUBT, Finding, Sent, check_log, check_offsets, findings_of
from tests.histories.operations.contents import QUEUE
from tests.histories.operations.picture import Partition, Picture

Place = tuple[str, int]
VALUE = re.compile(rb"<[\w-]+#\d+>")  # each record and each job has such a text, which a search of the files finds
# A job that is DUE is ready or running. One that is FALLING_DUE was sent with a delay of milliseconds.
DUE, FALLING_DUE, DELAYED, FINISHED = "due", "falling-due", "delayed", "finished"


def content_of(record: Record) -> tuple:
    """The broker adds headers of its own to a record that it delivers or copies."""
    return record.value, record.key, tuple(pair for pair in record.headers if not pair[0].startswith("penstock-"))


def entries(records: Iterable[Record]) -> list[tuple]:
    return [(one.offset, content_of(one)) for one in records]


def split_keys(picture: Picture) -> set[tuple[str, bytes]]:
    """Returns the keys that are in several partitions of their topic."""
    counts = collections.Counter((topic, key) for (topic, _), found in picture.partitions.items() for key in {one.key for one in found.committed})
    return {pair for pair, count in counts.items() if count > 1}


class Expectation:
    def __init__(self) -> None:
        self.facts: dict[str, object] = {}
        self.sent: dict[Place, dict[tuple, Sent]] = collections.defaultdict(dict)
        self.told: dict[Place, list[tuple]] = collections.defaultdict(list)  # every offset that a client has got, also those of lost records
        self.jobs: dict[str, str] = {}  # the state of each job of QUEUE, by its body
        self.dead: set[str] = set()  # the bodies of its dead letters
        self.running: list[dict] = []  # the jobs whose receipts a worker holds
        self.destroyed: set[bytes] = set()  # the values that must leave the disk and the bucket
        self.last = Picture({}, {})

    def setting(self, topic: str, name: str) -> str:
        return self.facts.get("setting %s %s" % (topic, name), "")

    def jobs_in(self, *states: str) -> list[str]:
        return sorted(body for body, state in self.jobs.items() if state in states)

    def add(self, place: Place, one: Sent) -> None:
        self.sent[place][one.value] = one
        self.told[place].append((one.offset, one.value))

    def amend(self, records: Iterable[tuple[Place, tuple]], **changes: object) -> None:
        for place, content in records:
            if content in self.sent[place]:
                self.sent[place][content] = self.sent[place][content]._replace(**changes)

    def records(self) -> set[tuple[Place, tuple]]:
        return {(place, content) for place, sent in self.sent.items() for content in sent}

    def remove_records(self, topic: str) -> set[bytes]:
        """Returns their values."""
        contents = [content for place in list(self.sent) if place[0] == topic for content in self.sent.pop(place)]
        return {value for content in contents for value in VALUE.findall(content[0] or b"")}

    def remove_topic(self, topic: str) -> set[bytes]:
        """Also takes a queue. Returns the values. A later topic of that name has offsets of its own."""
        values = self.remove_records(topic)
        self.facts = {name: value for name, value in self.facts.items() if not re.match(r"commit \S+ %s " % topic, name)}
        for place in [place for place in self.told if place[0] == topic]:
            del self.told[place]
        if topic == QUEUE:
            values, self.jobs, self.dead, self.running = {body.encode() for body in self.jobs}, {}, set(), []
        return values

    def accept(self, picture: Picture) -> None:
        """Makes the picture the new starting point, so that a difference is reported only once.

        A backup or a mirror may still have a record that compaction has removed here, so such a record may come back."""
        compacted = {place: sent for place, sent in self.sent.items() if "compact" in self.setting(place[0], "cleanup.policy")}
        self.facts, self.last = dict(picture.facts), picture
        self.sent.clear()
        for place, found in picture.partitions.items():
            committed = {one.offset for one in found.committed}
            copies = collections.Counter(map(content_of, found.uncommitted))
            for offset, content in entries(found.uncommitted):
                self.add(place, Sent(content, offset, ACKNOWLEDGED if offset in committed else ABORTED, attempts=copies[content]))
            removed = {content: one._replace(is_excused=True) for content, one in compacted.get(place, {}).items()}
            self.sent[place] = dict(sorted((removed | self.sent[place]).items(), key=lambda item: item[1].offset))
            self.told[place] = list(dict(self.told[place]).items())
        if isinstance(bodies := picture.facts.get("queue %s delayed" % QUEUE), list):
            self.jobs |= dict.fromkeys(self.jobs_in(DELAYED), FINISHED) | dict.fromkeys(bodies, DELAYED)
        if isinstance(bodies := picture.facts.get("queue %s dead" % QUEUE), list):
            self.dead = set(bodies)

    # ---- comparing ----

    def differences(self, picture: Picture) -> Iterator[Finding]:
        yield from self.changed_facts(picture.facts, self.facts | self.queue_facts(picture))
        for place in sorted(self.sent.keys() | picture.partitions.keys()):
            found = picture.partitions.get(place, Partition([], [], set()))
            yield from self.changed_records(place, found)
            yield from self.broken_rules(place, found)
        for topic in sorted({topic for topic, _ in split_keys(picture) - split_keys(self.last)}):
            yield Finding("split", "%s has a key in several partitions" % topic)

    def queue_facts(self, picture: Picture) -> dict[str, object]:
        """If the broker has not answered the request for a job, the job may count or not."""
        if "queue %s complete" % QUEUE not in picture.facts:
            return {}
        due, counted = len(self.jobs_in(DUE, FALLING_DUE)), picture.facts["queue %s count due" % QUEUE]
        facts = {"count due": counted if counted in range(due, due + len(self.jobs_in(IN_DOUBT)) + 1) else due}
        for state, bodies in ("delayed", self.jobs_in(DELAYED)), ("dead", sorted(self.dead)):
            facts |= {state: bodies, "count " + state: len(bodies)}
        return {"queue %s %s" % (QUEUE, name): value for name, value in facts.items()}

    @staticmethod
    def changed_facts(found: dict[str, object], wanted: dict[str, object]) -> Iterator[Finding]:
        """A warning may end at any time. A topic that comes or goes is one finding, and not one for each of its settings."""
        for name in sorted(found.keys() | wanted.keys()):
            kind, subject = name.split()[:2]
            if kind == "status" and name not in found or kind == "setting" and not all("topic " + subject in facts for facts in (found, wanted)):
                continue
            if found.get(name) != wanted.get(name):
                yield Finding(kind, "%s is %.300s, and not %.300s" % (name.partition(" ")[2], found.get(name, "absent"), wanted.get(name, "absent")))

    def changed_records(self, place: Place, found: Partition) -> list[Finding]:
        """With read_uncommitted, a consumer also gets each aborted record."""
        sent = list(self.sent.get(place, {}).values())
        if "compact" in self.setting(place[0], "cleanup.policy"):
            sent = [one._replace(key=one.value[1], is_tombstone=one.value[0] is None) for one in sent]
        stored = [one._replace(outcome=ACKNOWLEDGED) if one.outcome == ABORTED else one for one in sent]
        return (check_log("%s-%d" % place, sent, entries(found.committed)) or
                check_log("%s-%d with read_uncommitted" % place, stored, entries(found.uncommitted)))

    def broken_rules(self, place: Place, found: Partition) -> Iterator[Finding]:
        name, before = "%s-%d" % place, self.last.partitions.get(place, Partition([], [], set()))
        times = {content_of(one): one.timestamp for one in before.uncommitted}
        yield from check_offsets(name, dict.fromkeys([*self.told.get(place, ()), *entries(found.uncommitted)]))
        yield from findings_of("timestamp", name, "has %s with other timestamps",
                               entries(one for one in found.uncommitted if times.get(content_of(one), one.timestamp) != one.timestamp))
        yield from findings_of("foreign", name, "has %s that nobody wrote and that end no transaction", sorted(found.foreign - before.foreign))

    def wrong_jobs(self, received: list[str]) -> Iterator[Finding]:
        """Compares the bodies of all jobs that a worker could get."""
        counts = collections.Counter(received)
        wrong = {"lacks": [body for body in self.jobs_in(DUE, FALLING_DUE) if body not in counts],
                 "repeats": [body for body, count in counts.items() if count > 1],
                 "wrongly delivers": [body for body in counts if self.jobs.get(body) not in (DUE, FALLING_DUE, IN_DOUBT)]}
        for verb, bodies in wrong.items():
            yield from (Finding("jobs", "%s %s %d of %s" % (QUEUE, verb, count, kind)) for kind, count in kinds_of(bodies))


def kinds_of(values: Iterable[str]) -> list[tuple[str, int]]:
    """Counts the values by the topic or the kind of job that they name."""
    return sorted(collections.Counter(value[1:].partition("#")[0] for value in values).items())
