"""Runs the programs in client/examples against a daemon."""
import contextlib, os, pathlib, subprocess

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
def running(*arguments):
    """Yields the process, and a function that returns the numbers that it has printed."""
    path = pathlib.Path(TMP, "printed")
    with path.open("w") as out, subprocess.Popen(command(*arguments), stdout=out) as process:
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


def the_consumers_go_on_where_they_stopped():
    for name in ("event_loop", "worker_pool"):
        produce_and_consume(name, range(500))
        produce_and_consume(name, range(500, 600))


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


broker = Broker("examples", ["num.partitions=3", "group.initial.rebalance.delay.ms=0"]).start()
run(the_consumers_go_on_where_they_stopped, the_processors_copy_each_record_once_although_they_are_killed, no_example_is_left_out)
broker.stop()
