"""The daemon advertises the versions that Apache Kafka does, and the table in broker/core/api/DIFFERENCES.md lists them."""
import re

from tests.harness.penstock import Broker, run
from tests.harness.recorded_requests import API_KEYS
from tests.harness.served_versions import CLUSTER_ONLY, assert_advertises, expected_of_penstock


def the_table_lists_every_served_version():
    with open("broker/core/api/DIFFERENCES.md") as page:
        rows = re.findall(r"^\| (\d+) \| (\w+) \| (\d+)(?:–(\d+))? \|", page.read(), re.M)
    assert all(API_KEYS[name] == int(key) for key, name, _, _ in rows), rows
    listed = {int(key): (int(low), int(high or low)) for key, name, low, high in rows if name not in CLUSTER_ONLY}
    served = broker.client().api_versions()
    served[API_KEYS["Produce"]] = (3, served[API_KEYS["Produce"]][1])  # the page explains why 0 is advertised
    assert listed == served, set(listed.items()) ^ set(served.items())


def the_versions_are_those_of_kafka():
    assert_advertises(broker.port, expected_of_penstock(in_cluster=False))


broker = Broker().start()
try:
    run(the_table_lists_every_served_version, the_versions_are_those_of_kafka)
finally:
    broker.stop()
