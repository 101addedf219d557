# A controller and two brokers for Bitnami's image, which advertise nothing.
x-broker: &broker
  image: penstock:shell
  restart: on-failure
  healthcheck:
    test: kafka-metadata-quorum.sh --bootstrap-server localhost:9092 describe --status
    interval: 5s
    timeout: 10s
    retries: 60
x-environment: &environment
  KAFKA_KRAFT_CLUSTER_ID: bGF5b3V0cy1iaXRuYW1pLQ
  KAFKA_CFG_PROCESS_ROLES: broker
  KAFKA_CFG_CONTROLLER_QUORUM_VOTERS: 0@controller:9093
  KAFKA_CFG_CONTROLLER_LISTENER_NAMES: CONTROLLER
  KAFKA_CFG_LISTENERS: PLAINTEXT://:9092
  KAFKA_CFG_LISTENER_SECURITY_PROTOCOL_MAP: CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT

services:
  controller:
    image: penstock:controller-shell
    environment: {<<: *environment, KAFKA_CFG_NODE_ID: 0, KAFKA_CFG_PROCESS_ROLES: controller, KAFKA_CFG_LISTENERS: "CONTROLLER://:9093"}
  kafka1:
    <<: *broker
    depends_on: [controller]
    environment: {<<: *environment, KAFKA_CFG_NODE_ID: 1}
  kafka2:
    <<: *broker
    depends_on: [controller]
    environment: {<<: *environment, KAFKA_CFG_NODE_ID: 2}

  client:
    image: penstock:shell
    depends_on:
      kafka1: {condition: service_healthy}
      kafka2: {condition: service_healthy}
    entrypoint: [bash, -ec]
    command:
      - |
        kafka-topics.sh --bootstrap-server kafka1:9092 --create --topic orders --replication-factor 2 --config min.insync.replicas=2
        echo hello | kafka-console-producer.sh --bootstrap-server kafka1:9092 --topic orders
        kafka-console-consumer.sh --bootstrap-server kafka2:9092 --topic orders --partition 0 --offset 0 --max-messages 1
