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


def measure(broker: Broker, lock_ms: int, seed: int) -> None:
    program, log = Path(TMP, "worker.mjs"), Path(TMP, "runs")
    source = next(block.text for block in manual.blocks("broker/docs/http-queue.md") if "tested by" in block.notes)
    program.write_text(source.replace("console.log(body);", WORK))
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
    arguments = parser.parse_args()
    server = Broker("data", http=True).start()
    try:
        measure(server, arguments.lock_ms, arguments.seed)
    finally:
        server.stop()
