#!/usr/bin/env -S PYTHONPATH=. python3
"""penstock cluster promote -c and join turn a plain and a secured node into three combined nodes.

So do the steps that promote prints without -c, which also join a node to external controllers.
A new cluster from the files of penstock certs --nodes works too, and takes a fourth node. An old one moves to the internal CA while it runs.
penstock cluster replace and join put new machines in the place of two secured nodes, one after the other.
Arguments choose among the cases."""
import itertools
import json
import os
import re
import shlex
import shutil
import signal
import socket
import ssl
import subprocess
import sys
import threading
import time
from pathlib import Path

from tests import ROOT
from tests.cluster import combined
from tests.cluster.nodes import eventually, free_ports
from tests.cluster.releases import java_of
from tests.harness.ageing import NINETY_DAYS
from tests.harness.client import kafka_responds
from tests.harness.manual import write
from tests.harness.node_pem import internal_pem
from tests.harness.penstock import BUILD, TMP, Broker, run
from tests.harness.promotion import Machine, free_port_range

SECONDS = 300
PROGRAM = os.path.join(BUILD, "penstock")
LINES = ["record %d" % number for number in range(100)]
SMALL = ["penstock.http.listener=", "offsets.topic.num.partitions=3", "transaction.state.log.num.partitions=3",
         "share.coordinator.state.topic.num.partitions=3", "group.initial.rebalance.delay.ms=0",
         "log.cleaner.dedupe.buffer.size=1048576", "group.share.max.share.sessions=50"]  # Kafka's controller refuses the last two


class FileNode(combined.CombinedNode):
    """A node with the settings of a file, except for its data directory and what a test needs."""

    def __init__(self, name: str, node_id: int, file: str) -> None:
        Broker.__init__(self, "%s%d" % (name, node_id), [*SMALL, *combined.controller_settings()])
        self.node_id, self.file = node_id, file

    def command(self, port: int = 0) -> list[str]:
        settings = ["log.dirs=" + self.dir, *self.settings]
        return [os.path.join(BUILD, "penstockd"), "-c", self.file, *(word for line in settings for word in ("--set", line))]


class Site:
    def __init__(self, name: str, has_queue: bool = True) -> None:
        self.has_queue = has_queue
        self.name, self.folder = name, os.path.join(os.path.realpath(TMP), name + " files")
        self.ports = [free_port_range() for _ in range(4)]
        self.nodes: list[Broker] = []
        self.controllers: list[subprocess.Popen] = []  # external ones; each leads a process group
        self.login = ["-b", "127.0.0.1:%d" % self.ports[0]]
        os.mkdir(self.folder)

    def hosts(self, count: int = 3) -> str:
        return ",".join("127.0.0.1:%d" % port for port in self.ports[:count])

    def path(self, name: str) -> str:
        return os.path.join(self.folder, name)

    def write_settings(self, node_id: int, lines: list[str]) -> str:
        write(self.path("%d.properties" % node_id), "\n".join(lines) + "\n")
        return self.path("%d.properties" % node_id)

    def start(self, files: dict[int, str]) -> list[FileNode]:
        started = [FileNode(self.name, node_id, file).launch() for node_id, file in files.items()]
        self.nodes += started
        return [node.wait_until_ready() for node in started]

    def ask(self, *words: str, text: str = "") -> str:
        return offline(*words, *self.login, text=text)

    def objects(self, *words: str) -> list[dict]:
        return [json.loads(line) for line in self.ask(*words, "-J").splitlines()]

    def wait_for_nodes(self, brokers: int) -> None:
        eventually(lambda: len(self.objects("cluster", "describe")) == brokers and
                   sum(row["role"] != "observer" for row in self.objects("cluster", "quorum")) == (len(self.controllers) or 3), SECONDS, "all nodes")

    def __enter__(self) -> "Site":
        return self

    def __exit__(self, *_: object) -> None:
        for node in self.nodes:
            if node.process:
                node.kill()
        for controller in self.controllers:
            if controller.poll() is None:
                os.killpg(controller.pid, signal.SIGKILL)
            controller.wait()


def offline(*words: str, text: str = "") -> str:
    done = subprocess.run([PROGRAM, *words], input=text, text=True, capture_output=True, timeout=SECONDS)
    assert done.returncode == 0, done
    return done.stdout


def printed_lines(steps: str, number: int) -> list[list[str]]:
    """Returns the groups of indented lines in one step."""
    step = re.search(r"^%d\. .*?(?=^\d\. |^$)" % number, steps, re.M | re.S)[0]
    return [[line.strip() for line in group.splitlines()] for group in re.findall(r"(?:^ {5}.*\n)+", step, re.M)]


def fill(site: Site) -> None:
    site.ask("topics", "create", "orders", "-p", "3")
    site.ask("produce", "-t", "orders", "-X", "transactional.id=import", text="\n".join(LINES))
    site.ask("consume", "-G", "billing", "orders", "-o", "beginning", "-e", "--commit-unread")
    site.ask("topics", "create", "_schemas", "-c", "cleanup.policy=compact", "-c", "min.insync.replicas=1")  # as the registry does
    if site.has_queue:
        site.ask("configs", "set", "-G", "workers", "share.auto.offset.reset=earliest")
        site.ask("produce", "-t", "jobs", text="done")
        site.ask("consume", "--share", "workers", "jobs", "-c", "1")


def fill_and_promote(site: Site, file: str, *flags: str) -> str:
    (node,) = site.start({1: file})
    fill(site)
    node.stop()
    return offline("cluster", "promote", node.dir, "--nodes", site.hosts(), *flags)


def finish_and_lose_the_first_node(site: Site, steps: str) -> None:
    site.wait_for_nodes(3)
    eventually(lambda: "only one replica" in site.ask("cluster", "status"), SECONDS, "the warning of the status")
    for line in printed_lines(steps, 3)[0]:
        site.ask(*shlex.split(line)[1:])
    lose_the_first_node(site)


def lose_the_first_node(site: Site, first: Broker | None = None, second_host: str = "127.0.0.1") -> None:
    def is_replicated() -> bool:
        topics = site.objects("topics", "describe")
        assert {"orders", "__consumer_offsets", "__transaction_state"} <= {topic["topic"] for topic in topics}
        return all(topic["settings"]["min.insync.replicas"] == "2" and all(len(part["isr"]) == 3 for part in topic["partitions"]) for topic in topics)
    eventually(is_replicated, SECONDS)
    assert "only one replica" not in eventually(lambda: site.ask("cluster", "status"), SECONDS)
    site.ask("topics", "create", "new")
    eventually(lambda: len(site.objects("topics", "describe", "new")[0]["partitions"][0]["isr"]) == 3, 60, "three replicas of a new topic")
    (first or site.nodes[-3]).kill()
    site.login = [*(site.login if site.login[0] == "-F" else []), "-b", "%s:%d" % (second_host, site.ports[1])]
    eventually(lambda: len(site.objects("cluster", "describe")) == 2, SECONDS, "the failover")
    site.ask("produce", "-t", "orders", "-X", "transactional.id=import", text="later")
    eventually(lambda: sorted(site.ask("consume", "orders", "-o", "beginning", "-e").splitlines()) == sorted([*LINES, "later"]), SECONDS)
    assert site.ask("consume", "-G", "billing", "orders", "-o", "beginning", "-e", "--commit-unread") == "later\n"
    if site.has_queue:
        site.ask("produce", "-t", "jobs", text="next")
        assert site.ask("consume", "--share", "workers", "jobs", "-c", "1") == "next\n"


def a_plain_node_becomes_a_cluster() -> None:
    with Site("plain") as site:
        old = ["listeners=PLAINTEXT://127.0.0.1:%d" % site.ports[0], "offsets.topic.replication.factor=1"]
        steps = fill_and_promote(site, site.write_settings(1, old))
        shared, *own = printed_lines(steps, 1)
        site.start({node_id: site.write_settings(node_id, old + shared + lines) for node_id, lines in enumerate(own, 1)})
        finish_and_lose_the_first_node(site, steps)


def a_secured_node_becomes_a_cluster() -> None:
    with Site("secured") as site:
        offline("certs", site.folder, "--user", "admin", "--host", "127.0.0.1", "--port", str(site.ports[0]), "--data", os.path.join(TMP, "secured1"))
        site.login = ["-F", site.path("admin.properties")]
        with open(site.path("broker.properties")) as old, open(site.path("loopback.properties"), "w") as new:
            new.write(old.read().replace("://:", "://127.0.0.1:") + NINETY_DAYS + "\n")
        steps = fill_and_promote(site, new.name, "--certs", site.folder)
        offline(*shlex.split(printed_lines(steps, 1)[0][0])[1:])
        site.start({node_id: shlex.split(line)[2] for node_id, line in enumerate(printed_lines(steps, 2)[0], 1)})
        eventually(lambda: site.objects("configs", "describe", "-t", "orders", "retention.ms")[0]["value"] == "7776000000",
                   SECONDS, "the node's retention")
        finish_and_lose_the_first_node(site, steps)


def prepare_machines(site: Site, *settings: str) -> list[Machine]:
    """Each machine has the package's single node, and the first has the data."""
    machines = [Machine("%s%d" % (site.name, node_id)) for node_id in (1, 2, 3)]
    site.nodes += machines
    for machine in machines:
        machine.patience = SECONDS
    os.mkdir(site.path("backup"))
    machines[0].add_settings(*SMALL, *combined.controller_settings(), NINETY_DAYS, "penstock.tier.url=file://" + site.path("backup"),
                             "penstock.tier.backup=true", *settings)
    for machine in machines:
        machine.start()
    site.ask("configs", "set", "-n", "1", "message.max.bytes=2000000")
    fill(site)
    return machines


def assert_settings_survived(site: Site) -> None:
    for node_id in "123":
        settings = ["%(name)s=%(value)s" % row for row in site.objects("configs", "describe", "-n", node_id, "--all")]
        assert all(line in settings for line in ("message.max.bytes=2000000", "penstock.tier.backup=true", NINETY_DAYS)), settings


def one_command_on_each_machine_grows_a_plain_node() -> None:
    """A producer writes all the time. The test prints its longest wait, which the manual states."""
    with Site("grown") as site:
        first, *others = prepare_machines(site, "listeners=PLAINTEXT://127.0.0.1:%d" % site.ports[0])
        site.ask("topics", "create", "steady")
        acknowledged, has_ended = [time.monotonic()], threading.Event()

        def produce() -> None:
            while not has_ended.wait(0.2):
                if subprocess.run([PROGRAM, "produce", "-t", "steady", *site.login], input=str(len(acknowledged)), text=True,
                                  capture_output=True, timeout=SECONDS).returncode == 0:
                    acknowledged.append(time.monotonic())
        producer = threading.Thread(target=produce, daemon=True)
        producer.start()
        promotion = first.promote(site.hosts())
        promotion.wait_for("waiting for node 2")
        for node_id, machine in enumerate(others, 2):
            machine.join(first.join_file(node_id)).finish()
        print(promotion.finish())
        has_ended.set()
        producer.join()
        print("the longest wait for an acknowledgement: %.1f s" % max(after - before for before, after in itertools.pairwise(acknowledged)))
        assert set(map(int, site.ask("consume", "steady", "-o", "beginning", "-e").split())) >= set(range(1, len(acknowledged)))
        assert not os.path.exists(first.join_file(2)) and "no promotion is unfinished" in first.promote(site.hosts()).finish()
        assert_settings_survived(site)
        lose_the_first_node(site)


def an_interrupted_command_grows_a_secured_node() -> None:
    with Site("resumed") as site:
        offline("certs", site.folder, "--user", "admin", "--host", "localhost", "--port", str(site.ports[0]), "--data", os.path.join(TMP, "resumed1"))
        site.login = ["-F", site.path("admin.properties")]
        with open(site.path("broker.properties")) as secured:
            first, *others = prepare_machines(site, secured.read().replace("://:", "://127.0.0.1:"))
        site.ask("produce", "-t", "large", text=("x" * 100000 + "\n") * 100)
        first.promote(site.hosts()).kill_at("waiting for node 2")
        for node_id, machine in enumerate(others, 2):
            machine.join(first.join_file(node_id)).finish()
        first.promote(site.hosts()).kill_at("systemctl start")
        for number in signal.SIGINT, signal.SIGKILL:
            first.promote(site.hosts(), "--throttle", "10kB").kill_at("partitions moving: [1-9].*MB", number)
            eventually(lambda: "only one replica" in site.ask("cluster", "status"), SECONDS, "the warning of the status")
        site.ask("produce", "-t", "large", "-X", "retries=0", text="while the replicas are copied")
        first.promote(site.hosts(), "--throttle", "1GB").finish()
        assert "throttled" not in site.ask("partitions", "status")
        site.ask("cluster", "ping", "-b", "localhost:%d" % site.ports[0])  # the name that the clients have known
        offline("certs", site.folder, "--client", "bob")
        assert open_ports(site, site.path("bob.pem")) == [True, False, False]
        assert_settings_survived(site)
        lose_the_first_node(site)


def two_secured_nodes_are_replaced_in_turn() -> None:
    """The first new machine writes the join file of the second. In the end, only those two are left."""
    with Site("replaced") as site:
        offline("certs", site.folder, "--user", "admin", "--host", "127.0.0.1", "--port", str(site.ports[0]), "--data", os.path.join(TMP, "replaced1"))
        site.login = ["-F", site.path("admin.properties")]
        with open(site.path("broker.properties")) as secured:
            first, second, third = prepare_machines(site, secured.read().replace("://:", "://127.0.0.1:"))
        promotion = first.promote(site.hosts())
        promotion.wait_for("waiting for node 2")
        for node_id, machine in (2, second), (3, third):
            machine.join(first.join_file(node_id)).finish()
        promotion.finish()

        def replace(node_id: int, old: Machine, writer: Machine) -> Machine:
            old.kill()
            new, site.ports[node_id - 1] = Machine("replacement%d" % node_id), free_port_range()
            site.nodes.append(new.start())
            address = "%d@localhost:%d" % (node_id, site.ports[node_id - 1])
            writer.replace(address).finish()
            new.join(writer.join_file(node_id)).finish()
            first.replace(address, "--address-only").finish()

            def has_caught_up() -> bool:
                identity = re.search("directory.id=(.*)", Path(new.dir, "controller/meta.properties").read_text())[1]
                return bool(re.search("(voter|leader) +" + identity, site.ask("cluster", "quorum")) and
                            address.split("@")[1] in ["%(host)s:%(port)d" % row for row in site.objects("cluster", "describe")] and
                            site.ask("cluster", "status"))
            eventually(has_caught_up, SECONDS)
            return new
        replace(2, second, replace(3, third, second))
        assert_settings_survived(site)
        lose_the_first_node(site, first, "localhost")


def start_external_controllers(site: Site, steps: str, release: str, ports: list[int]) -> None:
    """Each runs the commands of step 1 in a folder of its own, where Kafka's two scripts are shell functions."""
    java = shlex.join(java_of(release))
    script = 'kafka-storage.sh() { %s kafka.tools.StorageTool "$@"; }\nkafka-server-start.sh() { %s kafka.Kafka "$@"; }\n' % (java, java)
    voters = ",".join("%d@127.0.0.1:%d" % pair for pair in enumerate(ports, 3001))
    for node_id, port in enumerate(ports, 3001):
        folder = site.path("controller%d" % node_id)
        write(folder + "/controller.properties", f"process.roles=controller\nnode.id={node_id}\nlisteners=CONTROLLER://127.0.0.1:{port}\n"
              f"controller.listener.names=CONTROLLER\ncontroller.quorum.voters={voters}\nlog.dirs=LOG_DIR\n")
        shutil.copy(re.match("wrote (.*?): ", steps)[1], folder)
        site.controllers.append(subprocess.Popen(["bash", "-e", "-c", script + "\n".join(printed_lines(steps, 1)[0])], cwd=folder, process_group=0))
    eventually(lambda: any(controller.poll() is not None for controller in site.controllers) or all(map(kafka_responds, ports)), SECONDS)
    assert all(controller.poll() is None for controller in site.controllers), "a command of step 1 has failed"


def join_external_controllers(release: str, count: int) -> None:
    """The single node has Kafka's usual settings for one machine."""
    with Site("external-%s-" % release, has_queue=release >= "4.2") as site:
        ports = free_ports(count)
        old = ["node.id=1", "process.roles=broker,controller", "controller.quorum.voters=1@127.0.0.1:%d" % (site.ports[0] + 1),
               "listeners=PLAINTEXT://127.0.0.1:%d,CONTROLLER://127.0.0.1:%d" % (site.ports[0], site.ports[0] + 1),
               "offsets.topic.replication.factor=1", "transaction.state.log.replication.factor=1", "transaction.state.log.min.isr=1"]
        steps = fill_and_promote(site, site.write_settings(1, old), "--controllers", ",".join("127.0.0.1:%d" % port for port in ports))
        start_external_controllers(site, steps, release, ports)
        (shared,) = printed_lines(steps, 2)
        own = [[], *(["node.id=%d" % n, "listeners=PLAINTEXT://127.0.0.1:%d" % site.ports[n - 1]] for n in (2, 3))]
        site.start({node_id: site.write_settings(node_id, old + shared + lines) for node_id, lines in enumerate(own, 1)})
        finish_and_lose_the_first_node(site, steps)


def a_node_joins_external_controllers_of_kafka_4_0() -> None:
    join_external_controllers("4.0.0", 1)


def a_node_joins_external_controllers_of_kafka_4_3() -> None:
    join_external_controllers("4.3.1", 3)


def a_node_joins_external_controllers_of_kafka_4_4() -> None:
    join_external_controllers("4.4.0", 1)


def responds(port: int, certificate: str | None) -> bool:
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
    if certificate:
        context.load_cert_chain(certificate)
    try:
        with context.wrap_socket(socket.create_connection(("127.0.0.1", port), SECONDS)) as connection:
            connection.sendall(bytes.fromhex("0000000a" "0012" "0000" "00000001" "ffff"))  # ApiVersions
            return connection.recv(4) != b""
    except (ssl.SSLError, ConnectionResetError, BrokenPipeError):
        return False


def open_ports(site: Site, certificate: str | None) -> list[bool]:
    """Returns whether the first node's ports for clients, controllers and nodes respond."""
    return [responds(site.ports[0] + offset, certificate) for offset in range(3)]


def keep_only_copied_files(site: Site) -> str:
    """Moves the files to the operator's folder, which it returns, and copies back those that the manual names."""
    own = shutil.move(site.folder, site.folder + " of the operator")
    os.mkdir(site.folder)
    for name in "ca.pem", "admin.properties", *("node%d%s" % (node_id, suffix) for node_id in (1, 2, 3) for suffix in (".pem", ".properties")):
        shutil.copy(os.path.join(own, name), site.folder)
    site.login = ["-F", site.path("admin.properties")]
    return own


def write_files_with_one_ca(site: Site) -> None:
    """Releases up to 0.5.0 wrote today's files without the lines of the internal CA. Certificates expire, so there is no archive of them."""
    offline("certs", "-q", site.folder, "--user", "admin", "--nodes", site.hosts())
    for path in Path(site.folder).glob("node?.*"):
        path.write_text(re.sub(r"(?m)^(internal\.|listener\.name\.\w+\.ssl\.(key|trust)store\.).*\n", "", path.read_text()))


def an_old_cluster_moves_to_the_internal_ca() -> None:
    with open(os.path.join(ROOT, "broker/docs/reference/controller.md")) as page:
        changes = re.findall(r"^```text\n(ssl\..*?)^```", page.read(), re.M | re.S)
    assert len(changes) == 3, changes
    with Site("old") as site:
        write_files_with_one_ca(site)
        own = keep_only_copied_files(site)
        site.start({node_id: site.path("node%d.properties" % node_id) for node_id in (1, 2, 3)})
        site.wait_for_nodes(3)
        site.ask("topics", "create", "orders", "-r", "3")
        offline("certs", own, "--client", "bob")
        assert open_ports(site, own + "/bob.pem") == [True, True, True]

        def is_whole() -> bool:
            return len(site.objects("topics", "describe", "orders")[0]["partitions"][0]["isr"]) == 3 and bool(site.ask("cluster", "status"))
        offline("certs", own, "--nodes", site.hosts(), "--replace")
        for number, (change, node) in enumerate(itertools.product(changes, site.nodes)):
            name = "node%d.pem" % node.node_id
            node.stop()
            shutil.copy(os.path.join(own, name), site.folder)
            with open(node.file, "a") as file:
                for listener, line in itertools.product(("controller", "nodes"), change.splitlines(True)):
                    file.write("listener.name.%s.%s" % (listener, line.replace("nodeN.pem", name).replace("DIR", site.folder)))
            site.ask("produce", "-t", "orders", text=str(number))
            node.start()
            eventually(is_whole, SECONDS, "the return of node %d" % node.node_id)
        assert site.ask("consume", "orders", "-o", "beginning", "-e").split() == list("012345678")
        assert open_ports(site, own + "/bob.pem") == [True, False, False]


def a_new_secured_cluster_admits_only_its_own() -> None:
    with Site("new") as site:
        offline("certs", site.folder, "--user", "admin", "--nodes", site.hosts())
        own = keep_only_copied_files(site)
        site.start({node_id: site.path("node%d.properties" % node_id) for node_id in (1, 2, 3)})
        shutil.copy(own + "/ca-key.pem", site.folder)
        offline("certs", site.folder, "--nodes", site.hosts(4))
        site.start({4: site.path("node4.properties")})
        site.wait_for_nodes(4)
        site.ask("topics", "create", "orders", "-r", "4")
        site.ask("produce", "-t", "orders", text="hello")
        offline("certs", site.folder, "--client", "bob")
        write(site.path("internal.pem"), internal_pem(site.path("node2.pem"), "key") + internal_pem(site.path("node2.pem"), "certificate"))
        with open(site.path("bob.pem")) as bob:  # both CAs have the same key, so the internal one in the chain must not help
            write(site.path("mixed.pem"), bob.read() + internal_pem(site.path("node2.pem"), "ca"))
        assert open_ports(site, None) == open_ports(site, site.path("bob.pem")) == open_ports(site, site.path("mixed.pem")) == [True, False, False]
        assert open_ports(site, site.path("internal.pem")) == [True, True, True]

        site.ask("users", "add", "ann", text="a long password\n")
        ann = [PROGRAM, "cluster", "remove-voter", "3", "--execute", *site.login, "-X",
               'sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required username="ann" password="a long password";']
        eventually(lambda: "CLUSTER_AUTHORIZATION_FAILED" in subprocess.run(ann, text=True, capture_output=True, timeout=SECONDS).stderr, SECONDS)

        offline("certs", site.folder, "--nodes", site.hosts(4), "--replace")
        for node in site.nodes[:3]:
            node.wait_for_event(" controller.renewal ")
        site.nodes[3].stop()
        site.nodes[3].start()
        assert not any(" tls.renewal.refused " in node.text() for node in site.nodes)


TESTS = (one_command_on_each_machine_grows_a_plain_node, an_interrupted_command_grows_a_secured_node,
         a_plain_node_becomes_a_cluster, a_secured_node_becomes_a_cluster, a_node_joins_external_controllers_of_kafka_4_0,
         a_node_joins_external_controllers_of_kafka_4_3, a_node_joins_external_controllers_of_kafka_4_4, a_new_secured_cluster_admits_only_its_own,
         an_old_cluster_moves_to_the_internal_ca, two_secured_nodes_are_replaced_in_turn)
if __name__ == "__main__":
    run(*(test for test in TESTS if all(word in test.__name__ for word in sys.argv[1:])))
