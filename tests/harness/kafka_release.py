"""Compares Penstock's requests, feature levels and settings with those of a release of Apache Kafka.

A fact has a name and a value. tests/vectors/kafka-release.json has Kafka's facts, and `python3 -m tests.clients.comparisons` records them:

    request Fetch                    the advertised versions, such as 4-18
    feature share.version            the supported levels
    topic setting retention.ms       the default; likewise for the settings of a group and of client-metrics
    user quota producer_byte_rate    "accepted"; likewise for an ip quota
    broker setting log.retention.ms  "dynamic" if it can change at run time, else "static"
    broker default log.retention.ms  the default

kafka_differences.toml lists the facts in which Penstock differs, with the reasons."""
import json
import os
import re
import subprocess
import tomllib
from contextlib import closing

from tests import ROOT
from tests.harness.admin import BROKER, GROUP, TOPIC, create
from tests.harness.client import Client
from tests.harness.messages import ask
from tests.harness.penstock import BUILD, TMP, wait_for
from tests.harness.recorded_requests import API_KEYS

RECORD = os.path.join(ROOT, "tests/vectors/kafka-release.json")
DIFFERENCES = "tests/harness/kafka_differences.toml"
CLIENT_METRICS = 16
MISSING = "missing"


def record(facts):
    with open(RECORD, "w") as f:
        json.dump(facts, f, indent=0, sort_keys=True)
        f.write("\n")


def recorded():
    with open(RECORD) as f:
        return json.load(f)


def names_of(facts, kind):
    return [name.removeprefix(kind + " ") for name in facts if name.startswith(kind + " ")]


# ---- what both brokers report ----

def described(client, kind, name):
    def result():
        found = ask(client, "DescribeConfigs", 4, {"resources": [{"resourceType": kind, "resourceName": name, "configurationKeys": None}]})["results"][0]
        return found["errorCode"] == 0 and found
    return wait_for(result, "the settings of " + name)["configs"]


def advertised(client):
    """Returns the facts about requests and features. A request without a schema in protocol/ is named by its key."""
    names = {key: name for name, key in API_KEYS.items()}
    response = ask(client, "ApiVersions", 4, {"clientSoftwareName": "test", "clientSoftwareVersion": "1"})
    rows = {"request %s" % names.get(row["apiKey"], row["apiKey"]): row for row in response["apiKeys"]}
    rows |= {"feature " + row["name"]: row for row in response["supportedFeatures"]}
    return {name: "%(minVersion)d-%(maxVersion)d" % row for name, row in rows.items()}


def served_facts(port):
    """Returns the facts that requests give. The broker must run at its defaults."""
    with closing(Client(port, 60)) as client:
        facts = advertised(client)
        create(client, "defaults")
        for word, kind in (("topic", TOPIC), ("group", GROUP), ("client-metrics", CLIENT_METRICS)):
            facts |= {"%s setting %s" % (word, entry["name"]): entry["value"] or "" for entry in described(client, kind, "defaults")}
    return facts


# ---- Penstock ----

def daemon(*arguments, **variables):
    return subprocess.run([os.path.join(BUILD, "penstockd"), *arguments], capture_output=True, text=True, timeout=60,
                          env={**{k: v for k, v in os.environ.items() if k.endswith("SAN_OPTIONS")}, **variables})


def option_defaults():
    return dict(re.findall(r"^# ?([a-z0-9.]+)=(.*)$", daemon("--sample-config").stdout, re.M))


def messages_about_unobeyed(keys):
    """Returns the lines of --check-config about each of these broker settings that the daemon does not obey."""
    options = option_defaults() | {"broker.id": "1", "log.dir": "/data", "config.providers": ""}
    path = os.path.join(TMP, "all.properties")
    with open(path, "w") as f:
        f.writelines("%s=%s\n" % (key, options.get(key, "other")) for key in keys)
    said = daemon("--check-config", "-c", path).stderr.splitlines()
    about = {key: [line for line in said if "%s:%d: " % (path, i + 1) in line] for i, key in enumerate(keys)}
    return {key: lines for key, lines in about.items() if key not in options or any(" has no effect: " in line for line in lines)}


def is_unknown(lines):
    return any("unknown option" in line for line in lines)


def accepts_quota(client, entity, name):
    entries = [{"entity": [{"entityType": entity, "entityName": None}], "ops": [{"key": name, "value": 10.0}]}]
    return ask(client, "AlterClientQuotas", 1, {"entries": entries, "validateOnly": 1})["entries"][0]["errorCode"] == 0


def compared_with_single_node(port):
    """Returns the differences between the recording and a Penstock at its defaults.

    If the daemon refuses a broker setting, or says that it has no effect, then the manual's kafka-settings.md gives the reason, and the setting is
    left out here. So is the default of a setting that the daemon does not know."""
    kafka, ours, defaults = recorded(), served_facts(port), option_defaults()
    del kafka["release"]
    keys = names_of(kafka, "broker setting")
    unobeyed = messages_about_unobeyed(keys)
    with closing(Client(port, 60)) as client:
        for entity in ("user", "ip"):
            ours |= {"%s quota %s" % (entity, name): "accepted" for name in names_of(kafka, entity + " quota") if accepts_quota(client, entity, name)}
        # As in Kafka, the response omits the throttles of replication until they are set.
        dynamic = defaults.keys() - {entry["name"] for entry in described(client, BROKER, "1") if entry["readOnly"]}
    for key in keys:
        if key not in unobeyed:
            ours["broker setting " + key] = "dynamic" if key in dynamic else "static"
        elif not is_unknown(unobeyed[key]):
            del kafka["broker setting " + key]
        if key in defaults and key not in unobeyed:
            ours["broker default " + key] = defaults[key]
        else:
            del kafka["broker default " + key]
    return differences(kafka, ours)


def compared_with_cluster(port):
    """Returns the differences in requests and features, which depend on the controllers."""
    with closing(Client(port, 60)) as client:
        return differences({name: value for name, value in recorded().items() if is_advertised(name)}, advertised(client))


def is_advertised(name):
    return name.startswith(("request ", "feature "))


# ---- comparing ----

def differences(kafka, ours):
    """Returns {fact: [Kafka's value, our value]}."""
    pairs = {name: [kafka.get(name, MISSING), ours.get(name, MISSING)] for name in sorted(kafka | ours)}
    return {name: pair for name, pair in pairs.items() if pair[0] != pair[1]}


def listed_differences(in_cluster):
    with open(os.path.join(ROOT, DIFFERENCES), "rb") as f:
        groups = tomllib.load(f)["difference"]
    assert all(group["reason"] for group in groups)
    return {name: pair for group in groups for name, pair in group["facts"].items()
            if not in_cluster or (is_advertised(name) and not group.get("single_node_only"))}


def assert_listed(found, in_cluster=False):
    """Fails unless kafka_differences.toml lists exactly these differences. The message has the lines to add and to delete."""
    listed = listed_differences(in_cluster)
    lines = ["%s facts.%s = %s" % (verb, json.dumps(name), json.dumps(pair))
             for verb, these, those in (("fix, or list with a reason:", found, listed), ("no longer true, so delete:", listed, found))
             for name, pair in these.items() if those.get(name) != pair]
    assert not lines, "%s does not match Kafka %s and this build:\n%s" % (DIFFERENCES, recorded()["release"], "\n".join(lines))
