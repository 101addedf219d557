#!/usr/bin/env -S PYTHONPATH=. python3
"""What the Helm chart renders, for the values that test_kubernetes.py cannot install."""
import os, re, subprocess
from pathlib import Path

from tests import ROOT
from tests.deploy.kubernetes import install_kubernetes
from tests.harness.penstock import BUILD, TMP, run

CONF = Path(ROOT, "conf")
os.environ["PATH"] = "%s:%s" % (install_kubernetes(), os.environ["PATH"])


def template(values):
    return subprocess.run(["helm", "template", "kafka", CONF / "helm/penstock", "-n", "shop", "--set", values], capture_output=True, text=True)


def render(values):
    done = template(values)
    assert done.returncode == 0, done.stderr
    return done.stdout


def the_plain_manifests_are_current():
    subprocess.run([CONF / "helm/manifests.sh", TMP], check=True)
    for manifest in (CONF / "kubernetes").glob("*.yaml"):
        assert manifest.read_text() == Path(TMP, manifest.name).read_text(), "run conf/helm/manifests.sh"


def the_chart_names_this_releases_images():
    version = subprocess.check_output([BUILD + "/static/penstockd", "--version"], text=True).split()[1]
    assert "image: penstock:%s\n" % version in render("replicas=1")
    assert "image: penstock:%s-controller\n" % version in render("replicas=3")


def own_secrets_make_the_output_reproducible():
    users = "users.generate=null,users.secrets={own},monitoring.podMonitor=true,monitoring.passwordSecret=own,"
    for tls in ("tls.source=certManager", "tls.source=secret,tls.secretName=mine,tls.subject=CN=mine"):
        assert render(users + tls) == render(users + tls)


def the_certificate_names_every_load_balancer():
    text = render("tls.source=certManager,replicas=4,external.type=LoadBalancer,external.domain=example.com")
    advertised = re.findall(r'\.external: "(.*):9095"', text)
    assert len(advertised) == text.count("type: LoadBalancer") == 4
    assert all('"%s"' % name in re.search("dnsNames: .*", text)[0] for name in advertised)


def the_pods_can_use_an_existing_service_account():
    assert "serviceAccountName: archive\n" in render("serviceAccountName=archive")
    text = render("serviceAccountName=archive,racks.enabled=true")
    assert "kind: ServiceAccount, name: archive," in text and "kind: ServiceAccount\n" not in text


def the_operator_gets_every_rule():
    rules = re.compile(r"\b(?:alert|record): (\S+)")
    shipped = "".join((CONF / "prometheus" / name).read_text() for name in ("alerts.yml", "rules.yml"))
    assert rules.findall(render("monitoring.rules=true")) == rules.findall(shipped)


def mistakes_are_explained():
    for values, message in (("replicas=2", "at least 3"), ("replica=3", "'replica' not allowed"), ("external.type=NodePort", "set external.host"),
                            ("external.type=LoadBalancer", "set external.domain"), ("tls.source=secret", "set tls.secretName"),
                            ("tls.issuerRef.name=a", "needs tls.source"), ("secured=false,users.secrets={a}", "need secured=true"),
                            ("secured=null", "expected bool"), ("networkPolicy.enabled=null", "must not be empty"),
                            ("secured=false,external.type=LoadBalancer,external.domain=a", "set external.sourceRanges"),
                            ("restore.enabled=true", "set backup.url"), ("backup.secretName=a", "set backup.url"),
                            ("config.num.partitions=3", "write each dot"), ("config.listeners=a", "remove listeners")):
        done = template(values)
        assert done.returncode != 0 and message in done.stderr, (values, done.stderr)


run(the_plain_manifests_are_current, the_chart_names_this_releases_images, own_secrets_make_the_output_reproducible,
    the_certificate_names_every_load_balancer, the_operator_gets_every_rule, the_pods_can_use_an_existing_service_account, mistakes_are_explained)
