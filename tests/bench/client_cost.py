#!/usr/bin/env -S PYTHONPATH=. python3
"""Measures the CPU time and peak memory of libpenstock beside librdkafka, and of the commands beside kcat.

  tests/bench/client_cost.py [--record]
  tests/bench/client_cost.py library produce lz4 zstd 1000p --passes 1

Words select rows: library, command; produce, consume; 100B, 1000B; none, lz4, zstd, tls; 1p, 1000p."""
import argparse, collections, itertools, os, random, re, statistics, subprocess, sys, time

from tests import ROOT
from tests.bench.handshakes import Encrypting, make_certificate
from tests.bench.shared import tables
from tests.bench.shared.brokers import BENCH, Conditions, build

Case = collections.namedtuple("Case", "size variant partitions")
CASE_WORDS = [("100B", "1000B"), ("none", "lz4", "zstd", "tls"), ("1p", "1000p")]
CLIENT_WORDS = [("consume", "produce"), ("library", "command")]  # consumers go first, because producers make the topic longer
RECORDS = {100: 400000, 1000: 60000}
CODECS = ("lz4", "zstd")
SAMPLE_BYTES = 4 << 20
# These make librdkafka do the work that libpenstock does by default.
EQUAL_WORK = {"produce": {"enable.idempotence": "true", "partitioner": "murmur2_random"},
              "consume": {"check.crcs": "true", "group.id": "unused", "enable.auto.commit": "false"}}


def sample_text():
    rng, levels = random.Random(1), ("debug", "info", "notice", "warning", "error")
    return "".join('{"host":"web-%d","level":"%s","path":"/api/accounts/%d","method":"GET","micros":%d}' % (
        rng.randrange(2000), rng.choice(levels), rng.randrange(10 ** 6), rng.randrange(20000)) for _ in range(SAMPLE_BYTES // 80))


class Bench:
    def __init__(self, conditions, options):
        self.folder, self.options, self.programs = conditions.folder, options, os.path.abspath(options.build)
        self.certificate = make_certificate(self.folder, rsa=False)
        self.broker = Encrypting(conditions, options.daemon or os.path.join(self.programs, "penstockd"), self.certificate)
        self.command, self.sample = os.path.join(self.programs, "penstock"), sample_text()
        with open(self.path("sample"), "w") as f:
            f.write(self.sample)
        load = os.path.join(BENCH, "client/load.c")
        for name, more in {"usage": [], "codec": [load, "-llz4", "-lzstd"], "rdkafka": [load, "-lrdkafka"],
                           "penstock": [load, "-L", self.programs, "-Wl,-rpath," + self.programs, "-lpenstock"]}.items():
            program, errors = build.compiled(self.folder, name, ["-I", ROOT, os.path.join(BENCH, "client", name + ".c"), *more])
            if program is None:
                sys.exit("The loads need librdkafka-dev, and libpenstock.so in the build:\n" + errors)

    def path(self, name):
        return os.path.join(self.folder, name)

    def lines(self, size):
        """Returns the name of the commands' input."""
        name = "lines-%d" % size
        if not os.path.exists(self.path(name)):
            with open(self.path(name), "w") as f:
                for number in range(RECORDS[size]):
                    start = number * size % (SAMPLE_BYTES - size)
                    f.write("%08d|%s\n" % (number, self.sample[start:start + size]))
        return name

    def figures(self, program, arguments, source="sample"):
        with open(self.path(source)) as f:
            return [float(word) for word in subprocess.check_output([self.path(program), *map(str, arguments)], stdin=f).split()]

    def topics(self, *words):
        subprocess.run([self.command, "topics", *words, "-q", "-b", self.broker.address()], stdin=subprocess.DEVNULL, check=True)

    def settings(self, side, case, verb):
        found = {"bootstrap.servers": self.broker.address()}
        if case.variant == "tls":
            found = {"bootstrap.servers": "127.0.0.1:%d" % self.broker.tls_port, "security.protocol": "SSL",
                     "ssl.ca.location": self.certificate, "ssl.endpoint.identification.algorithm": "none"}
        if case.variant in CODECS and verb == "produce":
            found["compression.type"] = case.variant
        return found | (EQUAL_WORK[verb] if side == "rdkafka" else dict(pair.split("=", 1) for pair in self.options.set))

    def measure(self, side, case, verb, kind):
        """Returns the CPU seconds and the peak megabytes of one run."""
        settings, records = self.settings(side, case, verb).items(), RECORDS[case.size]
        if kind == "library":
            return self.figures("usage", [self.path(side), verb, "cost", case.partitions, records, case.size, *itertools.chain(*settings)])
        command = [self.command, verb] if side == "penstock" else ["kcat", "-" + verb[0].upper()]
        command += ["-q", "-t", "cost", "-K", "|", *itertools.chain(*(("-X", "%s=%s" % pair) for pair in settings))]
        if verb == "produce":
            return self.figures("usage", command, self.lines(case.size))
        return self.figures("usage", [*command, "-o", "beginning", "-c", records])

    def row(self, case, verb, kind, deadline):
        """Returns the ratios of CPU time and of memory, and the row's cells. Only the first pass may end after the deadline."""
        runs, records = {"penstock": [], "rdkafka": []}, RECORDS[case.size]
        for turn in range(self.options.passes):
            began = time.monotonic()
            for side in sorted(runs, reverse=turn % 2 == 1):
                runs[side].append(self.measure(side, case, verb, kind))
            if 2 * time.monotonic() - began > deadline:
                break
        (ours, our_mb), (theirs, their_mb) = (map(statistics.median, zip(*found, strict=True)) for found in runs.values())
        codec = "%.2f" % (self.figures("codec", [verb, case.variant, 1, records, case.size])[0] / theirs) if case.variant in CODECS else ""
        return ours / theirs, our_mb / their_mb, [
            kind + " " + verb, *map(str, case), *(tables.number(seconds * 1e9 / records) for seconds in (ours, theirs)),
            "%.2f" % (ours / theirs), codec, "%.0f" % our_mb, "%.0f" % their_mb, str(len(runs["penstock"]))]


def selected(dimensions, words):
    return list(itertools.product(*([word for word in choices if word in words] or choices for choices in dimensions)))


def measure_rows(bench, options):
    """Returns the summary and the table of all rows."""
    cases = [Case(int(size[:-1]), variant, int(count[:-1])) for size, variant, count in selected(CASE_WORDS, options.words)]
    clients, deadline = {client: [] for client in selected(CLIENT_WORDS, options.words)}, time.monotonic()
    details = [["client", "bytes", "codec or TLS", "partitions", "ns per record", "theirs", "ratio", "codec alone", "MB", "theirs", "passes"]]
    print(" | ".join(details[0]))
    for case in cases:
        bench.topics("create", "cost", "-p", str(case.partitions))
        bench.measure("penstock", case, "produce", "library")
        for (verb, kind), rows in clients.items():
            deadline += options.minutes * 60 / len(cases) / len(clients)
            rows.append(bench.row(case, verb, kind, deadline))
            print(" | ".join(rows[-1][2]), flush=True)
        bench.topics("delete", "cost")
    summary = [["client", "CPU, geometric mean", "worst", "memory, geometric mean", "worst"]]
    for rows in clients.values():
        cpu, memory, cells = zip(*rows, strict=True)
        summary.append([cells[0][0], *("%.2f" % of(ratios) for ratios in (cpu, memory) for of in (statistics.geometric_mean, max))])
        details += cells
    return tables.table(summary), tables.table(details)


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("words", nargs="*")
    parser.add_argument("--build", default=os.path.join(ROOT, "build/release"))
    parser.add_argument("--daemon", help="a penstockd other than the build's")
    parser.add_argument("--passes", type=int, default=3, help="the most runs of each side in a row; the median counts")
    parser.add_argument("--minutes", type=float, default=3.5, help="rows get fewer passes to keep to this time")
    parser.add_argument("--set", action="append", default=[], metavar="KEY=VALUE", help="a setting for Penstock's clients")
    parser.add_argument("--record", action="store_true", help="write the tables to tests/bench/client/README.md")
    options = parser.parse_args()
    if unknown := set(options.words).difference(*CASE_WORDS, *CLIENT_WORDS):
        parser.error("no row has the word %s; see --help" % min(unknown))
    if options.record and (options.words or options.set):
        parser.error("--record needs all rows and the default settings")
    versions = re.search(r"Version (\S+).*librdkafka (\S+)", subprocess.check_output(["kcat", "-V"], text=True))
    with Conditions(tune=options.record) as conditions:
        machine = "kcat %s and librdkafka %s; %s." % (*versions.groups(), conditions.describe())
        bench = Bench(conditions, options)
        bench.broker.start()
        try:
            summary, details = measure_rows(bench, options)
        finally:
            bench.broker.kill()
    print(summary + "\n" + machine)
    if options.record:
        tables.record(os.path.join(BENCH, "client/README.md"), "client figures", "\n\n".join([machine, summary, details]), "tests/bench/client_cost.py")


main()
