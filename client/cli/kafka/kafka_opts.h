/* Kafka's tools can take their credentials from the JVM options in $KAFKA_OPTS. */
#ifndef PENSTOCK_CLIENT_CLI_KAFKA_KAFKA_OPTS_H
#define PENSTOCK_CLIENT_CLI_KAFKA_KAFKA_OPTS_H

#include "client/cli/core/cli.h"

/* With SASL, applies java.security.krb5.conf, and the KafkaClient section of java.security.auth.login.config
 * unless the settings have credentials. Changes the environment, so call it before a client exists. Returns
 * false after printing an error. */
bool kafka_opts_apply(const struct cli *cli);

#endif
