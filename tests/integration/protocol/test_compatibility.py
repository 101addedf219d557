"""The table of APIs in broker/core/api/DIFFERENCES.md is what the daemon advertises."""
import re

from tests.harness.penstock import Broker, run
from tests.harness.recorded_requests import API_KEYS

CLUSTER_ONLY = {"AddRaftVoter", "RemoveRaftVoter"}


def the_table_lists_every_served_version():
    with open("broker/core/api/DIFFERENCES.md") as page:
        rows = re.findall(r"^\| (\d+) \| (\w+) \| (\d+)(?:–(\d+))? \|", page.read(), re.M)
    assert all(API_KEYS[name] == int(key) for key, name, _, _ in rows), rows
    listed = {int(key): (int(low), int(high or low)) for key, name, low, high in rows if name not in CLUSTER_ONLY}
    served = broker.client().api_versions()
    served[API_KEYS["Produce"]] = (3, served[API_KEYS["Produce"]][1])  # the page explains why 0 is advertised
    assert listed == served, set(listed.items()) ^ set(served.items())


broker = Broker().start()
try:
    run(the_table_lists_every_served_version)
finally:
    broker.stop()
