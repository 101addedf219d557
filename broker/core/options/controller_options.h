/* The options of a node that runs a controller, which options_run_controller decides. Any thread. */
#ifndef PENSTOCK_BROKER_CORE_OPTIONS_CONTROLLER_OPTIONS_H
#define PENSTOCK_BROKER_CORE_OPTIONS_CONTROLLER_OPTIONS_H

#include "broker/core/options/listeners.h"

/* In the order of controller.listener.names. An index means the same listener in both lists. */
struct controller_listeners {
    struct listener_addresses bound;
    struct listener_addresses advertised; /* an empty host stands for this machine's name */
};

/* Both return PST_INVALID, with "key=value: what is wrong" appended to `reason`. The check passes for a node
 * without a controller. */
MUST_CHECK enum pst_status options_controller_listeners(const struct broker_options *options,
                                                        struct controller_listeners *ret, struct buf *reason);
MUST_CHECK enum pst_status controller_options_check(const struct broker_options *options, struct buf *reason);
/* Returns broker.session.timeout.ms, or its default, which follows broker.heartbeat.interval.ms. */
int64_t controller_session_timeout_ms(const struct broker_options *options);
/* Returns the type that Kafka needs for the listener's "keystore" or "truststore", judged by its content, or
 * NULL if there is none. Blocks. */
const char *controller_store_type(const struct broker_options *options, const char *listener,
                                  const char *store);
/* Kafka reads a PEM key only as PKCS#8. If the listener's ssl.keystore.key is an unencrypted key of another
 * form, returns true and appends it as PKCS#8. `out` may be NULL. */
bool controller_convert_key(const struct broker_options *options, const char *listener, struct buf *out);

#endif
