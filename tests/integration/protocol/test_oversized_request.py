"""The log tells a valid request whose entries exceed the broker's memory from a malformed one."""
import struct

from tests.harness.penstock import Broker, wait_for

METADATA, COUNT = 3, 8000000

broker = Broker("oversized").start()
for names, reason in (bytes(2 * COUNT), "request too large"), (b"", "request body malformed"):
    frame = struct.pack(">hhihi", METADATA, 1, 0, -1, COUNT) + names
    client = broker.client()
    client.send_raw(struct.pack(">i", len(frame)) + frame)
    wait_for(lambda: reason in broker.text(), reason)
broker.stop()
