#!/usr/bin/env python3
"""Starts three brokers for tests/browser/in_cluster.js, which drives the console's pages in Chromium."""
import os
import shutil
import subprocess
import sys

import nodes
from nodes import HERE, Cluster, eventually
from penstock import BUILD
from http_api import HttpBroker
from messages import ask


class Node(nodes.Broker, HttpBroker):
    pass


if not os.environ.get("CHROMIUM") and not any(map(shutil.which, ("chromium", "chromium-browser", "google-chrome"))):
    print("needs Chromium: conf/deps.sh --browser")
    sys.exit(77)
(registry_port,) = nodes.free_ports(1)
cluster = Cluster(session_ms=60000)
cluster.features = ["streams.version=0"]
with cluster:
    for node_id in (1, 2, 3):
        cluster.brokers[node_id] = Node(cluster, node_id, [
            "penstock.http.listener=http://127.0.0.1:0", "schema.registry.url=http://127.0.0.1:%d" % registry_port]).start()
    eventually(lambda: all(len(ask(node.client(), "Metadata", 9, {"topics": []})["brokers"]) == 3 for node in cluster.brokers.values()), 120)
    subprocess.run([os.path.join(os.path.dirname(HERE), "browser/run"), "--build", os.path.abspath(BUILD)], check=True, timeout=1200, env=dict(
        os.environ, PENSTOCK_BROWSER_FILE="tests/browser/in_cluster.js", PENSTOCK_BROKER=cluster.bootstrap(), REGISTRY_PORT=str(registry_port),
        CONSOLES=" ".join("http://127.0.0.1:%d/" % node.http_port for node in cluster.brokers.values())))
