"""kill -9 under load: afterwards every acknowledged batch exists, byte for byte, and the offsets have no gaps.

Segments are small, so that the kill meets rolls, seals and mapped windows; rounds alternate between mapped and written appends.
A round takes a fraction of a second. The seed is the same in every run, so a failure points to a recent change.
PENSTOCK_KILLS sets another number of kills and picks a new seed (make soak); PENSTOCK_SEED sets the seed."""
import os, random, select, signal, time

from tests.harness.batches import batch, raw_batches
from tests.harness.client import Closed
from tests.harness.penstock import Broker

KILLS = int(os.environ.get("PENSTOCK_KILLS", "5"))
SEED = int(os.environ.get("PENSTOCK_SEED", "0")) or (1 if "PENSTOCK_KILLS" not in os.environ
                                                     else random.SystemRandom().randrange(1, 1 << 31))
DICE = random.Random(SEED)
TOPICS = ("fast", "slow", "synced", "often")  # every flush rule: none, flush.messages=1, both with other numbers
# a full index rolls a segment as well: after some 200 kB here
SMALL = [("segment.bytes", "1048576"), ("segment.index.bytes", "600"), ("index.interval.bytes", "4096")]
SETTINGS = {"fast": [("segment.bytes", "3000000"), ("segment.index.bytes", "240")], "slow": SMALL, "synced": SMALL + [("flush.messages", "1")],
            "often": SMALL + [("flush.messages", "7"), ("flush.ms", "20")]}
# CRCs are slow to compute here: a few batches of each size are made once and sent over and over
BATCHES = {"fast": [batch([DICE.randbytes(60000)]) for _ in range(24)],
           "slow": [batch([DICE.randbytes(DICE.randrange(1, 3000))] * (1 + i % 5)) for i in range(24)],
           "synced": [batch([DICE.randbytes(500)] * (1 + i % 3)) for i in range(24)],
           "often": [batch([DICE.randbytes(700)] * (1 + i % 4)) for i in range(24)]}
IN_FLIGHT = {"fast": 8, "slow": 3, "synced": 4, "often": 4}
PER_SECOND = {"fast": 500, "slow": 20000, "synced": 20000, "often": 20000}  # 30 MB/s are enough for a mapped window, and the disk is shared


class Producer:
    """Keeps a few requests in flight on one connection and records the offset of each acknowledged batch."""

    def __init__(self, broker, topic, acknowledged):
        self.client, self.topic, self.acknowledged = broker.client(60), topic, acknowledged
        self.sent = []  # indexes of batches without a response yet
        self.next = 0

    def send_some(self, elapsed):
        while len(self.sent) < IN_FLIGHT[self.topic] and self.next <= PER_SECOND[self.topic] * elapsed:
            self.send()

    def send(self):
        data = BATCHES[self.topic][self.next % 24]
        self.client.send(0, 3, self.client.produce_body(self.topic, data, 0, 1))
        self.sent.append(self.next % 24)
        self.next += 1

    def receive(self):
        error, offset = self.client.read_produce(self.client.receive()[1])
        assert error == 0, "%s: error %d" % (self.topic, error)
        self.acknowledged[offset] = self.sent.pop(0)


def load_until_killed(broker, acknowledged, seconds):
    producers = [Producer(broker, topic, acknowledged[topic]) for topic in TOPICS]
    by_socket = {p.client.socket: p for p in producers}
    started = time.monotonic()
    while time.monotonic() < started + seconds:
        for p in producers:
            p.send_some(time.monotonic() - started)
        for ready in select.select(list(by_socket), [], [], 0.002)[0]:
            by_socket[ready].receive()
    broker.process.send_signal(signal.SIGKILL)
    for p in producers:  # responses sent before the broker died count too
        try:
            while p.sent:
                p.receive()
        except (Closed, OSError):
            pass
        p.client.close()
    broker.process.wait()


def check(client, topic, acknowledged, offset):
    """Reads from `offset` on; returns the end.  Batches that were sent and not acknowledged may be there too."""
    known = {b[12:]: i for i, b in enumerate(BATCHES[topic])}
    missing = {o for o in acknowledged if o >= offset}
    while True:
        error, high_watermark, data = client.fetch(topic, offset, 0, 8 << 20)
        assert error == 0, (topic, offset, error)
        if not data:
            assert offset == high_watermark, (topic, offset, high_watermark)
            break
        for raw in raw_batches(data):
            base = raw.base
            assert base == offset, "%s: offset %d where %d was expected" % (topic, base, offset)
            index = known.get(b"\xff\xff\xff\xff" + raw.data[16:])
            assert index is not None, "%s: bytes at offset %d that were never sent" % (topic, base)
            if base in acknowledged:
                assert index == acknowledged[base], "%s: another batch at offset %d" % (topic, base)
                missing.discard(base)
            offset += raw.count
    assert not missing, "%s: %d acknowledged batches are gone, first %d, end %d" % (topic, len(missing), min(missing),
                                                                                   offset)
    return offset


def main():
    print("seed %d, %d kills" % (SEED, KILLS), flush=True)
    acknowledged = {topic: {} for topic in TOPICS}
    checked = {topic: 0 for topic in TOPICS}
    broker = Broker(settings=["log.retention.check.interval.ms=3600000", "log.flush.offset.checkpoint.interval.ms=100"])
    mapped = "penstock.log.append.mode="
    broker.settings.append(mapped + "auto")
    broker.start()
    client = broker.client()
    for topic in TOPICS:
        assert client.create_topic(topic, configs=SETTINGS[topic])[0] == 0
    for i in range(KILLS):
        # the mapped window opens after a quarter of a second of load
        load_until_killed(broker, acknowledged, DICE.choice((0.02, 0.1, 0.3, 0.45)) + DICE.random() / 10)
        broker.settings[-1] = mapped + DICE.choice(("auto", "auto", "write"))
        broker.start()
        client = broker.client(60)
        for topic in TOPICS:
            # every fifth time from the beginning: older segments must have stayed as they were
            offset = 0 if i % 5 == 4 or i == KILLS - 1 else checked[topic]
            checked[topic] = check(client, topic, acknowledged[topic], offset)
        if i % 5 == 4:  # limits the disk usage
            for topic in TOPICS:
                assert client.delete_topic(topic) == 0
                assert client.create_topic(topic, configs=SETTINGS[topic])[0] == 0
                acknowledged[topic].clear()
                checked[topic] = 0
        client.close()
    broker.stop()


main()
