/* Addresses in the form of Kafka's listeners option: NAME://host:port, separated by commas. */
#ifndef PENSTOCK_BROKER_OPTIONS_LISTENERS_H
#define PENSTOCK_BROKER_OPTIONS_LISTENERS_H

#include "broker/options/options.h"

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
    char host[LISTENER_HOST_MAX]; /* "": every address */
    uint16_t port;
};

struct listener_addresses {
    struct listener_address at[LISTENERS_MAX];
    unsigned count;
};

/* PST_INVALID, with the reason and the expected form appended to `reason`. */
MUST_CHECK enum pst_status listeners_parse(const char *text, struct listener_addresses *ret,
                                           struct buf *reason);

/* "SASL_SSL" */
const char *listener_protocol_name(enum listener_protocol protocol);

/* What is spoken at a listener of this name, ours or another node's.  PST_INVALID, with the reason appended.
 */
MUST_CHECK enum pst_status listeners_find_protocol(const struct broker_options *options, const char *name,
                                                   enum listener_protocol *ret, struct buf *reason);

/* What the options say: the listeners, without those of Kafka's controllers, and what clients are told.  An
 * index means the same listener in both.  PST_INVALID, with "key=value: what is wrong" appended to `reason`.
 */
MUST_CHECK enum pst_status listeners_check(const struct broker_options *options,
                                           struct listener_addresses *ret,
                                           struct listener_addresses *ret_advertised, struct buf *reason);
/* The same with this machine's full name in the place of an advertised wildcard; may wait for a name server.
 */
MUST_CHECK enum pst_status listeners_of_options(const struct broker_options *options,
                                                struct listener_addresses *ret,
                                                struct listener_addresses *ret_advertised,
                                                struct buf *reason);
/* This broker's listeners and, without an address, the one at which it reaches controllers.  False: the
 * options are wrong, and listeners_check says why. */
bool listeners_with_controllers(const struct broker_options *options, struct listener_addresses *ret);
bool listener_is_of_controllers(const struct broker_options *options, const char *name);
bool listener_has_sasl(const struct listener_address *listener);
/* The name of the listener at which brokers ask each other: the same on all of them. */
const char *listeners_inter_broker_name(const struct broker_options *options);
/* The index of the listener that inter.broker.listener.name or security.inter.broker.protocol names; -1:
 * none.
 */
int listeners_find_inter_broker(const struct broker_options *options,
                                const struct listener_addresses *listeners);

/* "", 0.0.0.0, ::, in any spelling. */
bool listener_host_is_wildcard(const char *host);
/* localhost, 127.0.0.1, ::1: only this machine reaches it. */
bool listener_host_is_loopback(const char *host);

#endif
