"""Checks the Prometheus and Grafana files in conf/ with promtool, and against the broker's metrics."""
import http.client, json, os, re, shutil, subprocess, sys

from tests import ROOT
from tests.harness.batches import batch
from tests.harness.metrics import read_metrics, scrape
from tests.harness.penstock import Broker, run, wait_for
from tests.integration.http.test_metrics import commit

CONF = os.path.join(ROOT, "conf")
PROMTOOL = shutil.which("promtool")


def promtool(*arguments, text=None):
    result = subprocess.run([PROMTOOL, *arguments], input=text, capture_output=True, text=True, timeout=60, cwd=CONF + "/prometheus")
    assert result.returncode == 0, result.stdout + result.stderr
    return result.stdout


def dashboard():
    with open(CONF + "/grafana/penstock.json", encoding="utf-8") as file:
        return json.load(file)


def rules_and_alerts_do_what_they_say():
    promtool("check", "config", "prometheus.yml")
    promtool("test", "rules", "alerts_test.yml")


def the_dashboard_is_valid():
    board = dashboard()
    assert (board["panels"][0]["type"], board["panels"][0]["title"]) == ("row", "Health and memory")
    places = [panel["gridPos"] for panel in board["panels"]]
    cells = [(at["x"] + x, at["y"] + y) for at in places for x in range(at["w"]) for y in range(at["h"])]
    assert len(cells) == len(set(cells)), "panels overlap"
    rules = [{"record": "panel:%d:%s" % (panel["id"], target["refId"]), "expr": target["expr"].replace("$__rate_interval", "1m")}
             for panel in board["panels"] for target in panel.get("targets", [])]
    path = os.path.join(os.environ["PENSTOCK_TMP"], "panels.yml")
    with open(path, "w", encoding="utf-8") as file:
        json.dump({"groups": [{"name": "panels", "rules": rules}]}, file)  # JSON is YAML
    promtool("check", "rules", path)


def families_are_there_and_well_named():
    broker = Broker("names", http=True).start()
    client = broker.client()
    assert client.create_topic("t")[0] == 0 and client.produce("t", batch([b"v"]))[0] == 0
    assert client.fetch("t", 7)[0] == 1
    wait_for(lambda: commit(client, "g", "t", 0, 0), "the coordinator")
    known, texts = set(), []
    with open(os.path.join(CONF, "prometheus/prometheus.yml"), encoding="utf-8") as file:
        kept_by_the_second_job = re.search(r"regex: (.*)\n +action: keep", file.read())[1]
    for path in ("/metrics", "/metrics/partitions"):
        names = {name.split("{")[0] for name in scrape(broker, path)}
        names |= set(re.findall("^# TYPE ([a-z_]+) ", read_metrics(broker, path), re.M))  # some have samples only in a cluster
        names |= {name + "_bucket" for name in re.findall("^# TYPE ([a-z_]+) histogram", read_metrics(broker, path), re.M)}
        known |= {name for name in names if path == "/metrics" or re.fullmatch(kept_by_the_second_job, name)}
        connection = http.client.HTTPConnection("127.0.0.1", broker.http_port, timeout=60)
        connection.request("GET", path)
        promtool("check", "metrics", text=connection.getresponse().read().decode())
    for name in ("rules.yml", "alerts.yml"):
        with open(os.path.join(CONF, "prometheus", name), encoding="utf-8") as file:
            texts += re.findall(r"^ +expr: (?:>-\n)?((?:.|\n)*?)(?=\n +(?:for|labels|- record|- alert):|\Z)", file.read(), re.M)
    texts += [target["expr"] for panel in dashboard()["panels"] for target in panel.get("targets", [])]
    used = {name for text in texts for name in re.findall(r"\b(?:penstock|process)_[a-z_]+", text)}
    assert len(used) > 20 and used <= known, used - known
    broker.stop()


if PROMTOOL is None:
    print("there is no promtool: install Debian's package prometheus")
    sys.exit(77)
run(rules_and_alerts_do_what_they_say, the_dashboard_is_valid, families_are_there_and_well_named)
