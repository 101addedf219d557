"""The same values with the chart of the previous release and with this one, alone and as a dependency, as `helm template` renders them."""
import os
import re
import shutil
import subprocess
import sys
from pathlib import Path

from tests import ROOT
from tests.clients.install import Skip, conda_programs
from tests.harness.charts import CHART, parent_of, parse_objects
from tests.harness.releases import commit_of
from tests.integration.releases.comparison import THIS_BUILD, compare, mark_varying, observe, skip
from tests.integration.releases.installation import home_of

PLAIN = "secured=false,"  # a render then makes no keys
ALONE = {
    "the defaults": "",
    "a single node": PLAIN + "replicas=1,storage.size=5Gi,storage.className=fast,resources.limits.memory=1Gi,service.headless=true",
    "five controllers": PLAIN + "replicas=5,controllers=5,maxReplicas=6,clusterDomain=example.org,shareMachines=true,networkPolicy.enabled=false",
    "cert-manager": "tls.source=certManager,tls.days=30,tls.hosts={kafka.example.com},external.type=LoadBalancer,external.domain=example.com",
    "own secrets": "tls.source=secret,tls.secretName=mine,tls.subject=CN=mine,users.generate=null,users.secrets={own},users.superUsers={ann},"
                   "monitoring.podMonitor=true,monitoring.passwordSecret=own",
    "racks and node ports": PLAIN + "racks.enabled=true,external.type=NodePort,external.host=example.com,external.firstNodePort=32000",
    "topics and options": PLAIN + r"topics[0].name=orders,topics[0].partitions=3,quotas[0].user=ann,quotas[0].producer_byte_rate=5000,"
                                  r"config.log\.retention\.hours=24",
    "pods": PLAIN + "image.repository=example.com/own,image.tag=v1-controller,image.pullSecrets[0].name=pull,"
                    "podLabels.a=b,podAnnotations.c=d,nodeSelector.e=f,"
                    "tolerations[0].key=g,priorityClassName=high,serviceAccountName=own,extraEnv[0].name=H,extraEnv[0].value=i,minReadySeconds=5",
    "an option with backslashes": PLAIN + r"config.ssl\.key\.password=a\\\\b",
    "two replicas": PLAIN + "replicas=2",
    "a backup and queues": PLAIN + "backup.url=s3://bucket/prefix,backup.secretName=keys,queues[0].name=mail,serviceAccount.create=true",
    "a restore": PLAIN + "replicas=1,backup.url=s3://bucket/prefix,restore.enabled=true",
    "other names": PLAIN + "fullnameOverride=bus,commonLabels.team=a,storage.enabled=false",
}
# The parent, the release's name, and the values. `helm create` has written the parent "shop", and "app" has no objects of its own.
DEPENDENCY = {
    "a dependency": ("app", "kafka", ""),
    "a dependency of helm create's chart": ("shop", "prod", ""),
    "a dependency whose parent has fullnameOverride": ("shop", "shop", "fullnameOverride=shop-web"),
    "a dependency with its parent's name": ("shop", "shop", ""),
    "a dependency with nameOverride": ("shop", "shop", "penstock.nameOverride=penstock"),
    "a dependency without the release's name": ("shop", "shop", "penstock.useReleaseName=false"),
    "a dependency with the release's name": ("shop", "shop", "fullnameOverride=shop-web,penstock.useReleaseName=true"),
}
# The name of each dependency's StatefulSet, where 1.0.0 has also given the objects a second name.
SECOND_NAMES = {"a dependency": "kafka", "a dependency of helm create's chart": "prod", "a dependency whose parent has fullnameOverride": "shop",
                "a dependency with its parent's name": "shop"}
RIGHT = {case: {"status": 0, "objects": {"Service %s-penstock" % name: "(missing)",
                                         "StatefulSet " + name: {"metadata": {"annotations": {"penstock/second-name": "(missing)"}}}}}
         for case, name in SECOND_NAMES.items()}
RIGHT["an option with backslashes"] = {"objects": {"StatefulSet kafka": {"spec": {"template": {"spec": {"containers": {"penstock": {"env": {
    "KAFKA_SSL_KEY_PASSWORD": {"value": r"a\\\\b"}}}}}}}}}}


def chart_of(release):
    if release == THIS_BUILD:
        return CHART
    archive = subprocess.check_output(["git", "archive", commit_of(release), "conf/helm", "conf/prometheus"], cwd=ROOT)
    subprocess.run(["tar", "-x", "-C", home_of(release)], input=archive, check=True)
    return home_of(release) / "conf/helm/penstock"


def parents_of(chart, home):
    subprocess.run(["helm", "create", home / "shop"], check=True, stdout=subprocess.DEVNULL)
    shutil.copytree(chart, home / "shop/charts/penstock")
    with open(home / "shop/Chart.yaml", "a") as file:
        file.write('dependencies: [{name: penstock, version: "*"}]\n')
    return {"shop": home / "shop", "app": parent_of(chart, home / "app")}


def by_names(value):
    """Turns lists of named things and files of options into objects, so that their order is free and more can be added."""
    if isinstance(value, dict):
        return {name: by_names(options_in(each) if name.endswith(".properties") else each) for name, each in value.items()}
    if isinstance(value, list) and value and all(isinstance(each, dict) and "name" in each for each in value):
        names = [each["name"] for each in value]
        if len(set(names)) == len(names):
            return by_names(dict(zip(names, value, strict=True)))
    return [by_names(each) for each in value] if isinstance(value, list) else value


def options_in(text):
    return dict(line.partition("=")[::2] for line in text.splitlines() if line.strip() and not line.startswith("#"))


def render(chart, name, values, version):
    if chart == CHART and "tls.secretName=mine" in values:
        values += ",tls.nodesSecretName=mine"  # the upgrade step for a CA that signs nothing else
    done = subprocess.run(["helm", "template", name, chart, "-n", "shop", "--set", values.strip(",")], capture_output=True, text=True)
    if done.returncode != 0:
        print(values, *re.findall("Error: .*", done.stderr), flush=True)
        return {"status": done.returncode}
    objects = {"%s %s" % key: by_names(each) for key, each in parse_objects(re.sub(version, "VERSION", done.stdout)).items()}
    for each in objects.values():
        if each["kind"] == "Secret":
            each.update(mark_varying(each, {"data", "stringData", "penstock/checksum", "penstock/renew-after"}))
    return {"status": 0, "objects": objects}


def run_cases(release):
    chart = chart_of(release)
    version = "|".join(map(re.escape, re.findall(r'(?m)^(?:version|appVersion): "?([\d.]+)', Path(chart, "Chart.yaml").read_text())))
    parents = parents_of(chart, home_of(release))
    return {case: render(chart, "kafka", values, version) for case, values in ALONE.items()} | {
        case: render(parents[parent], name, "penstock." + PLAIN + values, version) for case, (parent, name, values) in DEPENDENCY.items()}


try:
    os.environ.update(PATH="%s:%s" % (conda_programs("helm"), os.environ["PATH"]), KUBECONFIG=os.devnull)
except Skip as reason:
    if "could not be installed" in str(reason):
        sys.exit(str(reason))
    skip(str(reason))
compare("chart", observe(run_cases), RIGHT)
