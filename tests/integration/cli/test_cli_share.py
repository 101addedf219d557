"""Share groups on the command line: consume --share, groups and configs."""
import json
import os
import subprocess
from typing import Any

from tests.harness.penstock import BUILD, Broker, run, wait_for
from tests.harness.tables import settings_in

broker = Broker("cli-share", ["offsets.topic.num.partitions=1", "share.coordinator.state.topic.num.partitions=1",
                              "group.share.assignment.interval.ms=0", "share.coordinator.write.timeout.ms=60000"]).start()
ENVIRONMENT = dict(os.environ, PENSTOCK_BROKER="127.0.0.1:%d" % broker.port)
PROGRAM = os.path.join(BUILD, "penstock")


def penstock(line: str, data: str = "", status: int = 0) -> str:
    """Returns standard output, or standard error if the command must fail."""
    result = subprocess.run([PROGRAM, *line.split()], input=data, capture_output=True, text=True, env=ENVIRONMENT, timeout=120)
    assert result.returncode == status, (line, result)
    return result.stderr if status else result.stdout


def queue(name: str, count: int) -> None:
    penstock("topics create " + name)
    penstock("produce -t " + name, "".join("%d\n" % i for i in range(count)))
    penstock("groups reset-offsets %s --share -t %s --to-earliest --execute" % (name, name))


def described(group: str) -> dict[str, Any]:
    return json.loads(penstock("groups describe -J " + group))


def consume_takes_only_what_it_prints() -> None:
    queue("jobs", 1000)
    assert penstock("consume --share jobs jobs -c 5").split() == list("01234")
    assert described("jobs")["lag"] == 995
    assert penstock("consume --share jobs jobs -c 1 --ack release") == "5\n"
    assert penstock("consume --share jobs jobs -c 1 --ack reject") == "5\n"
    assert penstock("consume --share jobs jobs -e --ack accept").split() == [str(i) for i in range(6, 1000)]
    assert penstock("groups describe jobs").endswith("total lag 0\n")


def records_that_were_not_written_come_again() -> None:
    queue("piped", 4)
    process = subprocess.Popen([PROGRAM, "consume", "--share", "piped", "piped", "--ack", "accept"], stdout=subprocess.PIPE, bufsize=0,
                               env=ENVIRONMENT)
    try:
        assert [process.stdout.readline() for _ in range(4)] == [b"0\n", b"1\n", b"2\n", b"3\n"]
        assert described("piped")["members"] == 1 and "piped:0" in penstock("groups members piped")
        assert "stop them first" in penstock("groups reset-offsets piped -t piped --to-latest", status=1)
        process.stdout.close()
        penstock("produce -t piped", "".join("%d\n" % i for i in range(4, 50)))
        assert process.wait(120) == 1
    finally:
        process.kill()
        process.wait()
    wait_for(lambda: described("piped")["members"] == 0, "the member to leave", 60)
    assert sorted(map(int, penstock("consume --share piped piped -e --ack accept").split())) == list(range(4, 50))


def groups_are_reset_and_deleted() -> None:
    queue("moved", 10)
    assert "moved share Empty" in " ".join(penstock("groups list").split())
    penstock("groups reset-offsets moved --all-topics --shift-by 7 --execute")
    row = described("moved")
    assert row.pop("lag_s") >= 0
    assert row == {"group": "moved", "type": "share", "state": "Empty", "topic": "moved", "partition": 0,
                   "start": 7, "end": 10, "lag": 3, "held": 0, "missed": 0, "members": 0, "total_lag": 3, "total_lag_exact": True,
                   "dead_letter_topic": None, "dead_letters": 0}
    assert "whole topics" in penstock("groups delete-offsets moved -t moved:0", status=2)
    penstock("groups delete-offsets moved -t moved")
    assert penstock("groups describe -J moved") == ""
    penstock("groups delete moved")
    penstock("groups describe moved", status=1)
    penstock("configs set -G moved share.auto.offset.reset=earliest")
    assert settings_in(penstock("configs describe -G moved -J"))["share.auto.offset.reset"] == "earliest"
    assert penstock("consume --share moved moved -c 1") == "0\n"


def describe_shows_total_lag_dead_letters_and_waiting_topics() -> None:
    def rows(line: str, *fields: str) -> list[tuple]:
        return [tuple(row[field] for field in fields) for row in map(json.loads, penstock("groups describe -J " + line).splitlines())]

    queue("mail", 5)
    queue("post", 4)
    penstock("topics create dlq.mail -p 2 -c errors.deadletterqueue.group.enable=true")
    penstock("topics create mail.later -c penstock.deliver.to=mail")
    penstock("topics create other.later -c penstock.deliver.to=dlq.mail")
    penstock("configs set -G mail errors.deadletterqueue.topic.name=dlq.mail")
    penstock("produce -t dlq.mail -p 1", "of another group\n")
    penstock("consume --share mail mail -c 2 --ack reject")
    wait_for(lambda: rows("mail", "lag", "dead_letter_topic", "dead_letters") == [(3, "dlq.mail", 3)], "the dead letters", 60)
    penstock("groups reset-offsets mail -t post --to-earliest --execute")
    penstock("groups reset-offsets readers -t mail -t post --to-offset 2 --execute")
    penstock("produce -t mail.later --delay 1000h", "a\nb\n")
    wait_for(lambda: rows("mail --waiting", "deliveries")[0][0][0]["waiting"] == 2, "the waiting records", 60)
    for group, total, letters in (("mail", 7, ["dead letters in dlq.mail: 3"]), ("readers", 5, [])):
        assert rows(group + " --waiting", "topic", "total_lag", "total_lag_exact", "waiting_topics") == [
            ("mail", total, True, ["mail.later"]), ("post", total, True, [])]
        assert penstock("groups describe --waiting " + group).splitlines()[4:] == [
            "delay topic mail.later delivers to mail: 2 waiting", *letters, "total lag %d" % total]
    penstock("topics delete dlq.mail")
    assert "dead letters in dlq.mail: unknown (UNKNOWN_TOPIC_OR_PARTITION)" in penstock("groups describe mail")
    assert rows("mail", "dead_letters") == [(None,), (None,)]


def mistakes_are_explained() -> None:
    penstock("groups reset-offsets plain -t jobs --to-earliest --execute")
    for line, status, words in (("consume --share g jobs -o beginning", 2, "reset-offsets g --share"),
                                ("consume --share g -G g jobs", 2, "-G"),
                                ("consume --ack reject jobs", 2, "--share"),
                                ("consume --share g jobs --ack drop", 2, "accept, release or reject"),
                                ("consume --share g ^j.*", 2, "pattern"),
                                ("consume --share g nothing -e --ack accept", 1, "there is no topic nothing"),
                                ("consume --share plain jobs -c 1", 1, "not a share group"),
                                ("groups reset-offsets plain --share -t jobs --to-latest", 1, "is a consumer group"),
                                ("configs set -G g share.heartbeat.interval.ms=1", 1, "in the range 5000 to 15000")):
        assert words in penstock(line, status=status), line


run(consume_takes_only_what_it_prints, records_that_were_not_written_come_again, groups_are_reset_and_deleted,
    describe_shows_total_lag_dead_letters_and_waiting_topics, mistakes_are_explained)
broker.stop()
