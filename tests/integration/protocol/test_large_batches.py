"""Only max.message.bytes and socket.request.max.bytes limit a batch, even one that must wait before it is written."""
import os, subprocess

from tests.harness.penstock import BUILD, TMP, Broker, run

LARGEST = 100000000
path = os.path.join(TMP, "record")
with open(path, "wb") as file:
    file.truncate(66 << 20)  # more than a request may allocate beyond its frame


def produce(topic, *settings, source=(path,)):
    command = [os.path.join(BUILD, "penstock"), "produce", "-b", "127.0.0.1:%d" % broker.port, "-t", topic, *source]
    for setting in ("max.request.size=%d" % LARGEST, "buffer.memory=%d" % (2 * LARGEST), *settings):
        command += ["-X", setting]
    done = subprocess.run(command, capture_output=True, text=True)
    assert done.returncode == 0, (topic, settings, done.stderr)


def a_large_batch_may_wait():
    client = broker.client()
    for topic, configs in ("plain", []), ("packed", [("compression.type", "lz4")]):
        assert client.create_topic(topic, configs=[("max.message.bytes", str(LARGEST)), *configs])[0] == 0
    produce("plain")
    produce("packed")  # on a worker
    broker.restart()
    produce("plain")  # the log's file has to be opened
    produce("plain", "transactional.id=x")  # waits for the transaction coordinator to verify the partition
    assert broker.client().list_offset("plain", -1)[2] == 4, "with the marker"


def a_file_can_fill_a_large_batch():
    """The command paces its reading by the deliveries, but here none happens before the file ends."""
    lines = os.path.join(TMP, "lines")
    with open(lines, "wb") as file:
        file.write((b"x" * 100000 + b"\n") * 80)
    assert broker.client().create_topic("lines", configs=[("max.message.bytes", str(LARGEST))])[0] == 0
    produce("lines", "batch.size=%d" % LARGEST, "linger.ms=3600000", "max.block.ms=3600000", source=("--lines", lines))
    assert broker.client().list_offset("lines", -1)[2] == 80


broker = Broker().start()
run(a_large_batch_may_wait, a_file_can_fill_a_large_batch)
broker.stop()
