/* Decides from the options whether the broker runs standalone or joins a cluster of KRaft controllers. */
#ifndef PENSTOCK_BROKER_CORE_OPTIONS_CLUSTER_OPTIONS_H
#define PENSTOCK_BROKER_CORE_OPTIONS_CLUSTER_OPTIONS_H

#include "broker/core/options/options.h"

#define CONTROLLERS_MAX      64u
#define CONTROLLER_HOST_MAX  256u

/* The default of broker.heartbeat.interval.ms in a cluster. It suits the sessions of
 * Penstock's controllers. */
#define CLUSTER_HEARTBEAT_MS 500

#define CONTROLLER_DIR_NAME  "controller" /* in one of the log directories */

/* The reason for refusing a setting that names controllers which a single node would ignore. */
#define CLUSTER_NO_QUORUM_MEMBER                                                                             \
    "this names other controllers, but with these settings the node would start a separate cluster. To "     \
    "join them, "                                                                                            \
    "set process.roles=broker. To be one of them, set process.roles=broker,controller and list all "         \
    "controllers in "                                                                                        \
    "controller.quorum.voters. For a single node, delete this setting"

struct controller_address {
    char host[CONTROLLER_HOST_MAX];
    uint16_t port;
    int32_t id; /* -1 unless controller.quorum.voters gives it */
};

struct controller_addresses {
    struct controller_address at[CONTROLLERS_MAX];
    unsigned count;
};

/* Returns true if this node runs a controller: it has that role, and either the options name several
 * controllers or the node has no broker. */
bool options_run_controller(const struct broker_options *options);
/* Returns false if process.roles is "controller" and there is no listener for clients. */
bool options_run_broker(const struct broker_options *options);
/* Returns true if the node runs a controller, or if process.roles is "broker" and the options name
 * controllers. */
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

struct replica_defaults {
    int64_t factor;
    int64_t min_in_sync;
};

/* Returns default.replication.factor and min.insync.replicas for this node's controller. Unless they are set,
 * they are 3 and 2 among three or more controllers. The first leader of a new cluster stores its minimum in
 * the metadata, from where the brokers take it. */
struct replica_defaults options_replica_defaults(const struct broker_options *options);
/* Sets default.replication.factor to 1 on a standalone broker, and the defaults that differ in a cluster. */
void cluster_options_normalize(struct broker_options *options);

#endif
