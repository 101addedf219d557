"""The manual's outbox loses and repeats no job when its relay is killed between any two steps."""
import os
import signal
import sqlite3
import subprocess
import sys

from tests.harness.manual import blocks, write
from tests.harness.penstock import TMP, Broker, run

FOLDER = os.path.join(TMP, "shop")
ROWS = 130  # the relay needs two requests
# Runs the relay unchanged, and kills it before its Nth step: a request, the reading of a response, or a commit.
KILLER = """
import os, runpy, signal, sqlite3, sys, urllib.request
left, connect, urlopen = int(sys.argv[1]), sqlite3.connect, urllib.request.urlopen
def step():
    global left
    left -= 1
    if left == 0:
        os.kill(os.getpid(), signal.SIGKILL)
def send(*arguments, **options):
    step()
    response = urlopen(*arguments, **options)
    step()
    return response
def traced(path):
    db = connect(path)
    db.set_trace_callback(lambda statement: statement == "COMMIT" and step())
    return db
sqlite3.connect, urllib.request.urlopen = traced, send
runpy.run_path("relay.py")
"""


def python(*arguments: str) -> int:
    return subprocess.run([sys.executable, *arguments], cwd=FOLDER, stderr=subprocess.DEVNULL, timeout=120).returncode


def every_job_arrives_once() -> None:
    for block in blocks("broker/docs/develop/patterns.md"):
        if "file" in block.notes:
            write(os.path.join(FOLDER, block.notes["file"]), block.text.replace("127.0.0.1:9644", "127.0.0.1:%d" % broker.http_port))
    assert python("shop.py", "bicycle") == 0
    assert python("relay.py") != 0, "the queue does not exist yet"
    broker.cli("queues", "create", "shipping")
    db, expected = sqlite3.connect(os.path.join(FOLDER, "shop.db")), ["ship order 1"]
    for step in range(1, 7):
        bodies = ["job %d of round %d" % (number, step) for number in range(ROWS)]
        with db:
            db.executemany("INSERT INTO outbox VALUES (?, ?)", zip(bodies, bodies, strict=True))
        expected += bodies
        assert python("-c", KILLER, str(step)) == -signal.SIGKILL and python("relay.py") == 0
        assert db.execute("SELECT count(*) FROM outbox").fetchone() == (0,)
    assert sorted(broker.cli("consume", "shipping", "-o", "beginning", "-e").splitlines()) == sorted(expected)


broker = Broker("data", http=True).start()
run(every_job_arrives_once)
broker.stop()
