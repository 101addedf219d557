# Three nodes for Confluent's image. Inside a container, the addresses for the host refuse connections.
x-node: &node
  image: penstock:controller-shell
  healthcheck:
    test: kafka-broker-api-versions --bootstrap-server localhost:9092
    interval: 5s
    timeout: 10s
    retries: 60
x-environment: &environment
  CLUSTER_ID: bGF5b3V0cy1jb25mbHVlbg
  KAFKA_PROCESS_ROLES: broker,controller
  KAFKA_CONTROLLER_QUORUM_VOTERS: 1@kafka1:9093,2@kafka2:9093,3@kafka3:9093
  KAFKA_CONTROLLER_LISTENER_NAMES: CONTROLLER
  KAFKA_INTER_BROKER_LISTENER_NAME: INSIDE
  KAFKA_LISTENERS: HOST://:9092,CONTROLLER://:9093,INSIDE://:9094
  KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: CONTROLLER:PLAINTEXT,HOST:PLAINTEXT,INSIDE:PLAINTEXT

services:
  kafka1:
    <<: *node
    ports: ["127.0.0.1:19092:9092"]
    environment: {<<: *environment, KAFKA_NODE_ID: 1, KAFKA_ADVERTISED_LISTENERS: "HOST://localhost:19092,INSIDE://kafka1:9094"}
  kafka2:
    <<: *node
    ports: ["127.0.0.1:29092:9092"]
    environment: {<<: *environment, KAFKA_NODE_ID: 2, KAFKA_ADVERTISED_LISTENERS: "HOST://localhost:29092,INSIDE://kafka2:9094"}
  kafka3:
    <<: *node
    ports: ["127.0.0.1:39092:9092"]
    environment: {<<: *environment, KAFKA_NODE_ID: 3, KAFKA_ADVERTISED_LISTENERS: "HOST://localhost:39092,INSIDE://kafka3:9094"}

  client:
    image: penstock:shell
    depends_on:
      kafka1: {condition: service_healthy}
      kafka2: {condition: service_healthy}
      kafka3: {condition: service_healthy}
    entrypoint: [bash, -ec]
    command:
      - |
        cub kafka-ready -b kafka1:9094 3 60
        kafka-metadata-quorum --bootstrap-server kafka1:9094 describe --replication | grep -c Follower | grep -x 2
        kafka-topics --bootstrap-server kafka1:9094 --create --topic orders --replication-factor 3
        echo hello | kafka-console-producer --bootstrap-server kafka2:9094 --topic orders
        kafka-console-consumer --bootstrap-server kafka3:9094 --topic orders --partition 0 --offset 0 --max-messages 1
