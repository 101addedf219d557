/* Tells a user who types a flag of Apache Kafka's tools what the `penstock` command takes instead. */
#ifndef PENSTOCK_CLIENT_CLI_CORE_KAFKA_ADVICE_H
#define PENSTOCK_CLIENT_CLI_CORE_KAFKA_ADVICE_H

#include "common/str.h"

/* `flag` is a long name without dashes, which the command does not accept.  `connects` says that the command
 * takes -b.  Returns a static text, or NULL if the command has no equivalent. */
const char *kafka_advice_find(const char *command, bool connects, struct str flag);

#endif
