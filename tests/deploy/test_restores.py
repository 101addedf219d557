#!/usr/bin/env -S PYTHONPATH=. python3
"""The backups and restores of docker.md, kubernetes.md and restore.md, with MinIO as the store."""
from pathlib import Path

from tests import ROOT
from tests.deploy.host import Host, manual_block, poll
from tests.deploy.kubernetes import NODE_ADDRESS, Kubernetes
from tests.harness.penstock import run
from tests.harness.real_stores import MINIO_VARIABLES, install_servers
from tests.harness.stores import KEY_ID, SECRET

SERVERS = install_servers()
KEYS = "AWS_ACCESS_KEY_ID=%s\nAWS_SECRET_ACCESS_KEY=%s\n" % (KEY_ID, SECRET)
ADMIN = next(line for line in manual_block("operate/kubernetes.md", "admin()").splitlines() if line.startswith("admin()"))
RELEASE = " kafka conf/helm/penstock -n shop -f values.yaml "


def start_store(host: Host, address: str) -> str:
    """Returns the endpoint."""
    variables = " ".join("%s=%s" % pair for pair in MINIO_VARIABLES.items())
    host.start("minio", "mkdir -p store/backups; %s exec %s/minio server --quiet --address %s:9000 store" % (variables, SERVERS, address))
    poll(lambda: host.succeeds("curl -f http://%s:9000/minio/health/cluster" % address), "MinIO")
    return "http://%s:9000" % address


def a_container_is_restored() -> None:
    def start_broker() -> None:
        host.run(manual_block("operate/docker.md", "--stop-timeout"))
        poll(lambda: host.succeeds("docker exec kafka penstock cluster ping"), "the broker")

    with Host(shared=[SERVERS]) as host:
        host.start_docker()
        endpoint = start_store(host, "172.17.0.1")
        (host.work / "backup.env").write_text("%s\n%sAWS_ENDPOINT_URL=%s\n" % (manual_block("operate/docker.md", "TIER_BACKUP"), KEYS, endpoint))
        start_broker()
        host.run("echo kept | docker exec -i kafka penstock produce -t orders; docker stop kafka; docker rm kafka; docker volume rm kafka")
        host.run(manual_block("repair/restore.md", "restore s3:"))
        start_broker()
        assert host.run("docker exec kafka penstock consume orders -o beginning -e") == "kept\n"


class Release:
    def __init__(self, host: Host) -> None:
        self.host, self.records = host, ""
        self.endpoint = start_store(host, NODE_ADDRESS)
        (host.work / "conf").symlink_to(Path(ROOT, "conf").resolve())
        host.run("kubectl -n shop create secret generic bucket-keys --from-env-file=/dev/stdin", KEYS)

    def shell(self, script: str) -> str:
        return self.host.run(ADMIN + "\n" + script, seconds=900)

    def follow(self, words: str, page: str = "repair/restore.md") -> None:
        self.shell(manual_block(page, words))

    def write_values(self, replicas: int) -> None:
        more = "\n  endpoint: %s\nreplicas: %d\nshareMachines: true\nminReadySeconds: 0\nclusterId: cmVzdG9yZWQtY2x1c3Rlcg\n" % (self.endpoint, replicas)
        (self.host.work / "values.yaml").write_text(manual_block("operate/kubernetes.md", "bucket-keys") + more)

    def add_and_check(self, record: str) -> None:
        self.records += record + "\n"
        self.shell("until admin cluster status; do sleep 2; done; echo %s | admin produce -t orders" % record)
        assert self.shell("admin consume orders -o beginning -e") == self.records

    def remove(self) -> None:
        self.shell("helm uninstall kafka -n shop; kubectl -n shop delete pvc --all")

    def back_up(self) -> None:
        self.write_values(1)
        self.shell("helm install" + RELEASE + "; kubectl -n shop rollout status statefulset/kafka")
        self.add_and_check("first")
        self.shell("kubectl -n shop delete pod kafka-0")
        self.add_and_check("in a new pod")
        self.follow("bucket verify", "operate/kubernetes.md")
        assert "needs a new release" in self.host.attempt("helm upgrade" + RELEASE + "--set restore.enabled=true").stderr

    def fail_to_restore(self) -> None:
        self.shell("helm install" + RELEASE + "--set restore.enabled=true,backup.url=s3://backups/wrong")
        assert "has not succeeded" in self.host.attempt("helm upgrade" + RELEASE).stderr
        self.shell("helm uninstall kafka -n shop")

    def restore(self, replicas: int) -> None:
        self.write_values(replicas)
        self.follow("restore.enabled=true")
        if replicas > 1:
            self.follow("partitions replicate")
        self.follow("admin cluster defaults")
        self.add_and_check("restored to %d" % replicas)


def a_release_is_restored_as_a_node_and_as_a_cluster() -> None:
    with Host(shared=[SERVERS]) as host:
        cluster = Kubernetes(host)
        cluster.add_namespace("shop", volumes=5)
        try:
            release = Release(host)
            release.back_up()
            release.remove()
            release.fail_to_restore()
            release.restore(1)
            release.remove()
            release.restore(3)
        except Exception:
            print(cluster.describe())
            raise


run(a_container_is_restored, a_release_is_restored_as_a_node_and_as_a_cluster)
