/* Settings that a listener may have of its own.
 *
 * As in Kafka "listener.name.internal.ssl.client.auth" counts for the listener INTERNAL above
 * "ssl.client.auth", and where a setting belongs to a mechanism,
 * "listener.name.internal.plain.sasl.jaas.config" above both. */
#ifndef PENSTOCK_BROKER_OPTIONS_LISTENER_OPTIONS_H
#define PENSTOCK_BROKER_OPTIONS_LISTENER_OPTIONS_H

#include "broker/options/options.h"

/* The text in force, "" where there is none.  `listener` and `mechanism` are names in any case; `mechanism`
 * may be NULL.  `key` is a STR that options.def has as PER_LISTENER.  Valid until the options change. */
const char *listener_option(const struct broker_options *options, const char *listener, const char *mechanism,
                            const char *key);
/* The same of an INT, or of a BOOL: 0 or 1. */
int64_t listener_number(const struct broker_options *options, const char *listener, const char *mechanism,
                        const char *key);
/* The row's value for the listener, whatever its type. */
union option_value listener_value(const struct broker_options *options, const char *listener,
                                  const char *mechanism, const struct option_row *row);
/* Appends "listener.name.internal.plain." and the key.  `mechanism` may be NULL. */
void listener_key(const char *listener, const char *mechanism, const char *key, struct buf *out);

#endif
