"""The topics, records, users and running clients of a small web shop, made with the command line. tests/browser/in_cluster.js knows these data."""
import base64
import json
import math
import os
import struct
import subprocess
import threading
import time
import uuid
from collections.abc import Iterable

from tests.cluster.nodes import eventually
from tests.harness.batches import varint
from tests.harness.messages import uvarint
from tests.harness.mock_registry import MockRegistry, avro_text, framed
from tests.harness.penstock import BUILD

PROGRAM = os.path.join(BUILD, "penstock")
MARKUP = "<img src=x onerror=alert(1)>"
ORDERS = 1200  # in the last hour
PAYMENTS, FIRST_PAYMENT_MS = 120, 1711843200000  # one a minute from 2024-03-31T00:00Z; Europe changes its clocks after the 60th
CUSTOMERS = [("Åsa Lindqvist", "Oslo"), ("René Müller", "Zürich"), ("ليلى حداد", "Amman"), ("Giulia Conti", "Rome"), ('=HYPERLINK("x")', "Leeds")]


def avro_record(name: str, /, **fields: object) -> dict:
    return {"type": "record", "name": name, "fields": [{"name": field, "type": kind} for field, kind in fields.items()]}


ORDER = avro_record("shop.Order", id="long", state={"type": "enum", "name": "State", "symbols": ["NEW", "PAID", "SHIPPED"]},
                    total={"type": "bytes", "logicalType": "decimal", "precision": 9, "scale": 2},
                    customer=avro_record("Customer", name="string", city="string", member="boolean"),
                    items={"type": "array", "items": avro_record("Item", sku="string", quantity="int")},
                    placed={"type": "long", "logicalType": "timestamp-millis"}, note=["null", "string"])
PAYMENT = """syntax = "proto3"; package shop; import "google/protobuf/timestamp.proto";
message Payment { enum Method { CARD = 0; INVOICE = 1; WALLET = 2; }
  int64 order_id = 1; Method method = 2; double amount = 3; string currency = 4; google.protobuf.Timestamp captured = 5; }"""


def encoded(data: bytes) -> str:
    return base64.b64encode(data).decode()


def order(i: int, schema_id: int, now_ms: int) -> dict:
    """The last order has markup in its note, and the one before it an unknown schema."""
    ts = now_ms - round((ORDERS - i + 40 * math.sin((ORDERS - i) / 90)) * 2800)
    name, city = CUSTOMERS[i % 5]
    items = [avro_text("SKU-%d" % (100 + (i + n) % 50)) + varint(n + 1) for n in range(1 + i % 3)]
    value = varint(9007199254740993 + i) + varint(i % 3) + varint(4) + struct.pack(">i", 999 + i * 137) + avro_text(name) + avro_text(city) + \
        bytes([i % 2]) + varint(len(items)) + b"".join(items) + b"\0" + varint(ts) + (b"\2" + avro_text(MARKUP) if i == ORDERS - 1 else b"\0")
    return {"ts": ts, "partition": i % 6, "key": "customer-%d" % (i % 401), "payload_base64": encoded(framed(99 if i == ORDERS - 2 else schema_id, value)),
            "headers": {"order-id": str(i), "traceparent": "00-%032x-%016x-01" % (i * 7 ** 40 % 16 ** 32, i * 7 ** 20 % 16 ** 16)}}


def payment(i: int, schema_id: int) -> dict:
    ts = FIRST_PAYMENT_MS + i * 60000
    captured = b"\x08" + uvarint(ts // 1000)
    value = b"\x08" + uvarint(1000 + i) + b"\x10" + bytes([i % 3]) + b"\x19" + struct.pack("<d", 9.5 + i) + \
        b"\x22\x03EUR\x2a" + bytes([len(captured)]) + captured
    return {"ts": ts, "partition": i % 2, "key_base64": encoded(struct.pack(">q", 1000 + i)), "payload_base64": encoded(framed(schema_id, b"\0" + value))}


def customer(i: int, schema_id: int) -> dict:
    name, city = CUSTOMERS[i % 5]
    value = json.dumps({"name": name, "address": {"city": city, "zip": "%05d" % (i * 977)}, "tags": ["newsletter"] * (i % 2), "credit": None})
    return {"key_base64": encoded(uuid.uuid5(uuid.NAMESPACE_OID, str(i)).bytes), "payload_base64": encoded(framed(schema_id, value.encode()))}


def reading(i: int) -> dict:
    return {"key": "fridge-%d" % (i % 3), "payload_base64": encoded(b"\x82\xa7celsius\xcb" + struct.pack(">d", 3 + i / 4) + b"\xa5alarm\xc2")}


class Shop:
    """Every user's password is "secret". Leaving the `with` block kills the clients."""

    def __init__(self, ca: str, registry: MockRegistry) -> None:
        self.ca, self.registry, self.port = ca, registry, 0
        self.clients: list[subprocess.Popen] = []
        self.closed = threading.Event()

    def __enter__(self) -> "Shop":
        return self

    def __exit__(self, *_: object) -> None:
        self.closed.set()
        for client in self.clients:
            client.kill()
            client.wait()

    def command(self, words: Iterable[str], user: str) -> list[str]:
        settings = ["security.protocol=SASL_SSL", "ssl.ca.location=" + self.ca, "sasl.mechanism=" + ("PLAIN" if user == "node" else "SCRAM-SHA-512"),
                    "sasl.username=" + user, "sasl.password=secret"]
        return [PROGRAM, *words, "-b", "127.0.0.1:%d" % self.port, *(part for setting in settings for part in ("-X", setting))]

    def run(self, *words: str, data: str = "", user: str = "admin", status: int = 0) -> str:
        done = subprocess.run(self.command(words, user), input=data, capture_output=True, encoding="utf-8", timeout=300)
        assert done.returncode == status, (words, done.stdout, done.stderr)
        return done.stdout

    def start(self, *words: str, user: str = "admin") -> subprocess.Popen:
        self.clients.append(subprocess.Popen(self.command([*words, "-q"], user), stdin=subprocess.PIPE, stdout=subprocess.DEVNULL, bufsize=0))
        return self.clients[-1]

    def create(self, topic: str, partitions: int, replicas: int, *settings: str, records: Iterable[dict] = ()) -> None:
        eventually(lambda: self.run("topics", "create", topic, "--if-not-exists", "-p", str(partitions), "-r", str(replicas),
                                    *(part for setting in settings for part in ("-c", setting))) or True, 120)
        eventually(lambda: self.run("offsets", topic), 120)
        self.run("produce", "-J", "-t", topic, data="".join(json.dumps(record) + "\n" for record in records))

    def open_on_two_brokers(self, port: int, nodes_port: int) -> None:
        self.port = nodes_port
        for user in ("admin", "alice", "billing-service", "checkout-service", MARKUP):
            self.run("users", "add", user, data="secret\n", user="node")
        self.port = port
        eventually(lambda: self.run("users", "list"), 120)
        self.grant_access()
        self.write_history()
        self.leave_transactions()
        self.start_consumers()

    def grant_access(self) -> None:
        for acl in ("allow alice read topic orders", "allow alice describe group billing", "allow billing-service read topic orders -G billing",
                    "allow checkout-service write topic stock. --prefix", "allow checkout-service write transactional-id checkout- --prefix",
                    "deny * write topic payments --host 192.0.2.7"):
            self.run("acls", *acl.split())
        self.run("quotas", "set", "-u", "*", "request_percentage=400")
        self.run("quotas", "set", "-u", "checkout-service", "-c", "checkout", "producer_byte_rate=5MB", "consumer_byte_rate=20MB")

    def write_history(self) -> None:
        now_ms = int(time.time() * 1000)
        orders = self.registry.add(json.dumps(ORDER), subject="orders-value")["id"]
        payments = self.registry.add(PAYMENT, "PROTOBUF", "payments-value")["id"]
        self.create("orders", 6, 2, "retention.ms=3d", "retention.bytes=10GB", "penstock.index=key,header:order-id",
                    records=(order(i, orders, now_ms) for i in range(ORDERS)))
        self.create("payments", 2, 2, "retention.ms=-1", records=(payment(i, payments) for i in range(PAYMENTS)))
        self.create("warehouse.cold-storage.sensor-readings.eu-central-1.v2", 2, 1, records=map(reading, range(12)))
        self.create("jobs", 1, 2, records=[{"payload": {"render": "invoice-7.pdf"}}])
        self.create("dlq.jobs", 1, 2, "errors.deadletterqueue.group.enable=true")

    def leave_transactions(self) -> None:
        """One is committed, one aborted, and one stays open."""
        def begin(name: str, state: str, count: int) -> subprocess.Popen:
            producer = self.start("produce", "-t", "stock.movements", "-X", "transactional.id=" + name, "-X", "transaction.timeout.ms=15m",
                                  "-X", "client.id=checkout", user="checkout-service")
            producer.stdin.write(b'{"sku":"SKU-100","change":-1,"is":"%s"}\n' % state.encode())
            eventually(lambda: len(self.run("consume", "stock.movements", "--uncommitted", "-o", "beginning", "-e").splitlines()) == count, 120)
            return producer

        self.create("stock.movements", 1, 2)
        committed = begin("checkout-1", "committed", 1)
        committed.stdin.close()
        assert committed.wait(120) == 0
        begin("checkout-2", "cancelled", 2).kill()
        self.run("transactions", "abort", "checkout-2", "--execute")
        begin("checkout-3", "unfinished", 3)

    def start_consumers(self) -> None:
        self.run("groups", "reset-offsets", "team a/reporting ü", "-t", "orders", "--to-offset", "150", "--execute")
        self.run("groups", "reset-offsets", MARKUP, "-t", "payments", "--to-latest", "--execute")
        for number in (1, 2):
            self.start("consume", "-G", "billing", "orders", "-o", "beginning", "-X", "group.protocol=classic", "-X", "client.id=billing-%d" % number,
                       user="billing-service")
        self.start("consume", "-G", "shipping", "orders", "payments", "-o", "beginning", "-X", "group.protocol=consumer", "-X", "client.id=shipping")
        self.run("configs", "set", "-G", "workers", "share.auto.offset.reset=earliest", "errors.deadletterqueue.topic.name=dlq.jobs",
                 "errors.deadletterqueue.copy.record.enable=true")
        self.start("consume", "--share", "workers", "jobs", "--ack", "reject", "-X", "client.id=renderer")

    def grow(self, third_port: int) -> None:
        """Adds the topics that the third broker has a part of."""
        self.port = third_port
        customers = self.registry.add('{"type":"object"}', "JSON", "customers-value")["id"]
        self.create("customers", 3, 3, "cleanup.policy=compact", records=[*(customer(i, customers) for i in range(20)), {"key": MARKUP, "payload": None}])
        self.create("jobs.later", 3, 3, "penstock.deliver.to=jobs")
        self.run("produce", "-t", "jobs.later", "--delay", "3h", "-K", ":", data="".join("%d:remind\n" % i for i in range(12)))
        self.create("page-views", 6, 3, "retention.ms=12h")
        self.run("consume", "payments", "-e", "-X", "client.id=alices-notebook", user="alice", status=1)
        producer = self.start("produce", "-t", "page-views", "-K", " ", "-X", "client.id=storefront")
        threading.Thread(target=self.browse, args=(producer,), daemon=True).start()

    def browse(self, producer: subprocess.Popen) -> None:
        visit = 0
        while not self.closed.wait(0.5):
            visit += 1
            producer.stdin.write(b'session-%d {"path":"/tea/%d","status":200,"ms":%d}\n' % (visit % 17, visit % 50, visit * 7 % 90))
