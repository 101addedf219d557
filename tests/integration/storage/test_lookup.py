"""Lookup by key or header: its results equal a scan's, whatever has happened to the index files."""
import contextlib, functools, glob, json, os, shutil, struct, subprocess, time

from tests.harness.batches import GZIP, Sent, batch, batch_of, parse_batches
from tests.harness.client import Closed
from tests.harness.http_api import AUTHORIZER, plain_users
from tests.harness.messages import ask
from tests.harness.penstock import BUILD, TMP, Broker, run, wait_for
from tests.harness.transactions import Producer

INDEX = ("penstock.index", "key, header:order")
SEGMENTED = ("segment.ms", "1000")  # a batch that is this much later starts a segment
BEGAN_MS = int(time.time() * 1000) - 3600 * 1000
RUN_HEADER = ">4sIIIqIIiII"
INVALID_REQUEST = 42


class Node(Broker):
    login = "root:secret"

    def __init__(self, name: str = "data") -> None:
        super().__init__(name, [
            "listeners=PLAINTEXT://127.0.0.1:0,SASL_PLAINTEXT://127.0.0.1:0", *plain_users("SASL_PLAINTEXT", "root", "looker"), AUTHORIZER,
            "super.users=User:ANONYMOUS;User:root", "log.cleaner.backoff.ms=20", "log.cleaner.min.cleanable.ratio=0.01",
            "log.retention.check.interval.ms=50", "transaction.state.log.num.partitions=1"], http=True, faults=True)


def keyed_batch(keys: list[bytes | None], second: int = 0, packed: bool = False) -> bytes:
    """Each record has the header "order", whose value is the reversed key, and the header "other"."""
    records = [Sent(b"v", {"order": key and key[::-1], "other": key}, key) for key in keys]
    return batch_of(records, GZIP if packed else 0, timestamp=BEGAN_MS + second * 2000)


def create(topic: str, *configs: tuple[str, str], partitions: int = 1) -> None:
    assert broker.client().create_topic(topic, partitions, [INDEX, *configs])[0] == 0


def append(topic: str, data: bytes, partition: int = 0) -> int:
    error, offset = broker.client().produce(topic, data, partition)
    assert error == 0, error
    return offset


def found(topic: str, query: str) -> list[int]:
    offsets, position = [], ""
    while position is not None:
        page = broker.get("/topics/%s/find?%s&from=%s" % (topic, query, position))
        assert page["partitions_left_out"] == 0, page
        offsets += [record["offset"] for record in page["records"]]
        position = page["next"]
    return offsets


def find_command(*words: str) -> subprocess.CompletedProcess[str]:
    address = [] if "-b" in words else ["-b", "127.0.0.1:%d" % broker.port]
    return subprocess.run([os.path.join(BUILD, "penstock"), "find", *address, *words], capture_output=True, text=True, timeout=120)


def files(topic: str, suffix: str = "keyindex") -> list[str]:
    return sorted(glob.glob("%s/%s-0/*.%s" % (broker.dir, topic, suffix)))


def read(path: str) -> bytes:
    try:
        with open(path, "rb") as f:
            return f.read()
    except FileNotFoundError:
        return b""


def runs(path: str) -> list[tuple[int, int, int]]:
    """Returns the file position, end offset and entry count of each run."""
    data = read(path)
    result, at = [], 0
    while data[at:at + 4] == b"PKI1" and at + 44 <= len(data):
        header = struct.unpack_from(RUN_HEADER, data, at)
        result.append((at, header[4], header[8]))
        at += 44 + 12 * next(1 << bits for bits in range(32) if header[8] >> bits <= 128) + 8 * header[8]
    return result


def wait_until_indexed(*topics: str) -> None:
    def is_indexed(topic: str, end: int) -> bool:
        """The files of segments that compaction has replaced may still be there for a moment."""
        ends = [int(os.path.basename(path)[:20]) for path in files(topic, "log")[1:]] + [end]
        return [one[1] for path in files(topic) for one in runs(path)[-1:]] == ends

    for topic in topics:
        wait_for(functools.partial(is_indexed, topic, broker.client().list_offset(topic, -1)[2]), "the index of " + topic, 120)


def overwrite(path: str, position: int, data: bytes) -> None:
    with open(path, "r+b") as f:
        f.seek(position)
        f.write(data)


def orders_are_exact() -> None:
    for key in (b"k0", b"k17", b"k199", b"hot", b"k", b"absent"):
        expected = [offset for offset, one in enumerate(orders) if one == key]
        assert found("orders", "limit=7&key=" + key.decode()) == expected, key
        assert found("orders", "header=order&value=" + key[::-1].decode()) == expected, key


def add_orders(second: int, count: int = 200) -> None:
    keys = [b"hot" if i % 70 == 69 else None if i == 5 else b"k%d" % i for i in range(count)]
    orders.extend(keys)
    append("orders", keyed_batch(keys, second, packed=second % 2 == 1))


def records_are_found_before_and_after_they_are_indexed() -> None:
    create("orders", SEGMENTED)
    broker.fail("ftruncate", ".keyindex", "HOLD")
    for second in (0, 0, 1, 1, 2):
        add_orders(second)
    orders_are_exact()
    broker.work()
    wait_until_indexed("orders")
    orders_are_exact()
    add_orders(2, 10)
    orders_are_exact()
    wait_until_indexed("orders")
    assert len(runs(files("orders")[-1])) == 2, "a small run is not merged into a large one"
    add_orders(2)
    wait_until_indexed("orders")
    assert len(runs(files("orders")[-1])) == 1
    orders_are_exact()
    assert find_command("orders", "k17").stdout == "".join("0\t%d\tv\n" % i for i, key in enumerate(orders) if key == b"k17")
    lines = find_command("-t", "orders", "-H", "order", "toh", "-J", "-o", "100", "-c", "2").stdout.splitlines()
    assert [json.loads(line)["offset"] for line in lines] == [139, 269], lines


def a_lookup_reads_only_the_batches_that_the_index_names() -> None:
    create("spared", SEGMENTED)
    for second, key in ((0, b"damaged"), (0, b"whole"), (1, b"next")):
        append("spared", keyed_batch([key], second))
    wait_until_indexed("spared")
    overwrite(files("spared", "log")[0], 70, b"!")
    assert found("spared", "key=whole") == [1]
    page = broker.get("/topics/spared/find?key=damaged")
    assert (page["records"], page["partitions_left_out"], page["error"]) == ([], 1, "CORRUPT_MESSAGE"), page
    done = find_command("spared", "damaged")
    assert done.returncode == 1 and "is damaged" in done.stderr, done
    assert broker.client().delete_topic("spared") == 0


def damaged_indexes_are_built_again() -> None:
    first, second, third = files("orders")
    whole = [read(path) for path in (first, second, third)]
    overwrite(first, 44, bytes(len(whole[0]) - 44))  # as after a power loss
    os.truncate(second, 60)
    shutil.copy(first, third)
    orders_are_exact()

    def are_rebuilt() -> bool:
        orders_are_exact()
        return [read(path) for path in (first, second, third)] == whole
    wait_for(are_rebuilt, "new indexes", 120)


def a_kill_while_an_index_is_written_loses_nothing() -> None:
    wait_until_indexed("orders")
    broker.fail("pwritev", ".keyindex", "KILL", after=1)  # between a run's entries and its header
    with contextlib.suppress(Closed):  # the records are in the log, but the response may be late
        add_orders(2, 300)
    broker.process.wait(120)
    broker.work()
    broker.start()
    orders_are_exact()
    wait_until_indexed("orders")
    orders_are_exact()


def an_index_of_other_records_is_not_believed() -> None:
    """After a power loss, an index may describe batches that the log has lost, and producers may send them in another order."""
    create("lost")
    one, other, last = (keyed_batch([key]) for key in (b"one", b"two", b"end"))
    for data in (one, other, last):
        append("lost", data)
    wait_until_indexed("lost")
    (index,), (log,) = files("lost"), files("lost", "log")
    shutil.copy(index, TMP + "/old-index")
    broker.kill()
    broker.lose_journal()
    os.truncate(log, 0)
    broker.start()
    for data in (other, one, last):
        append("lost", data)
    shutil.copy(TMP + "/old-index", index)
    assert (found("lost", "key=one"), found("lost", "key=two")) == ([1], [0])


def write_errors_leave_the_log_online() -> None:
    for error in ("ENOSPC", "EIO"):
        create(error)
        broker.fail("pwritev", ".keyindex", error)
        append(error, keyed_batch([b"a"]))
        wait_for(lambda error=error: "log.keyindex.failed dir=%s/%s-0" % (broker.dir, error) in broker.text(), "the warning", 120)
        assert append(error, keyed_batch([b"a"])) == 1 and found(error, "key=a") == [0, 1]
    broker.work()


def indexes_follow_compaction_retention_and_the_setting() -> None:
    create("table", SEGMENTED)
    for second in range(4):
        append("table", batch([b"v"] * 2, BEGAN_MS + second * 2000, keys=[b"same", b"own%d" % second]))
    wait_until_indexed("table")
    broker.cli("configs", "set", "-t", "table", "cleanup.policy=compact")
    wait_for(lambda: len(parse_batches(broker.client().fetch("table", 0)[2])) == 4 and found("table", "key=same") == [4, 6], "compaction", 120)
    assert [found("table", "key=own%d" % i) for i in range(4)] == [[1], [3], [5], [7]]
    wait_until_indexed("table")
    assert broker.ask("DELETE", "/topics/orders/records", {"before": {"0": 450}})[0] == 200
    orders[:450] = [None] * 450
    orders_are_exact()
    wait_for(lambda: len(files("orders")) == len(files("orders", "log")) == 2, "the deletion of a segment", 120)
    broker.cli("configs", "set", "-t", "orders", "penstock.index=header:other")
    assert found("orders", "header=other&value=k17") == [i for i, key in enumerate(orders) if key == b"k17"]
    broker.cli("configs", "delete", "-t", "orders", "penstock.index")
    wait_for(lambda: not files("orders"), "the removal of the indexes", 120)


def transactions_and_partitions_are_treated_as_by_consumers() -> None:
    create("txn", partitions=2)
    append("txn", batch([b"elsewhere"]), 1)
    producer = Producer(broker.client(), "t")
    for value, commits in ((b"aborted", False), (b"committed", True), (b"aborted", False), (b"open", None)):
        wait_for(lambda value=value: producer.send("txn", [value])[0] == 0, "an append", 120)
        assert commits is None or producer.end(commits) == 0
    assert found("txn", "key=k&limit=1") == [2, 0] and found("txn", "key=k&partition=0&isolation=read_uncommitted") == [0, 2, 4, 6]
    assert broker.get("/topics/txn/find?key=k&fields=value")["records"][0]["fields"]
    assert find_command("txn", "k").stdout == "0\t2\tcommitted\n1\t0\telsewhere\n"
    assert find_command("txn", "k", "-u", "-p", "0", "-f", "%o ").stdout == "0 2 4 6 "


def mistakes_and_missing_permissions_are_refused() -> None:
    for query, status in (("", 400), ("key=a&header=b&value=c", 400), ("header=order", 400), ("key=a&from=9:0", 400), ("key=a&from=x", 400),
                          ("key=a&partition=2", 400), ("header=other&value=a", 409)):
        assert broker.ask("GET", "/topics/txn/find?" + query)[0] == status, query
    done = find_command("orders", "k1")
    assert done.returncode == 1 and "add key to its setting penstock.index" in done.stderr, done
    assert find_command("txn").returncode == 2 and find_command("txn", "k", "-p", "2").returncode == 1
    request = {"replicaId": -1, "findField": "key", "findValue": b"k", "topics": [{"name": "txn", "partitions": [{"findFrom": -1}]}]}
    assert ask(broker.client(), "ListOffsets", 7, request)["topics"][0]["partitions"][0]["errorCode"] == INVALID_REQUEST
    broker.cli("acls", "allow", "looker", "describe", "topic", "txn")
    assert broker.ask("GET", "/topics/txn/find?key=k", login="looker:secret")[0] == 403
    looker = ["-b", "127.0.0.1:%d" % broker.port_of("SASL_PLAINTEXT"), "-X", "security.protocol=SASL_PLAINTEXT", "-X", "sasl.mechanism=PLAIN",
              "-X", "sasl.username=looker", "-X", "sasl.password=secret"]
    done = find_command("txn", "absent", *looker)  # no record is fetched, so the lookup itself must refuse
    assert done.returncode == 1 and "TOPIC_AUTHORIZATION_FAILED" in done.stderr, done
    broker.cli("acls", "allow", "looker", "read", "topic", "txn")
    assert len(find_command("txn", "k", *looker).stdout.splitlines()) == 2


def a_moved_partition_gets_a_new_index() -> None:
    global broker
    broker.stop()
    broker = Node("moved")
    broker.settings.append("log.dirs=%s,%s-2" % (broker.dir, broker.dir))
    broker.start()
    create("t")
    append("t", keyed_batch([b"a"]))
    source = broker.get("/topics/t/partitions")["partitions"][0]["dir"]
    (target,) = {broker.dir, broker.dir + "-2"} - {source}
    broker.dir = source
    wait_until_indexed("t")
    assert broker.ask("POST", "/topics/t/partitions/0", {"dir": target})[0] == 202
    broker.dir = target
    wait_until_indexed("t")
    assert found("t", "key=a") == [0]


def a_page_ends_at_its_limit() -> None:
    create("paged")
    append("paged", keyed_batch([b"k"] * 3))
    for limit, count in (1, 1), (2, 2), (4, 3):
        page = broker.get("/topics/paged/find?key=k&limit=%d" % limit)
        assert (len(page["records"]), page["next"] is None) == (count, count == 3), page
    wait_until_indexed("paged")


orders: list[bytes | None] = []
broker = Node().start()
try:
    run(a_page_ends_at_its_limit,
        records_are_found_before_and_after_they_are_indexed, a_lookup_reads_only_the_batches_that_the_index_names, damaged_indexes_are_built_again,
        a_kill_while_an_index_is_written_loses_nothing, an_index_of_other_records_is_not_believed, write_errors_leave_the_log_online,
        indexes_follow_compaction_retention_and_the_setting, transactions_and_partitions_are_treated_as_by_consumers,
        mistakes_and_missing_permissions_are_refused, a_moved_partition_gets_a_new_index)
    broker.stop()
finally:
    broker.kill()
