"""The operations that need Java: a single node becomes a cluster, a node is replaced, and Apache Kafka takes the data directory for a while."""
import os
import re
import shutil
import time

from tests.clients.install import install_java, tail
from tests.clients.kafka import Kafka
from tests.cluster.combined import controller_settings
from tests.cluster.nodes import eventually
from tests.harness.client import kafka_responds
from tests.harness.messages import ask
from tests.histories.operations.case import Case
from tests.histories.operations.installation import COMMON, Node
from tests.histories.operations.restarts import restore_stopped

SECONDS = 600
PATIENT = ["initial.broker.registration.timeout.ms=600000", "broker.session.timeout.ms=60000"]  # for a busy machine
# Kafka has no HTTP API and none of Penstock's own settings.
ONLY_PENSTOCK_SHOWS = (r"(queue|scheduled|schema): ", r"probe: (?!login|denied)", r"(group-)?setting: \S+ (penstock|confluent)\.\S+ is absent")


def await_health(case: Case) -> None:
    def is_well() -> bool:
        time.sleep(1)
        case.let_applications_work()
        return case.execute(["cluster", "status"]).status == 0
    eventually(is_well, SECONDS, "a healthy cluster")


def promote(case: Case) -> None:
    """No service runs the nodes, so the operator starts and stops them when the command asks for it."""
    site, first = case.site, case.site.node
    others = {node_id: Node(site, "node%d" % node_id) for node_id in (2, 3)}
    first.stop()
    first.configure(*controller_settings(os.path.join(site.programs, "penstockd")))
    first.takes_logins = False
    first.start()
    first.takes_logins, single = True, first.process

    def obey(output: str) -> None:
        for node_id, node in others.items():
            if "waiting for node" in output and not node.process:
                case.must("cluster", "join", str(site.folder / ("node%d.join" % node_id)), "-c", str(node.file), "--set", "log.dirs=" + node.dir)
                site.nodes[node_id] = node.launch()
        if "stop this node yourself" in output and single.poll() is None:
            first.stop()
        if "start the node yourself" in output and not first.is_alive():
            first.start()

    addresses = ",".join("127.0.0.1:%d" % node.port for node in (first, *others.values()))
    case.must("cluster", "promote", "-c", str(first.file), "--nodes", addresses, first.dir, watch=obey)
    await_health(case)


def replace_node(case: Case) -> None:
    """The first node has had the only copy of everything, and comes back with an empty disk."""
    case.site.node.kill()
    shutil.rmtree(case.site.node.dir)
    case.start_node()
    await_health(case)
    case.must("partitions", "elect", "--execute")


def prepare_for_kafka(case: Case) -> None:
    """As the manual says, Kafka cannot read the tiered topic, and needs share.version 2 for dead letters.

    If a restore has said that Kafka needs --download, the operator restores again with that flag."""
    case.stop_applications()
    case.await_records()
    if case.needs_download:
        restore_stopped(case)
    if "tiered" in case.site.leaders():
        client, update = case.site.client(), {"feature": "share.version", "maxVersionLevel": 2, "upgradeType": 1}
        assert client.delete_topic("tiered") == 0
        case.expected.remove_topic("tiered")
        assert (response := ask(client, "UpdateFeatures", 2, {"timeoutMs": 60000, "featureUpdates": [update]}))["errorCode"] == 0, response
        case.site.node.wait_for_event(" configs.copied ")


def visit_kafka(case: Case) -> None:
    """Kafka must show the same picture. It takes more records, and leaves a transaction open."""
    site, node = case.site, case.site.node
    install_java()
    prepare_for_kafka(case)
    node.stop()
    kafka = Kafka(str(site.folder / "kafka"), [*COMMON, "errors.deadletterqueue.topic.name.prefix=", *PATIENT], data=node.dir)
    kafka.port, listeners = node.port, "PLAINTEXT://%s,SASL_PLAINTEXT://127.0.0.1:%d" % (site.address, node.login_port)
    kafka.configure(["listeners=%s,CONTROLLER://127.0.0.1:%d" % (listeners, kafka.controller), "advertised.listeners=" + listeners,
                     "listener.security.protocol.map=CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,SASL_PLAINTEXT:SASL_PLAINTEXT"])
    try:
        kafka.launch()
        eventually(lambda: kafka.process.poll() is not None or kafka_responds(kafka.port), SECONDS, "the start of Kafka")
        assert kafka.process.poll() is None, "Kafka does not start: " + tail(kafka.log, 5)
        site.is_kafka = True
        site.disconnect()
        case.apps.end_transaction()
        case.await_none(lambda: [one for one in case.expected.differences(case.picture())
                                 if not any(re.match(pattern, str(one)) for pattern in ONLY_PENSTOCK_SHOWS)])
        assert not (refusing := case.apps.write_everywhere()), refusing
        case.apps.commit("billing", "plain", "synced")
        case.apps.begin_transaction()
        kafka.stop_cleanly()
    finally:
        kafka.kill()
        site.is_kafka = False
    case.start_node()
