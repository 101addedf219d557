/* Implements struct txn_context: supplies producer ids, and routes each transaction marker to its
 * partition.
 *
 * If this broker leads the partition, the marker goes straight into the log. In __consumer_offsets the
 * group coordinator writes it, because that coordinator must apply the outcome to the offsets. Markers for
 * other leaders go through marker_sender.h.
 *
 * Threads: the transaction coordinator's. */
#ifndef PENSTOCK_BROKER_CORE_TXN_MARKER_ROUTER_H
#define PENSTOCK_BROKER_CORE_TXN_MARKER_ROUTER_H

#include "broker/core/coordinator/coordinator.h"
#include "broker/core/txn/logged_producers.h"
#include "broker/core/txn/marker_sender.h"
#include "broker/core/txn/producer_ids.h"
#include "broker/core/txn/table.h"

struct marker_router { /* all pointers are borrowed */
    const struct clock *clock;
    struct partition_table *partition_table;
    struct peers *peers; /* NULL on a standalone broker */
    int32_t node_id;
    const int64_t *power_loss_ends; /* this and the next two: as in struct txn_context */
    int32_t power_loss_end_count;
    bool may_lack_synced;
    struct producer_ids *producer_ids;
    const struct logged_producers *logged; /* may be NULL */
    struct coordinator *txns;
    struct coordinator *groups;
    const char *groups_topic;
    /* Runs on a shard of the group coordinator. The body is a struct txn_marker. */
    void (*write_offsets_marker)(struct shard *shard, struct shard_request *request);
    struct txn_context context; /* marker_router_init sets this field and the next */
    struct marker_sender sender;
    /* Private, and zero at first. They hold the local markers' state until the context's flush_markers. */
    bool is_in_turn;
    struct pending_marker *offsets_markers;
};

/* In a cluster, also prefetches producer ids, so that some are available while the controllers are down. */
void marker_router_init(struct marker_router *router);

#endif
