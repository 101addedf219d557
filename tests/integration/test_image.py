"""The container images, unpacked and run as an engine would: read-only, with no rights, the start script of Testcontainers."""
import importlib.util, json, os, socket, subprocess, sys, tarfile

sys.path.insert(0, os.path.dirname(os.path.abspath(__file__)))
import rooms
from penstock import BUILD, TMP, run

ROOT = os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
ARCHIVE = os.path.join(TMP, "penstock-image.tar")
MB = 1 << 20

# what org.testcontainers.kafka.KafkaContainer sets
TESTCONTAINERS = {
    "CLUSTER_ID": "4L6g3nShT-eMCtK--X86sw",
    "KAFKA_LISTENERS": "PLAINTEXT://0.0.0.0:9092,BROKER://0.0.0.0:9093,CONTROLLER://0.0.0.0:9094",
    "KAFKA_LISTENER_SECURITY_PROTOCOL_MAP": "BROKER:PLAINTEXT,PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT",
    "KAFKA_INTER_BROKER_LISTENER_NAME": "BROKER",
    "KAFKA_PROCESS_ROLES": "broker,controller",
    "KAFKA_CONTROLLER_LISTENER_NAMES": "CONTROLLER",
    "KAFKA_NODE_ID": "1",
    "KAFKA_CONTROLLER_QUORUM_VOTERS": "1@localhost:9094",
    "KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR": "1",
    "KAFKA_OFFSETS_TOPIC_NUM_PARTITIONS": "1",
    "KAFKA_TRANSACTION_STATE_LOG_REPLICATION_FACTOR": "1",
    "KAFKA_TRANSACTION_STATE_LOG_MIN_ISR": "1",
    "KAFKA_LOG_FLUSH_INTERVAL_MESSAGES": str((1 << 63) - 1),
    "KAFKA_GROUP_INITIAL_REBALANCE_DELAY_MS": "0",
}


class Image:
    def __init__(self, tag):
        """Unpacks it by Docker's manifest, and compares that with the OCI layout's."""
        with tarfile.open(ARCHIVE) as archive:
            read = lambda name: json.load(archive.extractfile(name))
            manifest = next(image for image in read("manifest.json") if "penstock:" + tag in image["RepoTags"])
            described = next(entry for entry in read("index.json")["manifests"]
                             if entry["annotations"]["org.opencontainers.image.ref.name"] == tag)
            layout = read("blobs/sha256/" + described["digest"].split(":")[1])
            assert ["blobs/sha256/" + layer["digest"].split(":")[1] for layer in layout["layers"]] == manifest["Layers"]
            self.config = read(manifest["Config"])["config"]
            self.bytes = sum(layer["size"] for layer in layout["layers"])
            self.folder = os.path.join(TMP, tag)
            for name in manifest["Layers"]:
                with tarfile.open(fileobj=archive.extractfile(name), mode="r:gz") as layer:
                    layer.extractall(self.folder)
        # engines make these
        for name in ("dev", "proc"):
            os.makedirs(os.path.join(self.folder, name), exist_ok=True)
        with open(self.folder + "/etc/hosts", "w") as f:
            f.write("127.0.0.1 localhost %s\n" % socket.gethostname())

    def run(self, script, writable=(), **environment):
        """$run before a command runs it in the container, as its user and with its environment."""
        variables = dict(variable.split("=", 1) for variable in self.config["Env"])
        variables.update(environment)
        words = " ".join("%s=%s" % pair for pair in variables.items())
        mounts = """
mount --bind $ROOT $ROOT
mount -o remount,bind,ro $ROOT
mount --bind /dev $ROOT/dev
for folder in %s; do mount -t tmpfs -o uid=65532,gid=65532 tmpfs $ROOT$folder; done
run="env -i %s $(command -v chroot) --userspec=%s $ROOT"
""" % (" ".join([*self.config["Volumes"], *writable]), words, self.config["User"])
        return rooms.Room(self.folder, mounts).run(script)


def make():
    environment = {k: v for k, v in os.environ.items() if not k.startswith("MAKE") and k != "MFLAGS"}
    subprocess.run(["make", "-s", "image-files", "BUILD=" + os.path.relpath(BUILD, ROOT), "PACKAGES=" + TMP], check=True, cwd=ROOT,
                   env=environment)


def the_daemon_serves_in_an_image_of_a_few_megabytes():
    image = Image("latest")
    assert image.bytes < 8 * MB, image.bytes
    assert set(image.config["ExposedPorts"]) == {"9092/tcp", "9644/tcp"}, image.config
    out = image.run("""
$run %s 2>&1 &
until $run penstock cluster ping >/dev/null 2>&1; do kill -0 $!; sleep 0.05; done
echo hello | $run penstock produce -t greetings
$run penstock consume -t greetings -o beginning -e
$run penstock topics describe greetings
kill $!
wait $!
""" % " ".join(image.config["Entrypoint"]), KAFKA_NUM_PARTITIONS="3")
    assert "hello\n" in out and "clean=true" in out, out
    assert "greetings  3 partitions\n" in out, out


def a_mounted_file_overrides_the_values_of_the_image():
    image = Image("latest")
    with open(image.folder + "/etc/server.properties", "w") as f:
        f.write("listeners=SASL_PLAINTEXT://127.0.0.1:9092\nadvertised.listeners=SASL_PLAINTEXT://localhost:9092\n"
                "sasl.enabled.mechanisms=SCRAM-SHA-256\nlog.dirs=/var/lib/penstock/mine\n")
    out = image.run("""
log=$ROOT/var/lib/penstock/out
$run %s -c /etc/server.properties >$log 2>&1 &
until grep -q daemon.ready $log; do kill -0 $! || { cat $log; exit 1; }; sleep 0.05; done
kill $!
wait $!
cat $log
ls $ROOT/var/lib/penstock/mine
""" % " ".join(image.config["Entrypoint"]))
    assert "SASL_PLAINTEXT" in out and "meta.properties" in out, out


def testcontainers_starts_it_as_apache_kafka():
    if not os.path.exists("/bin/busybox"):
        print("no busybox (Debian's busybox-static): there is no image for Testcontainers")
        return
    out = Image("testcontainers").run("""
$run sh -c 'while [ ! -f /tmp/testcontainers_start.sh ]; do sleep 0.1; done; /tmp/testcontainers_start.sh' >$ROOT/tmp/out 2>&1 &
# copied in once the engine has told which port of the host leads to the container's
cat >$ROOT/tmp/new <<END
#!/bin/bash
export KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://localhost:9092,BROKER://$(hostname):9093
/etc/kafka/docker/run
END
chmod 777 $ROOT/tmp/new
mv $ROOT/tmp/new $ROOT/tmp/testcontainers_start.sh
until grep 'Transitioning from RECOVERY to RUNNING' $ROOT/tmp/out; do kill -0 $! || { cat $ROOT/tmp/out; exit 1; }; sleep 0.05; done
echo hello | $run penstock produce -t greetings # at once: it was ready
$run penstock consume -t greetings -o beginning -e
cat $ROOT/tmp/out # which says it once, as Testcontainers counts
""", ["/tmp"], **TESTCONTAINERS)
    assert "hello\n" in out and out.count("Transitioning from RECOVERY to RUNNING") == 2, out


def kubernetes_runs_the_image_as_it_wants_to_be_run():
    if importlib.util.find_spec("yaml") is None:
        print("no PyYAML: the manifest is not read")
        return
    import yaml
    with open(os.path.join(ROOT, "conf/kubernetes/penstock.yaml")) as f:
        service, workload = yaml.safe_load_all(f)
    pod = workload["spec"]["template"]
    container, = pod["spec"]["containers"]
    with tarfile.open(ARCHIVE) as archive:
        tags = [tag for image in json.load(archive.extractfile("manifest.json")) for tag in image["RepoTags"]]
    assert container["image"] in tags, tags
    config = Image("latest").config
    ports = {port["name"]: port["containerPort"] for port in container["ports"]}
    assert {"%d/tcp" % port for port in ports.values()} == set(config["ExposedPorts"])
    assert {port["name"]: port["port"] for port in service["spec"]["ports"]} == ports
    security = pod["spec"]["securityContext"]
    assert "%(runAsUser)d:%(runAsGroup)d" % security == config["User"] and security["fsGroup"] == security["runAsGroup"]
    labels = pod["metadata"]["labels"]
    assert service["spec"]["selector"] == workload["spec"]["selector"]["matchLabels"] == labels
    assert service["metadata"]["name"] == workload["spec"]["serviceName"]
    mount, = container["volumeMounts"]
    claim, = workload["spec"]["volumeClaimTemplates"]
    assert [mount["mountPath"]] == list(config["Volumes"]) and mount["name"] == claim["metadata"]["name"]


missing = rooms.lacking()
if missing or not os.path.exists(os.path.join(BUILD, "static/penstockd")):
    print(missing or "no static programs in this configuration")
    sys.exit(77)
run(make, the_daemon_serves_in_an_image_of_a_few_megabytes, a_mounted_file_overrides_the_values_of_the_image,
    testcontainers_starts_it_as_apache_kafka,
    kubernetes_runs_the_image_as_it_wants_to_be_run)
