#!/usr/bin/env -S PYTHONPATH=. python3
"""The overview of every broker warns of a filling disk, but the metric names only the broker that has it, as in earlier releases."""
from tests.cluster.nodes import Cluster, eventually
from tests.harness.metrics import scrape
from tests.harness.penstock import FREE_HTTP_PORT, run
from tests.integration.releases.comparison import THIS_BUILD
from tests.integration.releases.installation import preloading

FILLING = 'penstock_health_problems{check="disk_filling"}'


def only_the_filling_broker_has_the_metric() -> None:
    with Cluster() as cluster:
        other, filling = cluster.add(1, [FREE_HTTP_PORT]).start(), cluster.add(2, [FREE_HTTP_PORT])
        filling.environment |= preloading(THIS_BUILD, 31)
        filling.start()
        eventually(lambda: "disk_filling" in [finding["check"] for finding in other.get("/overview")["health"]], 60)
        assert (scrape(filling)[FILLING], scrape(other)[FILLING]) == (1, 0)


if __name__ == "__main__":
    run(only_the_filling_broker_has_the_metric)
