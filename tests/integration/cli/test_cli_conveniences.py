"""Units, relative times, topics describe, transactions, profiles and Java's client files."""
import json, os, stat, subprocess, time

from tests.harness.batches import batch
from tests.harness.messages import ask
from tests.harness.penstock import BUILD, TMP, Broker, run, wait_for
from tests.harness.tables import table_rows
from tests.harness.transactions import TRANSACTIONAL, Producer, read_committed

HOME = os.path.join(os.path.abspath(TMP), "home")
PROFILES = os.path.join(HOME, ".config/penstock")
broker = Broker(settings=["transaction.partition.verification.enable=false", "transaction.state.log.num.partitions=1",
                          "offsets.retention.minutes=2w"]).start()
ADDRESS = "127.0.0.1:%d" % broker.port
os.mkdir(HOME)


def penstock(*words: str, data: str = "", status: int = 0, **variables: str) -> tuple[str, str]:
    """Returns standard output and standard error. Without variables, PENSTOCK_BROKER names the broker."""
    environment = {name: value for name, value in os.environ.items() if not name.startswith(("XDG_", "PENSTOCK_BROKER", "PENSTOCK_PROFILE"))}
    done = subprocess.run([os.path.abspath(os.path.join(BUILD, "penstock")), *words], input=data, text=True, capture_output=True, timeout=120,
                          cwd=HOME, env={**environment, "HOME": HOME, **(variables or {"PENSTOCK_BROKER": ADDRESS})})
    assert done.returncode == status, done
    return done.stdout, done.stderr


def objects(*words: str) -> list[dict]:
    return [json.loads(line) for line in penstock(*words, "-J")[0].splitlines()]


def write(name: str, text: str) -> str:
    with open(os.path.join(HOME, name), "w") as f:
        f.write(text)
    return name


def settings_take_units_and_describe_shows_them_with_offsets_and_sizes() -> None:
    penstock("topics", "create", "orders", "-p", "2", "-c", "retention.ms=7d", "-X", "request.timeout.ms=1m")
    penstock("configs", "set", "-t", "orders", "retention.bytes=10GB", "segment.bytes=64MiB")
    penstock("produce", "-t", "orders", "-p", "1", data="a\nb\nc\n")
    penstock("records", "delete", "orders", "-p", "1", "-o", "1")
    topic, = objects("topics", "describe", "orders")
    assert topic["settings"] == {"cleanup.policy": "delete", "min.insync.replicas": "1", "retention.bytes": "10000000000",
                                 "retention.ms": "604800000", "segment.bytes": "67108864"}, topic
    assert [(part["start"], part["end"], part["bytes"]) for part in topic["partitions"]] == [(0, 0, 0), (1, 3, topic["bytes"])] and topic["bytes"] > 0
    text = penstock("topics", "describe", "orders")[0]
    assert "retention.ms=604800000  7d\n" in text and table_rows(text, "PARTITION")[1][5:7] == ["1", "3"], text
    penstock("quotas", "set", "-u", "ann", "producer_byte_rate=1MB")
    assert objects("quotas", "list")[0]["quotas"] == {"producer_byte_rate": 1000000}
    for backoff in "1000,5000,30000", "1s,5000,0.5m":
        penstock("configs", "set", "-G", "workers", "penstock.share.retry.backoff.ms=" + backoff)
        assert [one["value"] for one in objects("configs", "describe", "-G", "workers")] == ["1000,5000,30000"]
    for words in ("configs", "set", "-t", "orders", "retention.ms=7GB"), ("topics", "create", "x", "-c", "retention.bytes=1G"), \
            ("cluster", "defaults", "log.retention.hours=90m"), ("partitions", "wait", "--throttle", "fast"):
        assert words[-1] in penstock(*words, status=2)[1]


def times_may_be_relative() -> None:
    now_ms = int(time.time() * 1000)
    lines = [json.dumps({"ts": now_ms - hours * 3600000, "payload": "%dh" % hours}) for hours in (30, 20, 10)]
    errors = penstock("produce", "-J", data="\n".join(line[:-1] + ', "topic": "times", "fields": {}}' for line in lines))[1]
    assert errors.count("the topic times does not exist") == 1, errors
    assert penstock("consume", "times", "-o", "s@-1d", "-o", "e@-15h", "-e")[0] == "20h\n"


def creating_a_topic_by_producing_is_noticed() -> None:
    assert "the topic ordres does not exist" in penstock("produce", "-t", "ordres", data="x\n")[1]
    assert "does not exist" not in penstock("produce", "-t", "ordres", data="x\n")[1]


def a_transaction_is_listed_described_and_aborted() -> None:
    client = broker.client()
    client.create_topic("stock")
    producer = Producer(client, "import", timeout_ms=900000)
    assert producer.send("stock", [b"open"])[0] == 0
    client.produce("stock", batch([b"behind"]))
    assert [(row["transactional_id"], row["state"]) for row in objects("transactions", "list")] == [("import", "Ongoing")]
    assert objects("transactions", "describe", "import")[0]["partitions"] == [{"topic": "stock", "partition": 0}]
    assert objects("transactions", "hanging", "stock", "--older-than", "0", "--execute") == []
    assert "Nothing was changed" in penstock("transactions", "abort", "import")[0]
    assert read_committed(client, "stock") == []
    penstock("transactions", "abort", "import", "--execute")
    assert read_committed(client, "stock") == [b"behind"] and producer.end() != 0
    assert objects("transactions", "list") == [] and len(objects("transactions", "list", "--all")) == 1
    assert "TRANSACTIONAL_ID_NOT_FOUND" in penstock("transactions", "abort", "typo", "--execute", status=1)[1]


def a_hanging_transaction_is_found_and_aborted() -> None:
    client = broker.client()
    client.create_topic("stuck")
    producer = Producer(client, "lost", epochs=False)
    records = batch([b"lost"], timestamp=int(time.time() * 1000) - 3600000, producer=(producer.id, producer.epoch, 0), attributes=TRANSACTIONAL)
    ask(client, "Produce", 11, {"transactionalId": "lost", "acks": -1, "timeoutMs": 30000,
                                "topicData": [{"name": "stuck", "partitionData": [{"index": 0, "records": records}]}]})
    client.produce("stuck", batch([b"behind"]))
    assert objects("transactions", "hanging", "--older-than", "1d") == []
    assert [(row["topic"], row["start_offset"], row["aborted"]) for row in objects("transactions", "hanging")] == [("stuck", 0, False)]
    assert read_committed(client, "stuck") == []
    penstock("transactions", "hanging", "stuck", "--execute")
    wait_for(lambda: read_committed(client, "stuck") == [b"behind"], "the abort", 60)


def a_profile_is_private_and_applies_unless_another_cluster_is_named() -> None:
    write("ca.pem", "")
    secret = write("secret.properties", "sasl.password=a\\\\b\\nc\nssl.ca.location=ca.pem\nbasic.auth.user.info=ann:pw\n")
    penstock("profiles", "save", "secret", "-F", secret, "-X", "security.protocol=SASL_PLAINTEXT", "-X", "sasl.mechanism=PLAIN")
    path = os.path.join(PROFILES, "secret.properties")
    with open(path) as f:
        assert {"sasl.password=a\\\\b\\nc", "ssl.ca.location=%s/ca.pem" % os.path.realpath(HOME)} <= set(f.read().splitlines())
    assert stat.S_IMODE(os.stat(path).st_mode) == 0o600
    shown, = objects("profiles", "show", "secret")
    assert shown["sasl.password"] == shown["basic.auth.user.info"] == "(hidden)", shown
    assert "--replace" in penstock("profiles", "save", "secret", status=1)[1]
    penstock("profiles", "save", "../up", status=2)

    penstock("profiles", "save", "here", "-b", ADDRESS, NOTHING="")
    penstock("profiles", "use", "here")
    assert ADDRESS in penstock("cluster", "ping", NOTHING="")[0]
    penstock("profiles", "use", "secret")  # it lacks a user name, so every use of it fails
    assert objects("profiles", "list") == [{"profile": "here", "current": False}, {"profile": "secret", "current": False}]  # PENSTOCK_BROKER wins
    assert penstock("profiles", "list", PENSTOCK_PROFILE="") == ("PROFILE  CURRENT\nhere     no\nsecret   yes\n", "")
    assert penstock("profiles", "list", PENSTOCK_PROFILE="here")[0] == "PROFILE  CURRENT\nhere     yes\nsecret   no\n"
    assert "PENSTOCK_PROFILE is set to here" in penstock("profiles", "use", "secret", PENSTOCK_PROFILE="here")[1]
    assert "address from %s/here.properties" % PROFILES in penstock("doctor", PENSTOCK_PROFILE="here")[0]
    assert "sasl.username" in penstock("cluster", "ping", status=1, NOTHING="")[1]
    for words in ("--profile", "here"), ("-b", ADDRESS), ("-X", "bootstrap.servers=" + ADDRESS), ("-F", write("b", "bootstrap.servers=" + ADDRESS)):
        penstock("cluster", "ping", *words, NOTHING="")
    penstock("cluster", "ping", PENSTOCK_PROFILE="here")
    penstock("cluster", "ping")

    os.chmod(path, 0o640)
    assert "chmod 600" in penstock("cluster", "ping", "--profile", "secret", status=2)[1]
    penstock("profiles", "delete", "secret")
    assert os.listdir(PROFILES) == ["here.properties"]


def no_security_setting_is_ignored_silently() -> None:
    harmless = "key.serializer=X\nmax.poll.records=5\nssl.protocol=TLSv1.3\nsasl.kerberos.service.name=kafka\nssl.provider=\nlinger.ms=1s\n"
    assert penstock("cluster", "ping", "-F", write("java.properties", harmless))[1] == ""
    assert "expected a regular file" in penstock("cluster", "ping", "-F", HOME, status=2)[1]
    for line in "ssl.provider=FIPS", "schema.registry.ssl.truststore.certificates=x", "securty.protocol=SSL", "consumer.security.protocol=SSL":
        assert "less secure" in penstock("cluster", "ping", "-q", "-F", write("java.properties", line))[1], line


def the_broker_takes_units_too() -> None:
    assert objects("configs", "describe", "-n", "1", "offsets.retention.minutes")[0]["value"] == "20160"
    subprocess.run([os.path.join(BUILD, "penstockd"), "--check-config", "--environment", "-c", os.path.join(HOME, write("units", "log.retention.ms=7d"))],
                   env={**os.environ, "KAFKA_LOG_SEGMENT_BYTES": "64MiB"}, check=True)


def doubtful_times_are_pointed_out() -> None:
    penstock("topics", "create", "doubtful")
    assert penstock("produce", "-qJt", "doubtful", data='{"ts":1700000000,"payload":"a"}\n' * 2)[1].count("not look like milliseconds") == 1
    assert "in the future" in penstock("consume", "doubtful", "-o", "e@+1h")[1]
    assert "after the end" in penstock("consume", "doubtful", "-o", "s@-1h", "-o", "e@2024-05-01 13:00:00.123456")[1]


def the_files_of_rpk_and_of_spreadsheets_are_read() -> None:
    penstock("topics", "create", "rpk", "-c", "retention.ms=-1")
    line = '{"topic":"rpk","value":"v","headers":[{"key":"h","value":"1"}],"timestamp":1700000000000,"partition":0,"offset":9}'
    assert penstock("produce", "-J", data=line)[1] == ""
    assert penstock("consume", "rpk", "-o", "beginning", "-e", "-f", "%T %h %s")[0] == "1700000000000 h=1 v"
    assert penstock("groups", "reset-offsets", "g", "--from-file", "-", "--export", data="rpk;0;1;\n;;;\n")[0] == "rpk,0,1\n"


try:
    run(settings_take_units_and_describe_shows_them_with_offsets_and_sizes, times_may_be_relative, creating_a_topic_by_producing_is_noticed,
        a_transaction_is_listed_described_and_aborted, a_hanging_transaction_is_found_and_aborted,
        a_profile_is_private_and_applies_unless_another_cluster_is_named, no_security_setting_is_ignored_silently, doubtful_times_are_pointed_out,
        the_files_of_rpk_and_of_spreadsheets_are_read, the_broker_takes_units_too)
finally:
    broker.kill()
