#!/usr/bin/env -S PYTHONPATH=. python3
"""Runs the broker of broker/docs/operate/production.md for an hour, and fails unless its memory, descriptors, files and bucket level off.

Java and librdkafka applications with transactions, and a queue, run all the time. Other applications come and go with their topics, groups and
connections. Whatever the broker keeps for days by default expires within minutes here, so the first third of the run fills it. The last third is
then compared with the second. The load has a fixed, low rate, so the machine need not be idle."""
import argparse, concurrent.futures, contextlib, itertools, os, re, shutil, socket, statistics, sys, threading, time
from pathlib import Path

from tests import ROOT
from tests.bench.shared.brokers import Clock, Conditions
from tests.bench.shared.method import LOAD_ERRORS
from tests.bench.shared.production_setup import CLIENTS, PARTITIONS, PREFIX, Application, ProductionPenstock
from tests.bench.shared.tables import number, table

# A figure may grow by this share, or by its amount in NOISE if that is more.
GROWTH_MAX = 0.1
NOISE = {"memory, MB": 2, "mappings": 30, "threads": 8, "descriptors": 15, "files": 30, "files, MB": 1, "objects": 30, "objects, MB": 1}
RATE, COMMIT_MS = 20, 500
VISIT_SECONDS = 6  # between the starts of two short-lived applications of one client
DAY_SECONDS = 86400
QUEUE = PREFIX + "jobs"


def short_periods(keep_ms):
    kept = ["log.retention.ms", "penstock.tier.delete.delay.ms"]
    repeated = ["log.roll.ms", "log.retention.check.interval.ms", "log.cleaner.backoff.ms", "log.cleaner.delete.retention.ms",
                "offsets.retention.check.interval.ms", "transaction.remove.expired.transaction.cleanup.interval.ms",
                "share.coordinator.state.topic.prune.interval.ms", "penstock.tier.backup.interval.ms"]
    internal = ["offsets.topic", "transaction.state.log", "share.coordinator.state.topic"]
    return [*("%s=%d" % (name, keep_ms) for name in kept), *("%s=%d" % (name, keep_ms // 5) for name in repeated),
            *(name + ".num.partitions=3" for name in internal), "offsets.retention.minutes=1",
            *("%s.id.expiration.ms=%d" % (kind, max(keep_ms, 60000)) for kind in ("transactional", "producer")),
            "metadata.log.max.record.bytes.between.snapshots=16384"]


# ---- the load ----

def age_flags(bucket):
    """A deleted topic leaves an empty object for a day, which no setting shortens. So the bucket reports those as a day old."""
    with bucket.lock:
        bucket.modified.update({key: time.time() - DAY_SECONDS - 60 for key in bucket.objects if "/dropped/" in key})


def finish(application):
    application.run()
    application.disconnect()


def come_and_go(application, broker, ended):
    """Leaves most groups and all transactional ids to expire. Returns the number of visits."""
    for visit in itertools.count(1):
        began, name = time.monotonic(), "%s%s-%d" % (PREFIX, application.client, visit)
        broker.create_topics(name)
        application.connect(broker, name, ("commits", "transactions")[visit % 2], RATE, 1, COMMIT_MS)
        finish(application)
        if visit % 3 == 0:
            broker.admin("groups", "delete", name)
        broker.delete_topics(name)
        age_flags(broker.bucket)
        socket.create_connection(("127.0.0.1", broker.port)).close()  # as an uptime monitor does
        with broker.server.send("/metrics", login=broker.server.login) as response:
            assert response.status == 200 and response.read(), "the metrics have status %d" % response.status
        if ended.wait(began + VISIT_SECONDS - time.monotonic()):
            return visit


# ---- the judge ----

def file_sizes(folder):
    """Leaves out the reserve, whose size follows the free space."""
    for parent, folders, files in os.walk(folder):
        for name in folders + files:
            with contextlib.suppress(FileNotFoundError):
                if not name.startswith(".reserve"):
                    yield os.stat(os.path.join(parent, name)).st_blocks * 512


def sample(broker):
    process, files = Path("/proc/%d" % broker.process.pid), list(file_sizes(broker.folder))
    with broker.bucket.lock:
        objects = [len(content) for content in broker.bucket.objects.values()]
        broker.bucket.requests.clear()
    return {"memory, MB": sum(map(int, re.findall(r"(?:RssAnon|VmSwap):\s+(\d+)", (process / "status").read_text()))) * 1024 / 1e6,
            "mappings": (process / "maps").read_text().count("\n"), "threads": len(os.listdir(process / "task")),
            "descriptors": len(os.listdir(process / "fd")), "files": len(files), "files, MB": sum(files) / 1e6,
            "objects": len(objects), "objects, MB": sum(objects) / 1e6}


def medians(samples, figure, parts):
    return [statistics.median(each[figure] for each in samples[len(samples) * i // parts:len(samples) * (i + 1) // parts]) for i in range(parts)]


def growing(samples):
    """Returns a sentence for each figure that has not levelled off."""
    thirds = {figure: medians(samples, figure, 3) for figure in NOISE}
    return ["%s grew from %s to %s" % (figure, number(second), number(last)) for figure, (_, second, last) in thirds.items()
            if last - second > max(GROWTH_MAX * second, NOISE[figure])]


def watch(broker, loads, seconds):
    """Takes a sample each second. Raises the error of a load as soon as it fails."""
    samples, end = [], time.monotonic() + seconds
    while time.monotonic() < end:
        for load in concurrent.futures.wait(loads, 1, concurrent.futures.FIRST_EXCEPTION).done:
            load.result()
        assert broker.server.is_alive(), "the broker has ended"
        samples.append(sample(broker))
        if len(samples) % 60 == 0:
            print("; ".join("%s %s" % (figure, number(value)) for figure, value in samples[-1].items()), flush=True)
    return samples


def endure(broker, seconds, keep_ms):
    """Returns the problems."""
    broker.admin("queues", "create", QUEUE, "-p", str(PARTITIONS), "--backoff", "1s", "--finished-retention", "%dms" % keep_ms, "--dead-retention", "1m")
    for part in "", ".later", ".dead":
        broker.admin("configs", "set", "-t", QUEUE + part, "segment.ms=%d" % (keep_ms // 5))
    for client in CLIENTS:
        broker.create_topics(PREFIX + client)
    ended, clock = threading.Event(), Clock(broker.process.pid)
    with concurrent.futures.ThreadPoolExecutor(2 * len(CLIENTS) + 1) as pool, contextlib.ExitStack() as cleanup:
        def start(client):
            application = Application(client, broker.conditions.folder)
            cleanup.callback(application.kill)
            return application

        cleanup.callback(ended.set)
        staying = {start(client): (PREFIX + client, "transactions") for client in CLIENTS} | {start("Java"): (QUEUE, "queue")}
        for application, (name, kind) in staying.items():
            application.connect(broker, name, kind, RATE, seconds, COMMIT_MS)
        lasting = [pool.submit(finish, application) for application in staying]
        visiting = [pool.submit(come_and_go, start(client), broker, ended) for client in CLIENTS]
        samples = watch(broker, lasting + visiting, seconds)
        ended.set()
        visits = sum(load.result() or 0 for load in lasting + visiting)
    print(table([["median until minute", *(number(seconds / 360 * i) for i in range(1, 7))],
                 *([figure, *map(number, medians(samples, figure, 6))] for figure in NOISE)]))
    print("%d applications came and went. The backup made %d rounds, and the broker used %.1f %% of a CPU."
          % (visits, broker.bucket.rounds, 100 * clock.seconds() / seconds))
    print(broker.admin("cluster", "status"))
    broker.server.stop()
    problems = growing(samples) + re.findall(r"^\S+ error .*", broker.server.text(), re.M | re.I)[:10]
    return problems + ["the stop has not completed the backup"] * (not broker.server.has_logged("backup.complete"))


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--build", default=os.path.join(ROOT, "build/release"))
    parser.add_argument("--minutes", type=float, default=60, help="in less than about four, nothing can level off (default %(default)s)")
    options = parser.parse_args()
    seconds, logs = max(int(options.minutes * 60), 10), Path(options.build, "endurance-logs")
    keep_ms = 1000 * min(max(seconds // 20, 10), 90)
    logs.mkdir(exist_ok=True)
    with Conditions(tune=False) as conditions:
        # Other parts of the release check may rebuild the programs during this hour.
        programs = [shutil.copy(os.path.join(options.build, name), conditions.folder) for name in ("penstockd", "penstock")]
        broker = ProductionPenstock("data", *programs, conditions, short_periods(keep_ms))
        try:
            broker.start(pinned=False)
            problems = endure(broker, seconds, keep_ms)
        except LOAD_ERRORS as why:
            problems = [str(why) or type(why).__name__]
        finally:
            broker.kill()
            shutil.copy(broker.server.log, logs)
            (logs / "files.txt").write_text("".join("%s %d\n" % (path.relative_to(broker.folder), path.stat().st_size)
                                                    for path in sorted(Path(broker.folder).rglob("*"))))
            (logs / "objects.txt").write_text("".join("%s %d\n" % (key, len(content)) for key, content in sorted(broker.bucket.objects.items())))
    print(*("FAIL: " + problem for problem in problems), "The broker's log and the lists of its files and objects are in %s." % logs, sep="\n")
    return 1 if problems else 0


if __name__ == "__main__":
    sys.exit(main())
