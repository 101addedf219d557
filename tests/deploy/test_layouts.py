"""The compose files in layouts/, which are written for Kafka's images. Only their `image` is Penstock's."""
from tests import ROOT
from tests.deploy.host import Host
from tests.harness.penstock import run


def compose(layout):
    return "docker compose -f %s/tests/deploy/layouts/%s.yaml " % (ROOT, layout)


def check(layout, port=None):
    """The service `client` waits for the health checks, and writes and reads a record. The host reads it at `port`. Returns the log."""
    try:
        assert host.run(compose(layout) + "run --rm client", seconds=600).endswith("hello\n")
        if port:
            assert host.run("penstock consume orders -o beginning -e -b localhost:%d" % port, seconds=60) == "hello\n"
    finally:
        log = host.run(compose(layout) + "logs")
        (host.folder / (layout + ".log")).write_text(log)
        host.run(compose(layout) + "down --volumes --timeout 0")
    return log


def apaches_node_warns_only_of_open_access():
    log = check("apache", 29092)
    assert log.count("warning:") == 1 and "may read, write and delete" in log, log


def bitnamis_node_serves_containers_and_the_host():
    check("bitnami", 9092)


def only_the_first_broker_with_zookeeper_starts():
    refusal = host.attempt(compose("confluent-zookeeper") + "run --rm second", seconds=60)
    assert refusal.returncode == 2 and "delete zookeeper.connect (KAFKA_ZOOKEEPER_CONNECT" in refusal.stderr, refusal
    check("confluent-zookeeper", 9092)


def bitnamis_brokers_reach_each_other():
    check("bitnami-cluster")


def combined_nodes_reach_each_other_without_bitnamis_variables():
    check("apache-cluster")


def confluents_cluster_becomes_healthy():
    check("confluent-cluster", 19092)


with Host() as host:
    host.start_docker()
    host.install_command()
    run(apaches_node_warns_only_of_open_access, bitnamis_node_serves_containers_and_the_host, only_the_first_broker_with_zookeeper_starts,
        bitnamis_brokers_reach_each_other, combined_nodes_reach_each_other_without_bitnamis_variables, confluents_cluster_becomes_healthy)
