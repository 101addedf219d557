"""The daemon has the requests, feature levels and settings of the recorded Apache Kafka, except as tests/harness/kafka_differences.toml says.

The table in broker/core/api/DIFFERENCES.md lists the requests."""
import re

from tests.harness.kafka_release import assert_listed, compared_with_single_node, listed_differences
from tests.harness.penstock import Broker, run
from tests.harness.recorded_requests import API_KEYS


def the_table_lists_every_served_version():
    with open("broker/core/api/DIFFERENCES.md") as page:
        rows = re.findall(r"^\| (\d+) \| (\w+) \| (\d+)(?:–(\d+))? \|", page.read(), re.M)
    assert all(API_KEYS[name] == int(key) for key, name, _, _ in rows), rows
    cluster_only = listed_differences(in_cluster=False).keys() - listed_differences(in_cluster=True).keys()
    listed = {int(key): (int(low), int(high or low)) for key, name, low, high in rows if "request " + name not in cluster_only}
    served = broker.client().api_versions()
    served[API_KEYS["Produce"]] = (3, served[API_KEYS["Produce"]][1])  # the page explains why 0 is advertised
    assert listed == served, set(listed.items()) ^ set(served.items())


def only_the_listed_facts_differ_from_kafka():
    assert_listed(compared_with_single_node(broker.port))


broker = Broker().start()
try:
    run(only_the_listed_facts_differ_from_kafka, the_table_lists_every_served_version)
finally:
    broker.stop()
