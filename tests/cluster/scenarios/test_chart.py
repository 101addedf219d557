#!/usr/bin/env -S PYTHONPATH=. python3
"""What the Helm chart renders, alone, as a dependency and in an upgrade. tests/deploy/test_kubernetes.py installs it."""
import base64, json, os, re, shutil, subprocess, sys
from pathlib import Path

from tests import ROOT
from tests.clients.install import Skip, conda_programs
from tests.harness.charts import CHART, ONLINE, UPGRADE, ApiMock, chart_at, first_chart, has_first_chart, parent_of, parse_objects
from tests.harness.penstock import BUILD, TMP, left_out, run
from tests.harness.releases import commit_of, has_commit

CONF = Path(ROOT, "conf")
PLAIN = "secured=false,"  # a render then makes no keys


def template(values, *flags, chart=CHART):
    return subprocess.run(["helm", "template", "kafka", chart, "-n", "shop", "--set", values, *flags], capture_output=True, text=True)


def render(values, *flags, chart=CHART):
    done = template(values, *flags, chart=chart)
    assert done.returncode == 0, done.stderr
    return done.stdout


def the_plain_manifests_are_current():
    subprocess.run([CONF / "helm/manifests.sh", TMP], check=True)
    for manifest in (CONF / "kubernetes").glob("*.yaml"):
        assert manifest.read_text() == Path(TMP, manifest.name).read_text(), "run conf/helm/manifests.sh"


def the_chart_names_this_releases_images():
    version = subprocess.check_output([BUILD + "/penstockd", "--version"], text=True).split()[1]
    assert "image: penstock:%s\n" % version in render(PLAIN + "replicas=1")
    assert "image: penstock:%s-controller\n" % version in render(PLAIN + "replicas=3")
    for page in "broker/docs/develop/testing.md", "broker/docs/operate/kubernetes.md", "conf/helm/README.md":
        assert set(re.findall(r"penstock(?::|, version: )(\d+\.\d+\.\d+)", Path(ROOT, page).read_text())) == {version}, page


def the_chart_sets_a_disk_limit():
    assert re.search(r'PENSTOCK_LOG_DIR_RETENTION_BYTES\W+value: "80%"', render(PLAIN + "storage.limit=80%"))
    assert "LOG_DIR_RETENTION_BYTES" in render(PLAIN + "storage.limit=8Gi,storage.enabled=false")
    assert "limit" in template(PLAIN + "storage.limit=80").stderr
    assert "as a size" in template(PLAIN + "storage.limit=80%,storage.enabled=false").stderr


def own_secrets_make_the_output_reproducible():
    users = "users.generate=null,users.secrets={own},monitoring.podMonitor=true,monitoring.passwordSecret=own,"
    for tls in ("tls.source=certManager", "tls.source=secret,tls.secretName=mine,tls.nodesSecretName=nodes,tls.subject=CN=mine,tls.internalCaStep=3"):
        assert render(users + tls) == render(users + tls)


def the_certificate_names_every_load_balancer():
    text = render("tls.source=certManager,replicas=4,external.type=LoadBalancer,external.domain=example.com")
    advertised = re.findall(r'\.external: "(.*):9095"', text)
    assert len(advertised) == text.count("type: LoadBalancer") == 4
    assert all('"%s"' % name in re.search("dnsNames: .*", text)[0] for name in advertised)


def the_pods_can_use_an_existing_service_account():
    assert "serviceAccountName: archive\n" in render(PLAIN + "serviceAccountName=archive")
    text = render(PLAIN + "serviceAccountName=archive,racks.enabled=true")
    assert "kind: ServiceAccount, name: archive," in text and "kind: ServiceAccount\n" not in text


def the_values_keep_their_backslashes():
    """The broker quotes the value of an option that it refuses."""
    config = {"num.partitions": r"a\\b\n", "log.retention.ms": "\\w\\", "penstock.tier.backup": r"c\d"}
    Path(TMP, "escapes.json").write_text(json.dumps({"config": config, "users": {"superUsers": [r"CORP\tom"]}}))
    objects = parse_objects(render("replicas=1,tls.source=certManager", "-f", Path(TMP, "escapes.json")))
    variables = variables_of(objects)
    assert variables["KAFKA_SUPER_USERS"].endswith(r";User:CORP\\tom")
    for key, value in config.items():
        name = "KAFKA_" + key.upper().replace(".", "_")
        done = subprocess.run([BUILD + "/penstockd", "--environment", "--check-config"], env={name: variables[name]}, capture_output=True, text=True)
        assert "%s=%s: " % (key, value) in done.stderr, done.stderr


def the_operator_gets_every_rule():
    rules = re.compile(r"\b(?:alert|record): (\S+)")
    shipped = "".join((CONF / "prometheus" / name).read_text() for name in ("alerts.yml", "rules.yml"))
    assert rules.findall(render(PLAIN + "monitoring.rules=true")) == rules.findall(shipped)


def mistakes_are_explained():
    for values, message in (("replicas=2", "at least 3"), ("replica=3", "'replica' not allowed"), ("external.type=NodePort", "set external.host"),
                            ("external.type=LoadBalancer", "set external.domain"), ("tls.source=secret", "set tls.secretName"),
                            ("tls.source=secret,tls.secretName=a", "set tls.nodesSecretName"), ("tls.nodesSecretName=a", "need tls.source"),
                            ("tls.source=secret,tls.secretName=a,tls.nodesSecretName=b", "set tls.subject"),
                            ("tls.source=certManager,tls.issuerRef.name=a", "set tls.internalCaStep"),
                            ("tls.issuerRef.name=a", "needs tls.source"), ("secured=false,users.secrets={a}", "need secured=true"),
                            ("secured=null", "must not be empty"), ("networkPolicy.enabled=null", "must not be empty"),
                            ("secured=false,external.type=LoadBalancer,external.domain=a", "set external.sourceRanges"),
                            ("restore.enabled=true", "set backup.url"), ("backup.secretName=a", "set backup.url"),
                            ("topics[0].name=a,topics[0].replicationFactor=3", "'replicationFactor' not allowed"),
                            ("topics[0].name=a b", "does not match"), ("queues[0].name=a,queues[0].tries=3", "'tries' not allowed"),
                            ("acls[0].deny=bob,acls[0].topic=a", "'operations'"), ("storage.size=10GB", "does not match"),
                            ("topics[0].name=a,topics[0].replicas=4", "more replicas"), ("topics[0].name=a,topics[1].name=a", "twice"),
                            ("image.tag=0.4.0", "image with the controller"), ("resources.requests.memory=8Gi", "limits.memory"),
                            ("resources.limits.cpu=0.4", "limits.cpu"), ("storage.enabled=false,backup.url=s3://a", "storage.enabled=true"),
                            (r"acls[0].deny=bob,acls[0].topic=a\,b,acls[0].operations=all", "does not match"),
                            (r"acls[0].deny=alice\,bob,acls[0].topic=a,acls[0].operations=all", "does not match"),
                            ("config.num.partitions=3", "write each dot"), ("config.listeners=a", "remove listeners")):
        done = template(values if "tls." in values else "tls.source=certManager," + values)
        assert done.returncode != 0 and message in done.stderr, (values, done.stderr)


def the_usual_values_reach_the_objects():
    rule = "requiredDuringSchedulingIgnoredDuringExecution"
    objects = parse_objects(render(
        "tls.source=certManager,racks.enabled=true,monitoring.podMonitor=true,fullnameOverride=bus,commonLabels.team=a,service.annotations.b=c,"
        "serviceAccount.create=true,serviceAccount.annotations.role=d,storage.enabled=false,image.pullSecrets={e},global.imagePullSecrets[0].name=f,"
        "global.imageRegistry=example.com,image.tag=1.0.0,image.hasController=true,resources.requests.memory=2048Mi,"
        "affinity.podAntiAffinity.%s[0].topologyKey=zone" % rule))
    nodes = objects["StatefulSet", "bus"]["spec"]
    pod = nodes["template"]["spec"]
    assert all("bus" in name for _, name in objects)
    assert all(each["metadata"]["labels"]["team"] == "a" for each in (*objects.values(), nodes["template"]))
    assert objects["Service", "bus"]["metadata"]["annotations"] == {"b": "c"}
    assert objects["ServiceAccount", pod["serviceAccountName"]]["metadata"]["annotations"] == {"role": "d"}
    assert "volumeClaimTemplates" not in nodes and {"name": "data", "emptyDir": {"sizeLimit": "10Gi"}} in pod["volumes"]
    assert pod["imagePullSecrets"] == [{"name": "e"}, {"name": "f"}] and pod["containers"][0]["image"] == "example.com/penstock:1.0.0"
    assert [each["topologyKey"] for each in pod["affinity"]["podAntiAffinity"][rule]] == ["zone", "kubernetes.io/hostname"]


def a_list_or_a_map_may_be_left_empty():
    blank = re.sub(r"(?m) (\[\]|\{\})$", "", (CHART / "values.yaml").read_text())
    values = "useReleaseName=false tls.source=certManager users.generate=null users.secrets={a} external.type=NodePort external.host=a".split()
    for chart, prefix, text in (CHART, "", blank), (PARENT, "penstock.", "penstock:\n" + re.sub("(?m)^", "  ", blank)):
        Path(TMP, "blank.yaml").write_text(text)
        given = ",".join(prefix + value for value in values)
        assert render(given, "-f", TMP + "/blank.yaml", chart=chart) == render(given, chart=chart)


def the_schema_and_the_broker_know_the_same_fields():
    def check(text):
        Path(TMP, "apply.yaml").write_text(text)
        return subprocess.run([BUILD + "/penstockd", "--check-config", "--set", "penstock.apply.file=%s/apply.yaml" % TMP], capture_output=True, text=True)

    definitions = json.loads((CHART / "values.schema.json").read_text())["definitions"]
    for entry in "topic", "queue", "group", "acl", "quota":
        known = re.search("expected one of (.*)", check("%ss: [{nonsense: 1}]" % entry).stderr)[1]
        assert set(known.split(", ")) == set(definitions[entry]["properties"])
    objects = parse_objects(render(PLAIN + "topics[0].name=a,groups[0].name=billing,queues[0].name=mail,queues[0].backoff_ms={1000,60000}"))
    text = objects["ConfigMap", "kafka-cluster"]["data"]["resources.yaml"]
    assert "mail" in text and "billing" in text and check(text).returncode == 0
    text = render("replicas=3")  # a node needs the file to delete the last ACL
    assert "KAFKA_PENSTOCK_APPLY_FILE" in text and check(parse_objects(text)["ConfigMap", "kafka-cluster"]["data"]["resources.yaml"]).returncode == 0


def install(chart, values="", flags=ONLINE):
    api.objects = []
    objects = parse_objects(render(values, *flags, chart=chart))
    api.install(objects)
    return objects


def lasting_parts(objects):
    """Of the pods, only the variables matter. They have the cluster id and the nodes' names."""
    parts = {key: dict(each.get("spec") or each["data"]) for key, each in objects.items()}
    for part in parts.values():
        if "template" in part:
            assert part["selector"]["matchLabels"].items() <= part["template"]["metadata"]["labels"].items()
            part["template"] = part["template"]["spec"]["containers"][0]["env"]
            part["template"] = [one for one in part["template"] if one["name"] != "KAFKA_PENSTOCK_APPLY_FILE"]
        part.pop("resources.yaml", None)  # the first chart has no such file while it would be empty
    return parts


def an_upgrade_keeps_the_names_the_claims_and_the_secrets():
    old = first_chart(Path(TMP, "old")) if has_first_chart() else CHART
    print("upgrading from", old)
    for before, after in (old, CHART), (parent_of(old, Path(TMP, "old-parent")), PARENT), (PARENT, PARENT):
        installed = lasting_parts(install(before))
        upgraded = lasting_parts(parse_objects(render("", *UPGRADE, chart=after)))
        assert installed.items() <= upgraded.items() and upgraded.keys() - installed.keys() <= {
            ("ConfigMap", "kafka-penstock-installed-name"), ("Secret", "kafka-ca-cert"), ("Secret", "kafka-user-admin")}


def an_applications_secrets_hold_nothing_else():
    names = "admin", "billing", "Billing", "a_b", "a.b", "_"
    objects = install(CHART, "users.generate={%s}" % ",".join(names))
    secrets = {name: each["data"] for (kind, name), each in objects.items() if kind == "Secret"}
    assert all(re.fullmatch("[a-z0-9-]*[a-z0-9]", name) for name in secrets)
    assert secrets["kafka-ca-cert"] == {"ca.crt": secrets["kafka-tls"]["ca.crt"]}
    logins = {name: {"username": base64.b64encode(name.encode()).decode(), "password": secrets["kafka-users"][name]} for name in names}
    assert secrets["kafka-user-billing"] == logins["billing"] and all(login in secrets.values() for login in logins.values())
    upgraded = parse_objects(render("users.generate={billing}", *UPGRADE))
    assert upgraded["Secret", "kafka-user-billing"]["data"] == logins["billing"] and ("Secret", "kafka-user-admin") not in upgraded
    certificate = parse_objects(render("tls.source=certManager"))["Certificate", "kafka-ca-cert"]["spec"]
    assert "client auth" not in certificate["usages"] and "dnsNames" not in certificate


def variables_of(objects):
    return {each["name"]: each.get("value") for each in objects["StatefulSet", "kafka"]["spec"]["template"]["spec"]["containers"][0]["env"]}


def the_nodes_do_not_trust_a_companys_ca():
    for values in "tls.source=secret,tls.secretName=mine,tls.subject=CN=mine", "tls.source=certManager,tls.issuerRef.name=company":
        objects = install(CHART, values)
        variables = variables_of(objects)
        for listener in "NODES", "CONTROLLER":
            assert variables["KAFKA_LISTENER_NAME_%s_SSL_TRUSTSTORE_CERTIFICATES" % listener] == "${dir:/run/penstock/nodes:ca.crt}"
        assert variables["KAFKA_SUPER_USERS"] == "User:CN=kafka.shop;User:admin"
        assert lasting_parts(parse_objects(render(values, *UPGRADE))) == lasting_parts(objects)
    issuers = {each["spec"]["secretName"]: each["spec"]["issuerRef"]["name"] for each in objects.values() if each["kind"] == "Certificate"}
    assert issuers == {"kafka-tls": "company", "kafka-nodes-tls": "kafka-nodes-ca", "kafka-nodes-ca": "kafka-nodes-self-signed"}
    assert {("Issuer", "kafka-nodes-ca"), ("Issuer", "kafka-nodes-self-signed")} <= objects.keys()


def no_step_to_the_internal_ca_is_skipped():
    """test_chart_internal_ca.py takes the steps with running nodes."""
    def upgrade(values="", is_rolled_out=True):
        objects = parse_objects(render(own + values, *UPGRADE))
        api.install(objects, is_rolled_out)
        return objects["StatefulSet", "kafka"]["metadata"]["annotations"]["penstock/internal-ca-step"]

    own = "tls.source=secret,tls.secretName=mine,tls.subject=CN=mine,"
    install(CHART, own + "tls.nodesSecretName=mine")
    assert "one at a time" in template(own + "tls.internalCaStep=2", *UPGRADE).stderr
    assert upgrade(is_rolled_out=False) == "1"
    assert "one at a time" in template(own + "tls.internalCaStep=2", *UPGRADE).stderr
    assert [upgrade(), upgrade(), upgrade(), upgrade()] == ["1", "2", "3", "3"]
    assert "one at a time" in template(own + "tls.internalCaStep=1", *UPGRADE).stderr
    for secret in "mine", "other":
        assert "cannot change" in template(own + "tls.nodesSecretName=" + secret, *UPGRADE).stderr
    assert upgrade("tls.internalCaStep=2") == "2"
    install(CHART, own + "tls.nodesSecretName=mine,replicas=1")
    assert upgrade("replicas=1") == "3"


def a_number_is_never_rounded():
    path = Path(TMP, "numbers.yaml")
    for text in "config: {log.retention.ms: %s}", "topics: [{name: a, config: {retention.ms: %s}}]", "queues: [{name: a, backoff_ms: [1, %s]}]":
        for number in "9223372036854775807", "9007199254740993", "-9223372036854775808":
            path.write_text(text % number)
            assert "put the number in quotes" in template(PLAIN, "-f", path).stderr
        for number in '"9223372036854775807"', "9007199254740991":
            path.write_text(text % number)
            assert number.strip('"') in render(PLAIN, "-f", path)


def the_plain_manifests_admit_only_their_namespace():
    for manifest in (CONF / "kubernetes").glob("*.yaml"):
        for rule in parse_objects(manifest.read_text())["NetworkPolicy", "penstock"]["spec"]["ingress"]:
            assert [list(peer) for peer in rule["from"]] == [["podSelector"]], manifest


def an_upgrade_cannot_leave_the_volumes_behind():
    install(CHART, PLAIN)
    for change in "fullnameOverride=other", "nameOverride=other", "nameOverride=kafka", "storage.enabled=false":
        assert "cannot change" in template(PLAIN + change, *UPGRADE).stderr
    render(PLAIN + "fullnameOverride=kafka", *UPGRADE)


def the_values_name_a_dependency_unless_it_has_data():
    def service(values, *flags):
        objects = parse_objects(render("penstock.secured=false," + values, *flags, chart=PARENT))
        name, = (name for kind, name in objects if kind == "StatefulSet")
        return name, objects["Service", name]["spec"]["selector"]

    own, plain = ("kafka-penstock", {"app.kubernetes.io/name": "penstock", "app.kubernetes.io/instance": "kafka"}), ("kafka", {"app": "kafka"})
    def claim(name, labels):
        return {"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": {"name": "data-%s-0" % name, "labels": labels}}

    api.objects = []
    assert service("") == plain and service("", *ONLINE) == service("", *UPGRADE) == own
    for values, wanted in ("penstock.useReleaseName=true", plain), ("penstock.nameOverride=penstock", own), ("penstock.useReleaseName=false", own):
        assert service(values) == service(values, *ONLINE) == service(values, *UPGRADE) == wanted, values
    install(PARENT, "penstock.secured=false")
    assert service("", *UPGRADE) == service("penstock.nameOverride=penstock", *UPGRADE) == own
    for flags, (name, _) in (UPGRADE, own), ((), plain):
        guard = parse_objects(render("penstock.secured=false", *flags, chart=PARENT))["ConfigMap", "kafka-penstock-installed-name"]
        assert guard["immutable"] and guard["data"] == {"name": name}, "a move from Helm to Argo CD would rename the volumes"
    for each in api.objects:
        del each["metadata"]["annotations"]["meta.helm.sh/release-name"]
    assert service("", *ONLINE) == own, "kubectl has applied the output of `helm template --dry-run=server`"
    api.objects = [claim(*own), claim(*plain)]
    assert service("", *ONLINE) == own, "the release is installed again"
    api.objects = [claim(*plain)]
    assert service("", *ONLINE) == service("penstock.useReleaseName=false", *ONLINE) == plain, "the release is installed again"
    for version, kind in ("apps/v1", "StatefulSet"), ("v1", "Service"):
        api.objects = [{"apiVersion": version, "kind": kind, "metadata": {"name": "kafka"}}]
        assert service("", *UPGRADE) == service("penstock.nameOverride=penstock", *UPGRADE) == own, "the name is the application's"
        assert "set penstock.nameOverride" in template("penstock.secured=false,penstock.useReleaseName=true", *UPGRADE, chart=PARENT).stderr


def a_dependency_leaves_the_releases_name_to_a_parent_from_helm_create():
    parent = Path(TMP, "created", "kafka")
    parent.parent.mkdir()
    subprocess.run(["helm", "create", parent], check=True)
    for unknown_to_the_mock in "deployment.yaml", "serviceaccount.yaml", "tests/test-connection.yaml":
        (parent / "templates" / unknown_to_the_mock).unlink()
    shutil.copytree(CHART, parent / "charts/penstock")

    def names(kind, *flags):
        return re.findall(r"(?m)^kind: %s\nmetadata:\n  name: (\S+)" % kind, render("penstock.secured=false", *flags, chart=parent))

    api.objects = []
    assert names("StatefulSet", *ONLINE) == ["kafka-penstock"] and names("Service", *ONLINE).count("kafka") == 1
    assert names("StatefulSet") == ["kafka"], "Argo CD may have volumes with this name"
    api.objects = [parse_objects(render("penstock.secured=false", chart=parent))["StatefulSet", "kafka"]]
    assert names("StatefulSet", *ONLINE) == ["kafka"], "Helm takes over from Argo CD"
    api.objects = []
    helpers = parent / "templates/_helpers.tpl"
    helpers.write_text(helpers.read_text().replace(".Values.fullnameOverride", ".Values.image.fullnameOverride"))
    assert names("StatefulSet", *ONLINE) == ["kafka-penstock"], "the parent's name helper reads values that a dependency cannot see"


def two_aliases_get_different_names():
    parent = parent_of(CHART, Path(TMP, "aliases"))
    aliases = [{"name": "penstock", "version": "*", "alias": alias} for alias in ("east", "west")]
    (parent / "Chart.yaml").write_text(json.dumps({"apiVersion": "v2", "name": "app", "version": "1.0.0", "dependencies": aliases}))
    objects = install(parent, "east.secured=false,west.secured=false")
    assert {name for kind, name in objects if kind == "StatefulSet"} == {"kafka-east", "kafka-west"}


def a_dependency_has_one_name():
    api.objects = []
    for flags, name in ((), "kafka"), (ONLINE, "kafka-penstock"):
        objects = parse_objects(render("penstock.replicas=1", *flags, chart=PARENT))
        assert {each for kind, each in objects if kind == "Secret"} == {name + end for end in ("-ca", "-ca-cert", "-tls", "-users", "-user-admin")}
        assert {each for kind, each in objects if kind == "Service"} == {name, name + "-0"}


def a_dependency_keeps_the_names_of_its_installation():
    """Without a view of the cluster, 1.0.0 gave it the release's name. Either name had the other one beside it."""
    if not has_commit("1.0.0"):
        return left_out("the history lacks the chart of 1.0.0")
    home = Path(TMP, "1.0.0")
    parent = parent_of(chart_at(commit_of("1.0.0"), home), home / "parent")
    for flags, name, second in ((), "kafka", "kafka-penstock"), (ONLINE, "kafka-penstock", "kafka"):
        installed = install(parent, flags=flags)
        upgraded = parse_objects(render("", *UPGRADE, chart=PARENT))
        assert installed.keys() - upgraded.keys() == {("Service", second), ("Secret", second + "-users"), ("Secret", second + "-tls")}
        before, after = lasting_parts(installed), lasting_parts(upgraded)
        for key in ("StatefulSet", name), ("Service", name), ("Secret", name + "-users"), ("Secret", name + "-ca"):
            assert before[key] == after[key], key


try:
    os.environ["PATH"] = "%s:%s" % (conda_programs("helm"), os.environ["PATH"])
except Skip as reason:
    print(reason)
    sys.exit(1 if "could not be installed" in str(reason) else 77)
api = ApiMock()
os.environ.update(KUBECONFIG=os.devnull, KUBECACHEDIR=TMP, HELM_KUBEAPISERVER=api.url)
PARENT = parent_of(CHART, Path(TMP, "parent"))
run(the_plain_manifests_are_current, the_chart_names_this_releases_images, the_chart_sets_a_disk_limit,
    own_secrets_make_the_output_reproducible,
    the_values_keep_their_backslashes,
    the_certificate_names_every_load_balancer, the_operator_gets_every_rule, the_pods_can_use_an_existing_service_account, mistakes_are_explained,
    the_usual_values_reach_the_objects, a_list_or_a_map_may_be_left_empty, an_upgrade_keeps_the_names_the_claims_and_the_secrets,
    an_upgrade_cannot_leave_the_volumes_behind, the_values_name_a_dependency_unless_it_has_data, a_dependency_keeps_the_names_of_its_installation,
    a_dependency_leaves_the_releases_name_to_a_parent_from_helm_create, two_aliases_get_different_names, a_dependency_has_one_name,
    the_schema_and_the_broker_know_the_same_fields, an_applications_secrets_hold_nothing_else, the_nodes_do_not_trust_a_companys_ca,
    no_step_to_the_internal_ca_is_skipped, a_number_is_never_rounded, the_plain_manifests_admit_only_their_namespace)
