"""Writes to a stopped broker's metadata log, as Apache Kafka's controller does."""
import glob
import struct

from tests.harness.batches import batch, raw_batches
from tests.harness.messages import encode
from tests.harness.penstock import Broker

RECORD_TYPES = {"RegisterBrokerRecord": 0, "ConfigRecord": 4, "PartitionChangeRecord": 5}


def append_metadata_record(broker: Broker, name: str, fields: dict, version: int = 0) -> None:
    with open(max(glob.glob(broker.dir + "/__cluster_metadata-0/*.log")), "r+b") as f:
        *_, last = raw_batches(f.read())
        added = batch([bytes([1, RECORD_TYPES[name], version]) + encode(name, version, fields)], keys=[None], base_offset=last.end)
        f.seek(last.position + len(last.data))
        f.write(added[:12] + struct.pack(">i", last.epoch) + added[16:])
