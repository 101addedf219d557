"""Every API requires the same permissions as in Apache Kafka, as recorded in tests/vectors/permissions.json.gz."""
import gzip, json, os, re

from tests import ROOT
from tests.harness import permissions
from tests.harness.penstock import Broker, run
from tests.harness.permissions import ROWS, cases, request_title
from tests.harness.recorded_requests import API_KEYS, differences

# Responses in which Penstock differs on purpose.
KNOWN_DIFFERENCES = (r"Metadata \d+, creation.*: all"  # the topic exists at once; Kafka creates it after responding
                     r"|AlterShareGroupOffsets 0: all but READ Topic t$")  # Kafka reveals the id of a topic that it refuses
RECORD = os.path.join(ROOT, "tests/vectors/permissions.json.gz")


def error_codes(response):
    if isinstance(response, dict):
        return [code for name, value in response.items()
                for code in ([value] if name.endswith("rrorCode") else error_codes(value))]
    return [code for part in response for code in error_codes(part)] if isinstance(response, list) else []


def every_api_is_in_the_table():
    served = broker.client().api_versions()
    missing = {name for name, key in API_KEYS.items() if key in served} - {row.api for row in ROWS}
    assert not missing, "add a row to permissions.py for " + ", ".join(sorted(missing))


def the_controller_checks_the_apis_that_only_a_cluster_serves():
    """A single node does not list these rows of the dispatch table, so the other cases miss them."""
    with open(os.path.join(ROOT, "broker/core/api/dispatch.c")) as source:
        rows = [re.split(r",\s*", row) for row in re.findall(r"\{(API_\w+, \d.*?)\}", source.read(), re.S)]
    without_handler = {row[0]: row[4:7] for row in rows if row[7] == "NULL"}
    assert without_handler == dict.fromkeys(["API_ADD_RAFT_VOTER", "API_REMOVE_RAFT_VOTER"],
                                            ["API_FORWARDED | API_AUDITED", "ACL_ALTER", "ACL_CLUSTER"])
    assert len(rows) == len(broker.client().api_versions()) + len(without_handler)


def responses_match_apache_kafka():
    lines = ["%s%s: Kafka %.200s, Penstock %.200s" % (title, *place) for title, response in ours.items()
             for place in differences(kafka.get(title, "was not asked"), response) if not re.match(KNOWN_DIFFERENCES, title)]
    assert not lines, "%d differences:\n%s" % (len(lines), "\n".join(lines[:80]))


def the_table_names_exactly_the_required_permissions():
    """Otherwise a request that fails for another reason would look like a denied one."""
    wrong = []
    for row in ROWS:
        for version in range(row.least, min(row.most, 30) + 1) if row.exact and row.rights else ():
            found = {case: ours[request_title(row, version, case)] for case, _ in cases(row)
                     if request_title(row, version, case) in ours}
            if found:
                allowed = found.pop("all")
                wrong += [request_title(row, version, case) for case, response in found.items() if response == allowed]
                if set(error_codes(allowed)) & set(permissions.REFUSALS):
                    wrong.append(request_title(row, version, "all"))
    assert not wrong, wrong


with gzip.open(RECORD) as f:
    kafka = json.load(f)
broker = Broker(settings=permissions.SETTINGS).start()
ours = permissions.responses([broker.port])
run(every_api_is_in_the_table, the_controller_checks_the_apis_that_only_a_cluster_serves)
run(responses_match_apache_kafka)
run(the_table_names_exactly_the_required_permissions)
broker.stop()
