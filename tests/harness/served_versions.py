"""Compares a broker's ApiVersions response with that of Apache Kafka, as recorded in tests/vectors/api-versions.json."""
import json
import os
from contextlib import closing

from tests import ROOT
from tests.harness.client import Client
from tests.harness.recorded_requests import API_KEYS, KAFKA_4_OLDEST

RECORD = os.path.join(ROOT, "tests/vectors/api-versions.json")
NO_TOKENS = "Penstock has no delegation tokens; clients log in with their own credentials."
NO_TELEMETRY = "Kafka serves it only with a Java plug-in that receives the metrics."
NO_QUORUM = "A single node has no quorum whose voters could change."
# The requests that Kafka advertises and Penstock does not, with the reasons.
MISSING = {
    "CreateDelegationToken": NO_TOKENS,
    "RenewDelegationToken": NO_TOKENS,
    "ExpireDelegationToken": NO_TOKENS,
    "DescribeDelegationToken": NO_TOKENS,
}
CLUSTER_ONLY = {"AddRaftVoter": NO_QUORUM, "RemoveRaftVoter": NO_QUORUM}
ADVERTISED_BY_NEITHER = {"GetTelemetrySubscriptions": NO_TELEMETRY, "PushTelemetry": NO_TELEMETRY}


def advertised(port):
    """Returns {request: [lowest version, highest version]}, in the order of the keys."""
    names = {key: name for name, key in API_KEYS.items()}
    with closing(Client(port, 60)) as client:
        return {names[key]: list(versions) for key, versions in sorted(client.api_versions().items())}


def record(port):
    with open(RECORD, "w") as f:
        f.write("{\n%s\n}\n" % ",\n".join('  "%s": %s' % row for row in advertised(port).items()))


def recorded():
    with open(RECORD) as f:
        return json.load(f)


def assert_advertises(port, expected):
    found = advertised(port)
    wrong = [f"{name}: expected {expected.get(name)}, found {found.get(name)}" for name in expected | found if expected.get(name) != found.get(name)]
    assert not wrong, "; ".join(wrong)


def expected_of_penstock(in_cluster):
    """Returns Kafka's list without the missing requests, and with the old versions that Kafka 4 has dropped."""
    expected = recorded()
    assert not expected.keys() & ADVERTISED_BY_NEITHER.keys()
    for name in MISSING if in_cluster else MISSING | CLUSTER_ONLY:
        del expected[name]
    for name, oldest in KAFKA_4_OLDEST.items():
        assert expected[name][0] == oldest, name
        expected[name][0] = 0
    return expected
