"""Compares redrives with their reference model on a few histories."""
from tests.histories.model.redrives import compare

compare()
