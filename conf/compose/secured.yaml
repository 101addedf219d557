# One broker with TLS, SCRAM and ACLs.  broker/docs/containers.md shows how to create the folder `secrets`.
#
#     docker compose -f secured.yaml up
services:
  penstock:
    image: penstock:latest
    user: "${OWNER:?set OWNER to the uid:gid that owns ./secrets}"
    read_only: true
    ports:
      - 9092:9092
    volumes:
      - data:/var/lib/penstock
      - ./secrets:/etc/kafka/secrets:ro
    environment:
      KAFKA_ADVERTISED_LISTENERS: SASL_SSL://localhost:9092
      KAFKA_SASL_ENABLED_MECHANISMS: SCRAM-SHA-512
      KAFKA_SSL_KEYSTORE_TYPE: PEM
      KAFKA_SSL_KEYSTORE_FILENAME: broker.pem
      KAFKA_PENSTOCK_SCRAM_INITIAL_USERS_FILE: /etc/kafka/secrets/users
      KAFKA_AUTHORIZER_CLASS_NAME: org.apache.kafka.metadata.authorizer.StandardAuthorizer
      KAFKA_SUPER_USERS: User:admin
    stop_grace_period: 5m

volumes:
  data:
