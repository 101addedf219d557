"""The log says who deleted or changed what, and why an authentication failed.  It has no secrets, and no client can forge or flood it."""
import base64, hashlib, json, re, struct, time

from tests.harness.batches import batch
from tests.harness.client import Client
from tests.harness.messages import ask
from tests.harness.penstock import Broker, run, wait_for

WHO = 'principal="User:ANONYMOUS" host='
HOSTILE = 'x" user="root\\\n2030-01-01T00:00:00.000Z INFO  topic.deleted \x1b[2J\u009b'
ESCAPED = r'x\x22 user=\x22root\x5c\x0a2030-01-01T00:00:00.000Z INFO  topic.deleted \x1b[2J\xc2\x9b'
SASL = ["listeners=PLAINTEXT://127.0.0.1:0,SASL_PLAINTEXT://127.0.0.1:0", "sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-256",
        "listener.name.sasl_plaintext.plain.sasl.jaas.config="
        'org.apache.kafka.common.security.plain.PlainLoginModule required user_eve="right";',
        "connection.failed.authentication.delay.ms=0"]


def lines_of(action, event):
    """Returns the fields of the event's log lines that the action causes.  They are written before the response."""
    since = len(broker.text())
    action()
    return [line.split(" %s " % event, 1)[1] for line in broker.text()[since:].splitlines() if line.split()[2] == event]


def expect_change(event, details, api, version, values):
    lines = lines_of(lambda: ask(client, api, version, values), event)
    assert lines == ([] if details is None else [WHO + "127.0.0.1 " + details]), lines


def altering(kind, name, key, value, **more):
    return dict(resources=[{"resourceType": kind, "resourceName": name, "configs": [{"name": key, "value": value}]}], **more)


def topics_are_logged_without_an_authorizer():
    topic = {"name": "t", "numPartitions": 2, "replicationFactor": 1, "configs": [{"name": "retention.ms", "value": "-1"}]}
    expect_change("topic.created", None, "CreateTopics", 7, {"topics": [topic], "validateOnly": 1})
    expect_change("topic.created", 'topic="t" reason=request partitions=2 settings="retention.ms=-1"', "CreateTopics", 7,
                  {"topics": [topic]})
    expect_change("topic.created", None, "CreateTopics", 7, {"topics": [topic]})
    expect_change("topic.created", 'topic="used" reason=auto.create.topics.enable', "Metadata", 1, {"topics": [{"name": "used"}]})
    expect_change("topic.partitions.added", 'topic="t" partitions=3', "CreatePartitions", 3,
                  {"topics": [{"name": "t", "count": 3, "assignments": None}]})
    topic_id = ask(client, "Metadata", 12, {"topics": [{"name": "used"}]})["topics"][0]["topicId"]
    expect_change("topic.deleted", 'topic="used"', "DeleteTopics", 6, {"topics": [{"topicId": topic_id}]})
    expect_change("topic.deleted", None, "DeleteTopics", 1, {"topicNames": ["used"]})
    wait_for(lambda: " partition.deleted topic=used partition=0" in broker.text(), "a line about the partition")
    lines = lines_of(lambda: client.create_topic("bad", configs=[("no.such", "1")]), "api.topic.not_created")
    assert len(lines) == 1 and 'topic="bad" error=INVALID_CONFIG reason="Unknown topic config name: no.such"' in lines[0], lines


def deleted_records_groups_and_offsets_are_logged():
    assert client.produce("t", batch([b"v"] * 5))[0] == 0
    expect_change("records.deleted", 'topic="t" partition=0 before_offset=3', "DeleteRecords", 1,
                  {"topics": [{"name": "t", "partitions": [{"partitionIndex": 0, "offset": 3}]}]})
    commit = {"groupId": HOSTILE, "topics": [{"name": "t", "partitions": [{"partitionIndex": i} for i in (0, 1)]}]}
    ask(client, "FindCoordinator", 0, {"key": HOSTILE})
    wait_for(lambda: ask(client, "OffsetCommit", 2, commit)["topics"][0]["partitions"][0]["errorCode"] == 0, "a commit")
    expect_change("group.offsets.deleted", 'group="%s" topic="t" partitions=1' % ESCAPED, "OffsetDelete", 0,
                  {"groupId": HOSTILE, "topics": [{"name": "t", "partitions": [{"partitionIndex": 0}]}]})
    expect_change("group.deleted", 'group="%s"' % ESCAPED, "DeleteGroups", 1, {"groupsNames": [HOSTILE, "no-such"]})


def retention_names_its_reason():
    for name, setting, value in (("aged", "retention.ms", "1"), ("full", "retention.bytes", "0")):
        assert client.create_topic(name, configs=[(setting, value)])[0] == 0
        data = batch([b"v"] * 4)
        assert client.produce(name, data)[0] == 0
        line = " log.segments.deleted path=%s/%s-0 reason=%s limit=%s segments=1 bytes=%d from_offset=0 before_offset=4\n" % (
            broker.dir, name, setting, value, len(data))
        wait_for(lambda line=line: line in broker.text(), line)


def settings_are_logged_without_secrets():
    changed = 'resource=%s name="%s" operation=set setting="%s" value="%s"'
    for api in ("IncrementalAlterConfigs", "AlterConfigs"):
        expect_change("config.changed", changed % ("topic", "t", "retention.ms", "7777777"), api, 1, altering(2, "t", "retention.ms", "7777777"))
        expect_change("config.changed", None, api, 1, altering(2, "t", "retention.ms", "1", validateOnly=1))
        expect_change("config.changed", None, api, 1, altering(2, "t", "retention.ms", "soon"))
    expect_change("config.replaced", 'resource=topic name="t" settings=0', "AlterConfigs", 1,
                  {"resources": [{"resourceType": 2, "resourceName": "t"}]})
    for name, key, value, shown in (("", "message.max.bytes", "2000000", "2000000"), ("", "plugin.token", "hunter2", "[hidden]"),
                                    ("1", "listener.name.plaintext.ssl.key.password", "hunter2", "[hidden]")):
        expect_change("config.changed", changed % ("broker", name, key, shown), "IncrementalAlterConfigs", 1, altering(4, name, key, value))
    assert "hunter2" not in broker.text()
    entity = [{"entityType": "user", "entityName": None}, {"entityType": "client-id", "entityName": "app"}]
    expect_change("quota.set", 'entity="client-id=app user=<default>" quota="producer_byte_rate" value=1024', "AlterClientQuotas", 1,
                  {"entries": [{"entity": entity, "ops": [{"key": "producer_byte_rate", "value": 1024.0}]}]})


def connect_as(mechanism, first, respond_to_challenge=None):
    other = Client(broker.port_of("SASL_PLAINTEXT"))
    ask(other, "SaslHandshake", 1, {"mechanism": mechanism})
    response = ask(other, "SaslAuthenticate", 1, {"authBytes": first})
    if respond_to_challenge:
        response = ask(other, "SaslAuthenticate", 1, {"authBytes": respond_to_challenge(response["authBytes"].split(b",")[0][2:])})
    other.close()
    assert response["errorCode"] == 58, response
    return response["errorMessage"]


def expect_refusal(user, reason, *login):
    lines = lines_of(lambda: connect_as(*login), "login.refused")
    assert len(lines) == 1 and 'mechanism=%s user="%s" reason="' % (login[0], user) in lines[0] and reason in lines[0], lines


def password_changes_and_failed_authentications_are_logged():
    credential = {"name": "bob", "mechanism": 1, "iterations": 4096, "salt": b"pepper",
                  "saltedPassword": hashlib.pbkdf2_hmac("sha256", b"right", b"pepper", 4096)}
    expect_change("user.password.set", 'user="bob" mechanism=SCRAM-SHA-256', "AlterUserScramCredentials", 0,
                  {"upsertions": [credential, dict(credential, name="weak", iterations=1)]})
    proof = b",p=" + base64.b64encode(bytes(32))
    expect_refusal("eve", "Invalid username or password", "PLAIN", b"\0eve\0guess")
    expect_refusal("", "expected 3 tokens", "PLAIN", b"eve\0guess")
    expect_refusal(ESCAPED, "Invalid username", "PLAIN", b"\0%s\0guess" % HOSTILE.encode())
    expect_refusal("nobody", "has no password", "SCRAM-SHA-256", b"n,,n=nobody,r=abc")
    expect_refusal("bob", "wrong password", "SCRAM-SHA-256", b"n,,n=bob,r=abc", lambda nonce: b"c=biws,r=" + nonce + proof)
    expect_refusal("bob", "malformed", "SCRAM-SHA-256", b"n,,n=bob,r=abc", lambda nonce: b"c=biws,r=abd" + nonce + proof)
    assert "invalid credentials" in connect_as("SCRAM-SHA-256", b"n,,n=nobody,r=abc"), "the client must not learn the reason"
    assert "guess" not in broker.text() and "pepper" not in broker.text()
    expect_change("user.password.deleted", 'user="bob" mechanism=SCRAM-SHA-256', "AlterUserScramCredentials", 0,
                  {"deletions": [{"name": "bob", "mechanism": 1}]})


def a_client_cannot_flood_the_log():
    began = time.monotonic()
    # The token is malformed, because the broker would answer only one wrong password a second.
    lines = lines_of(lambda: [connect_as("PLAIN", b"eve\0guess") for _ in range(300)], "login.refused")
    assert len(lines) <= 10 * (time.monotonic() - began + 2), len(lines)
    topics = [{"name": "t", "partitions": [{"partitionIndex": 0, "offset": 3}] * 1000}]
    began = time.monotonic()
    lines = lines_of(lambda: [ask(client, "DeleteRecords", 1, {"topics": topics}) for _ in range(12)], "records.deleted")
    assert 9900 <= len(lines) <= 10000 + 10 * (time.monotonic() - began + 1), len(lines)
    expect_change("topic.deleted", 'topic="aged"', "DeleteTopics", 1, {"topicNames": ["aged"]})  # other events are still logged
    wait_for(lambda: ask(client, "DeleteRecords", 1, {"topics": topics}) and " before_offset=3 suppressed=" in broker.text(),
             "the number of lines left out")


def json_lines_keep_their_fields_and_no_acl_is_said_to_change():
    other = Broker("json", SASL + ["penstock.logger.format=json", "super.users=User:ANONYMOUS",
                                   "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer"])
    other.launch()
    events = lambda name: [one for one in map(json.loads, re.findall(r"^(\{.*)\n", other.text(), re.M)) if one["event"] == name]
    other.port = int(wait_for(lambda: events("daemon.ready"), "the start", 60)[0]["address"].rsplit(":", 1)[1])
    assert other.client().create_topic("2024")[0] == 0
    ask(other.client(), "AlterUserScramCredentials", 0, {"upsertions": [
        {"name": HOSTILE, "mechanism": 1, "iterations": 4096, "salt": b"s", "saltedPassword": struct.pack("32x")}]})
    other.stop()
    assert [(one["topic"], one["partitions"]) for one in events("topic.created")] == [("2024", 1)]
    assert [(one["principal"], one["user"]) for one in events("user.password.set")] == [("User:ANONYMOUS", ESCAPED)]
    assert not events("acl.changed")


broker = Broker(settings=SASL + ["log.retention.check.interval.ms=50", "offsets.topic.num.partitions=1"]).start()
client = Client(broker.port_of("PLAINTEXT"))
try:
    run(topics_are_logged_without_an_authorizer, deleted_records_groups_and_offsets_are_logged, retention_names_its_reason,
        settings_are_logged_without_secrets, password_changes_and_failed_authentications_are_logged, a_client_cannot_flood_the_log,
        json_lines_keep_their_fields_and_no_acl_is_said_to_change)
finally:
    broker.stop()
