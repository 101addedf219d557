#!/usr/bin/env -S PYTHONPATH=. python3
"""Every node serves the schema registry, and no id is given twice when nodes race or the leader dies."""
import struct
import subprocess
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from tests.cluster.nodes import Cluster, eventually
from tests.cluster.routes import Routes
from tests.harness.admin import TOPIC, alter
from tests.harness.batches import batch, batch_of
from tests.harness.groups import GroupClient
from tests.harness.http_api import AUTHORIZER, plain_users
from tests.harness.mock_registry import framed
from tests.harness.penstock import BUILD, TMP, run
from tests.harness.relaying import named, now_ms, read_until, reschedule_id
from tests.harness.schemas import Schemas, avro_record
from tests.harness.schemas_topic import check_refusals
from tests.harness.teams import grant, log_in

ACLS = [AUTHORIZER, "super.users=User:ANONYMOUS;User:admin"]
EPOCH_OF_BROKERS = struct.pack(">i", -0x5053)
PROGRAM = BUILD + "/penstock"
given: dict[int, str] = {}


def register(node_id: int, number: int, subject: str = "s") -> int:
    text = avro_record("R", n=number)
    found = eventually(lambda: apis[node_id].register(subject, text), 120)
    assert given.setdefault(found, text) == text, "the id %d was given twice" % found
    return found


def check_all_ids() -> None:
    assert sorted(given) == list(range(1, len(given) + 1))
    for api in apis.values():
        versions = eventually(lambda api=api: api.get("/schemas"), 120)
        assert len(versions) == len(given) and {one["id"]: one["schema"] for one in versions} == given


def nodes_race_for_ids() -> None:
    with ThreadPoolExecutor(9) as pool:
        list(pool.map(lambda n: register(1 + n % 3, n // 2), range(90)))
    check_all_ids()


def batches_race_at_every_node() -> None:
    def register_three(number: int) -> None:
        texts = [avro_record("R", n=1000 + 3 * number + index) for index in range(3)]
        while texts:  # a batch may end early
            body = {"requests": [{"method": "POST", "path": "/subjects/s/versions", "body": {"schema": text}} for text in texts]}
            for response in eventually(lambda body=body: apis[1 + number % 3].do("POST", "/batch", body), 120)["responses"]:
                text = texts.pop(0)
                assert given.setdefault(response["body"]["id"], text) == text, response

    with ThreadPoolExecutor(6) as pool:
        list(pool.map(register_three, range(12)))
    check_all_ids()


def a_change_is_visible_at_once_everywhere() -> None:
    routes.create("t", [[1], [2], [3]], {"confluent.value.schema.validation": "true"})
    for node_id in apis:
        client, other = cluster.brokers[node_id].client(), 1 + node_id % 3
        eventually(lambda client=client, node_id=node_id: client.produce("t", batch([b"text"]), node_id - 1)[0] == 87, 120)
        assert client.produce("t", batch([framed(register(other, 100 + node_id, "t-value"), b"\0")]), node_id - 1)[0] == 0
        assert register(other, 110 + node_id) == apis[node_id].get("/subjects/s/versions/latest")["id"]
        assert apis[node_id].get("/schemas/ids/%d" % register(other, 120 + node_id))


def every_node_applies_the_users_permissions() -> None:
    grant(cluster.brokers[1].client(), "alice", "WRITE Topic t")
    text = batch([b"text"])
    for node_id, node in cluster.brokers.items():
        alice, schema = Schemas(node, "alice:secret"), avro_record("R", n=130 + node_id)
        given[eventually(lambda alice=alice, schema=schema: alice.register("t-value", schema), 120)] = schema
        assert eventually(lambda alice=alice: alice.get("/subjects"), 120) == ["t-value"]
        assert alice.offer("s", schema)[0] == alice.error("GET", "/schemas/ids/1") == alice.error("DELETE", "/subjects/t-value") == 40301
        assert log_in(node.inner_port, "alice").produce("t", text[:12] + EPOCH_OF_BROKERS + text[16:], node_id - 1)[0] == 87
        assert node.ask("POST", "/topics/t/records", {"value": "text", "partition": 0})[0] in (400, 422)


def an_accepted_record_is_delivered_to_another_node() -> None:
    first, second = cluster.brokers[1].client(), cluster.brokers[2].client()
    routes.create("due", [[2]], through=1)
    eventually(lambda: routes.create("later", [[1]], {"penstock.deliver.to": "due"}, through=1, may_exist=True), 120)
    waiting = batch_of([named(b"early", now_ms() + 3600000)])
    eventually(lambda: first.produce("later", waiting)[0] == 0, 120)
    assert alter(first, TOPIC, "due", {"confluent.value.schema.validation": "true"})[0] == 0
    eventually(lambda: second.produce("due", batch([b"text"]))[0] == 87, 120)
    assert first.produce("later", batch_of([reschedule_id(b"early", now_ms())]))[0] == 0
    read_until(second, "due", b"early")
    eventually(lambda: first.produce("later", waiting)[0] == 87, 120)


def every_node_sees_another_owner() -> None:
    """Node 3 knows the topic of the groups, but is still creating its replica."""
    cluster.brokers[3].fail("*", "/__consumer_offsets-0", "HOLD")
    routes.create("__consumer_offsets", [[1, 2, 3]], {"cleanup.policy": "compact"}, through=1)
    other = GroupClient(cluster.brokers[eventually(lambda: routes.coordinator("schema-registry", 0), 120)].port)
    member = other.join("schema-registry", kind="sr", session=120000)[4]
    other.join("schema-registry", member, kind="sr", session=120000)
    for node in cluster.brokers.values():
        eventually(lambda node=node: node.get("/topics/__consumer_offsets"), 120)
    assert {api.offer("owned", '"int"')[0] for api in apis.values()} == {42205}
    cluster.brokers[3].work()
    assert other.leave("schema-registry", member) == 0


def a_node_refuses_harm_before_it_forwards() -> None:
    check_refusals(cluster.brokers[2].client())


def the_leader_is_killed_during_registrations() -> None:
    leader = routes.leader("_schemas", 0)
    others = [node_id for node_id in apis if node_id != leader]
    with ThreadPoolExecutor(6) as pool:
        attempts = [pool.submit(register, others[n % 2], 200 + n) for n in range(40)]
        attempts[5].result()
        cluster.brokers[leader].kill()
        assert all(apis[node_id].get("/schemas/ids/1") for node_id in others), "known ids need no leader"
        assert all(attempt.result() for attempt in attempts)
    cluster.brokers[leader].start()
    register(leader, 300)
    check_all_ids()


def commands_find_a_registry_on_any_node() -> None:
    """The first node serves no registry, so the user's commands and files must lead to the others."""
    first = cluster.brokers[1]
    first.stop()
    first.settings.append("penstock.http.listener=")
    first.start()
    first.cli("topics", "create", "found")
    first.cli("acls", "allow", "alice", "read,write", "topic", "found")
    eventually(lambda: apis[2].register("found-value", '"int"'), 120)
    login = ["-b", "127.0.0.1:%d" % first.inner_port, "-X", "security.protocol=SASL_PLAINTEXT", "-X", "sasl.mechanism=PLAIN",
             "-X", "sasl.username=alice", "-X", "sasl.password=secret"]
    eventually(lambda: subprocess.run([PROGRAM, "produce", "found", "-s", "value=avro", *login], input=b"7\n").returncode == 0)
    first.cli("users", "create", "carol", "--client-files", TMP + "/carol")
    urls = Path(TMP, "carol/carol.properties").read_text().split("schema.registry.url=")[1].strip().split(",")
    assert sorted(urls) == sorted("http://127.0.0.1:%d/registry" % cluster.brokers[node_id].http_port for node_id in (2, 3))
    cluster.brokers[2].stop()
    for flags in [], ["-r", ",".join(urls)], ["-r", ",".join(reversed(urls))]:
        assert subprocess.check_output([PROGRAM, "schemas", "show", "found-value", *login, *flags]).strip() == b'"int"'


cluster = Cluster()
cluster.controllers[0].configure(ACLS)
with cluster:
    settings = ["penstock.http.listener=http://127.0.0.1:0", "offsets.topic.num.partitions=1", "offsets.topic.replication.factor=3",
                "group.initial.rebalance.delay.ms=0", *ACLS, *plain_users("USERS", "admin", "alice"), "penstock.http.auth.listener=USERS",
                "listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,USERS:SASL_PLAINTEXT", "inter.broker.listener.name=PLAINTEXT"]
    for added in [cluster.add(node_id, settings, "admin:secret", faults=node_id == 3) for node_id in (1, 2, 3)]:
        added.settings.append("listeners=PLAINTEXT://127.0.0.1:%d,USERS://127.0.0.1:%d" % (added.fixed_port, added.inner_port))
    apis = {node_id: Schemas(node.start()) for node_id, node in cluster.brokers.items()}
    routes = Routes(cluster)
    run(nodes_race_for_ids, batches_race_at_every_node, a_change_is_visible_at_once_everywhere, every_node_applies_the_users_permissions,
        a_node_refuses_harm_before_it_forwards, an_accepted_record_is_delivered_to_another_node, every_node_sees_another_owner,
        the_leader_is_killed_during_registrations, commands_find_a_registry_on_any_node)
