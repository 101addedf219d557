"""Compares the routes below /queues with their reference model on a few histories."""
from tests.histories.model.jobs import compare

compare()
