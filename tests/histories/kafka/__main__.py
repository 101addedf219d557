"""Runs random histories on Apache Kafka and on penstockd, and compares the responses."""
import argparse
import resource
import shutil
import signal
import sys
from collections import Counter
from contextlib import ExitStack

from tests.clients.install import INSTALL
from tests.harness.penstock import TMP
from tests.histories.kafka.comparison import Case, compare, load, replay, save, shorten
from tests.histories.kafka.histories import Generator, generate
from tests.histories.kafka.running import run_histories
from tests.histories.kafka.servers import KafkaServer, PenstockServer
from tests.histories.kafka.streams_histories import StreamsGenerator

SIDE_BY_SIDE = 700
EXAMPLES = """examples:
  tests/histories/kafka/run --histories 2000 --record /tmp/kafka.xz
  tests/histories/kafka/run --replay /tmp/kafka.xz
  tests/histories/kafka/run --seed 17 --histories 1 --shrink 3"""


def parse_arguments():
    parser = argparse.ArgumentParser("tests/histories/kafka/run", description=__doc__, epilog=EXAMPLES, formatter_class=argparse.RawTextHelpFormatter)
    parser.add_argument("--seed", type=int, default=1, help="the seed of the first history (default: 1)")
    parser.add_argument("--histories", type=int, default=200, help="the number of histories (default: 200)")
    parser.add_argument("--streams", action="store_true", help="generate histories of streams groups")
    parser.add_argument("--no-restarts", action="store_true", help="leave out the restarts, which take most of a short run's time")
    parser.add_argument("--shrink", type=int, default=0, metavar="PASSES", help="shorten one history for each kind of difference")
    parser.add_argument("--record", metavar="FILE", help="save the histories with Kafka's results")
    parser.add_argument("--replay", metavar="FILE", help="use saved histories and results; Kafka then runs only for --shrink")
    return parser.parse_args()


def in_portions(function, histories):
    return [case for start in range(0, len(histories), SIDE_BY_SIDE) for case in function(histories[start:start + SIDE_BY_SIDE])]


def allow_for_timing(kafka, cases):
    """Runs the differing histories on Kafka again, and accepts either of its results. Penstock gets no second run."""
    differing = [case for case in cases if case.difference]
    repeated = run_histories(kafka, [case.steps for case in differing], [case.ours for case in differing])
    again = [Case(case.seed, case.steps, results, case.ours) for case, results in zip(differing, repeated)]
    agreeing = {case.seed: case for case in again if not case.difference}
    for case in differing:
        if case.seed in agreeing:
            print(f"seed {case.seed}: only Kafka's second run agrees: {case.difference.kind()}")
    return [agreeing.get(case.seed, case) for case in cases]


def shortest_of_each_kind(cases):
    differing = sorted((case for case in cases if case.difference), key=lambda case: -case.difference.index)
    return list({case.difference.kind(): case for case in differing}.values())


def print_summary(cases):
    for row, count in Counter(rule.row for case in cases for rule in case.known).most_common():
        print(f"{count:5} known: {row}")
    kinds = Counter(case.difference.kind() for case in cases if case.difference)
    for kind, count in kinds.most_common():
        print(f"{count:5} DIFFERENT: {kind}")
    print(f"{kinds.total()} of {len(cases)} histories differ; "
          f"{sum(case.compared for case in cases)} of {sum(len(case.steps) for case in cases)} steps were compared", flush=True)


def find_differences(options, kafka, penstock):
    if options.replay:
        cases = in_portions(lambda some: replay(penstock, some), load(options.replay))
    else:
        kind = StreamsGenerator if options.streams else Generator
        histories = [(seed, generate(seed, not options.no_restarts, kind)) for seed in range(options.seed, options.seed + options.histories)]
        cases = allow_for_timing(kafka, in_portions(lambda some: compare(kafka, penstock, some), histories))
    if options.record:
        save(options.record, cases)
    print_summary(cases)
    examples = shortest_of_each_kind(cases)
    for _ in range(options.shrink):
        examples = shorten(kafka, penstock, examples)
    return examples


def main():
    options = parse_arguments()
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    with ExitStack() as running:
        kafka, penstock = KafkaServer(), PenstockServer()
        running.callback(penstock.start().kill)
        if options.shrink or not options.replay:
            INSTALL["java"]()
            running.callback(kafka.stop)
            kafka.start()
        examples = find_differences(options, kafka, penstock)
    for folder in (penstock.dir, *kafka.dirs):
        shutil.rmtree(folder, ignore_errors=True)
    for case in examples:
        print(case.report())
    return f"The brokers' logs are in {TMP}." if examples else 0


if __name__ == "__main__":
    sys.exit(main())
