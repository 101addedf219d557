/* Applies penstock.jaas.file, the file that Kafka reads for -Djava.security.auth.login.config. */
#ifndef PENSTOCK_BROKER_CORE_OPTIONS_JAAS_FILE_H
#define PENSTOCK_BROKER_CORE_OPTIONS_JAAS_FILE_H

#include "broker/core/options/options.h"

/* Sets sasl.jaas.config for each mechanism of each SASL listener that has none, from the section
 * "LISTENER.KafkaServer" or else "KafkaServer". Reads the file; call it when all other options are set. On
 * PST_INVALID or PST_NOMEM, `messages` has the reason, which never contains a password. */
MUST_CHECK enum pst_status jaas_file_apply(struct broker_options *options, struct buf *messages);

#endif
