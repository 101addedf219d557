"""The Debian packages on machines that boot systemd: first a single node, and then the manual's cluster."""
import re

from tests.deploy.host import PACKAGES, Host, debian_root, manual_block, poll
from tests.deploy.machine import BootedMachine
from tests.harness.penstock import run

FILE = "/etc/penstock/penstock.properties"
INSTALL = "dpkg --install $(ls -t /packages/penstock_*.deb | head -n 1) $(ls -t /packages/penstock-controller_*.deb | head -n 1)"


class Machine(BootedMachine):
    def __init__(self, number):
        super().__init__(host, number, debian_root(), PACKAGES)

    def service(self, name):
        return self.run("systemctl show penstock --value --property " + name).strip()

    def journal(self, priority):
        return self.run("journalctl --sync; journalctl --unit penstock --output cat --priority " + priority)

    def configure(self, text):
        self.run("cat > " + FILE, text + "\n")

    def restart_with(self, text):
        """Returns whether the service has started."""
        self.configure(text)
        return host.succeeds(self.inside("systemctl reset-failed penstock; systemctl restart penstock"))

    def cluster_settings(self):
        text = manual_block("operate/clusters.md", "node.id=1")
        return text.replace("node.id=1", "node.id=%d" % self.number).replace("//kafka-1", "//" + self.name)

    def join_cluster(self):
        self.configure(self.cluster_settings())
        self.run(manual_block("operate/clusters.md", "systemctl start").replace("sudo ", ""))


def the_installed_service_serves_and_survives_a_kill():
    first.run("echo kept | penstock produce -t orders; ls /var/lib/penstock/orders-0; kill -KILL " + first.service("MainPID"))
    first.wait_until("penstock cluster ping")
    assert first.run("penstock consume orders -o beginning -e") == "kept\n" and first.service("NRestarts") == "1"


def a_reload_needs_no_procps():
    first.run("systemctl reload penstock")
    first.wait_until("journalctl --unit penstock --grep daemon.reloaded")


def the_journal_has_priorities_and_explains_a_read_only_directory():
    first.run("install -d -o penstock /srv/a")
    assert first.restart_with("log.dirs=/var/lib/penstock,/srv/a\nno.such.option=1")
    warnings = first.journal("warning")
    assert re.search(r"^WARN +log.dir .*/srv/a.*ReadWritePaths", warnings, re.M) and re.search("^warning: .*no.such.option", warnings, re.M), warnings
    assert "daemon.ready" not in warnings and re.search("^INFO +daemon.ready", first.journal("info"), re.M), warnings


def invalid_options_cause_no_restart():
    assert not first.restart_with("num.partitions=many")
    assert first.service("SubState") == "failed" and "num.partitions" in first.journal("err")


def the_service_waits_for_an_address_that_appears_late():
    assert not first.restart_with("listeners=PLAINTEXT://10.77.0.9:9092")
    poll(lambda: int(first.service("NRestarts")) > 5 or first.service("SubState") == "failed", "more starts than systemd allows by default")
    assert first.service("SubState") != "failed" and "not started: not found" not in first.journal("info")
    host.run("ip -n kafka-1 address add 10.77.0.9/24 dev eth0")
    first.wait_until("penstock cluster ping -b 10.77.0.9:9092")


def a_cluster_refuses_the_single_nodes_data():
    assert not first.restart_with(first.cluster_settings())
    assert "penstock cluster promote" in first.journal("err")


def check_that_a_lone_node_blocks_nothing():
    first.run(INSTALL)
    first.crash()
    first.boot()
    assert first.service("ActiveState") == "active" and first.service("StatusText") != "Serving"


def a_new_node_without_a_majority_blocks_neither_dpkg_nor_the_boot():
    first.join_cluster()
    assert first.service("StatusText") == "Waiting for the cluster's controllers"
    check_that_a_lone_node_blocks_nothing()


def three_machines_form_a_cluster():
    for machine in others:
        machine.boot().run(INSTALL)
        machine.join_cluster()
    for machine in (first, *others):
        machine.wait_until("curl -fs http://127.0.0.1:9644/health/ready && systemctl status penstock | grep Serving")
    first.run("echo replicated | penstock produce -t orders")


def a_node_that_has_lost_its_majority_blocks_nothing_either():
    for machine in others:
        machine.crash()
    check_that_a_lone_node_blocks_nothing()
    for machine in others:
        machine.boot()
    first.wait_until("penstock consume orders -o beginning -e | grep -x replicated")


def a_purge_stops_the_service_and_keeps_the_data():
    first.run("dpkg --purge penstock penstock-controller; ls /var/lib/penstock/orders-0")
    assert first.service("ActiveState") == "inactive" and not host.succeeds(first.inside("pgrep -u penstock"))


with Host(cgroup_v2=True) as host:
    host.run("ip link add machines up type bridge")
    first, *others = (Machine(number) for number in (1, 2, 3))
    first.boot().run(INSTALL)
    run(the_installed_service_serves_and_survives_a_kill, a_reload_needs_no_procps, the_journal_has_priorities_and_explains_a_read_only_directory,
        invalid_options_cause_no_restart, the_service_waits_for_an_address_that_appears_late, a_cluster_refuses_the_single_nodes_data,
        a_new_node_without_a_majority_blocks_neither_dpkg_nor_the_boot, three_machines_form_a_cluster,
        a_node_that_has_lost_its_majority_blocks_nothing_either, a_purge_stops_the_service_and_keeps_the_data)
