#!/usr/bin/env -S PYTHONPATH=. python3
"""The Helm chart, the plain manifests and the procedures of broker/docs/operate/kubernetes.md, in Kubernetes with a real kubelet.

The cases from the installation of the chart's cluster to its removal build on each other."""
import contextlib, re, subprocess, textwrap
from pathlib import Path

from tests import ROOT
from tests.deploy.host import Host, poll
from tests.deploy.kubernetes import NODE_ADDRESS, ZONE, Kubernetes
from tests.harness.charts import CHART, first_chart, parent_of
from tests.harness.penstock import BUILD, run

HERE = Path(__file__).resolve().parent
PENSTOCK = Path(BUILD, "static/penstock").resolve()
PAGE = Path(ROOT, "broker/docs/operate/kubernetes.md").read_text()
ADMIN = re.search(r"admin\(\).*\n", PAGE)[0]
SECONDS = 900
LONGEST_WAIT_SECONDS = 5
UPGRADE = "helm upgrade kafka conf/helm/penstock -n shop --reuse-values "
FURTHER_VALUES = """
racks: {enabled: true}
external: {type: NodePort, host: %s}
config: {log.retention.bytes: 5000000000}
""" % NODE_ADDRESS
longest_waits = []


def shell(script):
    return host.run(ADMIN + script, seconds=SECONDS)


def block(heading, language="sh"):
    """Returns the last such block in a section of the page."""
    section = PAGE.split("\n## %s\n" % heading)[1].split("\n## ")[0]
    return textwrap.dedent(re.findall(r"```%s\n(.*?)```" % language, section, re.S)[-1])


def client(arguments):
    return "%s %s" % (PENSTOCK, arguments)


def log_of(pod):
    return "".join(path.read_text() for path in host.path("/var/log/pods").glob("shop_%s_*/penstock/*.log" % pod))


def containers():
    return set(shell("kubectl -n shop get pods kafka-{0,1,2} -o 'jsonpath={..containerID}'").split())


@contextlib.contextmanager
def steady_writes(settings):
    command = host.command("python3 -P %s/steady_writes.py %s orders" % (HERE, settings))
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True, env=host.environment) as writer:
        assert writer.stdout.readline() == "writing\n"
        yield
        longest = writer.communicate("\n", SECONDS)[0]
    assert writer.returncode == 0
    print("the longest wait for an acknowledgement was %.2f s" % float(longest))
    longest_waits.append(float(longest))


def the_pages_path_gives_a_secured_cluster():
    cluster.add_namespace("shop", volumes=5)
    (host.work / "values.yaml").write_text(block("Install a cluster", "yaml") + FURTHER_VALUES)
    assert shell(block("Install a cluster")).endswith("hello\n")
    shell(block("Connect an application"))
    assert shell(client("consume orders -o beginning -e -F billing.properties")) == "hello\n"
    assert "authoriz" in host.attempt(client("topics create other -F billing.properties")).stderr.lower()
    for path in ("metrics", "api/v1/topics", "registry/subjects"):
        assert shell("curl -so /dev/null -w '%{http_code}' --cacert ca.crt https://kafka.shop:9644/" + path) == "401", path
    for port in (9093, 9094):
        refused = host.attempt("timeout 60 openssl s_client -quiet -connect kafka-0.shop:%d" % port)
        assert "alert" in refused.stderr, refused


def outside_clients_get_node_ports_and_racks():
    outside = "-F billing.properties -b %s:31091" % NODE_ADDRESS
    described = shell(client("cluster describe -J " + outside))
    assert all('"host":"%s","port":3109%d' % (NODE_ADDRESS, node) in described for node in range(3)), described
    assert shell("admin cluster status").count(ZONE) == 3
    assert shell(client("consume orders -o beginning -e " + outside)) == "hello\n"


def users_follow_their_secret():
    def logs_in(password):
        return host.succeeds(client("cluster ping -F billing.properties -X sasl.username=carol -X sasl.password=" + password))

    before = containers(), shell("kubectl -n shop get secret kafka-tls -o 'jsonpath={.data}'")
    shell(UPGRADE + "--set 'users.generate={admin,billing,carol}'")
    generated = shell("kubectl -n shop get secret kafka-user-carol -o 'jsonpath={.data.password}' | base64 -d")
    poll(lambda: logs_in(generated), "the new user")
    shell(UPGRADE + "--set 'users.generate={admin,billing}'")
    poll(lambda: "carol" not in shell("admin users list"), "the user's deletion")
    shell(client("cluster ping -F billing.properties"))
    assert before == (containers(), shell("kubectl -n shop get secret kafka-tls -o 'jsonpath={.data}'"))


def changes_that_would_break_the_cluster_are_refused():
    for change in ("replicas=1", "clusterId=other", "replicas=5,controllers=5"):
        assert "cannot change" in host.attempt(UPGRADE + "--set " + change).stderr


def a_rolling_update_loses_no_write():
    before = containers()
    with steady_writes("billing.properties"):
        for node in range(3):
            host.start("kafka-%d" % node, "kubectl -n shop logs -f kafka-%d -c penstock" % node)
        shell(UPGRADE + r"--set 'config.log\.retention\.hours=24'; kubectl -n shop rollout status statefulset/kafka")
    assert not before & containers()
    for node in range(3):
        errors = re.findall("ERROR controller.log.*", (host.folder / ("kafka-%d.log" % node)).read_text() + log_of("kafka-%d" % node))
        assert not errors, errors


def a_renewed_certificate_reaches_every_port():
    def is_served(node, port):
        return renewed in host.attempt("openssl s_client -connect kafka-%d.shop:%d" % (node, port)).stdout

    before = containers()
    with steady_writes("billing.properties"):
        shell(UPGRADE + "--set tls.days=100")
        renewed = shell(r"kubectl -n shop get secret kafka-tls -o 'jsonpath={.data.tls\.crt}' | base64 -d")
        poll(lambda: all("controller.stopped" in log_of("kafka-%d" % node) for node in range(3)), "the controllers' restarts", SECONDS)
        poll(lambda: all(is_served(node, port) for port in (9093, 9092, 9094, 9644) for node in range(3)), "the new certificate")
        shell("admin topics create after-renewal")
    assert containers() == before


def a_broker_is_added_and_removed():
    before = containers()
    shell(block("Add a broker"))
    assert re.search(r'"isr":\[[\d,]*3', shell("admin topics describe orders -J"))
    assert "controller.started" not in log_of("kafka-3")
    shell(block("Remove a broker"))
    assert containers() == before


def a_volume_is_replaced():
    shell(block("Replace a volume"))
    assert "hello\n" in shell("admin consume orders -o beginning -e")
    shell("helm uninstall kafka -n shop; kubectl -n shop delete pods --all --grace-period=1")


def a_single_node_keeps_its_data_and_secrets_when_it_is_reinstalled():
    cluster.add_namespace("solo", volumes=1)
    install = """helm install one conf/helm/penstock -n solo --set 'replicas=1,users.secrets={own},users.superUsers={dave}'
        kubectl -n solo rollout status statefulset/one"""
    login = " -b one.solo:9092 -X security.protocol=SASL_SSL -X ssl.ca.location=solo.crt -X sasl.mechanism=SCRAM-SHA-256"
    login += " -X sasl.username=dave -X sasl.password=secret"
    shell("kubectl -n solo create secret generic own --from-literal=dave=secret;" + install)
    shell(r"kubectl -n solo get secret one-ca-cert -o 'jsonpath={.data.ca\.crt}' | base64 -d > solo.crt")
    poll(lambda: host.succeeds(client("topics create orders" + login)), "the node's Service")
    shell("echo kept | " + client("produce -t orders" + login))
    read_passwords = "kubectl -n solo get secret one-users -o 'jsonpath={.data}'"
    passwords = shell(read_passwords)
    shell("helm uninstall one -n solo --wait --cascade foreground;" + install)
    assert shell(read_passwords) == passwords
    poll(lambda: host.attempt(client("consume orders -o beginning -e" + login)).stdout == "kept\n", "the record")
    shell("helm uninstall one -n solo")


def an_upgrade_from_the_first_chart_keeps_the_data():
    def in_pod(pod, arguments):
        return "kubectl -n old exec -i %s -- penstock %s -F /etc/penstock/admin.properties" % (pod, arguments)

    def install(release, chart, values, name):
        shell("helm install %s %s -n old --set '%s'; kubectl -n old rollout status statefulset/%s" % (release, chart, values, name))
        poll(lambda: host.succeeds(in_pod(name + "-0", "cluster ping")), "the node's Service")
        shell("echo kept | " + in_pod(name + "-0", "produce -t orders"))

    cluster.add_namespace("old", volumes=2)
    # The first chart asks for the image of its own release. This case is about the charts, so today's image stands in for that one.
    shell("ctr -n k8s.io images tag docker.io/library/penstock:latest docker.io/library/penstock:0.4.0")
    old, parent = first_chart(host.work / "old"), parent_of(CHART, host.work / "parent")
    for release, before, after, values, name in (
            ("alone", old, CHART, "replicas=1", "alone"),
            ("part", parent_of(old, host.work / "old-parent"), parent, "penstock.replicas=1", "part"),
            ("new", parent, parent, "penstock.nameOverride=penstock,penstock.replicas=1,penstock.storage.enabled=false,"
             "penstock.serviceAccount.create=true", "new-penstock")):
        install(release, before, values, name)
        shell("helm upgrade %s %s -n old --reuse-values; kubectl -n old rollout status statefulset/%s" % (release, after, name))
        read = in_pod(name + "-0", "consume orders -o beginning -e")
        poll(lambda read=read: host.attempt(read).stdout == "kept\n", "the record")
    assert shell("kubectl -n old get pvc -o 'jsonpath={..metadata.name}'") == "data-alone-0 data-part-0"
    shell("helm uninstall -n old alone part new")


def apply_manifest(namespace, path):
    shell("kubectl -n {0} apply --validate=strict -f {1}; kubectl -n {0} rollout status statefulset/penstock".format(namespace, path))


def install_manifest(namespace, name):
    """Applies the manifest and writes a record. Returns a function that checks the record."""
    def read_the_record():
        poll(lambda: host.attempt(client("consume orders -o beginning -e -b " + address)).stdout == "kept\n", "the record")

    address = "penstock.%s:9092" % namespace
    apply_manifest(namespace, "conf/kubernetes/" + name)
    poll(lambda: host.succeeds(client("topics create orders -b " + address)), "the Service")
    shell("echo kept | " + client("produce -t orders -b " + address))
    read_the_record()
    return read_the_record


def the_single_manifest_keeps_its_data():
    cluster.add_namespace("single", volumes=1)
    read_the_record = install_manifest("single", "penstock.yaml")
    assert "Forbidden" in host.attempt("kubectl -n single apply -f conf/kubernetes/cluster.yaml").stderr
    shell("kubectl -n single delete pod penstock-0")
    read_the_record()
    shell("kubectl delete namespace single")


def the_cluster_manifest_grows():
    cluster.add_namespace("plain", volumes=4)
    install_manifest("plain", "cluster.yaml")
    shell("kubectl -n plain scale statefulset/penstock --replicas=4; kubectl -n plain rollout status statefulset/penstock")
    shell(client("topics create wide -r 4 -b penstock.plain:9092"))
    poll(lambda: host.succeeds(client("cluster status -b penstock.plain:9092")), "a healthy cluster")
    shell("kubectl delete namespace plain")  # its four pods request all the CPUs of a small machine


def no_write_has_waited_long():
    """This case is the last, so that an overloaded machine does not hide the results of the others."""
    assert max(longest_waits) <= LONGEST_WAIT_SECONDS, longest_waits


with Host(shared=[PENSTOCK.parent]) as host:
    cluster = Kubernetes(host)
    (host.work / "conf").symlink_to(Path(ROOT, "conf").resolve())
    try:
        run(the_pages_path_gives_a_secured_cluster, outside_clients_get_node_ports_and_racks, users_follow_their_secret,
            changes_that_would_break_the_cluster_are_refused, a_rolling_update_loses_no_write, a_renewed_certificate_reaches_every_port,
            a_broker_is_added_and_removed, a_volume_is_replaced, a_single_node_keeps_its_data_and_secrets_when_it_is_reinstalled,
            the_single_manifest_keeps_its_data, the_cluster_manifest_grows,
            an_upgrade_from_the_first_chart_keeps_the_data, no_write_has_waited_long)
    except Exception:
        print(cluster.describe())
        raise
