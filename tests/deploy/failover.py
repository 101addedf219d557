"""Measures how long writes pause when a broker crashes under systemd: python3 -m tests.deploy.failover [PASSES]

Three machines run the manual's cluster. Each pass kills penstockd on the active controller's node and on another node.
The result is the longest wait of a record that librdkafka sends with acks=all. It needs root and `make controller`."""
import collections, itertools, json, os, statistics, subprocess, sys

from tests import ROOT
from tests.deploy.host import Host, debian_root, manual_block, poll
from tests.deploy.service import JARS, PROGRAMS, ServiceMachine


def start_node(number):
    settings = manual_block("operate/clusters.md", "node.id=1").replace("node.id=1", f"node.id={number}").replace("//kafka-1", f"//10.77.0.{number}")
    machine = ServiceMachine(host, number, debian_root()).boot().install(settings)
    machine.run("systemctl start --no-block penstock")
    return machine


def await_health():
    for machine in machines.values():
        machine.wait_until("curl -fs http://127.0.0.1:9644/health/ready && penstock cluster status")


def active_controller():
    lines = map(json.loads, host.attempt(machines[1].inside("penstock cluster status --json")).stdout.splitlines())
    return next((line["controller"] for line in lines if line.get("active")), None)


def longest_wait(victim, topic):
    """A new topic has a leader on each node."""
    victim.run(f"penstock topics create {topic} --partitions 3")
    writer = subprocess.Popen(host.command(f"python3 {ROOT}/tests/deploy/steady_writes.py client.properties {topic} 2>writer.log"),
                              stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True, env=host.environment)
    assert writer.stdout.readline() == "writing\n"
    victim.kill_broker()
    await_health()
    return float(writer.communicate("\n")[0])


with Host([PROGRAMS, JARS], cgroup_v2=True) as host:
    host.run("ip link add machines up type bridge; ip address add 10.77.0.100/24 dev machines; "
             "echo bootstrap.servers=10.77.0.1,10.77.0.2,10.77.0.3 > client.properties")
    machines = {number: start_node(number) for number in (1, 2, 3)}
    await_health()
    waits, passes = collections.defaultdict(list), int(sys.argv[1]) if sys.argv[1:] else 3
    for index, (_, has_controller) in enumerate(itertools.product(range(passes), (False, True))):
        active = poll(active_controller, "the active controller")
        node = machines[active if has_controller else active % 3 + 1]
        case = "the active controller's node" if has_controller else "another node"
        waits[case].append(longest_wait(node, f"run-{index}"))
        print("%s: %.2f s at load %.1f" % (case, waits[case][-1], os.getloadavg()[0]), flush=True)
    for case, found in waits.items():
        print("%s: median %.1f s (%.1f to %.1f)" % (case, statistics.median(found), min(found), max(found)))
