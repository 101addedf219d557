"""`consume -G` loses its partition before it has committed, and gets it back. Exit status 0 must still mean that all output is committed."""
import json, os
from pathlib import Path

from tests.harness.groups import GroupClient
from tests.harness.penstock import TMP, Broker, run, wait_for
from tests.integration.cli.pipelines import QUICK, QUICK_BROKER, SECONDS, await_message, committed, content, fill, numbers, penstock, running

LINE = "consume -v -G {0} {0} -o beginning > {0}.out " + QUICK + " -X auto.commit.interval.ms=3600000 "
# The broker holds every fetch that does not include the large record, as an outage of the leader would.
LARGE, ONLY_WITH_LARGE = b"x" * 2000 + b"\n", "-X fetch.min.bytes=2000 -X fetch.max.wait.ms=300000 -X request.timeout.ms=600000"
NOT_COMMITTED = b"0 was taken away, and its last printed records are not committed"
broker = Broker("lost", [*QUICK_BROKER, "offsets.topic.num.partitions=1"]).start()
os.environ.update(PENSTOCK_BROKER="127.0.0.1:%d" % broker.port)


def expect_output(name, lines):
    path = Path(TMP, name + ".out")
    wait_for(lambda: path.exists() and path.read_bytes() == lines, "the output of " + name, SECONDS)


def expel(process, group):
    """Does what the end of the member's session does, and waits until the member has the partition again."""
    assert GroupClient(broker.port).leave(group, json.loads(penstock("groups members -J " + group))["member"]) == 0
    await_message(process, "1 partition lost")
    await_message(process, "1 partition assigned")


def a_signal_comes_before_the_partition_is_read_again():
    fill("unread")
    penstock("produce unread", LARGE)
    penstock("produce unread", numbers(2))
    with running(LINE.format("unread") + ONLY_WITH_LARGE) as process:
        expect_output("unread", LARGE + numbers(2))
        assert broker.client().delete_records("unread", 1) == (0, 1)
        for _ in range(2):
            expel(process, "unread")
        process.terminate()
        assert process.wait(SECONDS) == 1 and NOT_COMMITTED in process.stderr.read()
    assert content("unread", "-G unread") == numbers(2)


def the_command_succeeds_only_after_it_has_read_as_far_again():
    for name, count, status in ("partly", 2, 1), ("wholly", 3, 0):
        fill(name, 3)
        with running(LINE.format(name) + "-c %d" % (3 + count)) as process:
            expect_output(name, numbers(3))
            expel(process, name)
            assert process.wait(SECONDS) == status and (NOT_COMMITTED in process.stderr.read()) == (status == 1)
        expect_output(name, numbers(3) + numbers(count))
        assert committed(name) == [count]


def a_shorter_topic_of_the_same_name_is_no_failure():
    fill("replaced", 3)
    with running(LINE.format("replaced") + "-c 4") as process:
        expect_output("replaced", numbers(3))
        penstock("topics delete replaced")
        await_message(process, "1 partition revoked")
        fill("replaced", 1)
        assert process.wait(SECONDS) == 0
    expect_output("replaced", numbers(3) + numbers(1))


try:
    run(a_signal_comes_before_the_partition_is_read_again, the_command_succeeds_only_after_it_has_read_as_far_again,
        a_shorter_topic_of_the_same_name_is_no_failure)
    broker.stop()
finally:
    broker.kill()
