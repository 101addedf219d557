#!/bin/sh
# Starts the broker, which prints the phrases of Kafka's log that Testcontainers waits for.
id=${KAFKA_NODE_ID:-${KAFKA_BROKER_ID:-1}}
export PENSTOCK_READY_TEXT="[KafkaServer id=$id] started. Transitioning from RECOVERY to RUNNING: Kafka Server started"
exec penstockd --environment
