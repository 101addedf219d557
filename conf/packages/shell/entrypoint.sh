#!/bin/sh
# Bitnami's entry point prepares Kafka's files and then runs its arguments. Penstock needs no preparation.
exec "$@"
