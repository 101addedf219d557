"""Transaction requests: one of the groups of recorded_requests.py."""
from tests.harness.batches import batch
from tests.harness.penstock import wait_for

TRANSACTIONAL = 0x10
PASSING = (14, 15, 16, 51)  # loading, not available, not coordinator, concurrent transactions
OK = lambda values: values["errorCode"] == 0


class Producer:
    """Prepares the state for a request. Every version gets its own producer, so that all versions find the same state."""

    def __init__(self, k, name, epochs=False):
        self.k, self.name, self.epochs = k, name, epochs
        self.id, self.epoch = self.begin()

    def begin(self):
        response = wait_for(lambda: (lambda found: found["errorCode"] not in PASSING and found)(self.k.call(
            "InitProducerId", 4, {"transactionalId": self.name, "transactionTimeoutMs": 60000})), "a producer id", 60)
        assert OK(response), response
        return response["producerId"], response["producerEpoch"]

    def who(self, **more):
        return dict({"transactionalId": self.name, "producerId": self.id, "producerEpoch": self.epoch}, **more)

    def partitions(self, topic="txn", partitions=(0,), **more):
        return dict({"v3AndBelowTransactionalId": self.name, "v3AndBelowProducerId": self.id,
                     "v3AndBelowProducerEpoch": self.epoch,
                     "v3AndBelowTopics": [{"name": topic, "partitions": list(partitions)}]}, **more)

    def records(self, sequence=0, partition=0, producer=None, epoch=None, attributes=TRANSACTIONAL, name="", count=1):
        data = batch([b"v"] * count, producer=(self.id if producer is None else producer,
                                               self.epoch if epoch is None else epoch, sequence), attributes=attributes)
        return {"transactionalId": self.name if name == "" else name, "acks": -1, "timeoutMs": 30000,
                "topicData": [dict(self.k.named("txn"), partitionData=[{"index": partition, "records": data}])]}

    def open(self, partition=0, count=1):
        if not self.epochs:
            self.k.call("AddPartitionsToTxn", 3, self.partitions(partitions=[partition]))
        response = self.k.call("Produce", 12 if self.epochs else 9, self.records(partition=partition, count=count))
        assert OK(response["responses"][0]["partitionResponses"][0]), response
        return self

    def end(self, commit=True):
        response = self.k.call("EndTxn", 5 if self.epochs else 3, self.who(committed=commit))
        assert OK(response), response
        if self.epochs:
            self.id, self.epoch = response["producerId"], response["producerEpoch"]
        return self.settled()

    def settled(self):
        """Waits for the markers, which Kafka writes after it has responded."""
        wait_for(lambda: not self.k.call("DescribeTransactions", 0, {"transactionalIds": [self.name]})[
            "transactionStates"][0]["transactionState"].startswith("Prepare"), "the end of " + self.name, 60)
        return self


def each(k, title, api, least=0, most=99):
    """Iterates over (version, a name for that version's producer)."""
    return [(v, "%s-%s-%d" % (api, title.replace(" ", "-"), v)) for v in k.versions(api, least, most)]


def producers(k):
    init = lambda name, **more: dict({"transactionalId": name, "transactionTimeoutMs": 60000}, **more)
    for title, timeout in (("timeout 0", 0), ("timeout -1", -1), ("a long timeout", 900001)):
        k.all(title, "InitProducerId", init("timeouts", transactionTimeoutMs=timeout))
    for title, prepare in (
            ("new", None), ("known", lambda p: p), ("open", lambda p: p.open()), ("ended", lambda p: p.open().end()),
            ("aborted", lambda p: p.open().end(False))):
        for v, name in each(k, title, "InitProducerId"):
            if prepare:
                prepare(Producer(k, name))
            k.one(title, "InitProducerId", v, init(name))
    for title, producer, epoch in (("its own", 0, 0), ("one before", 0, -1), ("one too old", 0, -2), ("one too new", 0, 1),
                                   ("another producer", 99999, 0)):
        for v, name in each(k, title, "InitProducerId", 3):
            p = Producer(k, name)
            for _ in range(3):
                p.id, p.epoch = p.begin()
            claim = {"producerId": p.id + producer, "producerEpoch": p.epoch + epoch}
            k.one("claims " + title, "InitProducerId", v, init(name, **claim))
            k.one("claims %s again" % title, "InitProducerId", v, init(name, **claim))


def adding(k):
    for title, prepare, more in (
            ("two partitions", None, {}), ("an unknown partition", None, {}), ("an unknown topic", None, {}),
            ("an older epoch", None, {"v3AndBelowProducerEpoch": 0}), ("a newer epoch", None, {"v3AndBelowProducerEpoch": 9}),
            ("another producer", None, {"v3AndBelowProducerId": 99999}),
            ("an unknown id", None, {"v3AndBelowTransactionalId": "nobody"}),
            ("no id", None, {"v3AndBelowTransactionalId": ""}),
            ("no partition", None, {"v3AndBelowTopics": []}),
            ("a known partition", lambda p: p.open(), {}), ("after a commit", lambda p: p.open().end(), {})):
        for v, name in each(k, title, "AddPartitionsToTxn", 0, 3):
            Producer(k, name)
            p = Producer(k, name)
            if prepare:
                prepare(p)
            topics = [{"name": "txn", "partitions": [0, 7 if "unknown partition" in title else 1]}]
            if "unknown topic" in title:
                topics.append({"name": "txn-none", "partitions": [0]})
            k.one(title, "AddPartitionsToTxn", v, dict(p.partitions(v3AndBelowTopics=topics), **more))
    for title, more in (("a group", {}), ("no group", {"groupId": ""}), ("an older epoch", {"producerEpoch": 0}),
                        ("another producer", {"producerId": 99999}), ("an unknown id", {"transactionalId": "nobody"}),
                        ("no id", {"transactionalId": ""})):
        for v, name in each(k, title, "AddOffsetsToTxn"):
            Producer(k, name)
            k.one(title, "AddOffsetsToTxn", v, Producer(k, name).who(groupId="tg", **{
                key: value for key, value in more.items()}) if "groupId" not in more else Producer(k, name).who(**more))


def writing(k):
    for title, prepare, more in (
            ("not added", None, {}), ("added", lambda p: k.call("AddPartitionsToTxn", 3, p.partitions()), {}),
            ("an older epoch", None, {"epoch": 0}), ("a newer epoch", None, {"epoch": 9}),
            ("another producer", None, {"producer": 99999}), ("an unknown id", None, {"name": "nobody"}),
            ("no id", None, {"name": None}), ("open", lambda p: p.open(), {"sequence": 1}),
            ("open, a gap", lambda p: p.open(), {"sequence": 5}), ("open, again", lambda p: p.open(), {}),
            ("open, without transaction", lambda p: p.open(), {"sequence": 1, "attributes": 0}),
            ("open, an older epoch", lambda p: p.open(), {"epoch": 0}),
            ("after a commit", lambda p: p.open().end(), {"sequence": 1}),
            ("after a commit, again", lambda p: p.open().end(), {})):
        for v, name in each(k, title, "Produce", 7):
            Producer(k, name)
            p = Producer(k, name)
            if prepare:
                prepare(p)
            response = k.call("Produce", v, p.records(**more))["responses"][0]["partitionResponses"][0]
            k.note("Produce %d: transactional, %s" % (v, title), {name: response.get(name) for name in ("errorCode", "errorMessage")})


def offsets(k):
    k.call("FindCoordinator", 4, {"coordinatorKeys": ["tg"]})
    wait_for(lambda: k.call("OffsetFetch", 2, {"groupId": "tg", "topics": None})["errorCode"] == 0, "the group coordinator", 60)
    part = lambda index, offset=5, metadata="": {"partitionIndex": index, "committedOffset": offset,
                                                 "committedMetadata": metadata}
    commit = lambda p, *parts, **more: p.who(**dict({"groupId": "tg", "topics": [
        dict(k.named("txn"), partitions=list(parts))]}, **more))
    some = lambda *names: {"topics": [dict(k.named(name), partitions=[part(0)]) for name in names]}
    for title, added, parts, more in (
            ("not added", False, [part(0)], {}), ("added", True, [part(0), part(1, 7, "words")], {}),
            ("an unknown partition", True, [part(0), part(7)], {}), ("only unknown ones", True, [part(7), part(-1)], {}),
            ("an unknown topic", True, [], some("txn-none")), ("an unknown topic and another", True, [], some("txn-none", "txn")),
            ("a topic without a name or an id", True, [], {"topics": [{"partitions": [part(0)]}]}),
            ("a generation of an unknown group", False, [part(0)], {"groupId": "tg-none", "generationId": 3}),
            ("no partition", True, [], {}), ("no group", True, [part(0)], {"groupId": ""}),
            ("long metadata", True, [part(0, 1, "x" * 4097), part(1)], {}),
            ("an older epoch", True, [part(0)], {"producerEpoch": 0}), ("a newer epoch", True, [part(0)], {"producerEpoch": 9}),
            ("another producer", True, [part(0)], {"producerId": 99999}),
            ("an unknown id", True, [part(0)], {"transactionalId": "nobody"}),
            ("a generation", True, [part(0)], {"generationId": 3}), ("a member", True, [part(0)], {"memberId": "m"})):
        for v, name in each(k, title, "TxnOffsetCommit", 3 if "generation" in title or "member" in title else 0):
            Producer(k, name)
            p = Producer(k, name)
            if added:
                k.call("AddOffsetsToTxn", 3, p.who(groupId="tg"))
            k.one(title, "TxnOffsetCommit", v, commit(p, *parts, **more))
            if added:
                p.end(title != "added")
    p = Producer(k, "unstable")
    k.call("TxnOffsetCommit", k.versions("TxnOffsetCommit")[-1], commit(p, part(0, 77)))
    asked = {"groupId": "tg", "topics": [{"name": "txn", "partitionIndexes": [0, 1]}]}
    groups = [dict(asked, topics=[dict(k.named("txn"), partitionIndexes=[0, 1])])]
    for stable in (0, 1):
        k.all("open, stable %d" % stable, "OffsetFetch", dict(asked, requireStable=stable), 7, 7)
        k.all("open, stable %d" % stable, "OffsetFetch", {"requireStable": stable, "groups": groups}, 8)
    p.epochs = True
    p.end()
    k.all("committed", "OffsetFetch", dict(asked, requireStable=1), 7, 7)
    k.all("committed", "OffsetFetch", {"requireStable": 1, "groups": groups}, 8)


def offsets_of_a_member(k, group, member, epoch):
    """The member uses the consumer protocol, and reads the topic that has the group's name. Nothing is committed."""
    k.call("FindCoordinator", 4, {"keyType": 1, "coordinatorKeys": ["t"]})
    for title, sender, sent in (("its epoch", member, epoch), ("a later epoch", member, epoch + 1), ("another member", "other", epoch)):
        for v, name in each(k, title, "TxnOffsetCommit", 5):
            p = Producer(k, name, True)
            k.one(title, "TxnOffsetCommit", v, p.who(groupId=group, memberId=sender, generationId=sent, topics=[
                dict(k.named(group), partitions=[{"partitionIndex": 0, "committedOffset": 1}])]))
            p.end(False)


def ending(k):
    for title, prepare in (("nothing", lambda p: p), ("an open one", lambda p: p.open()),
                           ("a committed one", lambda p: p.open().end()), ("an aborted one", lambda p: p.open().end(False))):
        for commit in (0, 1):
            for retry in (0, 1):
                what = "%s %s%s" % ("commit" if commit else "abort", title, " with the epoch before" if retry else "")
                for v, name in each(k, what, "EndTxn", 0, 5):
                    Producer(k, name)
                    p = prepare(Producer(k, name, v >= 5))
                    k.one(what, "EndTxn", v, p.who(committed=commit, producerEpoch=p.epoch - retry))
                    p.settled()
                    k.one(what + ", again", "EndTxn", v, p.who(committed=commit, producerEpoch=p.epoch - retry))
                    p.settled()
                    k.one("after %s, version %d" % (what, v), "DescribeTransactions", 0, {"transactionalIds": [name]})
    for title, more in (("another producer", {"producerId": 99999}), ("an unknown id", {"transactionalId": "nobody"}),
                        ("no id", {"transactionalId": ""}), ("a newer epoch", {"producerEpoch": 9})):
        for v, name in each(k, title, "EndTxn", 0, 5):
            k.one(title, "EndTxn", v, Producer(k, name).who(**dict({"committed": 1}, **more)))


def reading(k):
    k.topic("txn-read", 1)
    first, second = Producer(k, "read-1", True), Producer(k, "read-2", True)
    send = lambda p, sequence, count: k.call("Produce", 12, dict(p.records(sequence, count=count), topicData=[
        {"name": "txn-read", "partitionData": [{"index": 0, "records": batch(
            [b"v"] * count, producer=(p.id, p.epoch, sequence), attributes=TRANSACTIONAL)}]}]))
    fetch = lambda offset, isolation: {"replicaId": -1, "maxWaitMs": 0, "minBytes": 0, "isolationLevel": isolation, "topics": [
        {"topic": "txn-read", "partitions": [{"partition": 0, "fetchOffset": offset, "partitionMaxBytes": 1 << 20}]}]}
    latest = lambda isolation: {"replicaId": -1, "isolationLevel": isolation, "topics": [
        {"name": "txn-read", "partitions": [{"partitionIndex": 0, "timestamp": -1}]}]}
    for step, action in (("one open", lambda: send(first, 0, 2)), ("two open", lambda: send(second, 0, 3)),
                         ("more of the first", lambda: send(first, 2, 1)), ("the second committed", lambda: second.end()),
                         ("the first aborted", lambda: first.end(False)), ("the first open again", lambda: send(first, 0, 1)),
                         ("the first aborted again", lambda: first.end(False))):
        action()
        for isolation in (0, 1):
            for offset in (0, 4):
                k.one("%s, isolation %d, offset %d" % (step, isolation, offset), "Fetch", 11, fetch(offset, isolation))
            k.one("%s, isolation %d" % (step, isolation), "ListOffsets", 5, latest(isolation))
        producers = k.call("DescribeProducers", 0, {"topics": [{"name": "txn-read", "partitionIndexes": [0]}]})
        k.note("DescribeProducers 0: " + step, k.plain(producers))


def administration(k):
    Producer(k, "adm-empty")
    open_one = Producer(k, "adm-open").open()
    Producer(k, "adm-done").open().end()
    k.all("four", "DescribeTransactions", {"transactionalIds": ["adm-open", "adm-empty", "adm-done", "adm-none", ""]})
    pattern = lambda v, **more: dict({"transactionalIdPattern": "adm-.*"} if v >= 2 else {}, **more)
    for title, more in (("all", {}), ("open ones", {"stateFilters": ["Ongoing"]}), ("two states", {"stateFilters": ["Empty", "CompleteCommit"]}),
                        ("an unknown state", {"stateFilters": ["Ongoing", "ongoing", "Dead", "PrepareEpochFence"]}),
                        ("long ones", {"durationFilter": 1000000})):
        k.all(title, "ListTransactions", lambda v: pattern(v, **more), 2)
    k.all("one producer", "ListTransactions", {"producerIdFilters": [open_one.id]})
    for text in ("adm", "adm-(open|done)", "(", "", "a*?+"):
        if text:
            k.all("pattern " + text, "ListTransactions", {"transactionalIdPattern": text}, 2)


def markers(k):
    def marker(p, topic="txn", partitions=(0,), epoch=0, coordinator=0, commit=0, **more):
        return {"markers": [dict({"producerId": p.id, "producerEpoch": p.epoch + epoch, "coordinatorEpoch": coordinator,
                                  "transactionResult": commit, "topics": [{"name": topic, "partitionIndexes": list(partitions)}]},
                                 **more)]}
    for title, more in (("the open transaction", {}), ("an unknown partition", {"partitions": [7]}),
                        ("an unknown topic", {"topic": "txn-none"}), ("an older epoch", {"epoch": -1}),
                        ("a newer epoch", {"epoch": 3}), ("offsets", {"topic": "__consumer_offsets"})):
        for v, name in each(k, title, "WriteTxnMarkers"):
            Producer(k, name)
            p = Producer(k, name).open()
            for again in ("", ", again"):
                k.one(title + again, "WriteTxnMarkers", v, marker(p, **more))
    k.all("none", "WriteTxnMarkers", {"markers": []})


def transactions(k):
    k.topic("txn", 2)
    k.call("FindCoordinator", 4, {"keyType": 1, "coordinatorKeys": ["t"]})
    Producer(k, "first")
    for part in (producers, adding, writing, offsets, ending, reading, administration, markers):
        part(k)
