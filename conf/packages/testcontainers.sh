#!/bin/sh
# Starts the daemon where Apache's and Confluent's images start Kafka.  Testcontainers waits for this line of Kafka's log.
export PENSTOCK_READY_TEXT="Transitioning from RECOVERY to RUNNING: Kafka Server started"
exec penstockd --environment
