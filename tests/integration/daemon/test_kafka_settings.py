#!/usr/bin/env -S PYTHONPATH=. python3
"""Every broker setting of the recorded Kafka and every variable of its images is obeyed, reported once, or refused.

The tables in broker/docs/reference/generated/kafka-settings.md are built from the daemon's message for each name; --write updates them."""
import glob, os, re, subprocess, sys

from tests.harness.admin import BROKER
from tests.harness.kafka_release import MISSING, daemon, listed_differences, messages_about_unobeyed, names_of, recorded
from tests.harness.metadata_log import append_metadata_record
from tests.harness.penstock import BUILD, TMP, Broker, run, wait_for

PAGE = "broker/docs/reference/generated/kafka-settings.md"
RECORDED = names_of(recorded(), "broker setting")
MISSING_KEYS = names_of({name: pair for name, pair in listed_differences(in_cluster=False).items() if pair[1] == MISSING}, "broker setting")
KAFKA_4 = [key for key in RECORDED if key not in MISSING_KEYS]
OTHERS = """
advertised.host.name advertised.port auto.include.jmx.reporter broker.id.generation.enable control.plane.listener.name
controlled.shutdown.max.retries controlled.shutdown.retry.backoff.ms host.name inter.broker.protocol.version
log.message.downconversion.enable log.message.format.version log.message.timestamp.difference.max.ms offsets.commit.required.acks
password.encoder.secret port reserved.broker.max.id zookeeper.connect zookeeper.connection.timeout.ms
confluent.authorizer.access.rule.providers confluent.balancer.enable confluent.license confluent.metrics.enable
confluent.schema.registry.url confluent.security.event.logger.enable confluent.support.metrics.enable confluent.tier.enable
confluent.tier.feature""".split()

# Names that do not spell a setting.  test_containers.py shows what the obeyed ones do.
OBEYED_VARIABLES = """
ALLOW_PLAINTEXT_LISTENER CLUSTER_ID KAFKA_BROKER_PASSWORD KAFKA_BROKER_USER KAFKA_CERTIFICATE_PASSWORD KAFKA_CLIENT_PASSWORDS
KAFKA_CLIENT_USERS KAFKA_CLUSTER_ID KAFKA_CONTROLLER_PASSWORD KAFKA_CONTROLLER_USER KAFKA_INITIAL_CONTROLLERS
KAFKA_INTER_BROKER_PASSWORD KAFKA_INTER_BROKER_USER KAFKA_KRAFT_CLUSTER_ID KAFKA_LOGS_DIRS KAFKA_MAX_MESSAGE_BYTES
KAFKA_MOUNTED_CONF_DIR KAFKA_SEGMENT_BYTES KAFKA_SSL_KEYSTORE_CREDENTIALS KAFKA_SSL_KEYSTORE_FILENAME KAFKA_SSL_KEY_CREDENTIALS
KAFKA_SSL_TRUSTSTORE_CREDENTIALS KAFKA_SSL_TRUSTSTORE_FILENAME KAFKA_TLS_CLIENT_AUTH KAFKA_TLS_INTERNAL_CLIENT_AUTH
KAFKA_TLS_TRUSTSTORE_FILE KAFKA_TLS_TYPE""".split()
OTHER_VARIABLES = """
BITNAMI_DEBUG BROKER_ID_COMMAND CONFLUENT_METRICS_ENABLE CONFLUENT_SUPPORT_CUSTOMER_ID EXTRA_ARGS JAVA_TOOL_OPTIONS JMX_PORT
KAFKA_ADVERTISED_HOST KAFKA_ADVERTISED_PORT KAFKA_BROKER_ID_COMMAND KAFKA_CFG_MAX_PARTITION_FETCH_BYTES KAFKA_CFG_MAX_REQUEST_SIZE
KAFKA_CLIENT_LISTENER KAFKA_CLIENT_LISTENER_NAME KAFKA_CLIENT_SASL_MECHANISM KAFKA_CONTROLLER_QUORUM_VOTERS_COMMAND
KAFKA_ENABLE_KRAFT KAFKA_GC_LOG_OPTS KAFKA_HEAP_OPTS KAFKA_HOST KAFKA_JMX_HOSTNAME KAFKA_JMX_OPTS KAFKA_JMX_PORT
KAFKA_JVM_PERFORMANCE_OPTS KAFKA_LOG4J_LOGGERS KAFKA_LOG4J_OPTS KAFKA_LOG4J_ROOT_LOGLEVEL KAFKA_NODE_ID_COMMAND KAFKA_OPTS
KAFKA_PORT KAFKA_SKIP_KRAFT_STORAGE_INIT KAFKA_TOOLS_LOG4J_LOGLEVEL KAFKA_VERSION KAFKA_ZOOKEEPER_PASSWORD KAFKA_ZOOKEEPER_PROTOCOL
KAFKA_ZOOKEEPER_TLS_KEYSTORE_PASSWORD KAFKA_ZOOKEEPER_TLS_TRUSTSTORE_FILE KAFKA_ZOOKEEPER_TLS_TRUSTSTORE_PASSWORD
KAFKA_ZOOKEEPER_TLS_TYPE KAFKA_ZOOKEEPER_TLS_VERIFY_HOSTNAME KAFKA_ZOOKEEPER_USER""".split()

MUST_BE_REFUSED = """
alter.config.policy.class.name client.quota.callback.class create.topic.policy.class.name
principal.builder.class sasl.oauthbearer.jwt.validator.class ssl.engine.factory.class""".split()


def verdict(name, lines):
    """Returns (level, reason) of the only message about a name that is not obeyed."""
    assert len(lines) == 1, "%s is reported %d times: %s" % (name, len(lines), lines)
    assert "unknown option" not in lines[0], "%s has no verdict: %s" % (name, lines[0])
    level = lines[0].split(":")[0]
    return level, lines[0].split(" has no effect: ")[1] if level != "error" else re.split(r"(?:=other|_COMMAND): ", lines[0])[1]


def verdicts_of_settings(keys):
    return {key: verdict(key, lines) for key, lines in messages_about_unobeyed(keys).items()}


def verdicts_of_variables(names):
    said = daemon("--check-config", "--environment", **dict.fromkeys(names, "other")).stderr.splitlines()
    return {name: verdict(name, [line for line in said if re.match(r"\w+: %s[ :]" % name, line)]) for name in names}


def table(verdicts):
    rows = {}
    for name, (level, reason) in sorted(verdicts.items()):
        rows.setdefault((["error", "warning", "note"].index(level), reason), []).append("`%s`" % name)
    return "| Name | Result | Reason |\n|---|---|---|\n" + "".join(
        "| %s | %s | %s |\n" % (", ".join(names), ["**refused**", "warning", "note"][level], reason)
        for (level, reason), names in sorted(rows.items()))


def settings_that_restrict_clients_are_refused():
    verdicts = verdicts_of_settings(KAFKA_4)
    assert sorted(key for key, (level, _) in verdicts.items() if level == "error") == MUST_BE_REFUSED
    for key in ("ssl.engine.factory.class", "listener.name.a.ssl.engine.factory.class",
                "listener.name.remote.principal.builder.class", "listener.name.a.oauthbearer.sasl.oauthbearer.jwt.validator.class"):
        assert daemon("--check-config", "--set", key + "=other").returncode == 2, key
    assert daemon("--check-config", "--set", "ssl.trustmanager.algorithm=PKIX").stderr == ""


def obeyed_variables_are_known():
    said = daemon("--check-config", "--environment", **dict.fromkeys(OBEYED_VARIABLES, "other")).stderr
    assert "unknown option" not in said and "has no effect" not in said, said


def every_name_has_the_verdict_that_the_manual_gives():
    verdicts = verdicts_of_settings(KAFKA_4)
    obeyed = [key for key in KAFKA_4 if key not in verdicts]
    parts = {"obeyed": "Penstock supports %d of the %d broker settings of Kafka %s: those among its [options](options.md), "
                       "and `broker.id`, `log.dir` and `config.providers`.\n"
                       % (len(obeyed), len(RECORDED), recorded()["release"]),
             "kafka": table(verdicts),
             "others": table(verdicts_of_settings(OTHERS)),
             "variables": table(verdicts_of_variables(OTHER_VARIABLES))}
    with open(PAGE) as f:
        page = wanted = f.read()
    for name, text in parts.items():
        before, rest = wanted.split("<!-- generated: %s -->\n" % name)
        wanted = "%s<!-- generated: %s -->\n\n%s\n%s" % (before, name, text, rest[rest.index("<!-- end -->"):])
    if "--write" in sys.argv:
        with open(PAGE, "w") as f:
            f.write(wanted)
    else:
        assert page == wanted, "%s is out of date: run this test with --write" % PAGE


def store_as_kafka_does(broker, key, value):
    append_metadata_record(broker, "ConfigRecord", {"resourceType": BROKER, "resourceName": "1", "name": key, "value": value})


def a_security_setting_in_the_metadata_is_not_dropped():
    key = "listener.name.plaintext.ssl.client.auth"
    broker = Broker("stored", ["penstock.http.listener="]).start()
    altered = subprocess.run([os.path.join(BUILD, "penstock"), "configs", "set", "-b", "127.0.0.1:%d" % broker.port, "-n", "1",
                              "listener.name.plaintext.principal.builder.class=org.example.Names"], capture_output=True, text=True)
    assert "Cannot update these configs dynamically" in altered.stderr, altered
    broker.stop()
    store_as_kafka_does(broker, key, "required")
    refused = subprocess.run(broker.command(), capture_output=True, text=True, timeout=60)
    assert refused.returncode == 1 and "the metadata has %s=required" % key in refused.stderr, refused
    broker.settings.append("ssl.client.auth=required")
    broker.start().stop()


def the_metadata_log_gets_a_snapshot_at_the_configured_size():
    broker = Broker("snapshots", ["penstock.http.listener=", "metadata.log.max.record.bytes.between.snapshots=1"]).start()
    assert broker.client().create_topic("t")[0] == 0
    wait_for(lambda: glob.glob(broker.dir + "/__cluster_metadata-0/*.checkpoint"), "a snapshot")
    assert broker.restart().client().fetch("t", 0)[0] == 0
    broker.stop()


def a_setting_is_refused_only_where_it_would_apply():
    def check(*settings):
        result = daemon("--check-config", *[word for setting in settings for word in ("--set", setting)])
        return result.returncode, result.stderr

    tls = ("listeners=SSL://127.0.0.1:0", "ssl.keystore.location=tests/vectors/tls/ec-key.p12", "ssl.keystore.password=store-secret")
    controllers = ("process.roles=broker", "controller.quorum.bootstrap.servers=127.0.0.1:9",
                   "listener.security.protocol.map=CONTROLLER:SSL")
    for key in ("security.providers", "ssl.provider", "ssl.keymanager.algorithm", "ssl.trustmanager.algorithm",
                "listener.name.ssl.ssl.provider"):
        status, said = check(key + "=other")
        assert status == 0 and "warning: --set: %s has no effect" % key in said, said
        for settings in (tls, controllers):
            status, said = check(key + "=other", *settings)
            assert status == 2 and "error: %s=other" % key in said, said
        assert check(key + "=other", *tls, key + "=")[0] == 0
    assert check("host.name=127.0.0.2")[0] == 2 and check("host.name=127.0.0.2", "listeners=PLAINTEXT://127.0.0.1:0")[0] == 0

    zookeeper = ("zookeeper.connect=127.0.0.1:9", "log.dirs=" + os.path.join(TMP, "zookeeper"))
    status, said = check(*zookeeper, "broker.id=2")
    assert status == 2 and "delete zookeeper.connect" in said, said
    status, said = check(*zookeeper, "broker.id=2", "offsets.topic.replication.factor=1")
    assert status == 0 and "warning: node.id=2" in said, said
    assert check(*zookeeper, "default.replication.factor=3")[0] == 2
    Broker("zookeeper", ["penstock.http.listener="]).start().stop()
    status, said = check(*zookeeper, "default.replication.factor=3")
    assert status == 0 and "a separate cluster" in said, said
    assert check(*zookeeper, "broker.id=2")[0] == 0


run(settings_that_restrict_clients_are_refused, obeyed_variables_are_known, every_name_has_the_verdict_that_the_manual_gives,
    a_security_setting_in_the_metadata_is_not_dropped, the_metadata_log_gets_a_snapshot_at_the_configured_size,
    a_setting_is_refused_only_where_it_would_apply)
