# One node for Apache's image, published on another port than it listens on.
services:
  kafka:
    image: &image penstock:shell
    ports: ["127.0.0.1:29092:9092"]
    environment:
      KAFKA_NODE_ID: 1
      KAFKA_BROKER_ID: 1
      KAFKA_PROCESS_ROLES: broker,controller
      KAFKA_CONTROLLER_QUORUM_VOTERS: 1@localhost:9091
      KAFKA_CONTROLLER_LISTENER_NAMES: CONTROLLER
      KAFKA_INTER_BROKER_LISTENER_NAME: DOCKER
      KAFKA_LISTENERS: CONTROLLER://:9091,HOST://:9092,DOCKER://:9093
      KAFKA_ADVERTISED_LISTENERS: HOST://localhost:29092,DOCKER://kafka:9093
      KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: CONTROLLER:PLAINTEXT,HOST:PLAINTEXT,DOCKER:PLAINTEXT
      KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR: 1
    healthcheck:
      test: ./opt/kafka/bin/kafka-broker-api-versions.sh --bootstrap-server :9092 && kafka-cluster.sh cluster-id -b :9092
      interval: 1s
      timeout: 5s
      retries: 30

  client:
    image: *image
    depends_on:
      kafka: {condition: service_healthy}
    entrypoint: [/usr/bin/env, sh, -ec]
    command:
      - |
        nc -z kafka 9093
        cd /opt/kafka/bin
        echo hello | ./kafka-console-producer.sh --bootstrap-server kafka:9093 --topic orders
        ./kafka-get-offsets.sh --bootstrap-server kafka:9093 --topic orders | grep -x orders:0:1
        ./kafka-console-consumer.sh --bootstrap-server kafka:9093 --topic orders --from-beginning --max-messages 1
