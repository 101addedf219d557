"""The status, doctor, the JSON API and the metrics give the same warnings, and no alert or logged warning is left out without a reason."""
import base64
import json
import os
import re
import resource
import signal
import subprocess
import time
from pathlib import Path

from conf.man.log_events import logged_events
from tests.harness.admin import create
from tests.harness.batches import batch
from tests.harness.certificates import make_crl, make_dated
from tests.harness.client import produce_request
from tests.harness.metrics import scrape
from tests.harness.penstock import BUILD, TMP, Broker, run, wait_for
from tests.harness.tiering import TieredBroker

HOUR, DAY = 3600, 86400
OF_THE_MACHINE = {None, "disk_low", "inodes_low"}
CERTS = Path(TMP, "tls")
CERTS.mkdir()
# This CA has the name of the chart's CA for cert-manager, which resembles that of penstock certs.
subprocess.run([*"openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -keyout ca-key.pem -out ca.pem -subj".split(),
                "/CN=Penstock CA penstock"], cwd=CERTS, check=True, capture_output=True)


def checks_of_metrics(broker):
    return {name.split('"')[1]: value for name, value in scrape(broker).items() if name.startswith("penstock_health_problems{")}


def json_lines(broker, *words):
    return [json.loads(line) for line in broker.cli(*words, "-J").splitlines()]


def await_warnings(broker, *checks):
    """Every view must have exactly these warnings, while the commands succeed and the broker stays ready. Returns the status."""
    wait_for(lambda: {one["check"] for one in broker.get("/overview")["health"]} - OF_THE_MACHINE == set(checks), "the warnings %s" % (checks,))
    lines = json_lines(broker, "cluster", "status")
    assert {line.get("state") for line in lines} - OF_THE_MACHINE == set(checks)
    assert {check for check, count in checks_of_metrics(broker).items() if count} - OF_THE_MACHINE == set(checks)
    assert broker.cli("doctor").count("WARN   node ") == sum("detail" in line for line in lines)
    assert broker.send("/health/ready").status == 200
    text = broker.cli("cluster", "status")
    assert not checks or "working, with a warning" in text
    return text


def publish(name, text):
    Path(TMP, "next").write_text(text)
    return Path(TMP, "next").rename(Path(TMP, name))


def issue_certificate(age, left):
    return publish("store.pem", "".join(Path(path).read_text() for path in make_dated(CERTS, time.time() - age, time.time() + left)))


def issue_crl(age, left):
    return publish("list.crl", make_crl(CERTS, time.time() - age, time.time() + left))


def start_with_tls(name, *settings):
    return Broker(name, ["listeners=PLAINTEXT://127.0.0.1:0,SSL://127.0.0.1:0", "ssl.keystore.type=PEM",
                         "ssl.keystore.location=%s/store.pem" % TMP, *settings]).start()


def every_alert_and_warning_has_a_check_or_a_reason():
    rows = re.findall(r"(?m)^\| (.+) \| (`.+`) \|$", Path("broker/core/WARNINGS.md").read_text())
    listed = [name for _, names in rows for name in re.findall("`(.+?)`", names)]
    known = set(re.findall(r"- alert: (\w+)", Path("conf/prometheus/alerts.yml").read_text()))
    known |= {name for name, event in logged_events().items() if event.levels & {"warn", "error"}}
    assert sorted(listed) == sorted(known), "broker/core/WARNINGS.md: add %s, remove %s, and list each once" % (known - set(listed), set(listed) - known)
    checks = set(re.findall(r'\[CHECK_\w+\] =\s*\{"(\w+)"', Path("protocol/health_report.c").read_text()))
    assert {check for first, _ in rows if first.startswith("`") for check in re.findall("`(.+?)`", first)} <= checks
    assert checks - set(re.findall(r"`(\w+)`", Path("broker/docs/reference/health.md").read_text())) == set()


def a_certificate_warns_only_when_its_renewal_is_overdue():
    for age, left, warns in [(729 * DAY, DAY, True), (700 * DAY, 15 * DAY, False),
                             (17 * HOUR, 7 * HOUR, False), (19 * HOUR, 5 * HOUR, True), (DAY, -1, True)]:
        issue_certificate(age, left)
        broker = start_with_tls("ages")
        text = await_warnings(broker, *["certificate_expiring"] * warns)
        assert ("a certificate of the listener SSL %s at 2" % ("expires" if left > 0 else "expired") in text) == warns
        assert bool(re.search("WARN +tls.certificate", broker.text(broker.log_offset))) == warns
        broker.stop()


def a_certificate_that_no_service_renews_gets_two_days():
    for days, warns in ("1", True), ("3", False):
        subprocess.run([BUILD + "/penstock", "certs", "-q", Path(TMP, days), "--days", days], check=True)
        publish("store.pem", Path(TMP, days, "broker.pem").read_text())
        broker = start_with_tls("ages")
        await_warnings(broker, *["certificate_expiring"] * warns)
        broker.stop()


def a_running_broker_notices_the_age_a_refusal_and_the_renewal():
    store = issue_certificate(700 * DAY, 14 * DAY + 2).read_text()
    broker = start_with_tls("renewal", "ssl.truststore.type=PEM", "ssl.truststore.location=%s/ca.pem" % CERTS,
                            "ssl.crl.location=%s" % issue_crl(DAY, HOUR))
    await_warnings(broker, "certificate_expiring", "crl_expiring")
    for text in "no key", store, "no key":
        publish("store.pem", text)
        broker.process.send_signal(signal.SIGHUP)
        await_warnings(broker, "certificate_expiring", "crl_expiring", *["renewal_refused"] * (text != store))
    issue_certificate(0, DAY)
    issue_crl(0, HOUR)
    await_warnings(broker)
    broker.stop()


def the_certificate_of_the_console_counts():
    broker = Broker("https", ["penstock.http.listener=https://127.0.0.1:0", "ssl.keystore.type=PEM",
                              "ssl.keystore.location=%s" % issue_certificate(89 * DAY, DAY)])
    assert "a certificate of the listener HTTPS expires" in broker.start().cli("cluster", "status")
    broker.stop()


def a_reload_that_is_not_in_force_warns():
    broker, path = Broker("reload"), publish("server.properties", "")
    broker.command = lambda port: [*Broker.command(broker, port), "-c", path]
    broker.start()
    for text, detail in ("super.users=User:b", "need a restart: super.users"), ("", ""), ("num.io.threads=many", "reload was refused"), ("", ""):
        publish("server.properties", text)
        broker.process.send_signal(signal.SIGHUP)
        assert detail in await_warnings(broker, *["settings_unapplied"] * bool(text))
    broker.stop()


def a_stored_setting_that_is_not_in_force_warns():
    broker = Broker("stored").start()
    broker.cli("configs", "set", "-n", "1", "log.cleaner.min.compaction.lag.ms=5000")
    broker.settings.append("log.cleaner.max.compaction.lag.ms=1000")
    broker.restart()
    assert "log.cleaner.min.compaction.lag.ms" in await_warnings(broker, "settings_unapplied")
    broker.cli("configs", "set", "-n", "1", "log.cleaner.min.compaction.lag.ms=500")
    await_warnings(broker)
    broker.stop()


def unreadable_token_keys_warn():
    keys = json.dumps({"keys": [{"kty": "RSA", "kid": "a", "e": "AQAB", "n": base64.urlsafe_b64encode(b"\xc5" * 258).decode()}]})
    broker = Broker("oauth", ["listeners=PLAINTEXT://127.0.0.1:0,SASL_PLAINTEXT://127.0.0.1:0", "sasl.enabled.mechanisms=OAUTHBEARER",
                              "sasl.oauthbearer.jwks.endpoint.url=" + publish("keys.json", keys).resolve().as_uri(),
                              "sasl.oauthbearer.expected.issuer=issuer",
                              "listener.name.sasl_plaintext.oauthbearer.sasl.server.callback.handler.class="
                              "org.apache.kafka.common.security.oauthbearer.OAuthBearerValidatorCallbackHandler",
                              "sasl.oauthbearer.expected.audience=kafka", "penstock.http.auth.listener=PLAINTEXT"]).start()
    for text in "garbage", '{"keys": []}':
        publish("keys.json", text)
        await_warnings(broker, "token_keys_failing")
        publish("keys.json", keys)
        await_warnings(broker)
    broker.stop()


def open_files_near_their_limit_warn():
    broker = Broker("files").start()
    clients = [broker.client() for _ in range(150)]
    clients[-1].api_versions()
    limit = len(os.listdir("/proc/%d/fd" % broker.process.pid)) + 20
    resource.prlimit(broker.process.pid, resource.RLIMIT_NOFILE, (limit, limit))
    await_warnings(broker, "open_files_high")
    for client in clients:
        client.close()
    await_warnings(broker)
    broker.stop()


def all_views_count_the_same_topics():
    broker = Broker("counts", ["offsets.topic.num.partitions=1", "share.coordinator.state.topic.num.partitions=1"]).start()
    create(broker.client(), "orders", partitions=2)
    broker.cli("queues", "create", "mail")
    overview, topics = broker.get("/overview"), broker.get("/topics")
    assert (overview["topics"], overview["partitions"], topics["total"]) == (4, 5, 4) and topics["hidden_internal"] > 0
    assert await_warnings(broker).endswith(": 4 topics, 5 partitions\n")
    broker.stop()


def the_last_backup_is_shown_although_newer_records_wait():
    began_ms = time.time() * 1000
    broker = TieredBroker("backup", ["penstock.tier.backup=true"]).start()
    create(broker.client(), "orders")

    def status_under_load():
        broker.fill("orders", 1)
        return re.search(r"is \d+ s old\nlast backup of broker 1  2\d+-\d\d-\d\dT\d\d:\d\d:\d\dZ\n", broker.cli("cluster", "status"))

    wait_for(status_under_load, "a backup")
    time_ms, = (line["backup_time_ms"] for line in json_lines(broker, "cluster", "status") if "backup_age_ms" in line)
    assert began_ms <= time_ms <= broker.get("/overview")["backup"]["time_ms"]
    broker.stop()


def a_first_backup_of_several_rounds_counts_only_when_it_is_whole():
    broker = TieredBroker("rounds").start()
    client, data = broker.client(), batch([os.urandom(1000000)])
    create(client, "orders", partitions=3)
    for number in range(30):
        assert client.produce("orders", data, number % 3)[0] == 0
    broker.settings += ["penstock.tier.backup=true", "remote.log.manager.copy.max.bytes.per.second=10000000"]
    broker.restart()
    wait_for(lambda: "last backup of" in broker.cli("cluster", "status"), "a backup", 60)
    assert broker.get("/overview")["backup"]["bytes"] >= 30 * len(data)
    broker.kill()


def sync_slowly(broker, times):
    """Each record's sync takes at least 20 ms, unless it begins later than that."""
    client = broker.client()
    for _ in range(times):
        broker.fail("fdatasync", broker.dir + "/", "HOLD")
        client.send_request("Produce", 3, produce_request("orders", batch([b"one"])))
        time.sleep(0.02)
        broker.work()
        assert client.read_produce(client.receive()[1])[0] == 0


def a_slow_disk_gets_a_hint_and_no_warning():
    broker = Broker("slow", http=True, faults=True).start()
    create(broker.client(), "orders")
    sync_slowly(broker, 3)
    assert broker.get("/overview")["hint"] is None and "hint" not in await_warnings(broker)
    hint = wait_for(lambda: sync_slowly(broker, 10) or broker.get("/overview")["hint"], "the hint", 60)
    assert int(re.match(r"a sync in %s usually takes (\d+) ms" % re.escape(broker.dir), hint)[1]) >= 5
    assert all(remedy in hint for remedy in ("larger batches", "faster disk", "penstock.log.durable=false"))
    assert "hint for broker 1  %s\n" % hint in await_warnings(broker)
    assert {"node": 1, "hint": hint} in json_lines(broker, "cluster", "status")
    broker.settings += ["penstock.log.durable=false", "log.flush.interval.messages=1"]
    sync_slowly(broker.restart(), 30)
    assert broker.get("/overview")["hint"] is None
    broker.stop()


run(a_slow_disk_gets_a_hint_and_no_warning, a_certificate_warns_only_when_its_renewal_is_overdue,
    a_running_broker_notices_the_age_a_refusal_and_the_renewal,
    the_certificate_of_the_console_counts, a_certificate_that_no_service_renews_gets_two_days, a_stored_setting_that_is_not_in_force_warns,
    a_reload_that_is_not_in_force_warns, unreadable_token_keys_warn, open_files_near_their_limit_warn,
    a_first_backup_of_several_rounds_counts_only_when_it_is_whole,
    all_views_count_the_same_topics, the_last_backup_is_shown_although_newer_records_wait, every_alert_and_warning_has_a_check_or_a_reason)
