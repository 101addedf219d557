"""Compares one picture of an installation across every operation."""
