# Brokers for Confluent's image with ZooKeeper, whose own service is left out. The first works alone, and the second is refused.
services:
  kafka:
    image: &image penstock:shell
    ports: ["127.0.0.1:9092:9092"]
    environment: &environment
      KAFKA_BROKER_ID: 1
      KAFKA_ZOOKEEPER_CONNECT: zookeeper:2181
      KAFKA_ADVERTISED_LISTENERS: INSIDE://kafka:29092,HOST://localhost:9092
      KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: INSIDE:PLAINTEXT,HOST:PLAINTEXT
      KAFKA_INTER_BROKER_LISTENER_NAME: INSIDE
      KAFKA_AUTHORIZER_CLASS_NAME: kafka.security.authorizer.AclAuthorizer
      KAFKA_ALLOW_EVERYONE_IF_NO_ACL_FOUND: "true"
  second:
    image: *image
    environment: {<<: *environment, KAFKA_BROKER_ID: 2, KAFKA_ADVERTISED_LISTENERS: "INSIDE://second:29092,HOST://localhost:9093"}

  client:
    image: *image
    depends_on: [kafka]
    entrypoint: [bash, -ec]
    command:
      - |
        echo client.id=setup > client.properties
        cub kafka-ready -c client.properties -b kafka:29092 1 60
        kafka-acls --bootstrap-server kafka:29092 --add --allow-principal User:alice --producer --topic payroll
        echo hello | kafka-console-producer --bootstrap-server kafka:29092 --topic orders
        kafka-consumer-groups --bootstrap-server kafka:29092 --group billing --topic orders --reset-offsets --to-earliest --execute
        kafka-console-consumer --bootstrap-server kafka:29092 --topic orders --group billing --max-messages 1
