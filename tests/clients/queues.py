"""Share groups with other projects' clients, Kafka's tools and Apache Kafka. See README.md."""
import glob
import json
import os
import re
import subprocess
import time
from typing import Any

from tests import ROOT
from tests.clients import own_settings
from tests.clients.install import INSTALL, Failure, go, java, need, python, tail
from tests.clients.kafka import Kafka
from tests.harness import manual, penstock
from tests.harness.batches import GZIP, Sent, batch, batch_of
from tests.harness.client import Client
from tests.harness.penstock import wait_for
from tests.harness.share_client import ACCEPT, ACKNOWLEDGED, ARCHIVED, ARCHIVING, AVAILABLE, REJECT, RELEASE, Member, stored, topic_id

HERE = os.path.dirname(os.path.abspath(__file__))

SECONDS, STATE_ENTRIES_MAX = 180, 50000
SETTINGS = ["offsets.topic.num.partitions=1", "transaction.state.log.num.partitions=1", "share.coordinator.state.topic.num.partitions=2",
            "group.share.min.heartbeat.interval.ms=100", "group.share.heartbeat.interval.ms=200", "group.share.assignment.interval.ms=0",
            "group.share.max.record.lock.duration.ms=600000", "group.share.record.lock.duration.ms=600000",
            "share.coordinator.write.timeout.ms=60000"]
SHARE_GROUPS = "org.apache.kafka.tools.consumer.group.ShareGroupCommand"
SHARE_CONSUMER = "org.apache.kafka.tools.consumer.ConsoleShareConsumer"


class Queues:
    """Uses a broker, which may be Apache Kafka, through the command line."""

    def __init__(self, suite: Any, broker: Any) -> None:
        self.suite, self.broker = suite, broker

    @property
    def address(self) -> str:
        return "127.0.0.1:%d" % self.broker.port

    def cli(self, line: str) -> str:
        return self.suite.output([os.path.join(penstock.BUILD, "penstock"), *line.split(), "-b", self.address]).decode()

    def create(self, name: str) -> None:
        """Creates a topic with one batch of the values 0 to 9, and a group of the same name that starts at 0."""
        self.cli("topics create " + name)
        self.cli("groups reset-offsets %s --share -t %s --to-earliest --execute" % (name, name))
        assert Client(self.broker.port).produce(name, batch([b"%d" % i for i in range(10)]))[0] == 0

    def lag(self, group: str) -> int | None:
        lags = [json.loads(line)["lag"] for line in self.cli("groups describe -J " + group).splitlines()]
        return sum(lags) if lags and None not in lags else None

    def take(self, group: str, topic: str, flags: str) -> str:
        return "".join(self.cli("consume --share %s %s %s" % (group, topic, flags)).split())


def java_modes(queues: Queues) -> None:
    cases = ["explicit", "implicit", "read_committed", "record_limit", "renew"]
    for name in cases:
        queues.create(name)
    queues.cli("configs set -G read_committed share.isolation.level=read_committed")
    printed = queues.suite.output(java(os.path.join(HERE, "java", "Sharer.java"), queues.address)).decode()
    assert sorted(printed.split()) == cases, printed
    lags = {name: queues.lag(name) for name in cases}
    assert lags.pop("read_committed") in (0, 1) and set(lags.values()) == {0}, lags  # the last marker may be left


def kafkas_tools(queues: Queues) -> None:
    queues.create("tools")
    reset = "--reset-offsets --group tools --topic tools "
    calls = [(SHARE_CONSUMER, "--group tools --topic tools --max-messages 10", r"^0\n(\d\n){8}9\n"),
             (SHARE_GROUPS, "--list --state", r"^tools +Empty"),
             (SHARE_GROUPS, "--describe --group tools --offsets", r"^tools +tools +0 +10 +0 *$"),
             (SHARE_GROUPS, "--describe --group tools --state", r"^tools +\S+ +\(1\) +Empty +0"),
             (SHARE_GROUPS, "--describe --group tools --members", r"has no active members"),
             (SHARE_GROUPS, reset + "--to-latest --dry-run", r"^tools +tools +0 +10"),
             (SHARE_GROUPS, reset + "--to-datetime 2000-01-01T00:00:00.000 --execute", r"^tools +tools +0 +0"),
             (SHARE_GROUPS, "--describe --group tools", r"^tools +tools +0 +0 +10 *$"),
             (SHARE_GROUPS, "--delete-offsets --group tools --topic tools", r"^tools +Successful"),
             (SHARE_GROUPS, "--delete --group tools", r"was successful")]
    lines = ["\t".join([tool, "--bootstrap-server", queues.address, *words.split()]) + "\n" for tool, words, _ in calls]
    rest = queues.suite.output(java("Tools", queues.address), "".join(lines).encode())
    for _, words, pattern in calls:
        head, rest = rest.split(b"\n", 1)
        status, length = map(int, head.split())
        printed, rest = rest[:length].decode(), rest[length:]
        assert status == 0 and re.search(pattern, printed, re.M), (words, status, printed)
    assert "tools" not in queues.cli("groups list")


def workers_of_the_guide(queues: Queues, **first_steps: str) -> dict[str, list[str]]:
    """Returns the command of each worker in the manual. `first_steps` has, by language, the code that runs before a job is printed."""
    calls = {"java": "System.out.println(", "python": "print(", "c": "return printf("}
    names = {"java": "Worker.java", "python": "worker.py", "c": "worker.c"}
    paths = {language: os.path.join(queues.suite.scratch, name) for language, name in names.items()}
    sources = {language: manual.read("broker/docs/develop/examples", names[language]) for language in ("java", "python")}
    (sources["c"],) = (block.text for block in manual.blocks("client/docs/consuming.md") if "pst_share_poll" in block.text)
    for language, call in calls.items():
        assert call in sources[language]
        manual.write(paths[language], sources[language].replace(call, first_steps.get(language, "") + call))
    compiler = os.environ.get("CC", "cc").split()
    need(compiler[0])
    queues.suite.run([*compiler, "-Wall", "-Wextra", "-Werror", "-I", os.path.join(ROOT, "client/include"), paths["c"], "-o", "worker",
                      "-L", penstock.BUILD, "-Wl,-rpath," + penstock.BUILD, "-lpenstock"])
    return {"java": java(paths["java"], queues.address), "python": python(paths["python"], queues.address),
            "c": [os.path.join(queues.suite.scratch, "worker"), queues.address]}


def share_the_jobs(queues: Queues, commands: dict[str, list[str]], topic: str, group: str) -> None:
    """Produces until every worker has had records. Each number must be printed once, and the records without a value are rejected."""
    suite, client, workers, sent = queues.suite, Client(queues.broker.port), [], 0
    paths = [os.path.join(suite.scratch, name + ".out") for name in commands]

    def all_have_records() -> bool:
        nonlocal sent
        time.sleep(0.2)  # leaves the CPU to the workers that are starting
        if any(worker.poll() is not None for worker in workers):
            raise Failure("a worker has exited: " + tail(suite.log))
        if queues.lag(group) == 0:
            for turn in range(20):
                assert client.produce(topic, batch([None, *(b"%d" % (sent + i) for i in range(5))]), turn % 2)[0] == 0
                sent += 5
            large = [Sent(b"%d" % (sent + i), [("padding", os.urandom(30))]) for i in range(2000)]  # the workers get it in parts
            assert client.produce(topic, batch_of(large, GZIP), sent // 100 % 2)[0] == 0
            sent += len(large)
        return all(os.path.getsize(path) > 0 for path in paths)

    try:
        for path, command in zip(paths, commands.values()):
            with open(path, "wb") as out, open(suite.log, "ab") as log:
                workers.append(subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=out, stderr=log))
        wait_for(all_have_records, "records for every worker", SECONDS)
        wait_for(lambda: queues.lag(group) == 0, "all acknowledgements", SECONDS)
    finally:
        for worker in workers:
            worker.kill()
            worker.wait()
    printed = sorted(int(line) for path in paths for line in manual.read(path).split())
    assert printed == list(range(sent)), "%d sent, %d printed, %d of them distinct" % (sent, len(printed), len(set(printed)))


def slow_jobs_run_once(queues: Queues) -> None:
    """A second stands for the guide's minute."""
    # Killed workers keep their partitions until their sessions end, but all members share a single partition.
    queues.cli("queues delete mail")
    queues.cli("queues create mail --lock 5s -p 1")
    commands = workers_of_the_guide(queues, java="Thread.sleep(1000); ", python="import time; time.sleep(1); ",
                                    c="unsigned sleep(unsigned); sleep(1); ")
    for language, command in commands.items():
        queues.cli("queues send mail 1 2 3 4 5 6 7 8")
        with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as worker:
            try:
                wait_for(lambda: queues.lag("mail") == 0, "all acknowledgements", SECONDS)
            finally:
                worker.kill()
            assert sorted(worker.stdout.read().split()) == list("12345678"), language


def failed_jobs_wait_for_their_back_off(queues: Queues) -> None:
    def counts() -> tuple[int, int, int]:
        status = json.loads(queues.cli("queues describe mail -J"))["status"]
        return status["ready"], status["running"], status["delayed"]

    queues.cli("queues create mail --lock 10m --backoff 1h")
    commands = workers_of_the_guide(queues, java="Integer.parseInt(body); ", python="int(body); ", c="if (*body == 'x') { return false; } ")
    for failed, (language, command) in enumerate(commands.items(), 1):
        queues.cli("queues send mail x 1 --key k")
        with subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, text=True) as worker:
            try:
                wait_for(lambda worker=worker, failed=failed: worker.poll() is not None or counts() == (0, 0, failed), "the results", SECONDS)
            finally:
                worker.kill()
            assert worker.stdout.read().split() == ["1"], language


def librdkafka_names_jobs(queues: Queues) -> None:
    program = """
import sys
from confluent_kafka import Producer
producer = Producer({"bootstrap.servers": sys.argv[1], "sticky.partitioning.linger.ms": 0})
producer.produce("named", "direct")
for turn in range(12):
    for name in ("kept", "cancelled"):
        producer.produce("named.later", "%s-%d" % (name, turn), headers={"penstock-id": name, "penstock-delay-ms": "3600000"})
producer.produce("named.later", headers={"penstock-cancel-id": "cancelled"})
producer.produce("named.later", headers={"penstock-reschedule-id": "kept", "penstock-delay-ms": "0"})
sys.exit(producer.flush(120))
"""
    manual.write(path := os.path.join(queues.suite.scratch, "named.py"), program)
    queues.cli("queues create named -p 6")
    queues.suite.run(python(path, queues.address))
    assert sorted(queues.cli("queues receive named -c 2").split()) == ["direct", "kept-11"]
    assert "waiting" not in queues.cli("scheduled list named.later")


def consumers_pass_expired_batches(queues: Queues, queue: own_settings.Queue) -> None:
    """They ask for offset 0, and may not reset it."""
    queue.complete()
    for command in (java("org.apache.kafka.tools.consumer.ConsoleConsumer", "--bootstrap-server", queues.address, "--topic", queue.topic,
                         "--partition", "0", "--offset", "0", "--max-messages", "2", "--command-property", "auto.offset.reset=none"),
                    [os.path.join(penstock.BUILD, "penstock"), "consume", queue.topic, "-b", queues.address, "-o", "0", "-e",
                     "-X", "auto.offset.reset=none"]):
        printed = queues.suite.output(command)
        assert printed.split() == own_settings.VALUES, (command[0], printed)


def kafka_decodes_the_state(queues: Queues) -> None:
    """Stops the broker. Kafka's dump tool then has to decode every record that the earlier tests have left."""
    client = Client(queues.broker.port)
    queues.cli("topics create dlq.dumped -c errors.deadletterqueue.group.enable=true")
    queues.create("dumped")
    queues.cli("configs set -G dumped errors.deadletterqueue.topic.name=dlq.dumped")
    partition = topic_id(client, "dumped"), 0
    member = Member(client, "dumped", [partition])
    assert len(member.take()) == 10 and member.ack((0, 3, ACCEPT, RELEASE, ACCEPT, REJECT)) == 0
    wait_for(lambda: (3, 3, ARCHIVED, 1) in stored(client, "dumped", partition)[1], "the dead letter", SECONDS)
    queues.broker.stop()
    files = [path for path in glob.glob(os.path.join(queues.broker.dir, "__share_group_state-*", "*.log")) if os.path.getsize(path) > 0]
    printed = queues.suite.output(java("org.apache.kafka.tools.DumpLogSegments", "--share-group-state-decoder", "--files", ",".join(files))).decode()
    records = [(json.loads(key), None if value == "<DELETE>" else json.loads(value))
               for key, value in re.findall(r"^\| offset: .* key: (\{.*\}) payload: (.*)$", printed, re.M)]
    assert len(records) == sum(map(int, re.findall(r"^baseOffset: .* count: (\d+)", printed, re.M))), printed[-2000:]
    assert any(key["data"]["groupId"] == "tools" and value is None for key, value in records), "the tombstone of a deleted group"
    ours = [(key["type"], value["data"]["startOffset"], [tuple(one.values()) for one in value["data"]["stateBatches"]])
            for key, value in records if key["data"] == {"groupId": "dumped", "topicId": partition[0], "partition": 0}]
    assert ours[:3] == [("0", 0, []), ("1", 1, [(1, 1, AVAILABLE, 1), (2, 2, ACKNOWLEDGED, 1), (3, 3, ARCHIVING, 1)]),
                        ("1", 1, [(3, 3, ARCHIVED, 1)])], ours


def java_and_guide(suite: Any) -> None:
    INSTALL["java"]()
    queues = Queues(suite, suite.broker("broker", SETTINGS).start())
    queue = own_settings.Queue(queues.broker, "aged")

    def three_clients() -> None:
        INSTALL["python"]()
        queues.cli("queues create mail -p 2")
        share_the_jobs(queues, workers_of_the_guide(queues), "mail", "mail")
        assert "rejected" in queues.cli("queues dead-letters mail -c 1")

    suite.test("Java's share consumer in each of its modes", java_modes, queues)
    suite.test("kafka-console-share-consumer and kafka-share-groups", kafkas_tools, queues)
    suite.test("the guide's Java, Python and C workers share one queue", three_clients)
    suite.test("the guide's workers run slow jobs once", slow_jobs_run_once, queues)
    suite.test("the guide's workers release a job that fails, and go on", failed_jobs_wait_for_their_back_off, queues)
    suite.test("librdkafka sends, replaces and cancels jobs without keys", librdkafka_names_jobs, queues)
    suite.test("Java's consumer and libpenstock read a delay topic from behind its TTL", consumers_pass_expired_batches, queues, queue)
    suite.test("the daemon stops cleanly, and DumpLogSegments decodes its share state", kafka_decodes_the_state, queues)


def franz_go(suite: Any) -> None:
    INSTALL["go"]()
    queues = Queues(suite, suite.broker("broker", SETTINGS).start())
    queues.cli("topics create jobs -p 2")
    queues.cli("groups reset-offsets workers --share -t jobs --to-earliest --execute")
    suite.test("three members share one group", share_the_jobs, queues, {name: go("franz-go", "share", queues.address) for name in "abc"},
               "jobs", "workers")
    suite.test("the daemon stops cleanly", queues.broker.stop)


def fill_the_state(queues: Queues) -> None:
    """Leaves the group `full` with the largest state, in which every other record waits for a retry."""
    client = Client(queues.broker.port, SECONDS)
    queues.create("full")
    queues.cli("configs set -G full penstock.share.retry.backoff.ms=600000")
    member, end, data = Member(client, "full", [(topic_id(client, "full"), 0)]), 0, batch([b"v"] * 11000)
    for _ in range(5):
        assert client.produce("full", data)[0] == 0
    while end < STATE_ENTRIES_MAX:
        count = len(member.take(most=11000))
        assert member.ack((end, end + count - 1, *[RELEASE, ACCEPT] * (count // 2))) == 0
        end += count


def apache_kafka(suite: Any) -> None:
    """Penstock and Apache Kafka take turns on one data directory."""
    INSTALL["java"]()
    settings = [*SETTINGS, "share.coordinator.snapshot.update.records.per.snapshot=0"]  # with its retry times, our largest snapshot exceeds 1 MiB
    broker = suite.broker("broker", settings)
    kafka = Kafka(os.path.join(suite.scratch, "kafka"), settings, data=broker.dir)
    ours, theirs = Queues(suite, broker), Queues(suite, kafka)

    def penstock_begins() -> None:
        broker.start()
        for name in "first", "gone":
            ours.create(name)
            assert ours.take(name, name, "-c 3") == "012"
        ours.cli("groups delete gone")
        fill_the_state(ours)
        assert ours.take("first", "first", "-c 1 --ack release") == "3"
        member = subprocess.Popen([os.path.join(penstock.BUILD, "penstock"), "consume", "--share", "held", "gone", "-b", ours.address],
                                  stdout=subprocess.DEVNULL)
        try:
            wait_for(lambda: "held" in ours.cli("groups list") and ours.lag("held") == 0, "a member", SECONDS)
        finally:
            member.kill()
            member.wait()
        broker.stop()

    def kafka_continues() -> None:
        kafka.start()
        wait_for(lambda: theirs.cli("groups list -q").split() == ["first", "full", "held"], "the groups", SECONDS)
        assert "gone:0" in theirs.cli("groups members held")
        assert theirs.lag("first") == 7 and theirs.take("first", "first", "-c 3") == "345"
        theirs.cli("configs set -G second share.auto.offset.reset=earliest")
        assert theirs.take("second", "first", "-c 8") == "01234567"
        assert theirs.lag("full") == 30010 and theirs.take("full", "full", "-c 3") == "024"
        kafka.stop_cleanly()

    def penstock_continues() -> None:
        broker.start()
        assert (ours.lag("first"), ours.lag("second")) == (4, 2)
        assert (ours.take("first", "first", "-e --ack accept"), ours.take("second", "first", "-e --ack accept")) == ("6789", "89")
        assert ours.take("full", "full", "-c 2") == "68"
        broker.stop()

    try:
        if suite.test("Penstock creates share groups", penstock_begins) and suite.test("Kafka continues them", kafka_continues):
            suite.test("Penstock continues Kafka's share groups", penstock_continues)
    finally:
        kafka.stop()
    variables = ["PYTHONPATH=%s" % ROOT, "PENSTOCK_BUILD=" + penstock.BUILD, "PENSTOCK_TMP=" + suite.scratch]
    suite.test("--exec runs its histories on Kafka", suite.run, ["env", *variables, "python3", "-m", "tests.integration.cli.exec_on_kafka"])


SUITES = {"queues": java_and_guide, "queues-franz-go": franz_go}
KAFKA_SUITES = {"queues-kafka": apache_kafka}
