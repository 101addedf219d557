#!/usr/bin/env -S PYTHONPATH=. python3
"""An operator's scripts use three combined nodes of the previous release, and of this build. Each build has its own command line.

tests/integration/releases/README.md explains the comparison. Each function yields its cases with their results."""
import json
import os
import subprocess
from pathlib import Path

from tests.cluster.combined import START_SECONDS, CombinedCluster, describe_quorum, wait_for_replicas, wait_for_whole_quorum
from tests.cluster.nodes import eventually
from tests.cluster.routes import Routes
from tests.harness.penstock import FREE_HTTP_PORT, run
from tests.integration.releases.comparison import BUILDS, compare
from tests.integration.releases.installation import home_of, programs_of

OF_THE_MACHINE = {"disk_low", "inodes_low"}
WELL = {"status": 0, "states": []}
RIGHT = {
    "a healthy cluster": WELL,
    "a topic with one replica": {"status": 0, "states": ["single_replica"]},
    "an intended single replica": WELL,
    "a deletion of records": {"status": 0, "output": "3\n4\n5\n"},
    "a dead letter": {"status": 0, "output": "job\n"},
    "a node with a shorter retention": {"status": 0, "states": ["settings_differ"]},
    "a change after the controllers' leader has died": {"status": 0, "output": "864000000\n"},
    "a node is down": {"status": 1},
    "a majority is down": {"status": 1},
    "the majority is back": WELL,
}


class Site:
    def __init__(self, release):
        self.programs, self.cluster = programs_of(release), CombinedCluster([FREE_HTTP_PORT, "default.replication.factor=3", "min.insync.replicas=2"])
        self.nodes, self.routes = self.cluster.brokers, Routes(self.cluster)
        for node_id, node in self.nodes.items():
            node.program, node.dir = self.programs + "/penstockd", str(home_of(release) / str(node_id))
            node.log = node.dir + ".log"
        self.home = Path(self.nodes[1].dir).parent

    def script(self, lines):
        print(self.home.name, lines, flush=True)
        variables = os.environ | {"PATH": self.programs + ":" + os.environ["PATH"], "HOME": str(self.home), "PENSTOCK_BROKER": self.cluster.bootstrap()}
        done = subprocess.run(["sh", "-ec", lines], env=variables, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, text=True, timeout=START_SECONDS)
        return {"status": done.returncode, "output": done.stdout}

    def prepare(self, lines):
        assert self.script(lines)["status"] == 0, lines

    def status(self):
        result = self.script("penstock cluster status -J")
        states = {line["state"] for line in map(json.loads, result["output"].splitlines()) if "node" in line and "detail" in line or "partitions" in line}
        return {"status": result["status"], "states": sorted(states - OF_THE_MACHINE)}

    def settled_status(self):
        """A node that has just started is degraded until its replicas and its controller have caught up."""
        wait_for_whole_quorum(self.routes, self.nodes.values())
        for node in self.nodes.values():
            node.wait_until_healthy()
        eventually(lambda: self.status()["status"] == 0, START_SECONDS, "a status without problems")
        return self.status()

    def start(self, *nodes):
        for node in nodes:
            node.launch()
        for node in nodes:
            node.wait_until_ready()
        self.routes.forget()


def ordinary_work(site):
    site.prepare("penstock topics create orders; seq 5 | penstock produce -t orders; penstock consume -G billing orders -o beginning -c 2")
    yield "a healthy cluster", site.settled_status() | {"doctor": site.script("penstock doctor")["status"]}
    site.prepare("penstock topics create alone -r 1; penstock topics create moved -r 1")
    yield "a topic with one replica", site.settled_status()
    yield "more replicas", {"status": site.script("penstock partitions replicate moved -r 3 --execute")["status"]}
    wait_for_replicas(site.routes, "moved", 3)
    site.prepare("penstock configs set -t alone min.insync.replicas=1")
    yield "an intended single replica", site.settled_status()
    yield "a deletion of records", site.script("penstock records delete orders -p 0 -o 2 >&2; penstock consume orders -o beginning -e")
    yield "a dead letter", site.script("""penstock queues create mail --max-attempts 1 >&2
                                          echo job | penstock queues send mail >&2
                                          penstock queues receive mail -c 1 -D '' --exec false >&2 || true
                                          penstock consume mail.dead -o beginning -c 1""")
    site.prepare("penstock topics delete alone")


def differing_settings(site):
    node = site.nodes[3]
    node.stop()
    node.settings.append("log.retention.hours=1")
    site.start(node)
    yield "a node with a shorter retention", site.settled_status()
    yield "a default for all nodes", {"status": site.script("penstock cluster defaults log.retention.ms=604800000 --execute")["status"]}
    eventually(lambda: site.status() == WELL, START_SECONDS, "the end of the warning")


def failures(site):
    leader = site.nodes[describe_quorum(site.routes)["leaderId"]]
    other = site.nodes[leader.node_id % 3 + 1]
    leader.kill()
    eventually(lambda: site.script("penstock configs set -t orders retention.ms=864000000")["status"] == 0, START_SECONDS, "a change")
    yield "a change after the controllers' leader has died", site.script("penstock configs describe -t orders -J | grep -o 864000000")
    site.routes.forget()
    wait_for_replicas(site.routes, "orders", 2)
    yield "a node is down", {"status": site.status()["status"]}
    yield "records beside a dead node", site.script("echo 6 | penstock produce -t orders; penstock consume -G billing orders -c 4")
    other.kill()
    yield "a majority is down", {"status": site.status()["status"]}
    site.start(leader, other)
    yield "the majority is back", site.settled_status() | {"records": site.script("penstock consume orders -o beginning -e")}


def observe(release):
    site = Site(release)
    with site.cluster:
        return dict(case for cases in (ordinary_work, differing_settings, failures) for case in cases(site))


def the_releases_agree():
    """The clusters run one after another, so that nine controllers do not compete for the CPUs."""
    compare("cluster", {release: observe(release) for release in BUILDS}, RIGHT)


run(the_releases_agree)
