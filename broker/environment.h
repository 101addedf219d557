/* Options from environment variables, as Apache Kafka's container images take them. */
#ifndef PENSTOCK_BROKER_ENVIRONMENT_H
#define PENSTOCK_BROKER_ENVIRONMENT_H

#include "broker/options.h"

/* Sets an option for each of `variables` (NAME=VALUE, ended by NULL) whose name begins with KAFKA_ or with
 * Bitnami's KAFKA_CFG_: KAFKA_LOG_RETENTION_MS is log.retention.ms, "__" stands for "_" and "___" for "-".
 * Left out are those that Kafka's images have for its JVM and its loggers.  Returns and messages are those of
 * options_set; all bad values are reported. */
MUST_CHECK enum pst_status environment_read(char *const *variables, struct broker_options *options,
                                            struct buf *messages);
/* The same for names that begin with PENSTOCK_DEFAULT_: a container image's own values, which the caller
 * reads before the user's file. */
MUST_CHECK enum pst_status environment_read_defaults(char *const *variables, struct broker_options *options,
                                                     struct buf *messages);

#endif
