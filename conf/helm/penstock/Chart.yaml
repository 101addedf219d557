apiVersion: v2
name: penstock
description: A Kafka-compatible broker, as one node or a cluster, with TLS, SCRAM and ACLs
type: application
version: 2.0.0
appVersion: 2.0.0
kubeVersion: ">=1.28.0-0"
keywords: [kafka, streaming, queue]
