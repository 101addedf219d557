"""The fixture `penstock_broker` and the marker `penstock`. pytest loads this module through the wheel's entry point."""
from __future__ import annotations

from collections.abc import Iterator
from typing import Any

import pytest

from penstock.broker import Broker


def pytest_configure(config: pytest.Config) -> None:
    config.addinivalue_line("markers", "penstock(settings={...}, topics={...}, users={...}): the arguments for the fixture penstock_broker")


@pytest.hookimpl(hookwrapper=True)
def pytest_runtest_call(item: pytest.Item) -> Iterator[None]:
    """Adds the broker's log to the report, which pytest prints if the test fails."""
    yield
    broker = getattr(item, "funcargs", {}).get("penstock_broker")
    if isinstance(broker, Broker):
        item.add_report_section("call", "penstockd", broker.log())


def marked_arguments(item: pytest.Item) -> dict[str, Any]:
    """Merges the markers of the module, the class and the test. The one nearest to the test wins."""
    merged: dict[str, Any] = {"settings": {}, "topics": {}, "users": {}}
    for marker in item.iter_markers("penstock"):
        if marker.args or not all(name in merged and isinstance(value, dict) for name, value in marker.kwargs.items()):
            pytest.fail('The marker takes only dicts: penstock(settings={"num.partitions": 3}, topics={"orders": 6}, users={"alice": "secret"}).',
                        pytrace=False)
        for name, value in marker.kwargs.items():
            merged[name] = {**value, **merged[name]}
    return merged


@pytest.fixture
def penstock_broker(request: pytest.FixtureRequest) -> Iterator[Broker]:
    """A running, empty broker for this test alone. Clients connect to its `bootstrap_servers`."""
    with Broker(**marked_arguments(request.node)) as broker:
        yield broker
