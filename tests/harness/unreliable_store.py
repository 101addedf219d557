"""An S3 mock whose requests fail at random, for the chaos run and the reference model."""
import os
import random
from collections.abc import MutableMapping

from tests.harness.stores import FAULTS, Fault, S3Mock, clean_environment


def drop_cloud_variables(environment: MutableMapping[str, str]) -> None:
    for name in os.environ.keys() - clean_environment().keys():
        environment.pop(name, None)


class UnreliableStore(S3Mock):
    """`error_rate`, from 0 to 1, may change at any time. Listings have short pages, so that they also fail halfway."""

    def __init__(self, seed: int | None = None) -> None:
        self.random, self.error_rate, self.injected = random.Random(seed), 0.0, 0
        super().__init__(self.draw_fault)
        self.page_size = 50

    def draw_fault(self, _method: str, _key: str) -> Fault:
        self.requests.clear()  # a long run would fill the memory
        if self.random.random() >= self.error_rate:
            return None
        self.injected += 1
        return self.random.choice(FAULTS)
