"""The cluster of conf/compose in Docker, which Prometheus watches with the shipped rules and the dashboard's queries."""
import json, re

from tests import ROOT
from tests.deploy.host import Host, poll
from tests.deploy.published_ports import request_published_ports
from tests.harness.manual import read
from tests.harness.penstock import run

COMPOSE = "docker compose -f %s/conf/compose/cluster.yaml -f shell.yaml " % ROOT
API = "http://127.0.0.1:9090/api/v1/"
PANELS = {panel["title"]: [target["expr"] for target in panel.get("targets", [])]
          for panel in json.loads(read("conf/grafana/penstock.json"))["panels"]}


def query(expression):
    expression = re.sub(r"\$(instance|topic|group)", ".*", expression).replace("$__rate_interval", "1m")
    response = json.loads(host.run("curl --fail-with-body -sS --data-urlencode query@- %squery" % API, expression))
    return [float(series["value"][1]) for series in response["data"]["result"]]


def wait_for_value(expression, value):
    poll(lambda: query(expression) == [value], "%s == %d" % (expression, value), 90)


def three_nodes_become_healthy():
    (host.work / "shell.yaml").write_text("services: {node2: {image: 'penstock:controller-shell'}}")
    host.run(COMPOSE + "up -d --wait", seconds=600)
    poll(lambda: host.succeeds("for port in 9644 9645 9646; do curl -fs localhost:$port/health/ready; done"), "readiness")
    host.run("penstock topics create orders -p 6 -c compression.type=zstd -c compression.zstd.level=5; seq 100 | penstock produce -t orders")
    host.run("penstock consume orders -G billing -o beginning -e --commit-unread")
    assert not re.findall(".*(?:has no effect|unknown option|NoClassDefFound|ClassNotFound).*", host.run(COMPOSE + "logs"))


def prometheus_scrapes_them_under_another_job_name():
    settings = read("conf/prometheus/prometheus.yml").replace('"127.0.0.1:9644"', '"127.0.0.1:9644", "127.0.0.1:9645", "127.0.0.1:9646"')
    settings = re.sub(r"interval: \w+", "interval: 3s", settings).replace("global:", "global:\n  evaluation_interval: 3s")
    (host.work / "prometheus.yml").write_text(settings.replace("job_name: penstock", "job_name: pods"))
    host.run("cp %s/conf/prometheus/{rules,alerts}.yml ." % ROOT)
    host.start("prometheus", "prometheus --config.file=prometheus.yml --storage.tsdb.path=tsdb --web.listen-address=127.0.0.1:9090")
    poll(lambda: host.succeeds("curl -fs http://127.0.0.1:9090/-/ready"), "Prometheus")
    wait_for_value("sum(up)", 6)


def each_record_and_partition_counts_once():
    total = PANELS["Records in"][0].replace("rate(", "(").replace("[$__rate_interval]", "")
    assert query(total) == [100], query(total)
    wait_for_value("sum(kafka_brokers)", 3)
    for name, value in (("topic_partitions", 6), ("topic_partition_current_offset", 100), ("topic_partition_in_sync_replica", 18),
                        ("consumergroup_current_offset_sum", 100)):
        wait_for_value('sum(kafka_%s{topic="orders"})' % name, value)
    wait_for_value('count(count by (instance) ({__name__=~"kafka_.*"}))', 1)


def every_rule_and_panel_evaluates():
    def health_of_rules():
        return {rule["health"] for group in json.loads(host.run("curl -fsS %srules" % API))["data"]["groups"] for rule in group["rules"]}

    poll(lambda: health_of_rules() == {"ok"}, "all rules")
    results = {title: [query(expression) for expression in expressions] for title, expressions in PANELS.items()}
    assert results["Up since"] != [[]] and query('ALERTS{alertstate="firing"}') == []


def each_node_answers_on_its_published_ports():
    assert request_published_ports(host) == [9092, 9094, 9096, 9644, 9645, 9646]


def the_loss_of_a_node_raises_alerts_and_loses_nothing():
    host.run(COMPOSE + "kill node3")
    wait_for_value('ALERTS{alertname="PenstockDown", instance="127.0.0.1:9646"}', 1)
    wait_for_value('ALERTS{alertname="PenstockBrokerMissing", cluster_id!=""}', 1)
    records = host.run("seq 101 200 | penstock produce -t orders; penstock consume orders -o beginning -e")
    assert sorted(map(int, records.split())) == list(range(1, 201)), records
    wait_for_value('sum(kafka_topic_partition_current_offset{topic="orders"})', 200)


with Host() as host:
    host.start_docker()
    host.install_command()
    run(three_nodes_become_healthy, prometheus_scrapes_them_under_another_job_name, each_record_and_partition_counts_once,
        every_rule_and_panel_evaluates, each_node_answers_on_its_published_ports, the_loss_of_a_node_raises_alerts_and_loses_nothing)
