#!/usr/bin/env python3
"""Generates seed inputs for fuzzing from data that Apache Kafka wrote (tests/vectors): seeds.py DIRECTORY

Writes DIRECTORY/<target>/<name>.  The inputs that fuzzing derives from them and that are worth keeping are in corpus/."""
import base64, gzip, json, os, pathlib, re, struct, sys, tarfile

ROOT = pathlib.Path(__file__).resolve().parents[2]
VECTORS = ROOT / "tests/vectors"
KAFKA = VECTORS / "kafka-data"


def lines(name):
    with gzip.open(VECTORS / name, "rt") as file:
        for line in file:
            yield json.loads(line)


def part(content):
    return struct.pack(">H", len(content)) + content


def text_part(text):
    return struct.pack(">h", len(text)) + text


def flexible_versions():
    """Returns the first flexible version of each request, whose header has tagged fields."""
    found = {}
    for path in (ROOT / "protocol/schema").glob("*.msg"):
        for name, version in re.findall(r"^message (\w+)Request request .* flexible (\d+)\+", path.read_text(), re.M):
            found[name] = int(version)
    return found


def messages(put):
    flexible = flexible_versions()
    for line in lines("messages.jsonl.gz"):
        body = bytes.fromhex(line["hex"])
        name = line["message"].replace("HeaderData", "Header") + {"request": "Request", "response": "Response"}.get(line["type"], "")
        if line["variant"] in ("full", "random2") and len(body) < 1500:
            put("message", "%s-%d-%s" % (name, line["version"], line["variant"]), b"%s %d\n%s" % (name.encode(), line["version"], body))
        if line["type"] == "request" and len(body) < 1500:
            header = struct.pack(">hhi", line["key"], line["version"], 7) + text_part(b"seed")
            if line["version"] >= flexible.get(line["message"], 1 << 15):
                header += b"\0"
            put("request", "%s-%d-%s" % (name, line["version"], line["variant"]), b"\0" + part(header + body))
        if line["type"] == "metadata-record" and line["variant"] in ("full", "default"):
            frame = bytes([1, line["key"], line["version"]]) + body
            put("metadata_log", "%s-%d-%s" % (name, line["version"], line["variant"]), b"\0" + part(frame))


def conversation(batch):
    """Returns Produce, ListOffsets and Fetch requests in old versions, whose encoding is simple."""
    topic = struct.pack(">i", 1) + text_part(b"topic") + struct.pack(">ii", 1, 0)
    bodies = [(0, 3, struct.pack(">hhi", -1, 1, 1000) + topic + struct.pack(">i", len(batch)) + batch),
              (2, 1, struct.pack(">i", -1) + topic + struct.pack(">q", -2)),
              (1, 4, struct.pack(">iiiib", -1, 0, 0, 1 << 20, 0) + topic + struct.pack(">qi", 0, 1 << 20)),
              (3, 1, struct.pack(">i", 1) + text_part(b"topic"))]
    return b"\0" + b"".join(part(struct.pack(">hhi", key, version, number) + text_part(b"seed") + body)
                            for number, (key, version, body) in enumerate(bodies))


def batches(put):
    small = []
    for number, line in enumerate(lines("batches.jsonl.gz")):
        batch = bytes.fromhex(line["hex"])
        if len(batch) < 3000:
            put("record_batch", "batch-%d" % number, batch)
            small.append(batch)
        if len(batch) < 1000:
            put("request", "produce-and-fetch-%d" % number, conversation(batch))
    segment = b""
    for offset, batch in enumerate(small[:12]):  # these have at most three records
        segment += struct.pack(">q", offset * 1000) + batch[8:]
    for flags in range(4):
        put("log_recovery", "batches-%d" % flags, bytes([flags, 0, 0, 0]) + part(segment))


def answers(put):
    """Seeds for fuzz_client: the call, the broker's highest version, flags and the responses."""
    topic = struct.pack(">i", 1) + text_part(b"topic") + struct.pack(">ii", 1, 0)
    for number, line in enumerate(lines("batches.jsonl.gz")):
        batch = bytes(8) + bytes.fromhex(line["hex"])[8:]
        if len(batch) < 1000:
            put("client", "fetch-%d" % number, bytes([0, (4, 11, 12, 17)[number % 4], 0]) + part(batch) * 2)
    put("client", "produce", b"\1\1\0" + part(struct.pack(">ihqh", 0, 0, 4000, 1)) +
        part(topic + struct.pack(">hqqi", 0, 0, -1, 0)) * 4)
    put("client", "offsets", b"\3\1\0" + part(topic + struct.pack(">hqq", 0, 5, 6)) +
        part(bytes(4) + topic + struct.pack(">qh", 5, 0)))
    found = {(line["message"], line["version"]): bytes.fromhex(line["hex"]) for line in lines("messages.jsonl.gz")
             if line["type"] == "response" and line["variant"] == "full"}
    for version in range(13):
        metadata = found["Metadata", version]
        put("client", "metadata-%d" % version, bytes([2, version, 1]) + part(metadata) * 4)
        several = [found.get((name, version), b"") for name in ("CreateTopics", "DescribeConfigs", "DescribeLogDirs")]
        put("client", "administration-%d" % version, bytes([4, version, 0]) + b"".join(map(part, several)))
    put("client", "api-versions", b"\2\4\2" + part(found["ApiVersions", 3]) * 3)


def controllers(put):
    """Seeds with each controller response by itself, and with the sequence of responses at a startup."""
    bodies = [bytes.fromhex(line["response"])[5:] for line in lines("controllers.jsonl.gz")]
    for number, body in enumerate(bodies):
        if len(body) < 1500:
            put("quorum_tail", "answer-%d" % number, part(body))
    put("quorum_tail", "start", b"".join(map(part, bodies[:10])))


def kafka_files(put):
    for path in KAFKA.glob("*-0/*"):
        kind = {".snapshot": 4, ".txnindex": 3}.get(path.suffix)
        if kind is not None:
            put("log_recovery", path.parent.name + path.name, bytes([2, 0, kind, 0]) + part(path.read_bytes()))
            put("small_files", path.parent.name + path.name, bytes([{4: 4, 3: 5}[kind]]) + path.read_bytes())
        elif path.name == "leader-epoch-checkpoint":
            put("small_files", path.parent.name + path.name, b"\1" + path.read_bytes())
        elif path.name == "partition.metadata":
            put("small_files", path.parent.name + path.name, b"\2" + path.read_bytes())
    for path in KAFKA.glob("*-checkpoint"):
        put("small_files", path.name, b"\0" + path.read_bytes()[:600])
    put("small_files", "manifest", b"\7" + b"0\n3\n2\n0 500 1 -1 6 12345\n6 0 0 7\n")
    put("small_files", "tiered-manifest", b"\7" + b"1\n6\n3\n1\n6 0 0 -1\n")
    put("tier_object", "name", b"%020d-%020d-%010d-%010d-%020d-%010d-%010d-%010d.seg" % (9, 0, 1, 2, 3, 100, 200, 4))
    put("tier_object", "tail", b"PTL\0" + struct.pack(">qqIIIIqqIIqqqq", 0, 9, 1, 1, 1, 1, 9, 3, 100, 4, 7, 2, 11, 12) + b"se")
    put("tier_object", "checkpoint", b"0\n3\n0\n2\n0 3\n4 8\n")
    put("small_files", "set-aside", b"\6t-0.aside-committed-20231114T221320Z-0123abcd-stray")
    put("small_files", "meta.properties", b"\3" + (KAFKA / "meta.properties").read_bytes())
    log = (KAFKA / "cluster-metadata.log").read_bytes()
    put("metadata_log", "kafka", b"\1" + part(log))
    put("metadata_log", "kafka-begin", b"\1" + part(log[:2000]))


def dumps(put):
    """Seeds for fuzz_dump: the beginnings of Kafka's files, each with the number that selects its file name."""
    logs = ["txn", "__consumer_offsets", "__transaction_state", "__cluster_metadata"]
    others = {".index": 4, ".timeindex": 5, ".txnindex": 6, ".snapshot": 7}
    with tarfile.open(KAFKA / "clean.tar.xz") as archive:
        for member in archive:
            path = pathlib.PurePath(member.name)
            topic = path.parent.name.rpartition("-")[0]
            kind = logs.index(topic) if path.suffix == ".log" and topic in logs else others.get(path.suffix)
            if kind is None or not 0 < member.size < 30000:
                continue
            content = archive.extractfile(member).read(3000)
            if content.strip(b"\0"):
                put("dump", path.parent.name + path.name, bytes([kind, len(content) & 3]) + content)


def configurations(put):
    sample = (ROOT / "conf/penstock.properties").read_text()
    put("config", "sample", b"\0" + re.sub(r"(?m)^(# .*|#$|)\n", "", sample).replace("#", "").encode())
    put("config", "secured", b"\0" + b"""listeners=IN://[::1]:1,OUT://:2,CONTROLLER://:3
listener.security.protocol.map=IN:SASL_PLAINTEXT,OUT:SASL_SSL,CONTROLLER:SSL
advertised.listeners=OUT://host:2
inter.broker.listener.name=IN
sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-512
sasl.mechanism.inter.broker.protocol=PLAIN
listener.name.in.plain.sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required user_a="${env:PENSTOCK_FUZZ}";
listener.name.out.plain.sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required user_a="b";
listener.name.out.ssl.client.auth=required
listener.name.out.scram-sha-512.connections.max.reauth.ms=5
super.users=User:CN=a,O=b;User:${env:PENSTOCK_FUZZ}
max.connections.per.ip.overrides=host:1,::1:2
""")
    table = (ROOT / "broker/core/metadata/configs/config_rows.def").read_text()
    topics = re.findall(r'^CONFIG\(\w+, TOPIC, KAFKA, \w+, "([\w.]+)", \w+, .*?, (?:NULL|"[^"]*"), "([^"]*)", "', table, re.M)
    put("config", "topic", b"\1" + "".join("%s=%s\n" % t for t in topics).encode())
    keys = re.findall(r'"([a-z.]+\.[a-z.]+)"', (ROOT / "protocol/settings/options.def").read_text())
    put("config", "client", b"\2" + "".join("%s=1\n" % k for k in keys).encode())


def certificates(put):
    for path in sorted((VECTORS / "tls").iterdir()):
        kind = {".pem": b"p", ".jks": b"j"}.get(path.suffix)
        if kind is not None:
            put("certificates", path.name, kind + path.read_bytes())
    for number, line in enumerate((VECTORS / "security/distinguished-names.jsonl").read_text().splitlines()):
        put("certificates", "name-%d" % number, b"n" + bytes.fromhex(json.loads(line)["der"]))
    for kind in ("principal", "kerberos"):
        for number, text in enumerate((VECTORS / f"security/{kind}-rules.jsonl").read_text().splitlines()):
            line = json.loads(text)
            put(kind + "_rules", "rules-%d" % number, ("%s\n%s" % (line["rules"], line["name"])).encode())


def logins(put):
    """Seeds for fuzz_login: exchanges of each SASL mechanism, credentials and keys."""
    def vectors(name):
        with open(VECTORS / "security" / name, encoding="utf-8") as file:
            return [json.loads(line) for line in file]

    for number, line in enumerate(vectors("plain.jsonl")):
        put("login", "plain-%d" % number, b"\0" + part(bytes.fromhex(line["token"])))
    for number, line in enumerate(vectors("oauth-unsecured.jsonl")):
        put("login", "oauth-%d" % number, b"\1" + part(line["client_response"].encode()) + part(b"\1"))
    for number, line in enumerate(vectors("scram-final.jsonl")):
        messages = [line[name].encode() for name in ("client_first", "client_final", "server_first")]
        put("login", "scram-%d" % number, b"\2" + b"".join(map(part, messages)))
    keys = (VECTORS / "security/oauth-jwks.json").read_bytes()
    for number, line in enumerate(vectors("jaas.jsonl")):
        put("login", "jaas-%d" % number, b"\3" + part(line["jaas"].encode()) + part(keys))


def decoded_records(put):
    for number, line in enumerate(lines("decoded.jsonl.gz")):
        value, responses = base64.b64decode(line["value"]), [json.loads(text) for text in line["responses"]]
        put("decoder", str(number), b"\0" + b"".join(map(part, [value, base64.b64decode(line["header"] or ""), *map(str.encode, line["responses"])])))
        if responses and not line["header"] and responses[0].get("schemaType") != "JSON":
            schema = responses[0]["schema"].encode()
            if "schemaType" not in responses[0]:
                put("avro", str(number), part(value[5:]) + part(b"text") + schema)
            else:
                put("protobuf", str(number), part(value[5:]) + (b"\0" + schema if b" " in schema else b"\1" + base64.b64decode(schema)))


def schema_pairs(put):
    for number, line in enumerate(lines("schema-pairs.jsonl.gz")):
        kind, document = (b"\3", line["documents"][0][0]) if "documents" in line else (b"\2", "{}")
        put("schema", str(number), kind + part(document.encode()) + part(line["old"].encode()) + line["new"].encode())
    for number, line in enumerate(lines("decoded.jsonl.gz")):
        if len(line["responses"]) == 1 and "schemaType" not in (response := json.loads(line["responses"][0])):
            put("schema", "value-%d" % number, b"\0" + part(line["json"].encode()) + part(b'"int"') + response["schema"].encode())


def main():
    top = pathlib.Path(sys.argv[1])

    def put(target, name, content):
        folder = top / target
        folder.mkdir(parents=True, exist_ok=True)
        (folder / re.sub(r"\W", "-", name)).write_bytes(content)

    for make in (messages, batches, answers, controllers, kafka_files, dumps, configurations, certificates, logins, decoded_records, schema_pairs):
        make(put)
    print(" ".join("%s:%d" % (folder.name, len(os.listdir(folder))) for folder in sorted(top.iterdir())))


main()
