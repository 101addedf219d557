#!/usr/bin/env -S PYTHONPATH=. python3
"""A cluster from the chart of 1.0.0 has a certificate of a company's CA. Three rolling updates move its nodes to an internal CA."""
import base64, os, socket, ssl, subprocess, sys
from pathlib import Path

from tests.clients.install import Skip, conda_programs
from tests.cluster.chart_pods import Pod, stop
from tests.cluster.combined import START_SECONDS, controller_settings
from tests.harness.charts import CHART, ONLINE, UPGRADE, ApiMock, chart_at, parse_objects
from tests.harness.penstock import BUILD, TMP, run, wait_for
from tests.harness.releases import commit_of, has_commit
from tests.harness.stores import isolate

ADDRESSES = ["127.0.0.1%d" % index for index in range(3)]
VALUES = "tls.source=secret,tls.secretName=company,tls.subject=CN=kafka,tls.hosts={%s}" % ",".join(ADDRESSES)
API_VERSIONS = bytes.fromhex("0000000a 0012 0000 00000001 ffff")


def make_company_certificates():
    signed = "-CA ca.crt -CAkey ca.key -addext basicConstraints=CA:FALSE -addext subjectAltName=" + ",".join("IP:" + each for each in ADDRESSES)
    for name, more in ("ca", ""), ("kafka", signed), ("employee", signed):
        command = "openssl req -x509 -newkey rsa:2048 -nodes -keyout {0}.key -out {0}.crt -subj /CN={0} {1}".format(name, more)
        subprocess.run(command.split(), cwd=TMP, check=True, capture_output=True)
    return {key: Path(TMP, name).read_text() for key, name in (("ca.crt", "ca.crt"), ("tls.crt", "kafka.crt"), ("tls.key", "kafka.key"))}


def install(chart, flags):
    objects = parse_objects(subprocess.check_output([HELM, "template", "kafka", chart, "-n", "shop", "--set", VALUES, *flags], text=True))
    api.install(objects)
    return objects


def secret(objects, name):
    if name == "company":
        return company
    return {key: base64.b64decode(value).decode() for key, value in objects["Secret", name]["data"].items()}


def launch(objects, index):
    pod = Pod("kafka", index, objects["StatefulSet", "kafka"], {})
    pod.mount("/etc/penstock", objects["ConfigMap", "kafka-cluster"])
    pod.mount("/run/penstock/users", {"data": secret(objects, "kafka-users")})
    paths = {each["name"]: each["mountPath"] for each in pod.container["volumeMounts"]}
    for volume in objects["StatefulSet", "kafka"]["spec"]["template"]["spec"]["volumes"]:
        if "secret" in volume:
            pod.mount(paths[volume["name"]], {"data": secret(objects, volume["secret"]["secretName"])})
    pod.settings = controller_settings()
    return pod.launch()


def responds(port, certificate):
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
    context.load_cert_chain("%s/%s.crt" % (TMP, certificate), "%s/%s.key" % (TMP, certificate))
    with socket.create_connection((ADDRESSES[0], port), 60) as plain:
        try:
            with context.wrap_socket(plain) as connection:
                connection.sendall(API_VERSIONS)
                return connection.recv(1) != b""
        except (ssl.SSLError, ConnectionError):
            return False


def is_well(pod):
    return subprocess.run([BUILD + "/penstock", "cluster", "status", "-F", pod.localized("/etc/penstock/admin.properties")]).returncode == 0


def the_nodes_move_while_a_client_keeps_its_login():
    objects = install(chart_at(commit_of("1.0.0"), Path(TMP, "1.0.0")), ONLINE)
    login = (" -X security.protocol=SASL_SSL -X sasl.mechanism=SCRAM-SHA-512 -X ssl.ca.location=%s/ca.crt -X sasl.username=admin -X sasl.password=%s"
             % (TMP, secret(objects, "kafka-users")["admin"]))
    pods = [launch(objects, index) for index in range(3)]
    for pod in pods:
        pod.wait_until_ready()
    wait_for(lambda: pods[0].admin("topics create orders --if-not-exists" + login, check=False).returncode == 0, "the user", START_SECONDS)
    assert responds(9093, "employee") and responds(9094, "employee")
    sent = []
    for step in 1, 2, 3:
        objects = install(CHART, UPGRADE)
        for index in 2, 1, 0:
            stop([pods[index]])
            pods[index] = launch(objects, index).wait_until_ready()
            sent.append("%d-%d" % (step, index))
            pods[index].admin("produce -t orders" + login, sent[-1])
        wait_for(lambda: is_well(pods[0]), "a healthy cluster", START_SECONDS)
    assert pods[0].admin("consume orders -o beginning -e" + login).stdout.split() == sent
    assert not any(responds(port, certificate) for port in (9093, 9094) for certificate in ("employee", "kafka"))
    stop(pods)


try:
    HELM = conda_programs("helm") + "/helm"
    controller_settings()
    if not has_commit("1.0.0"):
        raise Skip("the history lacks the chart of 1.0.0")
except Skip as reason:
    print(reason)
    sys.exit(77)
isolate()
api = ApiMock()
os.environ.update(KUBECONFIG=os.devnull, KUBECACHEDIR=TMP, HELM_KUBEAPISERVER=api.url)
company = make_company_certificates()
run(the_nodes_move_while_a_client_keeps_its_login)
