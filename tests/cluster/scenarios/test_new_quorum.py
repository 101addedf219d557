#!/usr/bin/env -S PYTHONPATH=. python3
"""Combined nodes whose addresses all change, that lose most of their disks, and that are all restored from backups."""
import glob
import json
import os
import shutil
import subprocess

from tests.cluster import disks
from tests.cluster.combined import (START_SECONDS, CombinedCluster, CombinedNode, controller_pid, directory_id, has_whole_quorum, wait_for_replicas,
                                    wait_for_values, wait_for_whole_quorum, write)
from tests.cluster.nodes import eventually, free_ports
from tests.cluster.routes import Routes
from tests.harness import penstock

PROGRAM = os.path.join(penstock.BUILD, "penstock")
ACL = {"resourceType": 2, "resourceName": "secret", "resourcePatternType": 3, "principal": "User:eve", "host": "*", "operation": 3,
       "permissionType": 2}
QUOTA_USER = [{"entityType": "user", "entityName": "eve"}]
RESUME = "cluster defaults penstock.log.cleanup.paused= --execute"
# topics, with the setting that destroys their records and a harmless value for it
OUTDATED = {"by-time": ("retention.ms", "1", "-1"), "by-size": ("retention.bytes", "1", "-1"), "by-key": ("cleanup.policy", "compact", "delete")}


def command(*words: str) -> str:
    done = subprocess.run([PROGRAM, *words], capture_output=True, text=True, timeout=START_SECONDS)
    assert done.returncode == 0, done
    return done.stdout


def ask(*words: str) -> str:
    return command(*words, "-b", "127.0.0.1:%d" % nodes[0].port)


def status() -> str:
    return subprocess.run([PROGRAM, "cluster", "status", "-b", "127.0.0.1:%d" % nodes[0].port], capture_output=True, text=True).stdout


def resume_cleanup() -> None:
    eventually(lambda: "`penstock %s`" % RESUME in status(), START_SECONDS, "a warning that names the command")
    ask(*RESUME.split())
    eventually(lambda: RESUME not in (text := status()) and ("\nall is well" in text or "\nworking, with a" in text),  # strays may remain
               START_SECONDS, "the end of the warning")


def make_harmless(topic: str) -> None:
    name, _, value = OUTDATED[topic]
    assert routes.ask_any("IncrementalAlterConfigs", 1, {"resources": [{"resourceType": 2, "resourceName": topic, "configs": [
        {"name": name, "configOperation": 0, "value": value}]}]})["responses"][0]["errorCode"] == 0


def recover(node: CombinedNode, *flags: str) -> dict:
    return json.loads(command("cluster", "recover-quorum", "-J", *flags, node.dir))


def kill(*some: CombinedNode) -> None:
    for node in some:
        node.kill()
    routes.forget()
    for node in some:  # its controller dies a moment later
        eventually(lambda: "in use" not in subprocess.run([PROGRAM, "cluster", "recover-quorum", "-n", node.dir], capture_output=True,
                                                          text=True).stderr, START_SECONDS)


def start(*some: CombinedNode) -> None:
    for node in some:
        node.launch()
    for node in some:
        node.wait_until_ready()


def identities() -> set[str]:
    return {directory_id(node.dir) for node in nodes}


def access_and_settings() -> tuple:
    users = routes.ask_any("DescribeUserScramCredentials", 0, {"users": None})["results"]
    acls = routes.ask_any("DescribeAcls", 2, {"resourceTypeFilter": 1, "resourceNameFilter": None, "patternTypeFilter": 1, "principalFilter": None,
                                              "hostFilter": None, "operation": 1, "permissionType": 1})["resources"]
    quotas = routes.ask_any("DescribeClientQuotas", 1, {"components": []})["entries"]
    settings = routes.ask_any("DescribeConfigs", 4, {"resources": [
        {"resourceType": 2, "resourceName": "orders", "configurationKeys": ["retention.ms"]}]})["results"][0]["configs"]
    return ([user["user"] for user in users], [resource["resourceName"] for resource in acls],
            [value["value"] for entry in quotas for value in entry["values"]], [setting["value"] for setting in settings])


def has_access_and_settings() -> bool:
    assert (found := access_and_settings()) == (["admin"], ["secret"], [1000.0], ["-1"]), found
    return True


def numbers_in_use() -> tuple[int, int, int]:
    """Returns a leader epoch, a broker epoch and a producer id."""
    def new_producer() -> dict | None:
        response = routes.ask_any("InitProducerId", 4, {"transactionalId": None, "transactionTimeoutMs": -1})
        return response if response["errorCode"] == 0 else None
    partition = routes.ask_any("Metadata", 9, {"topics": [{"name": "orders"}]})["topics"][0]["partitions"][0]
    broker_epoch = int(nodes[0].text().rpartition(" cluster.registered node=1 epoch=")[2].split()[0])
    return partition["leaderEpoch"], broker_epoch, eventually(new_producer, START_SECONDS)["producerId"]


def check_cluster(value: bytes) -> None:
    """The cluster has kept everything, and takes a further record."""
    wait_for_whole_quorum(routes, nodes)
    eventually(has_access_and_settings, START_SECONDS)
    wait_for_replicas(routes, "orders", 3)
    for topic, values in written.items():
        write(routes, topic, value)
        values.append(value)
        wait_for_values(routes, topic, values)


def all_addresses_change_together() -> None:
    before = identities()
    kill(*nodes)
    cluster.ports = dict(enumerate(free_ports(3), 1))
    for node in nodes:
        node.settings += ["controller.quorum.voters=" + cluster.voters(),
                          "listeners=PLAINTEXT://127.0.0.1:%d,CONTROLLER://127.0.0.1:%d" % (node.port, cluster.ports[node.node_id])]
    start(*nodes)
    check_cluster(b"at new addresses")
    assert identities() == before


def one_survivor_founds_a_new_quorum() -> None:
    survivor, before, numbers = nodes[2], identities(), numbers_in_use()
    refused = subprocess.run([PROGRAM, "cluster", "recover-quorum", survivor.dir], capture_output=True, text=True)
    assert refused.returncode == 1 and "stop all nodes" in refused.stderr, refused
    kill(*nodes)
    for node in nodes[:2]:
        shutil.rmtree(node.dir)
    assert recover(survivor, "-n")["topics"] == 2 and not os.path.exists(survivor.dir + "/controller/new-quorum")
    recover(survivor)
    start(*nodes)
    check_cluster(b"after two lost disks")
    assert not identities() & before and glob.glob(survivor.dir + "/controller/old-log-*/*.log")
    assert all(new > old for new, old in zip(numbers_in_use(), numbers, strict=True))
    resume_cleanup()


def logs_that_are_removed_under_running_controllers_are_reported() -> None:
    def has_copy(node: CombinedNode) -> bool:
        return any(b"after-removal" in disks.content(path) for path in glob.glob(node.dir + "/__cluster_metadata-0/*.checkpoint"))
    for node in nodes:
        eventually(lambda node=node: shutil.rmtree(node.dir + "/controller") or True)
    eventually(lambda: "3 nodes have lost the controller's log" in status(), START_SECONDS)
    routes.create_topic("after-removal", 1, 3)
    write(routes, "after-removal", b"kept")
    written["after-removal"] = [b"kept"]
    eventually(lambda: all(has_copy(node) for node in nodes), START_SECONDS)
    kill(*nodes)
    for node in nodes:
        recover(node)
    start(*nodes)
    check_cluster(b"after the removal")
    resume_cleanup()


def all_controllers_are_restored_from_backups() -> None:
    """The partitions are newer than all backups, and node 2 has the newest backup. A broker without a controller keeps running."""
    def back_up(node: CombinedNode) -> None:
        with node.suspended(), penstock.suspended(controller_pid(node)):
            shutil.copytree(node.dir + "/controller", node.dir + ".backup", ignore=shutil.ignore_patterns("*index", "*.tmp"))
    for topic, (name, value, _) in OUTDATED.items():
        routes.create_topic(topic, 1, 3, {name: value, "segment.ms": "1", "min.cleanable.dirty.ratio": "0"})
    back_up(nodes[0])
    back_up(nodes[2])
    routes.create_topic("known", 1, 3)
    wait_for_whole_quorum(routes, nodes)
    back_up(nodes[1])
    for topic in OUTDATED:
        make_harmless(topic)
    broker = cluster.add(4, ["initial.broker.registration.timeout.ms=600000", "authorizer.class.name="]).start()
    routes.create_topic("unknown", 1, 4)
    write(routes, "unknown", b"not in any backup")
    wait_for_replicas(routes, "unknown", 4)
    for topic in OUTDATED:
        written[topic] = [b"one", b"two"]
        for value in written[topic]:
            write(routes, topic, value)
    numbers = numbers_in_use()
    kill(*nodes)
    for node in nodes:
        shutil.rmtree(node.dir + "/controller")
        shutil.rmtree(node.dir + "/__cluster_metadata-0")
        os.rename(node.dir + ".backup", node.dir + "/controller")
    printed = command("cluster", "recover-quorum", nodes[0].dir)
    report = recover(nodes[1])
    nodes[0].launch().wait_for_event(" controller.waits ")
    nodes[1].launch()
    nodes[2].launch().wait_for_event("another node founds a new quorum")
    for node in nodes:
        node.wait_until_ready()
    nodes[0].wait_for_event("another node has newer metadata")
    penstock.wait_for(lambda: "a new quorum has replaced" in broker.text(), "broker 4 to refuse the new log", START_SECONDS)
    assert os.path.isdir(broker.dir + "/unknown-0") and all(glob.glob(node.dir + "/unknown-0.*-stray/*.log") for node in nodes)
    broker.kill()
    del cluster.brokers[4]
    routes.last = 0
    check_cluster(b"after the restore")
    wait_for_replicas(routes, "known", 3)
    assert all(new > old for new, old in zip(numbers_in_use(), numbers, strict=True))
    assert report["unknown_folders"] == [nodes[1].dir + "/unknown-0"] and 0 < report["age_ms"] < 3600000, report
    assert all(text in printed for text in (nodes[0].dir + "/unknown-0\n", " ago", RESUME)), printed


def outdated_settings_apply_only_once_confirmed() -> None:
    """The restored metadata has the destructive settings again. The operator corrects all but one."""
    for node in nodes:
        node.wait_for_event(" log.cleanup.paused ")
    make_harmless("by-size")
    make_harmless("by-key")
    for topic in OUTDATED:
        wait_for_values(routes, topic, written[topic])
    resume_cleanup()
    del written["by-time"]
    penstock.wait_for(lambda: "/by-time-0 reason=retention.ms" in "".join(node.text() for node in nodes), "retention", START_SECONDS)


def a_late_node_with_the_old_log_joins_the_new_quorum() -> None:
    """Node 1's broker has the only metadata that is left on it."""
    nodes[0].stop()
    kill(*nodes[1:])
    shutil.rmtree(nodes[0].dir + "/controller")
    assert recover(nodes[0], "--alone")["source"] == nodes[0].dir + "/__cluster_metadata-0"
    start(nodes[0])
    nodes[1].settings.append("penstock.controller.java.options=-XX:NoSuchOption")
    start(*nodes[1:])
    eventually(lambda: "warning: 1 node runs a controller that does not vote" in status(), START_SECONDS, "a warning about node 2")
    kill(nodes[1])
    nodes[1].settings.pop()
    start(nodes[1])
    check_cluster(b"after a founding alone")
    resume_cleanup()


def the_log_moves_to_metadata_log_dir() -> None:
    node, home = nodes[1], nodes[1].dir + "-metadata"
    before = directory_id(node.dir)
    node.stop()
    routes.forget()
    os.mkdir(home)
    for name in ("controller", "__cluster_metadata-0"):
        shutil.move(os.path.join(node.dir, name), home)
    node.settings.append("metadata.log.dir=" + home)
    node.start().wait_for_event("dir=%s/controller" % home)
    eventually(lambda: has_whole_quorum(routes, {1: directory_id(nodes[0].dir), 2: before, 3: directory_id(nodes[2].dir)}), START_SECONDS)
    node.stop()
    assert json.loads(command("cluster", "recover-quorum", "-nJ", node.dir, home))["request"] == home + "/controller/new-quorum"


with CombinedCluster(['penstock.scram.initial.users=admin="secret"', "super.users=User:ANONYMOUS",
                      "log.retention.check.interval.ms=200", "log.cleaner.backoff.ms=200",
                      "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer"]) as cluster:
    routes, nodes = Routes(cluster), list(cluster.brokers.values())
    routes.create_topic("orders", 1, 3, {"retention.ms": "-1"})
    assert routes.ask_any("CreateTopics", 5, {"timeoutMs": 60000, "topics": [{
        "name": "single", "numPartitions": -1, "replicationFactor": -1,
        "assignments": [{"partitionIndex": 0, "brokerIds": [3]}]}]})["topics"][0]["errorCode"] == 0
    routes.ask_any("CreateAcls", 2, {"creations": [ACL]})
    routes.ask_any("AlterClientQuotas", 1, {"entries": [{"entity": QUOTA_USER, "ops": [{"key": "producer_byte_rate", "value": 1000.0}]}]})
    written = {"orders": [], "single": []}
    check_cluster(b"first")
    penstock.run(all_addresses_change_together, one_survivor_founds_a_new_quorum,
                 logs_that_are_removed_under_running_controllers_are_reported, all_controllers_are_restored_from_backups,
                 outdated_settings_apply_only_once_confirmed, a_late_node_with_the_old_log_joins_the_new_quorum, the_log_moves_to_metadata_log_dir)
