/* Addresses in the form of Kafka's listeners option: NAME://host:port, separated by commas. */
#ifndef PENSTOCK_BROKER_CORE_OPTIONS_LISTENERS_H
#define PENSTOCK_BROKER_CORE_OPTIONS_LISTENERS_H

#include "broker/core/options/options.h"

#define LISTENERS_MAX     16u
#define LISTENER_NAME_MAX 64u
#define LISTENER_HOST_MAX 256u

enum listener_protocol {
    LISTENER_PLAINTEXT,
    LISTENER_SSL,
    LISTENER_SASL_PLAINTEXT,
    LISTENER_SASL_SSL,
};

struct listener_address {
    char name[LISTENER_NAME_MAX]; /* "PLAINTEXT" */
    enum listener_protocol protocol;
    char host[LISTENER_HOST_MAX]; /* "" means all addresses */
    uint16_t port;
};

struct listener_addresses {
    struct listener_address at[LISTENERS_MAX];
    unsigned count;
};

/* Returns PST_INVALID, with the reason and the expected form appended to `reason`. */
MUST_CHECK enum pst_status listeners_parse(const char *text, struct listener_addresses *ret,
                                           struct buf *reason);

/* Returns a name such as "SASL_SSL". */
const char *listener_protocol_name(enum listener_protocol protocol);

/* Finds the security protocol of a listener with this name, on this node or another. Returns PST_INVALID,
 * with the reason appended. */
MUST_CHECK enum pst_status listeners_find_protocol(const struct broker_options *options, const char *name,
                                                   enum listener_protocol *ret, struct buf *reason);

/* Parses and validates the listeners, without those of Kafka's controllers, and their advertised
 * addresses. An index means the same listener in both lists. Returns PST_INVALID, with "key=value: what is
 * wrong" appended to `reason`. */
MUST_CHECK enum pst_status listeners_check(const struct broker_options *options,
                                           struct listener_addresses *ret,
                                           struct listener_addresses *ret_advertised, struct buf *reason);
/* Like listeners_check, but replaces an advertised wildcard with this machine's fully qualified name. May
 * wait for DNS. */
MUST_CHECK enum pst_status listeners_of_options(const struct broker_options *options,
                                                struct listener_addresses *ret,
                                                struct listener_addresses *ret_advertised,
                                                struct buf *reason);
/* Lists this broker's listeners and, without an address, the one through which it reaches the controllers.
 * Returns false if the options are invalid; listeners_check gives the reason. */
bool listeners_with_controllers(const struct broker_options *options, struct listener_addresses *ret);
bool listener_is_for_controllers(const struct broker_options *options, const char *name);
bool listener_has_sasl(const struct listener_address *listener);
/* Returns the name of the inter-broker listener, which is the same on all brokers. */
const char *listeners_inter_broker_name(const struct broker_options *options);
/* Returns the index of the listener that inter.broker.listener.name or security.inter.broker.protocol
 * names, or -1. */
int listeners_find_inter_broker(const struct broker_options *options,
                                const struct listener_addresses *listeners);

/* Whether the host is "", 0.0.0.0 or ::, in any spelling. */
bool listener_host_is_wildcard(const char *host);

#endif
