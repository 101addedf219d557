#!/usr/bin/env -S PYTHONPATH=. python3
"""Counts the runs and the dead letters of a queue in which some jobs crash the manual's HTTP worker. It needs Node.js,
and the variables PENSTOCK_BUILD and PENSTOCK_TMP of a test. DETAILS.md describes the load."""
import argparse
import random
import subprocess
import time
from collections import Counter
from pathlib import Path

from tests.harness import manual
from tests.harness.penstock import TMP, Broker
from tests.harness.queue_client import create_queue

JOBS, CRASHING = 1000, 20
WORK = 'console.log(body); await sleep(100); if (body.startsWith("crash")) process.exit(9); await sleep(100);'
# The time that Node.js needs to start depends on the machine. Here a crash only cuts the worker off, and a new one begins after a fixed time.
IMITATION = """%s
function start() {
  const life = new AbortController();
  const fetch = (url, options) => life.signal.aborted ? new Promise(() => {}) : globalThis.fetch(url, { ...options, signal: life.signal });
  const console = { log: globalThis.console.log, error() {} };
  %s
  life.signal.onabort = () => setTimeout(start, %d);
}
start();"""


def measure(broker: Broker, lock_ms: int, seed: int, restart_ms: int | None) -> None:
    program, log = Path(TMP, "worker.mjs"), Path(TMP, "runs")
    source = manual.read("broker/docs/develop/examples/worker.mjs")
    source = source.replace("console.log(body);", WORK)
    if restart_ms is not None:
        source = IMITATION % (*source.replace("process.exit(9)", "life.abort()").split("\n", 1), restart_ms)
    program.write_text(source)
    queue = create_queue(broker, "thumbnails", max_attempts=5, lock_ms=lock_ms, backoff_ms=[100, 1000, 6000, 20000])
    jobs = [{"body": "%s-%d" % ("crash" if index < CRASHING else "healthy", index)} for index in range(JOBS)]
    random.Random(seed).shuffle(jobs)
    for first in range(0, JOBS, 100):
        queue.put(*jobs[first:first + 100])
    command = ["node", str(program), "http://127.0.0.1:%d" % broker.http_port]
    with log.open("w") as output:
        worker = subprocess.Popen(command, stdout=output)
        try:
            while any(broker.get("/queues/thumbnails")["status"][field] != 0 for field in ("ready", "running", "delayed")):
                if worker.poll() is not None:
                    worker = subprocess.Popen(command, stdout=output)
                time.sleep(0.1)
        finally:
            worker.kill()
            worker.wait()
    dead = broker.cli("consume", "thumbnails.dead", "-o", "beginning", "-e")
    print("most runs of a job: %d; dead letters: %d of %d healthy jobs, %d of %d crashing ones"
          % (max(Counter(log.read_text().split()).values()), dead.count("healthy"), JOBS - CRASHING, dead.count("crash"), CRASHING))


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--lock-ms", type=int, default=3000)
    parser.add_argument("--seed", type=int, default=1, help="chooses the places of the crashing jobs")
    parser.add_argument("--restart-ms", type=int, help="imitates the crashes within one process")
    arguments = parser.parse_args()
    server = Broker("data", http=True).start()
    try:
        measure(server, arguments.lock_ms, arguments.seed, arguments.restart_ms)
    finally:
        server.stop()
