/* Per-listener settings.
 *
 * As in Kafka, "listener.name.internal.ssl.client.auth" overrides "ssl.client.auth" for the listener
 * INTERNAL. A per-mechanism setting such as "listener.name.internal.plain.sasl.jaas.config" overrides both
 * other forms. */
#ifndef PENSTOCK_BROKER_CORE_OPTIONS_LISTENER_OPTIONS_H
#define PENSTOCK_BROKER_CORE_OPTIONS_LISTENER_OPTIONS_H

#include "broker/core/options/options.h"

/* Returns the effective value, or "" if there is none. `listener` and `mechanism` are case-insensitive;
 * `mechanism` may be NULL. `key` must be a PER_LISTENER option of type STR. The result is valid until the
 * options change. */
const char *listener_option(const struct broker_options *options, const char *listener, const char *mechanism,
                            const char *key);
/* Like listener_option, for an INT, or for a BOOL as 0 or 1. */
int64_t listener_number(const struct broker_options *options, const char *listener, const char *mechanism,
                        const char *key);
/* Returns the row's effective value for the listener, of any type. */
union option_value listener_value(const struct broker_options *options, const char *listener,
                                  const char *mechanism, const struct option_row *row);
/* Appends "listener.name.internal.plain." and the key.  `mechanism` may be NULL. */
void listener_key(const char *listener, const char *mechanism, const char *key, struct buf *out);

#endif
