#!/usr/bin/env -S PYTHONPATH=. python3
"""Runs the commands that the Helm chart renders for a backup and a restore, without Kubernetes.

tests/deploy/test_restores.py uses a real kubelet, and TLS."""
import re
import subprocess
import sys

from tests import ROOT
from tests.clients.install import Skip, conda_programs
from tests.cluster.chart_pods import Pod, stop
from tests.cluster.combined import START_SECONDS, controller_settings
from tests.harness.charts import parse_objects
from tests.harness.penstock import run, wait_for
from tests.harness.stores import KEY_ID, SECRET, S3Mock, isolate

VALUES = (r"secured=false,backup.secretName=keys,clusterId=cmVzdG9yZWQtY2x1c3Rlcg,config.super\.users=User:ANONYMOUS,"
          r"config.authorizer\.class\.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer")
SECRETS = {"keys": {"AWS_ACCESS_KEY_ID": KEY_ID, "AWS_SECRET_ACCESS_KEY": SECRET}}
Objects = dict[tuple[str, str], dict]  # by kind and name


def render(values: str) -> Objects:
    text = subprocess.check_output([HELM, "template", "kafka", ROOT + "/conf/helm/penstock", "-n", "shop", "--set",
                                    "backup.url=%s,backup.endpoint=%s,%s,%s" % (store.url, store.endpoint, VALUES, values)])
    return parse_objects(text.decode())


def start(release: str, replicas: int) -> list[Pod]:
    objects = render("replicas=%d" % replicas)
    pods = [Pod(release, index, objects["StatefulSet", "kafka"], SECRETS) for index in range(replicas)]
    for pod in pods:
        pod.mount("/etc/penstock", objects["ConfigMap", "kafka-cluster" if replicas > 1 else "kafka-single"])
        pod.settings = controller_settings() if replicas > 1 else []
        pod.launch()
    return [pod.wait_until_ready() for pod in pods]


def restore(release: str, values: str, code: int = 0) -> str:
    objects = render("restore.enabled=true," + values)
    assert ("StatefulSet", "kafka") not in objects and ("PersistentVolumeClaim", "data-kafka-0") in objects
    job = Pod(release, 0, objects["Job", "kafka-restore"], SECRETS).launch()
    assert job.process.wait(START_SECONDS) == code, job.text()
    return job.text()


def add_and_check(pod: Pod, *records: str) -> None:
    pod.admin("produce -t orders", records[-1])
    assert tuple(pod.admin("consume orders -o beginning -e").stdout.split()) == records
    assert "billing" in pod.admin("acls list").stdout


def a_killed_node_continues_its_backup_on_a_moved_volume() -> None:
    (pod,) = start("first", 1)
    pod.admin("acls allow billing read topic orders")
    add_and_check(pod, "one")
    wait_for(lambda: store.count("PUT", "/packs/"), "a round", 60)
    pod.kill()
    subprocess.run("mv penstock old && cp -a old penstock", shell=True, check=True, cwd=pod.dir + "/var/lib")  # the files get other inodes
    add_and_check(pod.start(), "one", "two")
    pod.admin("cluster status")
    pod.stop()


def a_cluster_is_restored_and_continues_the_backup() -> None:
    assert "leave out --promote" in restore("refused", "restore.flags={--rehearse}", code=2)
    restore("cluster", "replicas=3")
    pods = start("cluster", 3)
    for words in "cluster upgrade", "partitions replicate --all -r 3", "cluster defaults penstock.log.cleanup.paused=":
        pods[0].admin(words + " --execute")
    add_and_check(pods[0], "one", "two", "three")
    wait_for(lambda: re.search(r'"isr":\[\d,\d,\d\]', pods[0].admin("topics describe orders -J").stdout), "three replicas", 120)
    wait_for(lambda: pods[0].admin("cluster status", check=False).returncode == 0, "a healthy cluster", 120)
    stop(pods)


def a_single_node_rehearses_the_clusters_backup() -> None:
    before = dict(store.objects)
    restore("trial", "replicas=1,restore.flags={--rehearse}")
    (pod,) = start("trial", 1)
    add_and_check(pod, "one", "two", "three", "trial")
    pod.stop()
    assert store.objects == before


try:
    HELM = conda_programs("helm") + "/helm"
    controller_settings()
except Skip as reason:
    print(reason)
    sys.exit(77)
isolate()
store = S3Mock()
run(a_killed_node_continues_its_backup_on_a_moved_volume, a_cluster_is_restored_and_continues_the_backup, a_single_node_rehearses_the_clusters_backup)
