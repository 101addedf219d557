"""A daemon that is suspended for a while (SIGSTOP, SIGCONT) continues where it was."""
import os, signal, threading, time

from tests.harness.batches import batch
from tests.harness.penstock import Broker, wait_for

STOPS = 5
SMALL = [("segment.bytes", "1048576"), ("flush.messages", "1")]
broker = Broker(settings=["log.retention.check.interval.ms=20"]).start()
for topic in ("plain", "synced"):
    assert broker.client().create_topic(topic, configs=SMALL[:1 if topic == "plain" else 2])[0] == 0
VALUE = os.urandom(20) * 1000
sent = {"plain": 0, "synced": 0}
ending = threading.Event()
wrong = []


def produce(topic):
    """Produces batches one at a time, and checks by their offsets that none was appended twice."""
    client = broker.client(120)
    data = batch([VALUE])
    while not ending.is_set():
        response = client.produce(topic, data)
        if response != (0, sent[topic]):
            wrong.append((topic, response, sent[topic]))
            return
        sent[topic] += 1


threads = [threading.Thread(target=produce, args=(topic,)) for topic in sent]
for thread in threads:
    thread.start()
for _ in range(STOPS):
    before = dict(sent)
    wait_for(lambda: wrong or all(sent[topic] > before[topic] + 20 for topic in sent), "load", 60)
    broker.process.send_signal(signal.SIGSTOP)
    waiting = broker.client(120)  # the kernel accepts the connection
    correlation = waiting.send_request("ApiVersions", 0, {})
    time.sleep(0.2)  # the length of the suspension, not a wait for a condition
    broker.process.send_signal(signal.SIGCONT)
    assert waiting.receive()[0] == correlation
    waiting.close()
ending.set()
for thread in threads:
    thread.join(60)
assert not wrong, wrong
for restart in (broker.stop, broker.kill):
    for topic, count in sent.items():
        assert broker.client().list_offset(topic, -1)[2] == count, topic
    restart()
    broker.start()
assert "ERROR" not in broker.text(), broker.text()[-2000:]
broker.stop()
