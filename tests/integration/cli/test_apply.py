#!/usr/bin/env -S PYTHONPATH=. python3
"""penstock apply and export, and the same file at the start of a single node."""
import os, re, subprocess
from pathlib import Path

from tests.harness.penstock import BUILD, TMP, Broker, run, wait_for
from tests.harness.queue_client import tear_off
from tests.harness.tiering import TieredBroker

AUTHORIZER = "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer"
SECURED = [AUTHORIZER, "super.users=User:admin;User:ANONYMOUS"]
MATCHES = "The cluster matches the file.\n"
FILE = r"""
topics:
  - {name: copy, partitions: 2, config: {penstock.copy.of: orders}}
  - {name: later, config: {penstock.deliver.to: orders, penstock.ttl.ms: -1}}
  - name: orders
    partitions: 2
    replicas: 1
    config: {retention.ms: 7d}
  - {name: "null", config: {cleanup.policy: [compact, delete], min.cleanable.dirty.ratio: 0.50, preallocate: False}}
acls:
  - {allow: "*", operations: [read, describe-configs], topic: ord, prefix: true}
  - {deny: "CN=\u00e9ve: \e[0m", operations: all, group: "*", host: "::1"}
quotas:
  - {user: alice, client-id: "*", producer_byte_rate: 1MB, request_percentage: 12.5}
  - {ip: 10.0.0.7, connection_creation_rate: 5}
"""


def apply(broker, text, *flags, status=0, error=""):
    done = subprocess.run([os.path.join(BUILD, "penstock"), "apply", "-", *flags, "-b", "127.0.0.1:%d" % broker.port], input=text, text=True,
                          capture_output=True, timeout=60)
    assert done.returncode == status and error in done.stderr, done
    return done.stdout


def file_option(text):
    Path(TMP, "file.yaml").write_text(text)
    return "penstock.apply.file=%s/file.yaml" % TMP


def queues_and_groups_are_declared_and_exported():
    text = """
queues: [{name: mail, backoff_ms: [5s, 1m], lock_ms: 10m, retention_ms: 3d, partitions: 2}, {name: plain}]
topics:
  - {name: mail, config: {flush.messages: 1}}
  - {name: audit, partitions: 2, config: {penstock.copy.of: mail}}
  - {name: dlq.audit, config: {errors.deadletterqueue.group.enable: true}}
groups:
  - {name: auditors, config: {share.auto.offset.reset: earliest, errors.deadletterqueue.topic.name: dlq.audit}}
  - {name: mail, config: {penstock.share.expiry.enable: true}}
"""
    small = ["offsets.topic.num.partitions=1", "share.coordinator.state.topic.num.partitions=1"]
    broker = Broker("queues", small).start()
    for right, wrong, error in (("name: plain", "name: plain, replicas: 2", "queue plain"), ("earliest", "first", "group auditors"),
                                ("10m", "soon", "line 2: lock_ms"), ("name: plain", "name: mail", "twice")):
        apply(broker, text.replace(right, wrong), "--execute", status=1, error=error)
    assert "create queue mail" in apply(broker, text) and broker.cli("export") == "topics: []\nquotas: []\n"
    apply(broker, text, "--execute")
    assert apply(broker, text, "--delete", "topics,settings,queues") == MATCHES
    assert "mail" not in apply(broker, "topics: []", "--delete", "topics")
    assert "conflict rule partitions" in apply(broker, "queues: [{name: mail, partitions: 1}]", status=1)
    exported = broker.cli("export")
    assert all(part in exported for part in ("[5000, 60000]", "flush.messages", "expiry", "auditors")) and ".later" not in exported, exported
    copy = Broker("queues-copy", [*small, file_option(exported)]).start()
    assert copy.cli("export") == exported and apply(copy, text) == MATCHES
    copy.cli("queues", "set", "mail", "--retention", "9d")
    tear_off(copy, "mail.dead")
    assert "9d" in copy.restart().cli("queues", "describe", "mail") and copy.has_logged("apply.conflict")
    assert apply(broker, "queues: [{name: mail}]", "--delete", "queues", "--execute") == "deleted queue plain with all its jobs\n"
    copy.stop()
    broker.stop()


def a_file_is_planned_applied_and_exported():
    broker = Broker("applied", SECURED).start()
    plan = apply(broker, FILE)
    assert plan.startswith("create ACL deny") and "create setting retention.ms of orders: 604800000\n" in plan and "\x1b" not in plan, plan
    assert apply(broker, FILE, "--check", status=1) == plan
    assert broker.cli("export") == "topics: []\nacls: []\nquotas: []\n"
    assert apply(broker, FILE, "--execute").splitlines() == plan.replace("create ", "created ").splitlines()[:-1]
    assert apply(broker, FILE, "--check", "--delete", "topics,settings,acls,quotas") == MATCHES
    assert "--host 0:0:0:0:0:0:0:1" in broker.cli("acls", "list", "-q")
    grown = FILE.replace("partitions: 2", "partitions: 3").replace("7d", "1s").replace("1MB", "5")
    assert "changed topic orders: partitions 2 -> 3\nchanged setting retention.ms of orders: 604800000 -> 1000\n" in apply(broker, grown, "--execute")
    assert "conflict topic orders: partitions 3 -> 2" in apply(broker, FILE, "--execute", status=1, error="nothing was changed")
    assert apply(broker, grown) == MATCHES
    copy = Broker("copy", [*SECURED, file_option(broker.cli("export"))]).start()
    assert copy.cli("export") == broker.cli("export") and apply(copy, grown) == MATCHES
    copy.stop()
    broker.stop()


def only_the_named_kinds_are_deleted():
    broker = Broker("deleted", [*SECURED, file_option(FILE)]).start()
    broker.cli("topics", "create", "_state")
    small = "{topics: [{name: orders}], acls: [], quotas: []}"
    assert apply(broker, small, "--execute") == MATCHES
    apply(broker, "topics:\n", "--execute", "--delete", "topics", status=2, error="the file lacks")
    assert apply(broker, "topics: [{name: 'a b'}]", "--execute", "--delete", "topics", status=1, error="INVALID_TOPIC") == ""
    assert apply(broker, small, "--execute", "--delete", "settings") == "deleted setting retention.ms of orders: 604800000\n"
    assert apply(broker, small, "--execute", "--delete", "topics,acls,quotas").splitlines()[-1].startswith("deleted ACL deny")
    assert broker.cli("topics", "list", "-q").split() == ["_state", "orders"] and broker.cli("export", "acls", "quotas") == "acls: []\nquotas: []\n"
    broker.stop()


def mistakes_are_named():
    broker = Broker("mistakes").start()
    acl = "acls: [{deny: a, operations: read, %s}]"
    for text, error in (("topics:\n- name: a\n  partition: 3", "line 3: unknown field 'partition'"), ("topics: [", "invalid YAML"),
                        ("topics: [{name: a}]\n---\ntopics: [{name: a}]", "topic a appears twice"), ("acls: []\nacls: []", "appears twice"),
                        ("topics: [{name: a, config: {retention.ms: 7x}}]", "a duration"), (acl % "topic: *", "with quotes"),
                        ("x-deep: " + "[" * 200000, "more than 5000 deep"),
                        ("topics: []\n---\nx-deep: " + "{a: " * 200000, "line 3: invalid YAML: it is nested"),
                        ("x-deep: " + "[" * 900 + "]" * 900, "has no topics"),
                        ("", "has no topics"), ("quotas: [{user: a}]", "a quota needs one of"),
                        (acl % "topic: a*", "no wildcards"), (acl % "topic: a, group: g", "exactly one"),
                        (acl % "topic: a, host: web", "not a host name"), (acl % "topic: a, host: ", "expected one value"),
                        (acl % "topic: a" + "\ntopics: [{name: a}]", "SECURITY_DISABLED"), ("quotas: [{request_percentage: 5}]", "needs a user")):
        apply(broker, text, "--execute", status=1, error=error)
    assert broker.cli("export") == "topics: []\nquotas: []\n"
    broker.stop()


def a_restart_restores_the_file_and_deletes_nothing():
    broker = Broker("restarted", [*SECURED, file_option(FILE)]).start()
    assert not broker.restart().has_logged("apply.changed")
    broker.cli("configs", "set", "-t", "orders", "retention.ms=1h", "segment.ms=1h")
    broker.cli("topics", "partitions", "orders", "5")
    expected = broker.cli("export").replace("retention.ms: 3600000", "retention.ms: 604800000")
    assert broker.restart().cli("export") == expected and broker.has_logged("apply.conflict")
    broker.stop()


def a_start_does_not_turn_tiering_off() -> None:
    for deletes in "true", "false":
        text = "topics: [{name: a, config: {remote.storage.enable: false, remote.log.delete.on.disable: %s}}]" % deletes
        broker = TieredBroker("tiered-" + deletes, [file_option(text)]).start()
        broker.cli("configs", "set", "-t", "a", "remote.storage.enable=TRUE")
        expected = broker.cli("export")
        assert broker.restart().cli("export") == expected and broker.has_logged("apply.conflict")
        broker.stop()


def a_restart_does_not_take_back_a_longer_retention():
    text = "topics: [{name: a, config: {retention.ms: 1h, retention.bytes: 1GB, cleanup.policy: delete, segment.ms: 1h}}]"
    broker = Broker("retained", [file_option(text)]).start()
    broker.cli("configs", "set", "-t", "a", "retention.ms=30d", "retention.bytes=-1", "cleanup.policy=compact")
    expected = broker.cli("export")
    broker.cli("configs", "set", "-t", "a", "segment.ms=2h")
    assert broker.restart().cli("export") == expected and "keeps fewer records" in broker.text()
    assert apply(broker, text, "--execute").count("changed setting") == 3
    broker.stop()


def a_start_refuses_exactly_the_changes_that_remove_records() -> None:
    """Each change is a setting, the topic's own value and the file's value."""
    limits = "retention.ms", "retention.bytes", "delete.retention.ms", "min.compaction.lag.ms", "penstock.ttl.ms"
    refused = [*((key, "2000", "1000") for key in limits), ("retention.ms", "1000", "0"), ("penstock.ttl.ms", "0", "1000"),
               ("cleanup.policy", "delete", "compact,delete")]
    made = [*((key, "1000", "2000") for key in limits), ("retention.ms", "1000", "-1"), ("penstock.ttl.ms", "1000", "0"),
            ("cleanup.policy", "compact,delete", "delete"), ("segment.ms", "2000", "1000")]

    def topics(column: int) -> str:
        return "topics:\n" + "".join('  - {name: t%d, config: {%s: "%s"}}\n' % (number, change[0], change[column])
                                     for number, change in enumerate(refused + made))

    broker = Broker("removals", [file_option(topics(1))]).start()
    broker.settings.append(file_option(topics(2)))
    left = broker.restart().cli("export")
    for number, change in enumerate(refused + made):
        value = re.search(r"name: t%d\n.*?%s: ([^\n]*)" % (number, change[0]), left, re.S)
        assert value and value[1].strip('"') == change[1 if change in refused else 2], (change, left)
    broker.stop()


def a_node_that_cannot_apply_its_file_does_not_serve():
    broker = Broker("invalid", [file_option("topic: []")])
    assert subprocess.run([*broker.command(), "--check-config"], capture_output=True).stderr.count(b"line 1: unknown field") == 1
    assert broker.launch().process.wait(60) == 1 and not os.path.exists(broker.dir)
    broker = Broker("unauthorized", [AUTHORIZER, file_option(FILE)])
    assert broker.launch().process.wait(60) == 1 and "super.users" in broker.text() and not broker.has_logged("daemon.ready")
    broker.settings.append("super.users=User:admin")
    broker.start().stop()


def the_next_start_completes_what_a_disk_has_interrupted():
    for error in ("ENOSPC", "EIO"):
        broker = Broker(error, SECURED, faults=True).start()
        broker.stop()
        broker.settings.append(file_option(FILE))
        broker.fail("pwritev", "__cluster_metadata-0/*.log", error, after=6)
        broker.launch().wait_for_event("apply.failed")
        assert broker.has_logged("apply.changed")
        broker.kill()
        broker.work()
        assert apply(broker.start(), FILE) == MATCHES
        broker.stop()


def check_config(broker: Broker) -> subprocess.CompletedProcess[str]:
    return subprocess.run([*broker.command(), "--check-config"], capture_output=True, text=True)


def command(broker: Broker, *words: str) -> subprocess.CompletedProcess[str]:
    return subprocess.run([os.path.join(BUILD, "penstock"), *words, "-b", "127.0.0.1:%d" % broker.port], capture_output=True, text=True, timeout=60)


def status_of(broker: Broker) -> str:
    return command(broker, "cluster", "status").stdout


TYPOS = {"{name: a, config: {retention.hours: 24}}": "retention.hours", "{name: b, config: {cleanup.policy: compacted}}": "compacted",
         "{name: c, replicas: 3}": "replica", "{name: d, replicationFactor: 1}": "unknown field", "{name: e}, {name: e}": "twice",
         "{name: f, config: {penstock.copy.of: good, segment.ms: soon}}": "soon", "{name: g, config: {penstock.ttl.ms: 7x}}": "a duration",
         "{name: h, config: {penstock.copy.of: good, penstock.copy.filter: tag}}": "tag:a|b", "{name: 'i j'}": "INVALID_TOPIC"}


def the_plan_and_check_config_refuse_what_would_fail() -> None:
    broker = Broker("validated", ["delete.topic.enable=false"]).start()
    clashes = {"{name: a.b}, {name: a_b}": "underscores", "{name: a, config: {penstock.copy.of: b}}, {name: b, config: {penstock.copy.of: a}}": "cycle"}
    files = {"topics: [{name: good}, %s]" % entry: error for entry, error in (TYPOS | clashes).items()}
    files["{topics: [{name: good}], quotas: [{ip: 10.0.0.1, producer_byte_rate: 5}]}"] = "Invalid configuration key"
    files["acls: [{deny: a, operations: all, topic: a}]"] = "SECURITY_DISABLED"
    broker.settings.append(file_option(""))
    for text, error in files.items():
        assert apply(broker, text, status=1, error=error) == apply(broker, text, "--execute", status=1, error=error) == ""
        file_option(text)
        checked = check_config(broker)
        assert checked.returncode == 2 and error in checked.stderr, checked
    apply(broker, "topics: [{name: a, config: {penstock.copy.of: absent}}]", status=1, error="does not exist")
    assert broker.cli("export", "topics") == "topics: []\n"
    apply(broker, "topics: [{name: kept}]", "--execute")
    assert apply(broker, "topics: [{name: new}]", "--execute", "--delete", "topics", status=1, error="delete.topic.enable") == ""
    assert check_config(Broker("valid", [*SECURED, file_option(FILE)])).returncode == 0
    broker.stop()


def a_reviewer_sees_a_plan_without_the_right_to_execute_it() -> None:
    rights = "acls: [{allow: ANONYMOUS, operations: [create, describe], topic: [a, old]}]\ntopics: [{name: old}]"
    broker = Broker("reviewed", [AUTHORIZER, "super.users=User:admin", file_option(rights)]).start()
    assert "create topic b" in apply(broker, "topics: [{name: a}, {name: b}]", error="not fully validated")
    assert apply(broker, "topics: [{name: a}, {name: b}]", "--execute", status=1, error="AUTHORIZATION_FAILED") == ""
    assert apply(broker, "topics: [{name: a}]", "--execute", "--delete", "topics", status=1, error="cannot delete topic old") == ""
    file_option(rights.replace("acls: [", "acls: [{allow: ANONYMOUS, operations: delete, cluster: kafka-cluster}, "))
    assert "deleted topic old" in apply(broker.restart(), "topics: []", "--execute", "--delete", "topics")
    broker.stop()


def a_typo_in_a_topic_shows_in_health_until_it_is_corrected() -> None:
    broker = Broker("typos", [file_option("topics: [%s, {name: good}]" % ", ".join(TYPOS)), "penstock.create.topics=a,listed"]).start()
    assert broker.cli("topics", "list", "-q").split() == ["good", "listed"] and "not applied all" in status_of(broker)
    assert all(error in broker.text() for error in TYPOS.values()) and not broker.has_logged("apply.done"), broker.text()
    file_option("topics: [{name: a")
    assert "invalid YAML" in status_of(broker.restart())
    file_option("topics: [{name: a}]")
    apply(broker, "topics: [{name: a}]", "--execute")
    wait_for(lambda: "not applied all" not in status_of(broker), "the end of the finding")
    broker.stop()
    for hidden in "topics:\n- name: a\n  acls: [{deny: a}]", "topics: [{name: a\nacls: []":
        file_option(hidden)
        assert broker.launch().process.wait(60) == 1


def an_acl_that_matches_nothing_is_refused_unless_it_exists() -> None:
    broker = Broker("flawed", SECURED).start()
    for user, kind, name in (("bob", "topic", "a, b"), ("bob", "topic", "a b"), ("alice, bob", "topic", "a"), ("User: bob", "topic", "a"),
                             ("user:bob", "topic", "a"), ("svc-*", "topic", "a"), ("bob", "group", "app-*"), ("bob", "transactional-id", "a")):
        refused = command(broker, "acls", "deny", user, "read", kind, name)
        assert refused.returncode == 2, refused
        apply(broker, "acls: [{deny: '%s', operations: read, %s: '%s'}]" % (user, kind, name), status=1, error=refused.stderr.rpartition(": ")[2])
    broker.cli("acls", "deny", "bob", "read", "group", "a, b", "--force")
    apply(broker, "acls: [{deny: bob, operations: read, topic: 'a, b', force: true}]", status=1, error="count as one")
    exported = command(broker, "export", "acls")
    assert "count as one" in exported.stderr and "count as one" in command(broker, "acls", "list").stderr
    assert apply(broker, exported.stdout, error="warning") == MATCHES
    broker.settings.append(file_option(exported.stdout))
    assert "count as one" in status_of(broker.restart())
    broker.cli("acls", "delete", "bob", "read", "group", "a, b")
    broker.stop()
    assert broker.launch().process.wait(60) == 1 and "leave access open" in broker.text()
    file_option(exported.stdout + "  force: true\n")
    assert broker.start().cli("export", "acls") == exported.stdout
    broker.stop()


def lists_merges_and_usual_spellings_are_read() -> None:
    broker = Broker("spellings", SECURED).start()
    apply(broker, """
x-usual: &usual {partitions: 2, config: {retention.bytes: 10Gi}}
topics: [{<<: *usual, name: a}, {partitions: 3, <<: [*usual], name: b}]
acls: [{deny: [alice, "CN=b,O=c"], operations: read, topic: [a, shop/], prefix: True, host: 10.0.0.0/8}]
""", "--execute")
    broker.cli("topics", "create", "_schemas")
    entry = "- name: %s\n  partitions: %d\n  config:\n    retention.bytes: 10737418240\n"
    assert broker.cli("export", "topics") == "topics:\n" + entry % ("a", 2) + entry % ("b", 3)
    broker.cli("acls", "deny", "eve", "read", "topic", "a", "--prefix", "--host", "10.0.0.0/8")
    assert broker.cli("acls", "list", "-q").count("--prefix --host 10.0.0.0/8") == 5
    broker.stop()


def kafka_create_topics_creates_missing_topics():
    broker = Broker("listed", environment={"KAFKA_CREATE_TOPICS": "a:2:1, b:1:1:compact,b!,c"}, wrapper=["sh", "-c", 'exec "$@" --environment', "sh"])
    expected = "topics: [{name: a, partitions: 2}, {name: b, config: {cleanup.policy: compact}}, {name: c}]"
    assert apply(broker.start(), expected) == MATCHES and broker.has_logged("apply.failed")
    broker.environment["KAFKA_CREATE_TOPICS"] = "a:3:1:compact"
    assert apply(broker.restart(), expected, "--delete", "settings") == MATCHES
    broker.environment["KAFKA_CREATE_TOPICS"] = "d:1:1,d:2:1,e:0:0,:1:1,f:1:1:delete --config retention.ms=1"
    assert broker.restart().cli("topics", "list", "-q").split() == ["a", "b", "c", "d", "f"] and broker.text().count("ignoring e:0:0") == 1
    broker.stop()


run(queues_and_groups_are_declared_and_exported,
    a_file_is_planned_applied_and_exported, only_the_named_kinds_are_deleted, mistakes_are_named, a_restart_restores_the_file_and_deletes_nothing,
    a_node_that_cannot_apply_its_file_does_not_serve, the_next_start_completes_what_a_disk_has_interrupted,
    a_start_does_not_turn_tiering_off, a_start_refuses_exactly_the_changes_that_remove_records,
    a_restart_does_not_take_back_a_longer_retention, kafka_create_topics_creates_missing_topics,
    the_plan_and_check_config_refuse_what_would_fail, a_reviewer_sees_a_plan_without_the_right_to_execute_it,
    a_typo_in_a_topic_shows_in_health_until_it_is_corrected, an_acl_that_matches_nothing_is_refused_unless_it_exists,
    lists_merges_and_usual_spellings_are_read)
