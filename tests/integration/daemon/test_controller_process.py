#!/usr/bin/env -S PYTHONPATH=. python3
"""How penstockd configures, founds and supervises its controller. A script stands in for Java; tests/cluster has the real one."""
import contextlib
import fcntl
import itertools
import os
import pathlib
import re
import shutil
import signal
import socket
import stat
import subprocess

from tests.harness.batches import batch
from tests.harness.penstock import BUILD, TMP, Broker, reserve_port, run, wait_for, write_executable

SECONDS = 120
HOME = os.path.join(TMP, "home")
# The last argument is the file with the settings. Another has the prefix of each message.
JAVA_START = r"""#!/bin/sh
for last; do case $last in *dateTimeFormat=*) prefix=$(echo "${last#*=}" | tr -d "'");; esac; done
"""
JAVA = JAVA_START + r"""failed="$prefix ERROR ControllerApis - [] Unexpected error handling request RequestHeader(apiKey"
trap 'echo "$prefix INFO Kafka - asked to stop"; printf "%s=API_VERSIONS,\nNullPointerException a.frame\n" "$failed"; exit 0' TERM
printf '%s=CONTROLLER_REGISTRATION,\nNotControllerException a.frame\n' "$failed"
echo "$prefix ERROR ControllerRegistrationManager - [] RegistrationResponseHandler: channel manager timed out before sending the request."
echo "$prefix ERROR ControllerApis - [] Unexpected error handling request RequestHeader(apiKey=BROKER_HEARTBEAT, a.frame"
echo "$prefix ERROR ControllerApis - [] Unexpected error handling request RequestHeader(apiKey=CREATE_TOPICS, name="
printf 'ERROR forged \302\233\342\200\256\nWARN LogLoader - Deleting the corrupt segment\n'
printf '%s WARN Raft - a "quoted" warning\n%s ERROR Raft - an error\njava.io.IOException: its cause\n\tat a.frame\n' "$prefix" "$prefix"
while [ -e "$last" ]; do sleep 0.05; done
"""
NAMES = itertools.count()
started: list["Node"] = []
reserved: list[socket.socket] = []


def install_fake_java(home: str, script: str, release: str = "4.4.0") -> str:
    os.makedirs(home + "/libs")
    open(home + "/libs/kafka_2.13-%s.jar" % release, "w").close()
    write_executable(home + "/runtime/bin/java", script)
    return home


def reserve_ports(count: int) -> dict[int, int]:
    reserved.extend(reserve_port() for _ in range(count))
    return {i + 1: holder.getsockname()[1] for i, holder in enumerate(reserved[-count:])}


def read(*path: str) -> str:
    with open(os.path.join(*path), errors="replace") as f:
        return f.read()


def is_running(pid: int) -> bool:
    try:
        return read("/proc/%d/stat" % pid).rpartition(")")[2].split()[0] != "Z"
    except OSError:
        return False


class Node(Broker):
    def __init__(self, node_id: int, ports: dict[int, int], *settings: str, has_broker: bool = False) -> None:
        super().__init__("node%d" % next(NAMES), [
            "process.roles=%scontroller" % ("broker," * has_broker), "node.id=%d" % node_id, "penstock.cluster.id=test",
            "listeners=%sCONTROLLER://127.0.0.1:%d" % ("PLAINTEXT://127.0.0.1:0," * has_broker, ports[node_id]), "penstock.http.listener=",
            "controller.quorum.voters=" + ",".join("%d@127.0.0.1:%d" % pair for pair in ports.items()), "penstock.controller.dir=" + HOME, *settings])
        self.home = os.path.join(self.dir, "controller")
        self.metadata = os.path.join(self.home, "__cluster_metadata-0")

    def launch(self, **more: object) -> "Node":
        open(self.log, "wb").close()
        started.append(super().launch(**more))
        return self

    def logs(self, pattern: str) -> re.Match:
        def find() -> re.Match | None:
            is_alive = self.is_alive()
            found = re.search(pattern, self.text(), re.S)
            assert found or is_alive, self.text()
            return found
        return wait_for(find, "%s in %s" % (pattern, self.log), SECONDS)

    def pid(self) -> int:
        return int(self.logs(r".* controller\.started pid=(\d+) ")[1])

    def identity(self) -> str:
        return re.search(r"directory\.id=(\S+)", read(self.home, "meta.properties"))[1]

    def write_log(self) -> None:
        with open(os.path.join(self.metadata, "0" * 20 + ".log"), "wb") as f:
            f.write(bytes(8) + (records := batch([b"record"]))[8:12] + (1).to_bytes(4, "big") + records[16:])  # offset 0, epoch 1
        wait_for(lambda: "log-pending" not in os.listdir(self.metadata), "the daemon to see the log", SECONDS)

    def has_only_waited(self) -> bool:
        return " controller.founded " not in self.text() and " controller.started " not in self.text()

    def finish(self, *more: str) -> subprocess.CompletedProcess:
        return subprocess.run([*self.command(), *more], capture_output=True, text=True, timeout=SECONDS, env=self.environment)

    def is_refused(self, text: str, *more: str) -> None:
        done = self.finish(*more)
        assert done.returncode in (1, 2) and text in done.stderr, done


def kill_all() -> None:
    while started:
        started.pop().kill()


def a_quorum_is_founded_once_and_only_with_all_nodes() -> None:
    ports = reserve_ports(3)
    one, two, three = nodes = [Node(node_id, ports) for node_id in ports]
    two.launch()
    one.launch().logs("controller.waits .*127.0.0.1:%d does not respond" % ports[3])
    waiting = one.identity()
    one.kill()
    assert one.has_only_waited() and two.has_only_waited()
    three.launch()
    one.launch().logs("controller.founded cluster=test voters=3")
    assert one.identity() == waiting and len({node.identity() for node in nodes}) == 3
    one.pid()
    one.write_log()
    assert not any(" controller.founded " in node.text() for node in (two, three))
    kill_all()

    # A majority is emptied, the founder among it, while the node with the log is down.
    shutil.rmtree(one.dir)
    shutil.rmtree(two.dir)
    two.launch()
    one.launch().logs("controller.waits")
    assert one.identity() != waiting and one.has_only_waited() and two.has_only_waited()
    survivor = Broker("survivor", ["penstock.http.listener="])  # responds to ApiVersions, as a controller does
    started.append(survivor)
    survivor.start(ports[3])
    for node in (one, two):
        node.logs("controller.joins.* controller.started")
        assert not any(name.endswith(".checkpoint") for name in os.listdir(node.metadata))
    kill_all()


def nodes_that_disagree_or_have_partitions_found_nothing() -> None:
    def second(ports: dict[int, int], reason: str) -> Node:
        if reason == "has partitions":
            node = Node(2, ports, has_broker=True)
            os.makedirs(node.dir + "/orders-0")
            return node
        return Node(2, ports, "penstock.cluster.id=other")
    founders = {}
    for reason in ("has partitions", "has another cluster id"):
        ports = reserve_ports(2)
        second(ports, reason).launch().logs("controller.waits|daemon.ready|peers.trouble")
        founders[reason] = Node(1, ports).launch()
    ports = reserve_ports(3)
    Node(1, {1: ports[1], 2: ports[2]}).launch().logs("daemon.ready")
    founders["give each node its own node.id"] = Node(1, {1: ports[1], 2: ports[2]}, "listeners=CONTROLLER://127.0.0.1:%d" % ports[3]).launch()
    for reason, founder in founders.items():
        founder.logs("controller.waits .*" + reason)
        assert founder.has_only_waited()
    kill_all()


def the_identity_ends_with_the_log() -> None:
    node = Node(1, reserve_ports(1)).launch()
    node.pid()
    first = node.identity()
    node.write_log()
    node.kill()
    node.launch().pid()
    assert node.identity() == first and " controller.founded " not in node.text()
    node.is_refused("another penstockd uses this directory")
    os.truncate(os.path.join(node.metadata, "0" * 20 + ".log"), 20)
    os.kill(node.pid(), signal.SIGKILL)
    node.logs("controller.set_aside .*the metadata log is gone.*controller.waits .*recover-quorum")
    assert node.identity() != first and node.text().count(" controller.started ") == 1
    node.kill()
    node.launch().logs("controller.waits .*recover-quorum")  # it does not found an empty cluster
    node.kill()
    shutil.rmtree(node.dir)
    node.launch().pid()
    node.write_log()
    node.kill()
    node.is_refused("does not name node 1 of the cluster other", "--set", "penstock.cluster.id=other")


def the_folder_moves_to_metadata_log_dir_as_the_warning_says() -> None:
    node = Node(1, reserve_ports(1)).launch()
    node.pid()
    node.write_log()
    node.kill()
    first, other = node.identity(), node.dir + "-metadata"
    node.settings.append("metadata.log.dir=" + other)
    node.launch().logs("controller.dir dir=%s .*move the whole folder into %s" % (node.home, other))
    node.kill()
    os.mkdir(other)
    node.home = shutil.move(node.home, other)
    node.launch().logs(r"controller.started pid=\d+ dir=" + node.home)
    assert node.identity() == first and " controller.dir " not in node.text()
    node.kill()


def a_new_quorum_waits_for_running_controllers_and_old_voters() -> None:
    ports = reserve_ports(3)
    one, two, three = nodes = [Node(node_id, ports).launch() for node_id in ports]
    for node in nodes:
        node.logs("controller.(founded|joins|waits)")
    kill_all()
    for node, offset in ((one, 7), (two, 9), (three, 8)):
        shutil.copy(node.home + "/bootstrap.checkpoint", node.metadata + "/%020d-0000000001.checkpoint" % offset)
    for node in (one, two):
        subprocess.run([os.path.join(BUILD, "penstock"), "cluster", "recover-quorum", "-q", node.dir], check=True)
    controller = Broker("running", ["penstock.http.listener="])  # responds to ApiVersions, as a controller does
    started.append(controller)
    controller.start(ports[3])
    two.launch().logs("controller.waits .*:%d runs a controller" % ports[3])
    controller.kill()
    one.launch().logs("controller.set_aside .*another node has newer metadata")
    two.logs(":%d does not respond" % ports[3])
    three.launch().logs("controller.set_aside .*another node founds a new quorum")
    two.logs("controller.founded cluster=test voters=1")
    assert not any(" controller.founded " in node.text() or os.path.exists(node.home + "/new-quorum") for node in (one, three))
    kill_all()


def moved_voters_are_written_into_the_last_voters_record() -> None:
    """That record is first in the snapshot, and then in the middle of a segment."""
    ports = reserve_ports(2)
    Node(2, ports).launch()
    node = Node(1, ports).launch()
    node.logs("controller.founded")
    kill_all()
    snapshot, segment = (pathlib.Path(node.metadata, "0" * 20 + end) for end in ("-0000000000.checkpoint", ".log"))

    def move(old: dict[int, int]) -> dict[int, int]:
        new = reserve_ports(2)
        node.settings = Node(1, new, "log.dirs=" + node.dir).settings
        node.launch().pid()
        assert "controller.addresses node=2 stored=127.0.0.1:%d now=127.0.0.1:%d" % (old[2], new[2]) in node.text(), node.text()
        kill_all()
        return new

    def placed(records: bytes, offset: int) -> bytes:
        return offset.to_bytes(8, "big") + records[8:12] + (1).to_bytes(4, "big") + records[16:]  # epoch 1
    ports = move(ports)
    content = snapshot.read_bytes()
    voters = content[:12 + int.from_bytes(content[8:12], "big")]
    first, last = placed(batch([b"first"]), 0), placed(batch([b"last"]), 1 + int.from_bytes(voters[57:61], "big"))
    segment.write_bytes(first + placed(voters, 1) + last)
    move(move(ports))
    assert snapshot.read_bytes() == content and segment.read_bytes().startswith(first) and segment.read_bytes().endswith(last)


def a_controller_that_erases_its_log_is_killed() -> None:
    line = "WARN LogLoader - [LogLoader] Found invalid offset during recovery. Deleting the corrupt segment and creating an empty one"
    home = install_fake_java(os.path.join(TMP, "erasing"), JAVA_START + 'echo "$prefix %s"\nexec sleep 600\n' % line)
    Node(1, reserve_ports(1), "penstock.controller.dir=" + home).launch().logs("controller.killed .*erased log.* controller.ended ")
    kill_all()


def the_controller_is_restarted_and_its_lines_are_passed_on() -> None:
    shared = os.path.join(TMP, "shared")
    os.mkdir(shared)
    os.chmod(shared, 0o1777)
    node = Node(1, reserve_ports(1), "penstock.controller.cache.dir=" + shared).launch()
    node.logs("other users may write to it.*its cause")
    for line in ("WARN  controller.log text=\"Raft - a 'quoted' warning\"", 'ERROR controller.log text="Raft - an error"',
                 'ERROR controller.log text="java.io.IOException: its cause"', 'WARN  controller.log text="ControllerApis - ',
                 'WARN  controller.log text="ControllerRegistrationManager - ',
                 r'WARN  controller.log text="ERROR forged \xc2\x9b\xe2\x80\xae" continued=true'):
        assert line in node.text(), node.text()
    os.kill(node.pid(), signal.SIGKILL)
    node.logs("controller.ended .*signal=9.* controller.started .*its cause")
    pid = node.pid()
    node.logs("daemon.ready")
    node.stop()
    assert re.search("asked to stop.* controller.stopped .* daemon.stopped ", node.text(), re.S) and "a.frame" not in node.text()
    assert not is_running(pid)


def the_controller_inherits_nothing_and_dies_with_the_daemon() -> None:
    home = install_fake_java(os.path.join(TMP, "sleeping"), "#!/bin/sh\nexec sleep 600\n")
    node = Node(1, reserve_ports(1), "penstock.controller.dir=" + home)
    node.environment["KAFKA_SSL_KEY_PASSWORD"] = "hunter2"
    with open(os.devnull) as inherited:
        pid = node.launch(pass_fds=[inherited.fileno()]).pid()
    wait_for(lambda: read("/proc/%d/comm" % pid) == "sleep\n" and sorted(os.listdir("/proc/%d/fd" % pid)) == ["0", "1", "2"],
             "only the standard descriptors", SECONDS)
    masks = dict(re.findall(r"(SigBlk|SigIgn):\s+(\w+)", read("/proc/%d/status" % pid)))
    assert all(int(mask, 16) & 0x7fffffff == 0 for mask in masks.values()), masks
    assert "hunter2" not in read("/proc/%d/environ" % pid) and os.getpgid(pid) == pid
    node.kill()
    wait_for(lambda: not is_running(pid), "the controller to die", SECONDS)


def a_start_waits_for_the_port_of_a_dying_controller() -> None:
    """The kernel releases a killed process's locks before its sockets."""
    ports = reserve_ports(1)
    with socket.create_server(("127.0.0.1", ports[1])):
        node = Node(1, ports).launch()
        node.logs(r" controller\.waits .*port")
    node.pid()
    node.kill()


def a_start_waits_for_the_lock_of_a_dying_controller() -> None:
    node = Node(1, reserve_ports(1))
    os.makedirs(node.home)
    with open(os.path.join(node.home, ".lock"), "w") as lock:
        fcntl.lockf(lock, fcntl.LOCK_EX)
        node.launch().logs(r" controller\.waits .*locked")
        assert os.listdir(node.home) == [".lock"]
    node.pid()
    node.kill()


def settings_reach_the_controller_in_a_private_file() -> None:
    ports = reserve_ports(1)
    jaas = 'org.apache.kafka.common.security.plain.PlainLoginModule required username="node" password="sécret😀" user_node="a\\\\b";'
    node = Node(1, ports, "listener.security.protocol.map=CONTROLLER:SASL_PLAINTEXT", "sasl.mechanism.controller.protocol=PLAIN",
                "sasl.enabled.mechanisms=SCRAM-SHA-512,PLAIN", "listener.name.controller.plain.sasl.jaas.config=" + jaas,
                "authorizer.class.name=kafka.security.authorizer.AclAuthorizer", "super.users=User:node", "min.insync.replicas=2",
                "default.replication.factor=3", "auto.leader.rebalance.enable=false", "num.io.threads=9", "broker.heartbeat.interval.ms=2000",
                "log.cleaner.dedupe.buffer.size=1048576", "group.share.max.share.sessions=1", "connection.failed.authentication.delay.ms=600000",
                "log.cleaner.threads=0", 'penstock.scram.initial.users=admin="hunter2"').launch()
    node.logs("its cause")
    lines = read(node.home, "controller.properties").splitlines()
    for line in ("authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users=User:node", "min.insync.replicas=2",
                 "default.replication.factor=3", "auto.leader.rebalance.enable=false", "listener.name.controller.sasl.enabled.mechanisms=PLAIN",
                 "broker.session.timeout.ms=9000", "broker.heartbeat.interval.ms=4500", "connection.failed.authentication.delay.ms=599999",
                 "advertised.listeners=CONTROLLER://127.0.0.1:%d" % ports[1],
                 "listener.name.controller.plain.sasl.jaas.config=" + jaas.replace("\\", "\\\\").replace("é", "\\u00e9").replace(
                     "😀", "\\ud83d\\ude00")):
        assert line in lines, (line, lines)
    assert not {"num.io.threads=9", "log.cleaner.threads=0"} & set(lines) and "has no effect" not in node.text(), node.text()
    assert not [line for line in lines if re.search("dedupe|share.sessions", line)], "Kafka would not start with these values"
    bootstrap = read(node.home, "bootstrap.checkpoint")
    assert "admin" in bootstrap and "hunter2" not in bootstrap and not re.search("hunter2|cret", read("/proc/%d/cmdline" % node.pid()))
    for name, mode in (("", 0o700), ("controller.properties", 0o600), ("bootstrap.checkpoint", 0o600)):
        assert stat.S_IMODE(os.stat(os.path.join(node.home, name)).st_mode) == mode, name
    node.kill()


def three_controllers_give_topics_three_replicas() -> None:
    for count, settings, factor, minimum in ((3, [], 3, 2), (2, [], 1, 1), (3, ["default.replication.factor=1"], 1, 1),
                                             (3, ["default.replication.factor=2"], 2, 1), (3, ["default.replication.factor=4"], 4, 2),
                                             (3, ["min.insync.replicas=1"], 3, 1)):
        node = Node(1, reserve_ports(count), *settings).launch()
        node.logs(r" controller\.waits ")
        lines = read(node.home, "controller.properties").splitlines()
        assert {"default.replication.factor=%d" % factor, "min.insync.replicas=%d" % minimum} <= set(lines), (settings, lines)
        node.kill()


def a_cluster_begins_with_the_levels_that_its_controller_knows() -> None:
    for release, levels in ("4.3.1", [30, 1]), ("4.4.0", [33, 2]), ("4.10.0", [33, 2]), ("unknown", [30, 1]):
        home = install_fake_java(os.path.join(TMP, "kafka-" + release), JAVA, release)
        node = Node(1, reserve_ports(1), "penstock.controller.dir=" + home).launch()
        node.pid()
        with open(os.path.join(node.home, "bootstrap.checkpoint"), "rb") as f:
            records = re.findall(rb"(?:metadata|share)\.version(..)", f.read(), re.S)  # a FeatureLevelRecord has the name, then the level
        assert [int.from_bytes(level, "big") for level in records] == levels, (release, records)
        node.kill()


def the_controller_gets_only_stores_that_it_can_read() -> None:
    ports, tls = reserve_ports(1), "listener.security.protocol.map=CONTROLLER:SSL"

    def store(name: str, content: bytes) -> str:
        with open(os.path.join(TMP, name), "wb") as f:
            f.write(content)
        return f.name

    for kind in (b"RSA", b"EC"):
        key = b"-----BEGIN %s PRIVATE KEY-----" % kind
        for setting in ("ssl.keystore.location=" + store("old.pem", key), "ssl.keystore.key=" + key.decode()):
            Node(1, ports, tls, setting).is_refused("openssl pkcs8 -topk8", "--check-config")
    trust = "ssl.truststore.location=" + store("ca.pem", b"-----BEGIN CERTIFICATE-----")
    Node(1, ports, tls, trust, "ssl.truststore.password=x").is_refused("refuses it with PEM", "--check-config")
    Node(1, ports, tls, "ssl.truststore.location=" + TMP).is_refused("cannot read a directory", "--check-config")
    node = Node(1, ports, tls, trust, "ssl.keystore.location=" + store("keys", b"\xce" * 4)).launch()
    node.logs("its cause")
    for line in ("keystore.type=JCEKS", "truststore.type=PEM", trust.removeprefix("ssl.")):
        assert "listener.name.controller.ssl." + line in read(node.home, "controller.properties").splitlines()
    kill_all()
    own = "listener.name.controller.ssl.truststore."
    node = Node(1, ports, tls, trust, "ssl.keystore.location=" + store("keys", b"\xce" * 4), own + "location=",
                own + "certificates=-----BEGIN CERTIFICATE-----").launch()
    node.logs("its cause")
    assert "truststore.location" not in read(node.home, "controller.properties"), "Kafka refuses even an empty location beside PEM text"
    kill_all()


def each_certificate_begins_on_a_new_line() -> None:
    """Of several certificates that share a line, Kafka reads only one."""
    one = "-----BEGIN CERTIFICATE----- AAAA -----END CERTIFICATE-----"
    keys = "ssl.keystore.certificate.chain", "listener.name.controller.ssl.truststore.certificates"
    pathlib.Path(TMP, "two.pem").write_text("%s\n%s\n" % (one, one))
    node = Node(1, reserve_ports(1), *("%s=%s%s ${dir:%s:two.pem}" % (key, one, one, TMP) for key in keys)).launch()
    node.logs("its cause")
    for key in keys:
        assert "%s=%s" % (key, "\\u000a".join([one, one + " ", one, one])) in read(node.home, "controller.properties").splitlines()
    kill_all()


def the_controller_restarts_for_a_renewed_certificate_and_not_for_a_bad_one() -> None:
    secret = pathlib.Path(TMP, "secret")

    def issue(name: str, subject: str, ca: str = "tls.crt") -> str:
        """Replaces all files at once, as Kubernetes does. The key has the traditional form. Returns it as Kafka needs it."""
        folder = pathlib.Path(TMP, name)
        folder.mkdir()
        script = "openssl ecparam -name prime256v1 -genkey -noout -out tls.key; openssl req -x509 -key tls.key -subj /CN=%s -out tls.crt" % subject
        key = subprocess.check_output(["sh", "-ec", script + "; cp %s ca.crt; openssl pkey -in tls.key" % ca], cwd=folder, text=True)
        (folder / "link").symlink_to(folder.resolve())
        (folder / "link").rename(secret)
        return key.replace("\n", "\\u000a")

    def key_in_force() -> str:
        return re.findall(r"listener.name.controller.ssl.keystore.key=(.*)", read(node.home, "controller.properties"))[-1]

    first = issue("first", "node")
    node = Node(1, reserve_ports(1), "listener.security.protocol.map=CONTROLLER:SSL", "ssl.keystore.key=${dir:%s:tls.key}" % secret,
                "ssl.keystore.certificate.chain=${dir:%s:tls.crt}" % secret, "ssl.truststore.location=%s/ca.crt" % secret).launch()
    pid = node.pid()
    issue("renamed", "other")
    node.logs("tls.renewal.refused .*role=controller.*other")
    issue("untrusted", "node", "../first/ca.crt")
    node.logs("tls.renewal.refused .*must accept the new certificate")
    assert key_in_force() == first and is_running(pid)
    second = issue("second", "node")
    node.logs("controller.renewal .*asked to stop.* controller.stopped .* controller.started ")
    assert key_in_force() == second and "controller.ended" not in node.text()
    assert read(secret, "tls.crt").splitlines()[1] in read(node.home, "controller.properties")
    node.stop()


def mistakes_get_a_message_that_says_what_to_do() -> None:
    ports = reserve_ports(2)
    for text, *settings in (
            ('"make controller"', "penstock.controller.dir=" + TMP),
            ("the variable CLUSTER_ID", "penstock.cluster.id="),
            ("node.id=7 is not among them", "node.id=7"),
            ("node 1 is named twice", "controller.quorum.voters=1@a:1,1@b:1"),
            ("add CONTROLLER://HOST:9093", "listeners=PLAINTEXT://127.0.0.1:0"),
            ("at least twice broker.heartbeat.interval.ms", "broker.session.timeout.ms=600"),
            ("need PLAIN, GSSAPI or client certificates", "listener.security.protocol.map=CONTROLLER:SASL_PLAINTEXT",
             "sasl.mechanism.controller.protocol=SCRAM-SHA-512"),
            ("ssl.truststore.location is missing", "listener.security.protocol.map=CONTROLLER:SSL", "ssl.client.auth=required"),
            ("would accept unsigned tokens", "listener.security.protocol.map=CONTROLLER:SASL_PLAINTEXT", "sasl.enabled.mechanisms=OAUTHBEARER",
             "listener.name.controller.oauthbearer.sasl.jaas.config=Module required;"),
            ("cannot check revocation lists", "listener.security.protocol.map=CONTROLLER:SSL", "ssl.crl.location=revoked.pem")):
        Node(1, ports, *settings, has_broker=True).is_refused(text)
    bare = install_fake_java(os.path.join(TMP, "bare"), "")
    shutil.rmtree(bare + "/runtime")
    node = Node(1, ports, "penstock.controller.dir=" + bare)
    node.environment.update(PATH=bare, JAVA_HOME=bare)
    node.is_refused("apt-get install")
    with contextlib.closing(socket.create_server(("127.0.0.1", ports[1]))):
        Node(1, ports).is_refused("cannot listen on CONTROLLER://127.0.0.1:%d" % ports[1])
    single = Broker("single", ["penstock.http.listener="]).start()
    single.stop()
    Node(1, ports, "log.dirs=" + single.dir, has_broker=True).is_refused("penstock cluster promote")
    for text, directory in (("belongs to a single node", single.dir), ("no metadata of a cluster", bare), ("No such file", bare + "/missing")):
        done = subprocess.run([os.path.join(BUILD, "penstock"), "cluster", "recover-quorum", directory], capture_output=True, text=True)
        assert done.returncode == 1 and text in done.stderr, done
    assert "controller" not in os.listdir(single.dir) + os.listdir(bare)
    for host, warns in (("", True), ("127.0.0.1", False)):
        done = Node(1, ports, "listeners=PLAINTEXT://127.0.0.1:0,CONTROLLER://%s:9093" % host, has_broker=True).finish("--check-config")
        assert done.returncode == 0 and ("any client that reaches CONTROLLER" in done.stderr) == warns, done


def the_variables_of_the_images_work_too() -> None:
    ports = reserve_ports(2)
    node = Node(1, ports)
    node.environment.update(CLUSTER_ID="MkU3OEVBNTcwNTJENDM2Qk", KAFKA_NODE_ID="1", KAFKA_PROCESS_ROLES="broker,controller",
                            KAFKA_CONTROLLER_QUORUM_VOTERS="1@127.0.0.1:%d,2@127.0.0.1:%d" % tuple(ports.values()), KAFKA_LOG_DIRS=node.dir,
                            KAFKA_LISTENERS="PLAINTEXT://127.0.0.1:0,CONTROLLER://127.0.0.1:%d" % ports[1], KAFKA_PENSTOCK_CONTROLLER_DIR=HOME,
                            KAFKA_PENSTOCK_HTTP_LISTENER="")
    program = node.command()[0]
    node.command = lambda port=0: [program, "--environment"]
    Node(2, ports, "penstock.cluster.id=MkU3OEVBNTcwNTJENDM2Qk").launch()
    node.launch().logs("controller.founded cluster=MkU3OEVBNTcwNTJENDM2Qk voters=2")
    kill_all()


install_fake_java(HOME, JAVA)
try:
    run(a_quorum_is_founded_once_and_only_with_all_nodes, nodes_that_disagree_or_have_partitions_found_nothing, the_identity_ends_with_the_log,
        the_folder_moves_to_metadata_log_dir_as_the_warning_says, a_controller_that_erases_its_log_is_killed,
        a_new_quorum_waits_for_running_controllers_and_old_voters, moved_voters_are_written_into_the_last_voters_record,
        the_controller_is_restarted_and_its_lines_are_passed_on, the_controller_inherits_nothing_and_dies_with_the_daemon,
        a_start_waits_for_the_port_of_a_dying_controller, a_start_waits_for_the_lock_of_a_dying_controller,
        settings_reach_the_controller_in_a_private_file, the_controller_restarts_for_a_renewed_certificate_and_not_for_a_bad_one,
        a_cluster_begins_with_the_levels_that_its_controller_knows, three_controllers_give_topics_three_replicas,
        the_controller_gets_only_stores_that_it_can_read, mistakes_get_a_message_that_says_what_to_do, the_variables_of_the_images_work_too,
        each_certificate_begins_on_a_new_line)
finally:
    kill_all()
