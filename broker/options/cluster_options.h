/* Decides from the options whether the broker runs standalone or joins a cluster of KRaft controllers. */
#ifndef PENSTOCK_BROKER_OPTIONS_CLUSTER_OPTIONS_H
#define PENSTOCK_BROKER_OPTIONS_CLUSTER_OPTIONS_H

#include "broker/options/options.h"

#define CONTROLLERS_MAX     64u
#define CONTROLLER_HOST_MAX 256u

/* The reason for refusing a setting that would make this node one of several controllers. */
#define CLUSTER_NO_QUORUM_MEMBER                                                                             \
    "this names controllers other than this node, but penstockd cannot be a member of a controller "         \
    "quorum and would start a separate cluster. To join these controllers, run them with Apache Kafka "      \
    "and set process.roles=broker here, with a node.id that no controller has. For a single node, "          \
    "delete this setting"

struct controller_address {
    char host[CONTROLLER_HOST_MAX];
    uint16_t port;
};

struct controller_addresses {
    struct controller_address at[CONTROLLERS_MAX];
    unsigned count;
};

/* Returns true if process.roles is "broker" and the options name controllers. */
bool options_join_cluster(const struct broker_options *options);
/* Parses the controllers that the options name; the broker discovers the others from these. Returns
 * PST_INVALID, with "key=value: what is wrong" appended to `reason`. */
MUST_CHECK enum pst_status options_controllers(const struct broker_options *options,
                                               struct controller_addresses *ret, struct buf *reason);
/* Refuses settings that cannot work in a cluster, and controllers that a standalone broker would ignore.
 * Errors as for options_controllers. */
MUST_CHECK enum pst_status cluster_options_check(const struct broker_options *options, struct buf *reason);
/* Warns of cluster settings that a standalone broker ignores. */
void cluster_options_warn(const struct broker_options *options, struct buf *messages);
/* Sets default.replication.factor to 1 on a standalone broker. */
void cluster_options_normalize(struct broker_options *options);

#endif
