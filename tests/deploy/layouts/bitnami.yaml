# One node for Bitnami's image. It advertises nothing, and its start script writes a JAAS file.
services:
  kafka:
    image: &image penstock:shell
    ports: ["127.0.0.1:9092:9092"]
    volumes: ["data:/bitnami"]
    environment:
      KAFKA_CFG_NODE_ID: 0
      KAFKA_CFG_PROCESS_ROLES: controller,broker
      KAFKA_CFG_CONTROLLER_QUORUM_VOTERS: 0@kafka:9093
      KAFKA_CFG_CONTROLLER_LISTENER_NAMES: CONTROLLER
      KAFKA_CFG_LISTENERS: PLAINTEXT://:9092,CONTROLLER://:9093,SASL_PLAINTEXT://:9094
      KAFKA_CFG_LISTENER_SECURITY_PROTOCOL_MAP: CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,SASL_PLAINTEXT:SASL_PLAINTEXT
      KAFKA_CFG_SASL_ENABLED_MECHANISMS: PLAIN
    entrypoint: [/bin/bash, -ec]
    command:
      - |
        echo 'KafkaServer { org.apache.kafka.common.security.plain.PlainLoginModule required user_alice="secret"; };' \
          > /opt/bitnami/kafka/config/kafka_jaas.conf
        exec /entrypoint.sh /run.sh
    healthcheck:
      test: kafka-topics.sh --bootstrap-server localhost:9092 --list
      interval: 1s
      timeout: 5s
      retries: 30

  client:
    image: *image
    depends_on:
      kafka: {condition: service_healthy}
    entrypoint: [bash, -ec]
    command:
      - |
        printf '%s\n' security.protocol=SASL_PLAINTEXT sasl.mechanism=PLAIN \
          'sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required username="alice" password="secret";' > /tmp/alice
        kafka-topics.sh --bootstrap-server kafka:9094 --command-config /tmp/alice --create --topic orders
        echo hello | kafka-console-producer.sh --bootstrap-server kafka:9092 --topic orders
        kafka-console-consumer.sh --bootstrap-server kafka:9092 --topic orders --from-beginning --max-messages 1

volumes:
  data:
