#!/usr/bin/env -S PYTHONPATH=. python3
"""The test of the migration guide, which needs Apache Kafka, has every procedure and every code block of that page."""
import sys

from tests.cluster.scenarios.migration_steps import untested
from tests.cluster.scenarios.test_migrating import PROCEDURES

sys.exit("\n".join(untested(PROCEDURES)) or None)
