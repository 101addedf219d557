/* What transactions need from the rest of the broker (struct txn_context): producer ids, and markers in
 * partitions.
 *
 * Where this node leads the partition, a marker goes straight into its log.  In the group coordinator's topic
 * that coordinator writes it, for it must know what happens to offsets.  Other leaders are asked
 * (marker_sender.h).
 *
 * Thread: those of the coordinator of transactions. */
#ifndef PENSTOCK_BROKER_TXN_MARKER_ROUTER_H
#define PENSTOCK_BROKER_TXN_MARKER_ROUTER_H

#include "broker/coordinator/coordinator.h"
#include "broker/txn/marker_sender.h"
#include "broker/txn/producer_ids.h"
#include "broker/txn/table.h"

struct txn_outside { /* all borrowed */
    const struct clock *clock;
    struct registry *registry;
    struct peers *peers; /* NULL: alone */
    int32_t node_id;
    struct producer_ids *producer_ids;
    struct coordinator *txns;
    struct coordinator *groups;
    const char *groups_topic;
    /* Runs on a shard of theirs; body: struct txn_marker. */
    void (*write_offsets_marker)(struct shard *shard, struct shard_request *request);
    struct txn_context context; /* this one and the next are txn_outside_init's */
    struct marker_post post;
};

/* In a cluster it also asks for producer ids, so that there are some when controllers are away. */
void txn_outside_init(struct txn_outside *outside);

#endif
