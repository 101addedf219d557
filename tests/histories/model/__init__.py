"""Compares penstockd with a reference model of the features that Kafka lacks. See README.md."""
