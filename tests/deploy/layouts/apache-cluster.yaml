# Combined nodes that advertise nothing, and have none of Bitnami's variables.
services:
  kafka1:
    image: &image penstock:controller-shell
    environment: &environment
      CLUSTER_ID: cmVzdG9yZWQtY2x1c3Rlcg
      KAFKA_NODE_ID: 1
      KAFKA_PROCESS_ROLES: broker,controller
      KAFKA_CONTROLLER_QUORUM_VOTERS: 1@kafka1:9093,2@kafka2:9093,3@kafka3:9093
      KAFKA_CONTROLLER_LISTENER_NAMES: CONTROLLER
      KAFKA_LISTENERS: PLAINTEXT://:9092,CONTROLLER://:9093
  kafka2: {image: *image, environment: {<<: *environment, KAFKA_NODE_ID: 2}}
  kafka3: {image: *image, environment: {<<: *environment, KAFKA_NODE_ID: 3}}

  client:
    image: *image
    depends_on: [kafka1, kafka2, kafka3]
    entrypoint: [sh, -ec]
    command:
      - |
        cub kafka-ready -b kafka1:9092 3 300
        ./opt/kafka/bin/kafka-topics.sh --bootstrap-server kafka1:9092 --create --topic orders --replication-factor 3
        echo hello | kafka-console-producer.sh --bootstrap-server kafka1:9092 --topic orders
        kafka-console-consumer.sh --bootstrap-server kafka2:9092 --topic orders --partition 0 --offset 0 --max-messages 1
