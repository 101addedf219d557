#!/usr/bin/env -S PYTHONPATH=. python3
"""penstock cluster promote -c, replace and join, up to the start of the cluster: the files, the refusals, and interrupted runs.

A script stands in for Java. tests/cluster/scenarios/test_promote_steps.py has the real controllers and the remaining steps."""
import contextlib
import json
import os
import re
import shlex
import shutil
import signal
import socket
import ssl
import subprocess
from pathlib import Path

from tests.harness.file_systems import Unavailable, command, enter_mount_namespace
from tests.harness.penstock import BUILD, TMP, left_out, run, write_executable
from tests.harness.promotion import Machine, free_port_range

TOP = Path(os.path.realpath(TMP))
OWN = ["log.retention.hours=2160", "log.flush.interval.messages=1", "auto.create.topics.enable=false", "penstock.controller.dir=%s/home" % TOP]
SECRET = "only the nodes may know this"
SERVICE = 61001  # the id of a user and a group
STARTED = "waiting for the cluster to start"


class Unstarted(Machine):
    """Records the start of a node of the cluster, for which there is no Java."""

    def obey(self, verb: str) -> None:
        if verb == "stop" or "controller.quorum.voters" not in self.file.read_text():
            super().obey(verb)


class Site:
    def __init__(self, name: str, is_secured: bool = False, *settings: str) -> None:
        self.ports = [free_port_range() for _ in range(3)]
        self.nodes = ",".join("127.0.0.1:%d" % port for port in self.ports)
        self.first, self.second, self.waiting = Unstarted(name + "1"), Unstarted(name + "2"), []
        self.tls = self.first.etc / "my tls"
        if is_secured:
            penstock("certs", self.tls, "--user", "admin", "--host", "localhost", "--port", str(self.ports[0]), "--data", self.first.dir)
        self.first.add_settings("# the operator's comment", *OWN, (self.tls / "broker.properties").read_text().replace("://:", "://127.0.0.1:")
                                if is_secured else "listeners=PLAINTEXT://127.0.0.1:%d" % self.ports[0], *settings)

    def promote(self, *flags: str):
        return self.first.promote(self.nodes, *flags)

    def let_others_wait(self) -> None:
        self.waiting = [socket.create_server(("127.0.0.1", port + 1)) for port in self.ports[1:]]


def penstock(*words: object) -> str:
    return subprocess.run([os.path.join(BUILD, "penstock"), *map(str, words)], check=True, capture_output=True, text=True, timeout=60).stdout


def settings_of(file: Path) -> dict[str, str]:
    return dict(line.split("=", 1) for line in file.read_text().splitlines() if line and not line.startswith("#"))


def files_in(folder: Path | str) -> dict[Path, bytes]:
    return {path: path.read_bytes() for path in Path(folder).rglob("*") if path.is_file()}


def is_private(file: Path) -> bool:
    return file.stat().st_mode & 0o077 == 0


def host_names(pem: Path) -> set[str]:
    certificate = "-----BEGIN CERTIFICATE-----" + pem.read_text().split("-----BEGIN CERTIFICATE-----")[1]
    (TOP / "certificate.pem").write_text(certificate)
    return {name for _, name in ssl._ssl._test_decode_cert(str(TOP / "certificate.pem"))["subjectAltName"]}


def every_setting_reaches_every_node() -> None:
    site = Site("plain")
    first, second = site.first, site.second
    first.arguments = ["--set", "num.partitions=7"]
    first.start().cli("topics", "create", "orders")
    before = files_in(first.etc)
    assert "cluster join" in site.promote("--dry-run").finish() and files_in(first.etc) == before
    promotion = site.promote()
    assert "without a login" not in promotion.wait_for("waiting for node 2"), "all nodes listen on loopback"
    assert first.is_alive() and first.file.read_bytes() == before[first.file], "the single node serves until the others have joined"

    second.start()
    untouched, preview = files_in(second.etc), second.join(first.join_file(2), "--dry-run")
    assert "would move aside" in preview.finish() and not preview.verbs
    assert files_in(second.etc) == untouched and Path(second.dir, "meta.properties").exists()
    joining = second.join(first.join_file(2), "--set", "broker.rack=b")
    joining.finish()
    assert joining.verbs == ["stop", "start"]
    (aside,) = Path(second.dir).iterdir()
    assert (aside / "meta.properties").exists()
    site.let_others_wait()
    promotion.kill_at(STARTED)
    assert promotion.verbs == ["stop", "start"] and Path(first.dir, "bootstrap.checkpoint").exists()
    assert Path(str(first.file) + ".single").read_bytes() == before[first.file]

    one, two = settings_of(first.file), settings_of(second.file)
    assert {key for key in one | two if one.get(key) != two.get(key)} == {"node.id", "listeners", "advertised.listeners", "log.dirs", "broker.rack"}
    assert all(line in second.file.read_text() for line in ["# the operator's comment", *OWN, "num.partitions=7", "default.replication.factor=3"])
    assert two["listeners"] == "PLAINTEXT://127.0.0.1:%d,CONTROLLER://127.0.0.1:%d" % (site.ports[1], site.ports[1] + 1)
    assert two["penstock.cluster.id"] == settings_of(Path(first.dir, "meta.properties"))["cluster.id"]


def secrets_travel_only_in_the_join_file() -> None:
    site = Site("secured", True)
    first, second, credentials = site.first, site.second, site.first.etc / "deep/er/store.properties"
    credentials.parent.mkdir(parents=True)
    credentials.write_text("key=%s\n" % SECRET)
    (first.etc / "users").mkdir()
    (first.etc / "users/ann").write_text(SECRET)
    first.add_settings("penstock.tier.secret.access.key=${file:%s:key}" % credentials, "penstock.tier.access.key.id=id",
                       "penstock.scram.users.dir=%s/users" % first.etc)
    first.start()
    site.let_others_wait()
    output = site.promote().kill_at(STARTED)
    assert is_private(first.join_file(2)) and all(map(is_private, site.tls.glob("node*")))
    assert host_names(site.tls / "node1.pem") == {"localhost", "127.0.0.1"}, "the clients know the node by its old name"
    penstock("certs", site.tls, "--nodes", site.nodes, "--replace")
    assert host_names(site.tls / "node1.pem") == {"localhost", "127.0.0.1"}
    assert all(("bootstrap.servers=%s\n" % site.nodes) in (site.tls / name).read_text() for name in ("admin.properties", "admin.kcat"))
    admin = json.loads((site.tls / "admin.json").read_text())
    assert admin["bootstrap_servers"] == site.nodes.split(",") and all(map(is_private, site.tls.glob("admin.*")))
    assert "differs from the cluster's file" in second.join(first.join_file(2)).finish(1)

    elsewhere = first.etc.rename(TOP / "the first machine")
    output += second.join(elsewhere / "node2.join").finish()
    arrived = files_in(first.etc)
    assert set(arrived) == {site.tls / "ca.pem", site.tls / "node2.pem", credentials, first.etc / "users/ann"}
    assert all(map(is_private, [*arrived, second.file])) and SECRET.encode() in arrived[credentials]
    assert SECRET not in output and admin["sasl_plain_password"] not in output + second.file.read_text()
    two = settings_of(second.file)
    assert two["super.users"] == "User:node@penstock;User:admin" and two["listener.name.nodes.ssl.truststore.certificates"].endswith(":internal.ca}")
    assert all(line in second.file.read_text() for line in OWN)


def the_printed_steps_keep_every_setting() -> None:
    site = Site("steps", True)
    first, more = site.first, site.first.etc / "more settings"
    more.write_text("num.partitions=7")
    first.start().stop()
    first.arguments = ["-c", os.path.relpath(more)]
    first.start().stop()
    steps = penstock("cluster", "promote", first.dir, "--nodes", site.nodes, "--certs", site.tls)
    penstock(*shlex.split(re.search(r"^ +penstock (certs .*)", steps, re.M)[1]))
    for node_id in 1, 2, 3:
        file = site.tls / ("node%d.properties" % node_id)
        assert {*OWN, "num.partitions=7"} <= set(file.read_text().splitlines()), steps
        assert settings_of(file)["listeners"].startswith("SASL_SSL://") and is_private(file)


def a_topic_that_would_refuse_writes_is_named_first() -> None:
    site = Site("minimum")
    first = site.first.start()
    first.cli("topics", "create", "orders")
    first.cli("configs", "set", "-t", "orders", "min.insync.replicas=2")
    complaint = site.promote("--dry-run").finish(1)
    first.cli(*re.search(r"run penstock (.*)", complaint)[1].split())
    site.promote("--dry-run").finish()


def an_interrupted_run_goes_on() -> None:
    site = Site("interrupted")
    first, data = site.first, Path(site.first.dir)
    first.arguments = ["--set", "num.partitions=7"]
    first.start().cli("topics", "create", "orders")
    single = first.file.read_text()
    site.promote().kill_at("waiting for node 2", signal.SIGINT)
    site.let_others_wait()
    site.promote().kill_at("systemctl stop")
    first.stop()
    promotion = site.promote()
    promotion.kill_at("systemctl stop", signal.SIGINT)
    assert promotion.verbs == ["stop", "start"], "Ctrl-C does not leave the node stopped"
    promoted, exported = first.file.read_text(), (data / "bootstrap.checkpoint").read_bytes()
    assert "num.partitions=7" in promoted and b"orders" in exported

    for is_marked in True, False:  # as after a crash before the new file, or right after the move of the metadata log
        first.file.write_text(single)
        if not is_marked:
            shutil.rmtree(data / "__cluster_metadata-0")
        site.promote().kill_at(STARTED)
        assert (first.file.read_text(), (data / "bootstrap.checkpoint").read_bytes()) == (promoted, exported)
        assert (data / "__cluster_metadata-0/incarnation").exists()
    promotion = site.promote()
    promotion.kill_at(STARTED)
    assert promotion.verbs == ["start"] and first.file.read_text() == promoted
    assert "the same --nodes" in first.promote(site.nodes.replace(",", ",7@", 1)).finish(1)


def a_node_without_a_service_is_restarted_by_hand() -> None:
    site = Site("manual")
    site.first.is_service = False
    site.first.start()
    site.let_others_wait()
    promotion = site.promote()
    promotion.wait_for("stop this node yourself")
    site.first.stop()
    assert "penstockd -c %s\n" % site.first.file in promotion.kill_at(STARTED) and not promotion.verbs


def addresses_follow_the_machine() -> None:
    site = Site("bound")
    site.first.start().stop()
    site.first.add_settings("listeners=PLAINTEXT://one.invalid:9092", "penstock.http.listener=http://one.invalid:9644", "penstock.http.anonymous=true")
    # Ends before it would look for the other machines, because the last file cannot be written.
    Path(str(site.first.file) + ".promoting.new").mkdir()
    site.first.promote("one.invalid,two.invalid,three.invalid").finish(1)
    site.second.join(site.first.join_file(2)).finish()
    two = settings_of(site.second.file)
    assert two["listeners"] == "PLAINTEXT://two.invalid:9092,CONTROLLER://two.invalid:9093" and two["penstock.http.listener"] == "http://two.invalid:9644"


def a_private_node_is_not_opened_to_the_network() -> None:
    for name, protocol, settings in (("private", "PLAINTEXT", []),
                                     ("private-tls", "SSL", ["security.inter.broker.protocol=SSL", "authorizer.class.name="])):
        site = Site(name, protocol == "SSL")
        first, port = site.first, site.ports[0]
        first.add_settings(*settings, "listeners=%s://127.0.0.1:%d" % (protocol, port), "advertised.listeners=")
        first.start().stop()
        nodes, before = "one.invalid:%d,two.invalid,three.invalid" % port, first.file.read_text()
        for flags in [], ["--dry-run"]:
            assert "set listeners=%s://:%d" % (protocol, port) in first.promote(nodes, *flags).finish(1)
        assert first.file.read_text() == before and not first.join_file(2).exists()
        first.add_settings("listeners=%s://:%d" % (protocol, port))
        assert "warning: the nodes will accept" in first.promote(nodes, "--dry-run").finish()
    secured = Site("private-secured", True)
    secured.first.start().stop()
    assert "without a login" not in secured.first.promote("localhost:%d,two.invalid,three.invalid" % secured.ports[0], "--dry-run").finish()


def a_refusal_leaves_the_node_running() -> None:
    site = Site("refused", True)
    first = site.first.start()
    site.let_others_wait()
    text = first.file.read_text()
    for line, complaint in [("listeners=SASL_SSL://127.0.0.1:1,SSL://127.0.0.1:2", "is not one listener"),
                            ("listener.security.protocol.map=SASL_SSL:PLAINTEXT", "is not one listener"),
                            ("ssl.keystore.type=PKCS12", "not from penstock certs"),
                            ("super.users=User:nobody", "give one with -F"),
                            ("penstock.apply.file=topics.yaml", "topics.yaml"),
                            ("penstock.controller.dir=%s/missing" % TOP, "cannot run a controller"),
                            ("num.partitions=many", "cannot run the cluster's settings")]:
        first.file.write_text(text + line + "\n")
        promotion = site.promote()
        assert complaint in promotion.finish(1) and not promotion.verbs, (line, promotion.log.read_text())
    first.file.write_text(text)
    (TOP / "wrong.properties").write_text((site.tls / "admin.properties").read_text().replace('password="', 'password="x'))
    assert "login of a super user" in site.promote("-F", str(TOP / "wrong.properties")).finish(1)
    assert "the one file that has its settings" in site.promote("-c", str(site.tls / "broker.properties")).finish(1)
    (site.tls / "ca-key.pem").unlink()
    assert "no ca-key.pem" in site.promote().finish(1)
    assert first.is_alive() and first.file.read_text() == text


def a_password_that_the_node_has_overwritten_is_not_copied() -> None:
    for index, setting in enumerate(("ssl.truststore.password=hunter2", "sasl.oauthbearer.jwks.endpoint.url=https://ann:hunter2@127.0.0.1:1")):
        site = Site("overwritten%d" % index)
        site.first.arguments = ["--set", setting]
        site.first.start()
        site.let_others_wait()
        assert "move it to the settings file" in site.promote("--dry-run").finish(1), setting


def join_keeps_what_the_machine_has() -> None:
    site = Site("kept", False, "penstock.tier.url=file://%s/store" % TOP)
    (TOP / "store").mkdir()
    first, second = site.first.start(), site.second.start()
    site.promote().kill_at("waiting for node 2")
    before, cut = second.file.read_text(), TOP / "cut.join"
    cut.write_bytes(first.join_file(2).read_bytes()[:-6])
    assert "not a whole file" in second.join(cut).finish(1)
    assert "belongs to node 1" in first.join(first.join_file(2)).finish(1)
    first.stop()
    shutil.rmtree(TOP / "store")
    assert "need the same store" in second.join(first.join_file(2)).finish(1)
    second.cli("topics", "create", "precious")
    second.cli("produce", "-t", "precious", stdin="record")
    assert "has topics" in second.join(first.join_file(2)).finish(1)
    assert second.is_alive() and second.file.read_text() == before


def a_standby_takes_its_source_along() -> None:
    site = Site("standby", True)
    first, source = site.first, site.tls / "source.properties"
    first.start().stop()
    penstock("certs", first.etc / "theirs", "--host", "localhost")
    shutil.copy(first.etc / "theirs/ca.pem", site.tls / "their-ca.pem")
    text = "bootstrap.servers=127.0.0.1:%d\nsecurity.protocol=SSL\nssl.ca.location=%s/their-ca.pem\n" % (free_port_range(), site.tls)
    source.write_text(text)
    first.add_settings("penstock.mirror.source=%s" % source)
    site.let_others_wait()
    site.promote().kill_at(STARTED)
    elsewhere = first.etc.rename(TOP / "the first standby")
    site.second.join(elsewhere / "node2.join").finish()
    assert set(files_in(first.etc)) == {source, *(site.tls / name for name in ("ca.pem", "node2.pem", "their-ca.pem"))}
    assert source.read_text() == text == (elsewhere / "my tls/source.properties").read_text()


def remaining_node(name: str, *settings: str) -> Machine:
    """Node 1 of a cluster. It does not run, and no command looks for the hosts in its settings."""
    machine = Unstarted(name)
    machine.start().stop()
    machine.add_settings(*settings, *OWN, "log.dirs=" + machine.dir)
    return machine


def a_replacement_gets_the_current_settings() -> None:
    first = remaining_node("remaining", "process.roles=broker,controller", "node.id=1", "broker.rack=a", "default.replication.factor=2",
                           "controller.quorum.voters=1@a.invalid:9094,2@b.invalid:9094,3@c.invalid:9094",
                           "listeners=PLAINTEXT://:9092,CONTROLLER://:9094", "advertised.listeners=PLAINTEXT://a.invalid:9092")
    before, new, broker = files_in(first.etc), Unstarted("new"), Unstarted("broker")
    assert "with a controller" in first.replace("3@d.invalid", "--dry-run").finish()
    assert "a node that stays" in first.replace("1@d.invalid").finish(1) and "node 2 has that address" in first.replace("3@b.invalid").finish(1)
    assert "ID@HOST" in first.replace("d.invalid").finish(2) and files_in(first.etc) == before

    first.replace("2@[::1]:7000", "--address-only").finish()
    steps = first.replace("3@d.invalid").finish()
    assert "broker.rack" in steps and "ssh ::1 sudo penstock cluster replace --address-only" in steps and not first.join_file(2).exists()
    new.join(first.join_file(3)).finish()
    one, three = settings_of(first.file), settings_of(new.file)
    assert one["controller.quorum.voters"] == "1@a.invalid:9094,2@[::1]:7002,3@d.invalid:9094" and one.pop("broker.rack")
    assert three == one | {"node.id": "3", "advertised.listeners": "PLAINTEXT://d.invalid:9092", "log.dirs": new.dir,
                           "penstock.cluster.id": settings_of(Path(first.dir, "meta.properties"))["cluster.id"]}

    first.replace("4@e.invalid").finish()
    broker.join(first.join_file(4)).finish()
    assert settings_of(broker.file) == three | {"node.id": "4", "process.roles": "broker", "listeners": "PLAINTEXT://:9092", "log.dirs": broker.dir,
                                                "advertised.listeners": "PLAINTEXT://e.invalid:9092"}
    first.add_settings("ssl.keystore.location=/own.p12")
    assert "by hand" in first.replace("2@f.invalid").finish(1) and not first.join_file(2).exists()


def a_replacement_gets_its_own_certificate() -> None:
    tls, safe = TOP / "cluster tls", TOP / "safe"
    penstock("certs", tls, "--user", "admin", "--nodes", "a.invalid,b.invalid,c.invalid")
    first, new = remaining_node("signing", (tls / "node1.properties").read_text()), Unstarted("signed")
    shutil.copytree(tls, safe)
    (tls / "ca-key.pem").unlink()
    assert "no ca-key.pem" in first.replace("3@d.invalid").finish(1) and "d.invalid" not in first.file.read_text()
    first.replace("3@d.invalid", "--certs", str(safe)).finish()
    pem = (tls / "node3.pem").read_bytes()
    first.replace("3@d.invalid").finish()
    assert is_private(first.join_file(3)) and not any(b"c.invalid" in content for content in (files_in(tls) | files_in(safe)).values())
    shutil.rmtree(tls)
    for _ in range(2):
        new.join(first.join_file(3)).finish()
    assert files_in(tls) == {tls / "ca.pem": (safe / "ca.pem").read_bytes(), tls / "node3.pem": pem} and host_names(tls / "node3.pem") == {"d.invalid"}
    assert "penstock.scram.initial.users" not in settings_of(new.file)


def certs_follows_a_changed_host() -> None:
    tls, ports = TOP / "moved tls", tuple(free_port_range() for _ in range(3))
    old, new = ("127.0.0.1:%d,127.0.0.1:%d,HOST:%d".replace("HOST", host) % ports for host in ("c.invalid", "127.0.0.1"))
    penstock("certs", tls, "--user", "admin", "--nodes", old)
    before = files_in(tls)
    penstock("certs", tls, "--nodes", new)
    after = files_in(tls)
    assert host_names(tls / "node3.pem") == {"127.0.0.1"} and [path.name for path in tls.glob("*.pem") if before[path] != after[path]] == ["node3.pem"]
    for path in set(after) - {tls / "node3.pem"}:
        assert sorted(after[path].splitlines()) == sorted(before[path].replace(b"c.invalid", b"127.0.0.1").splitlines()), path

    (tls / "node3.pem").write_bytes(before[tls / "node3.pem"])
    node = Machine("outdated")
    node.add_settings((tls / "node3.properties").read_text().replace("://:", "://127.0.0.1:"), *OWN, "log.dirs=" + node.dir)
    node.launch().wait_for_event("the other nodes would refuse this node's certificate")
    node.kill()


def the_packaged_service_can_read_its_files() -> None:
    """The data directories are mount points of the service's user, and the settings are in a folder of its group."""
    try:
        enter_mount_namespace()
    except Unavailable as reason:
        left_out(reason)
        return
    TOP.chmod(0o755)
    with contextlib.ExitStack() as mounts:
        for name in "packaged1", "packaged2":
            (TOP / name).mkdir()
            command("mount", "-t", "tmpfs", "tmpfs", TOP / name)
            mounts.callback(command, "umount", "-l", TOP / name)
        site = Site("packaged", True)
        first, second = site.first, site.second
        for machine in first, second:
            machine.start().stop()
            command("chown", "-R", "%d:%d" % (SERVICE, SERVICE), machine.dir)
            command("chgrp", "-R", str(SERVICE), machine.etc)
            command("find", machine.etc, "-type", "d", "-exec", "chmod", "2750", "{}", "+")
        site.let_others_wait()
        text, link = first.file.read_text(), Path(first.dir, "link")
        link.symlink_to(site.tls / "ca-key.pem")
        os.lchown(link, SERVICE, SERVICE)
        first.add_settings("penstock.tier.ca.file=%s" % link)
        assert "symbolic link" in site.promote().finish(1) and not first.join_file(2).exists()
        first.file.write_text(text)
        site.promote().kill_at(STARTED)
        assert Path(first.dir, "standalone_metadata").is_dir()
        (site.tls / "node2.pem").unlink()
        second.join(first.join_file(2)).finish()
        assert all(path.lstat().st_uid == SERVICE for machine in (first, second) for path in Path(machine.dir).iterdir())
        for path in first.file, second.file, site.tls / "node1.pem", site.tls / "node2.pem":
            assert path.stat().st_gid == SERVICE and path.stat().st_mode & 0o040, path
        assert second.file.stat().st_mode & 0o007 == 0 and is_private(first.join_file(2)) and first.join_file(2).stat().st_uid == 0


write_executable(TOP / "home/runtime/bin/java", "#!/bin/sh\nexit 1\n")
(TOP / "home/libs").mkdir()
(TOP / "home/libs/kafka_2.13-4.4.0.jar").touch()
run(a_password_that_the_node_has_overwritten_is_not_copied,
    every_setting_reaches_every_node, secrets_travel_only_in_the_join_file, an_interrupted_run_goes_on, a_node_without_a_service_is_restarted_by_hand,
    the_printed_steps_keep_every_setting, a_topic_that_would_refuse_writes_is_named_first,
    a_standby_takes_its_source_along, a_replacement_gets_the_current_settings, a_replacement_gets_its_own_certificate, certs_follows_a_changed_host,
    addresses_follow_the_machine, a_private_node_is_not_opened_to_the_network,
        a_refusal_leaves_the_node_running, join_keeps_what_the_machine_has, the_packaged_service_can_read_its_files)
