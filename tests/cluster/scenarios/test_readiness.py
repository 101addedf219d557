#!/usr/bin/env -S PYTHONPATH=. python3
"""/health/ready lets a rolling update go on only when a node's controller has caught up, and tells a cut-off node from a lost quorum."""
import os
import re
import signal

from tests.cluster.combined import START_SECONDS, CombinedCluster, CombinedNode, controller_pid, describe_quorum, signal_node
from tests.cluster.nodes import eventually
from tests.cluster.routes import Routes
from tests.harness.metrics import scrape
from tests.harness.penstock import run

CURRENT, BEHIND = ('penstock_controller_voters{state="%s"}' % state for state in ("current", "behind"))


def all_nodes_become_ready() -> None:
    for node in cluster.brokers.values():
        node.wait_until_healthy()
        eventually(lambda node=node: scrape(node).get(CURRENT) == 3, START_SECONDS)


def a_node_is_not_ready_before_its_controller_has_caught_up() -> None:
    node = cluster.brokers[describe_quorum(Routes(cluster))["leaderId"] % 3 + 1]
    node.stop()
    node.launch().wait_for_event(" controller.started ")
    pid = controller_pid(node)
    os.kill(pid, signal.SIGSTOP)
    node.wait_until_ready()
    eventually(lambda: scrape(node).get(BEHIND) == 1, START_SECONDS)
    eventually(lambda: "controller_down" in [finding["check"] for finding in node.get("/overview")["health"]], START_SECONDS)
    status, text = node.readiness()
    assert status == 503 and "controller" in text, text
    os.kill(pid, signal.SIGCONT)
    node.wait_until_healthy()


def a_node_whose_controller_hangs_is_not_ready() -> None:
    node = cluster.brokers[describe_quorum(Routes(cluster))["leaderId"] % 3 + 1]
    pid = controller_pid(node)
    os.kill(pid, signal.SIGSTOP)
    eventually(lambda: "controller is down" in node.readiness()[1], 120)
    os.kill(pid, signal.SIGCONT)
    node.wait_until_healthy()


def a_node_that_hears_nobody_is_not_ready() -> None:
    """To the third node, two that are stopped look like a network that drops packets."""
    for node_id in (1, 2):
        signal_node(cluster.brokers[node_id], signal.SIGSTOP)
    eventually(lambda: "cut off" in cluster.brokers[3].readiness()[1], 120)
    assert " cluster.cut_off " in cluster.brokers[3].text()
    for node_id in (1, 2):
        signal_node(cluster.brokers[node_id], signal.SIGCONT)
    all_nodes_become_ready()
    assert " log.dir.stalled " not in cluster.brokers[1].text(), "a stopped process is no stalled disk"


def the_last_node_stays_ready_and_reports_the_lost_quorum() -> None:
    last = cluster.brokers[3]
    # A node without a quorum is ready too, so the election after the previous case may still be under way.
    eventually(lambda: re.findall(r" cluster\.(cut_off|no_quorum|reconnected) ", last.text())[-1:] in ([], ["reconnected"]), START_SECONDS)
    earlier = last.text().count(" cluster.no_quorum ")
    cluster.brokers[1].kill()
    cluster.brokers[2].kill()
    eventually(lambda: last.text().count(" cluster.no_quorum ") > earlier, START_SECONDS)
    assert scrape(last)["penstock_controller_silence_seconds"] > 5
    assert last.readiness() == (200, "ok\n")


if __name__ == "__main__":
    cluster = CombinedCluster()
    cluster.brokers = {node_id: CombinedNode(cluster, node_id, ["penstock.http.listener=http://127.0.0.1:0"]) for node_id in cluster.ports}
    with cluster:
        run(all_nodes_become_ready, a_node_is_not_ready_before_its_controller_has_caught_up,
            a_node_whose_controller_hangs_is_not_ready, a_node_that_hears_nobody_is_not_ready, the_last_node_stays_ready_and_reports_the_lost_quorum)
