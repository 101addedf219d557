"""On SIGTERM under load, the daemon exits promptly and cleanly, and keeps every acknowledged record."""
import contextlib, glob, os, signal, threading, time

from tests.harness.batches import batch
from tests.harness.client import Closed, fetch_request
from tests.harness.penstock import Broker, wait_for

ROUNDS = int(os.environ.get("PENSTOCK_STOPS", "6"))
LARGE = batch([os.urandom(100000)])
SMALL = batch([b"x" * 50])


class Load:
    """Client threads that work until the broker closes their connections. An error code fails the test."""

    def __init__(self, broker):
        self.broker, self.acknowledged, self.wrong = broker, {"large": 0, "small": 0}, []
        self.running = threading.Semaphore(0)
        jobs = [lambda: self.produce("large", LARGE), lambda: self.produce("small", SMALL),
                lambda: self.consume("large"), lambda: self.consume("small"), self.wait_long, self.make_and_drop]
        self.threads = [threading.Thread(target=self.run, args=(job,)) for job in jobs]
        for thread in self.threads:
            thread.start()
        for _ in jobs:
            assert self.running.acquire(timeout=60)

    def run(self, job):
        try:
            job()
        except (Closed, OSError):
            pass
        except BaseException as e:
            self.wrong.append(repr(e))
            self.running.release()

    def produce(self, topic, data):
        client = self.broker.client(60)
        body = client.produce_body(topic, data)
        for _ in range(5):
            client.send(0, 3, body)
        while True:
            error, offset = client.read_produce(client.receive()[1])
            assert error == 0, error
            self.acknowledged[topic] = offset + 1
            if offset % 10 == 0:
                self.running.release()
            client.send(0, 3, body)

    def consume(self, topic):
        client, offset = self.broker.client(60), 0
        while True:
            error, high_watermark, data = client.fetch(topic, offset, 0, 1 << 20, 500)
            assert error == 0, error
            self.running.release()
            offset = high_watermark

    def wait_long(self):
        client = self.broker.client(60)
        client.create_topic("empty")
        self.running.release()
        client.fetch("empty", 0, max_wait=50000)

    def make_and_drop(self):
        client, waiting = self.broker.client(60), self.broker.client(60)
        while True:
            assert client.create_topic("short", partitions=4)[0] in (0, 36)  # it may exist from before a stop
            waiting.send_request("Fetch", 4, fetch_request("short", 0, partition=1, max_wait=30000))
            assert client.produce("short", SMALL, 2)[0] == 0
            assert client.delete_topic("short") == 0
            waiting.receive()
            self.running.release()


def stop_while_starting(broker):
    """SIGTERM ends a startup that hangs, and no data is lost."""
    path = os.path.join(broker.dir, "small-0", "leader-epoch-checkpoint")
    os.rename(path, path + ".kept")
    os.mkfifo(path)  # opening it blocks until there is a writer
    process = broker.launch().process

    def takes_signals():
        """The signal mask would not tell, because an emulator blocks all signals for a moment before the daemon runs."""
        with contextlib.suppress(FileNotFoundError):
            return any(os.readlink(link) == "anon_inode:[signalfd]" for link in glob.glob("/proc/%d/fd/*" % process.pid))

    wait_for(takes_signals, "the daemon starts", 60)
    process.send_signal(signal.SIGTERM)
    assert process.wait(60) == -signal.SIGTERM
    assert "while still starting" in broker.text()  # the start's own thread may log after it
    os.rename(path + ".kept", path)


def main():
    broker = Broker().start()
    client = broker.client()
    for topic in ("large", "small"):
        assert client.create_topic(topic)[0] == 0
    for i in range(ROUNDS):
        load = Load(broker)
        time.sleep(0.05 * i)  # stop under more and more load
        started = time.monotonic()
        broker.stop()
        print("stopped in %.3f s" % (time.monotonic() - started), flush=True)
        for thread in load.threads:
            thread.join(60)
            assert not thread.is_alive()
        assert not load.wrong, load.wrong
        assert "clean=true" in broker.text().splitlines()[-1]
        broker.start()
        client = broker.client()
        for topic, end in load.acknowledged.items():
            assert client.list_offset(topic, -1)[2] >= end, topic
    end = client.list_offset("small", -1)[2]
    broker.stop()
    stop_while_starting(broker)
    assert broker.start().client().list_offset("small", -1)[2] == end
    broker.stop()


main()
