"""Dynamic broker settings take effect at once, and survive a restart."""
import glob, os, re, select, signal, struct

from tests import ROOT
from tests.harness.admin import alter_request
from tests.harness.batches import batch
from tests.harness.client import Closed
from tests.harness.messages import ask
from tests.harness.penstock import TMP, Broker, run, wait_for

broker = Broker().start()
client = broker.client()


def try_alter(name, value, resource="", kind=4):
    return ask(client, "IncrementalAlterConfigs", 1, alter_request(kind, resource, {name: value}))["responses"][0]


def set_option(*change):
    result = try_alter(*change)
    assert result["errorCode"] == 0, result


def refused(name, value, text):
    result = try_alter(name, value, "1")
    assert result["errorCode"] == 42 and text in result["errorMessage"], result


def threads(prefix):
    return sum(name.startswith(prefix) for name in broker.thread_names().values())


def message_max_bytes_moves_the_limit_of_topics():
    assert client.create_topic("plain")[0] == 0
    assert client.create_topic("own", configs=[("max.message.bytes", "500")])[0] == 0
    large = batch([b"x" * 1000])
    assert client.produce("plain", large)[0] == 0
    set_option("message.max.bytes", "900")
    assert client.produce("plain", large)[0] == 10
    set_option("message.max.bytes", "2000", "1")  # more specific
    assert client.produce("plain", large)[0] == 0
    assert client.produce("own", large)[0] == 10


def thread_counts_change_without_dropping_connections():
    before = threads("loop-"), threads("worker-")
    set_option("num.network.threads", "7")
    set_option("num.io.threads", "9")
    set_option("log.cleaner.threads", "3")
    assert (threads("loop-"), threads("worker-"), threads("cleaner-")) == (7, 9, 3), before
    clients = [broker.client() for _ in range(20)]
    assert all(c.produce("plain", batch([b"x"]))[0] == 0 for c in clients)
    set_option("num.network.threads", "1")
    set_option("num.io.threads", "1")
    clients += [broker.client() for _ in range(20)]
    assert all(c.produce("plain", batch([b"x"]))[0] == 0 for c in clients)
    for c in clients:
        c.close()
    set_option("num.network.threads", None)
    set_option("num.io.threads", None)
    set_option("log.cleaner.threads", None)


def connections_are_limited_from_now_on():
    set_option("max.connections", "1")
    late = broker.client()
    late.send_request("ApiVersions", 0, {})
    assert not select.select([late.socket], [], [], 0.3)[0]  # it waits in the kernel's queue
    set_option("max.connections", None)
    assert late.receive()


def a_restart_and_a_reload_keep_altered_settings():
    global client
    broker.stop()
    broker.settings = ["message.max.bytes=300"]
    broker.start()
    client = broker.client()
    large = batch([b"x" * 1000])
    assert client.produce("plain", large)[0] == 0  # this broker's limit is 2000
    broker.process.send_signal(signal.SIGHUP)
    wait_for(lambda: " daemon.reloaded " in broker.text(), "the reload")
    assert client.produce("plain", large)[0] == 0
    set_option("message.max.bytes", None, "1")
    assert client.produce("plain", large)[0] == 10  # the cluster-wide limit is 900
    set_option("message.max.bytes", None)
    assert client.produce("plain", batch([b"x" * 300]))[0] == 10  # the command line's limit is 300


def a_value_that_would_prevent_startup_is_refused():
    refused("log.retention.ms", "0", "log.retention.ms must be unlimited (-1) or, greater than or equal to 1")
    refused("log.cleanup.policy", "compact, delet", "String must be one of: compact, delete")
    refused("compression.type", "zsdt", "String must be one of")
    refused("super.users", "User:me", "Cannot update these configs dynamically")
    set_option("log.cleaner.max.compaction.lag.ms", "5000")
    refused("log.cleaner.min.compaction.lag.ms", "5001",
            "log.cleaner.min.compaction.lag.ms (5001) must not be above log.cleaner.max.compaction.lag.ms (5000)")
    set_option("log.cleaner.max.compaction.lag.ms", None)


def listener_settings_may_change():
    refused("ssl.keystore.location", "/new", "These security configs can be dynamically updated only per-listener using the "
            "listener prefix: [ssl.keystore.location]")
    refused("listener.name.plaintext.ssl.client.auth", "none", "Cannot update these configs dynamically: [listener.name.")
    refused("listener.name.plaintext.ssl.keystore.type", "BKS", "String must be one of: JKS, JCEKS, PKCS12, PEM")
    refused("listener.name.plaintext.max.connections", "0", "Invalid listener.name.plaintext.max.connections 0")
    result = try_alter("listener.name.plaintext.ssl.keystore.location", "/new", "")
    assert (result["errorCode"], result["errorMessage"]) == (42, (
        "Cannot update these configs at default cluster level, broker id must be specified: "
        "[listener.name.plaintext.ssl.keystore.location]")), result
    set_option("listener.name.plaintext.max.connections", "100")
    set_option("listener.name.plaintext.max.connections", "99", "1")
    set_option("listener.name.plaintext.ssl.keystore.password", "hush", "1")
    configs = {entry["name"]: entry for entry in ask(client, "DescribeConfigs", 4, {"resources": [
        {"resourceType": 4, "resourceName": "1", "configurationKeys": None}], "includeSynonyms": True})["results"][0]["configs"]}
    entry = configs["listener.name.plaintext.max.connections"]
    assert (entry["value"], entry["configSource"], entry["readOnly"]) == ("99", 2, True), entry
    assert [(s["name"], s["value"], s["source"]) for s in entry["synonyms"]] == [
        ("listener.name.plaintext.max.connections", "99", 2), ("listener.name.plaintext.max.connections", "100", 3),
        ("max.connections", "2147483647", 5)], entry
    entry = configs["listener.name.plaintext.ssl.keystore.password"]
    assert (entry["value"], entry["isSensitive"], entry["synonyms"][0]["value"]) == (None, True, None), entry
    for name, resource in (("max.connections", ""), ("max.connections", "1"), ("ssl.keystore.password", "1")):
        set_option("listener.name.plaintext." + name, None, resource)


def a_topics_compaction_lags_must_be_consistent():
    text = "conflict topic config setting min.compaction.lag.ms (10) > max.compaction.lag.ms (5)"
    assert client.create_topic("lags", configs=[("min.compaction.lag.ms", "10"), ("max.compaction.lag.ms", "5")]) == (40, text)
    assert client.create_topic("lags", configs=[("max.compaction.lag.ms", "5")])[0] == 0
    result = try_alter("min.compaction.lag.ms", "10", "lags", 2)
    assert (result["errorCode"], result["errorMessage"]) == (40, text), result
    set_option("min.compaction.lag.ms", "5", "lags", 2)


def an_inconsistent_file_is_not_reloaded():
    path = os.path.join(TMP, "reload.properties")
    command = broker.command
    with open(path, "w") as f:
        f.write("message.max.bytes=700\n")
    broker.stop()
    broker.settings = []
    broker.command = lambda port=0: command(port) + ["-c", path]
    broker.start()
    with open(path, "w") as f:
        f.write("message.max.bytes=800\ngroup.consumer.session.timeout.ms=3000\n")
    broker.process.send_signal(signal.SIGHUP)
    wait_for(lambda: "daemon.reload.refused" in broker.text(), "the refusal")
    assert "group.consumer.session.timeout.ms (3000)" in broker.text()
    assert broker.client().produce("plain", batch([b"x" * 700]))[0] == 10
    broker.command = command


def every_event_has_its_logger():
    listed = {entry["name"] for entry in ask(client, "DescribeConfigs", 4, {"resources": [
        {"resourceType": 8, "resourceName": "1", "configurationKeys": None}]})["results"][0]["configs"]}
    used = set()
    for path in (path for top in ("broker", "common", "protocol") for path in glob.glob(os.path.join(ROOT, top, "**/*.c"), recursive=True)):
        with open(path) as f:
            used |= set(re.findall(r'LOG_(?:ERROR|WARN|INFO|DEBUG)\(\s*"([a-z]+)\.', f.read()))
    assert listed == used | {"root"}, listed ^ (used | {"root"})


def a_logger_is_turned_down_and_up():
    garbage = lambda: broker.text().count(" api.request.garbage ")

    def send_garbage():
        other = broker.client()
        other.send_raw(struct.pack(">i", 10) + b"\x7f" * 10)
        try:
            other.receive_exactly(1)
        except Closed:
            pass

    send_garbage()
    assert garbage() == 1
    set_option("api", "ERROR", "1", 8)
    send_garbage()
    assert garbage() == 1
    set_option("api", None, "1", 8)
    send_garbage()
    assert garbage() == 2


run(message_max_bytes_moves_the_limit_of_topics, thread_counts_change_without_dropping_connections,
    connections_are_limited_from_now_on, a_value_that_would_prevent_startup_is_refused, listener_settings_may_change,
    a_topics_compaction_lags_must_be_consistent, a_restart_and_a_reload_keep_altered_settings, every_event_has_its_logger,
    a_logger_is_turned_down_and_up, an_inconsistent_file_is_not_reloaded)
broker.stop()
