#!/usr/bin/env -S PYTHONPATH=. python3
"""The status warns of a controller that votes behind a closed port, but not of a healthy or a stopped one."""
import re
import time
from collections.abc import Callable

from tests.cluster.combined import CombinedCluster, describe_quorum, wait_for_whole_quorum
from tests.cluster.links import Link
from tests.cluster.nodes import eventually
from tests.cluster.routes import Routes
from tests.harness.full_disks import run_printed
from tests.harness.penstock import run

SECONDS = 180
WARNING = "connect to a controller that votes"


class CountingLink(Link):
    count = 0

    def carry(self, client: object) -> None:
        self.count += 1
        super().carry(client)


def status() -> str:
    return run_printed("penstock cluster status -b 127.0.0.1:%d" % cluster.brokers[4].port).stdout


def wait_for_status(condition: Callable[[str], bool], what: str) -> None:
    eventually(lambda: condition(status()) or time.sleep(1), SECONDS, what)


def a_healthy_cluster_gets_no_warning() -> None:
    """Each of the four brokers gets four attempts, which is more than a warning takes."""
    count = links[voter].count + 16
    wait_for_status(lambda text: WARNING in text or links[voter].count >= count, "the brokers' attempts")
    assert WARNING not in status()
    wait_for_status(lambda text: "\nall is well" in text, "a healthy cluster")


def every_broker_reports_a_closed_port() -> None:
    line = r"broker (\d)  ATTENTION  controller %d votes, .*127.0.0.1:%d" % (voter, links[voter].port)
    links[voter].refuse()
    wait_for_status(lambda text: set(re.findall(line, text)) == set("1234") and "warning: 4 brokers cannot " + WARNING in text, "the warning")
    print(status())


def the_warning_ends_when_the_port_opens() -> None:
    links[voter].mend()
    wait_for_status(lambda text: "\nall is well" in text, "the end of the warning")


def a_stopped_controller_is_only_missing() -> None:
    links[voter].drop()
    wait_for_status(lambda text: WARNING in text, "the warning of a port that drops all packets")
    cluster.brokers[voter].kill()
    wait_for_status(lambda text: "controller %d  MISSING" % voter in text and WARNING not in text, "a missing controller")
    cluster.brokers[4].stop()  # it has an attempt under way


cluster = CombinedCluster(["controller.quorum.fetch.timeout.ms=10000", "controller.quorum.request.timeout.ms=4000"])
links = {node_id: CountingLink(port) for node_id, port in cluster.ports.items()}
cluster.ports = {node_id: link.port for node_id, link in links.items()}
for number, node in cluster.brokers.items():
    node.settings = [line for line in node.settings if not line.startswith("controller.quorum.voters=")] + [
        "controller.quorum.voters=" + cluster.voters(),
        "advertised.listeners=PLAINTEXT://127.0.0.1:%d,CONTROLLER://127.0.0.1:%d" % (node.port, links[number].port)]
with cluster:
    routes = Routes(cluster)
    wait_for_whole_quorum(routes, cluster.brokers.values())
    cluster.add(4).start()
    voter = max(set(links) - {eventually(lambda: describe_quorum(routes))["leaderId"]})
    run(a_healthy_cluster_gets_no_warning, every_broker_reports_a_closed_port, the_warning_ends_when_the_port_opens, a_stopped_controller_is_only_missing)
