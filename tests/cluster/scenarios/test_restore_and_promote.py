#!/usr/bin/env -S PYTHONPATH=. python3
"""A cluster is restored as a single node, which founds a new cluster. That one goes on with the backup, and is restored in turn."""
import os
import shutil

from tests.cluster.combined import CombinedCluster, wait_for_values, write
from tests.cluster.routes import Routes
from tests.harness.penstock import TMP, run
from tests.harness.restoring import BackedUpBroker
from tests.harness.tiering import TIERED


def a_restored_node_becomes_a_cluster_again() -> None:
    single = BackedUpBroker("n1", ["penstock.http.listener="], bucket=os.path.join(TMP, "bucket"))
    values = []
    for value in b"first cluster", b"second cluster":
        with CombinedCluster(["penstock.tier.url=file://" + single.bucket, "penstock.tier.backup=true"]) as cluster:
            routes = Routes(cluster)
            if not values:
                routes.create_topic("orders", 1, 3, TIERED)
            write(routes, "orders", value)
            values.append(value)
            wait_for_values(routes, "orders", values)
            for node in cluster.brokers.values():
                node.process.terminate()
            assert not any(node.process.wait(120) for node in cluster.brokers.values())
        for node in cluster.brokers.values():
            shutil.rmtree(node.dir)
        assert single.restore().partition("orders")["endOffset"] == len(values)
        values += single.start().fill("orders", 1)
        assert all(wanted in found for wanted, found in zip(values, single.batches("orders"), strict=True))
        single.stop()
        single.offline("cluster", "promote", single.dir)
        shutil.rmtree(single.dir + "-standalone-metadata")


if __name__ == "__main__":
    run(a_restored_node_becomes_a_cluster_again)
