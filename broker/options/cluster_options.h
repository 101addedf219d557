/* Whether a broker decides everything by itself, or joins the cluster of some controllers. */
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

/* process.roles is "broker" and controllers are named. */
bool options_join_cluster(const struct broker_options *options);
/* The controllers that the options name; they know the others.  PST_INVALID, with "key=value: what is wrong"
 * appended to `reason`. */
MUST_CHECK enum pst_status options_controllers(const struct broker_options *options,
                                               struct controller_addresses *ret, struct buf *reason);
/* What cannot work in a cluster, and named controllers that a single node would ignore.  PST_INVALID,
 * likewise. */
MUST_CHECK enum pst_status cluster_options_check(const struct broker_options *options, struct buf *reason);
/* What is without effect. */
void cluster_options_warn(const struct broker_options *options, struct buf *messages);
/* A broker alone has one replica of everything, whatever is given. */
void cluster_options_settle(struct broker_options *options);

#endif
