"""Runs the programs in client/examples against a daemon."""
import contextlib, json, os, pathlib, subprocess

from tests import ROOT
from tests.harness.penstock import BUILD, TMP, Broker, run, wait_for

tried = set()


def command(name, *arguments):
    tried.add(name)
    return [os.path.join(BUILD, "examples", name), "127.0.0.1:%d" % broker.port, *arguments]


def produce(topic, numbers):
    done = subprocess.run(command("producer", topic), input="".join("%d\n" % number for number in numbers), text=True, check=True,
                          stdout=subprocess.PIPE, timeout=60)
    assert len(done.stdout.splitlines()) == len(numbers), done.stdout


@contextlib.contextmanager
def running(*arguments, stderr=None):
    """Yields the process, and a function that returns the numbers that it has printed."""
    path = pathlib.Path(TMP, "printed")
    with path.open("w") as out, subprocess.Popen(command(*arguments), stdout=out, stderr=stderr) as process:
        try:
            yield process, lambda: sorted(map(int, path.read_text().split()))
        finally:
            process.kill()


def stop(process):
    process.terminate()
    assert process.wait(60) == 0


def produce_and_consume(name, numbers):
    produce(name, numbers)
    with running(name, name, name) as (process, printed):
        wait_for(lambda: len(printed()) >= len(numbers), "the records", 60)
        stop(process)
        assert printed() == list(numbers), printed()


def the_consumer_goes_on_where_it_stopped():
    produce_and_consume("worker_pool", range(500))
    produce_and_consume("worker_pool", range(500, 600))


def the_event_loop_runs_while_the_broker_is_away():
    """The first records come in one fetch and need many transactions, so a commit is pending when the broker stops.
    If that commit blocked, the signal would never be handled."""
    arguments, log, total = ("event_loop", "orders", "jobs", "loop"), pathlib.Path(TMP, "loop.log"), 6000

    def has_printed(count):
        assert process.poll() is None, log.read_text()
        return len(set(printed())) >= count

    broker.cli("topics", "create", "orders", "-p", "1")
    broker.cli("queues", "create", "jobs", "--backoff", "10ms", "--max-attempts", "10")
    produce("orders", range(total // 2))
    with log.open("w") as errors, running(*arguments, stderr=errors) as (process, printed):
        wait_for(lambda: has_printed(1), "the first job", 60)
        with broker.suspended():
            process.terminate()
            wait_for(lambda: "stopping" in log.read_text(), "the loop to handle the signal", 60)
        assert process.wait(60) == 0, log.read_text()
        earlier = printed()
    assert len(earlier) == len(set(earlier)), earlier

    produce("orders", range(total // 2, total))
    with log.open("w") as errors, running(*arguments, stderr=errors) as (process, printed):
        wait_for(lambda: has_printed(1), "the next job", 60)
        broker.restart()
        wait_for(lambda: has_printed(0) and len({*earlier, *printed()}) == total, "all jobs", 120)
        broker.cli("produce", "orders", "-J", stdin='{"value": ""}\n')
        letters = wait_for(lambda: broker.cli("queues", "dead-letters", "jobs", "-J").splitlines(), "the dead letter", 60)
        stop(process)
        assert {*earlier, *printed()} == set(range(total))  # the kill may repeat a job's work, but not the job
    assert [json.loads(letter)["worker_reason"] for letter in letters] == ["the job is empty"], letters
    assert sorted(map(int, broker.cli("consume", "-t", "jobs", "-o", "beginning", "-e").split())) == list(range(total))


def copy_with_a_kill(name, *settings):
    source, target = name + "-in", name + "-out"

    def copied():
        return sorted(map(int, broker.cli("consume", "-t", target, "-o", "beginning", "-e").split()))

    broker.cli("topics", "create", target)
    produce(source, range(100))
    with running(name, source, target, name, *settings):
        wait_for(copied, "the first transaction", 60)
        produce(source, range(100, 5000))
    produce(source, [5000])
    with running(name, source, target, name, *settings) as (process, _):
        wait_for(lambda: len(set(copied())) == 5001, "the copies", 60)
        stop(process)
    assert copied() == list(range(5001))


def the_processors_copy_each_record_once_although_they_are_killed():
    copy_with_a_kill("exactly_once")
    copy_with_a_kill("exactly_once_pool", "group.instance.id=pool")


def no_example_is_left_out():
    assert tried == {path.stem for path in pathlib.Path(ROOT, "client/examples").glob("*.c")}, tried


broker = Broker("examples", ["num.partitions=3", "group.initial.rebalance.delay.ms=0"]).keep_port().start()
run(the_consumer_goes_on_where_it_stopped, the_event_loop_runs_while_the_broker_is_away,
    the_processors_copy_each_record_once_although_they_are_killed, no_example_is_left_out)
broker.stop()
