"""What the installation contains. test_operations_picture.py fails if a topic setting or a service is missing here."""
from typing import NamedTuple

DAY_MS = 86400000
RECORD_NAME = "io.confluent.kafka.serializers.subject.RecordNameStrategy"
# A segment holds four records at most, and compaction runs as soon as a segment is closed.
SMALL_SEGMENTS = {"internal.segment.bytes": 400}
COMPACTED = {"cleanup.policy": "compact", "min.cleanable.dirty.ratio": 0.0, "min.compaction.lag.ms": 0, "segment.ms": 300}


class Topic(NamedTuple):
    settings: dict[str, object]
    partitions: int = 1
    is_written: bool = True  # by the applications, outside transactions


TOPICS = {
    "gap": Topic({}),
    "plain": Topic(SMALL_SEGMENTS | {"penstock.index": "key"}, 2),
    "synced": Topic({"flush.messages": 1, "flush.ms": 60000, "message.timestamp.type": "LogAppendTime", "min.insync.replicas": 1}),
    "compacted": Topic(COMPACTED | {"delete.retention.ms": 2 * DAY_MS, "max.compaction.lag.ms": DAY_MS}, 3),
    "quiet": Topic({"cleanup.policy": "compact", "min.compaction.lag.ms": DAY_MS}, is_written=False),
    "tiered": Topic(SMALL_SEGMENTS | {"remote.storage.enable": "true", "local.retention.bytes": 1, "local.retention.ms": DAY_MS,
                                      "remote.copy.lag.bytes": 0, "remote.copy.lag.ms": 1}),
    "debits": Topic({}, is_written=False),
    "credits": Topic({}, is_written=False),
    "validated": Topic({"confluent.%s.%s" % (part, name): value for part in ("key", "value")
                        for name, value in (("schema.validation", "true"), ("subject.name.strategy", RECORD_NAME))}),
    "tagged": Topic({}),
    "filtered": Topic({"penstock.copy.of": "tagged", "penstock.copy.filter": "tag:urgent"}, is_written=False),
    "delivered": Topic({}, is_written=False),
    "delayed": Topic({"penstock.deliver.to": "delivered", "penstock.deliver.delay.ms": 1, "penstock.deliver.max.delay.ms": 2 * DAY_MS}),
    "expiring": Topic({"penstock.ttl.ms": DAY_MS}),
    "tuned": Topic({
        "compression.type": "gzip", "compression.gzip.level": 1, "compression.lz4.level": 3, "compression.zstd.level": 1, "file.delete.delay.ms": 1,
        "follower.replication.throttled.replicas": "0:9", "leader.replication.throttled.replicas": "0:9", "index.interval.bytes": 100,
        "max.decompressed.message.bytes": 50000, "max.message.bytes": 1000, "message.timestamp.after.max.ms": DAY_MS,
        "message.timestamp.before.max.ms": DAY_MS, "preallocate": "true", "remote.log.copy.disable": "true", "remote.log.delete.on.disable": "true",
        "retention.bytes": 1 << 30, "retention.ms": 90 * DAY_MS, "segment.bytes": 1 << 21, "segment.index.bytes": 4096, "segment.jitter.ms": 5,
        "unclean.leader.election.enable": "true", "errors.deadletterqueue.group.enable": "true", "penstock.share.priority": 7}),
}
TRANSACTIONAL = ("debits", "credits")
SET_BY_COMMANDS = {"penstock.queue", "penstock.mirror", "penstock.undelete"}

# The applications work on QUEUE. The other queue is paused, and has a job that waits for its retry.
QUEUE, PAUSED_QUEUE = "mail", "reports"
QUEUES = {QUEUE: {"max_attempts": 20, "backoff_ms": [0], "lock_ms": DAY_MS, "dead_retention_ms": 30 * DAY_MS},
          PAUSED_QUEUE: {"max_attempts": 3, "backoff_ms": [DAY_MS], "ordered": True, "partitions": 2, "max_running": 100, "dead_retention_ms": DAY_MS}}
SHARE_GROUP = "auditors"
GROUP_SETTINGS = {SHARE_GROUP: {"share.auto.offset.reset": "earliest", "share.isolation.level": "read_committed", "penstock.share.order": "key"},
                  "billing": {"consumer.session.timeout.ms": 50000}}
USER, PASSWORD = "alice", "a secret of alice"
ACCESS = """
acls:
- {allow: "User:alice", operations: [read], topic: "*"}
- {deny: "User:alice", operations: [read], topic: synced}
- {allow: "User:alice", operations: [read], group: billing}
quotas:
- {user: alice, producer_byte_rate: 1048576}
"""

# For each folder of broker/services: a fact of the first picture that shows the service at work, or the operation that uses it.
SERVICES = {"admin": "user alice", "apply": "quota user=alice", "backup": "restore", "controller": "promote", "http": "queue mail rules lock_ms",
            "lookup": "probe lookup", "mirror": "switch", "queue": "queue reports paused", "relay": "scheduled delayed",
            "schemas": "schema Note 1", "tier": "setting tiered remote.storage.enable"}


def is_of_queue(topic: str) -> bool:
    return topic.partition(".")[0] in QUEUES
