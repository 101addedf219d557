/* Asks the replicas of some partitions to describe their logs (protocol/replica_log.h). Each
 * unfenced broker that has such a replica gets one request, this broker included.
 *
 * Thread: any may start a query. The peers thread owns it from then until `done`. */
#ifndef PENSTOCK_BROKER_CORE_REPLICATION_REPLICA_QUERY_H
#define PENSTOCK_BROKER_CORE_REPLICATION_REPLICA_QUERY_H

#include "broker/core/metadata/image/image.h"
#include "broker/core/peers/peers.h"
#include "protocol/replica_log.h"

#include "msg/offset_for_leader_epoch.h"

struct queried_partition {
    const struct metadata_topic *topic;
    const struct metadata_partition *partition;
    struct replica_report *reports; /* one for each replica, in their order */
};

struct replica_query {
    /* in */
    struct peers *peers;
    const struct metadata_image *image; /* the query takes over this reference */
    bool forces_election;
    bool is_for_led; /* the query is about partitions with a leader, not about those without one */
    /* Selects among those partitions. Runs on the thread that starts the query. */
    bool (*wants)(struct replica_query *query, const struct metadata_topic *topic,
                  const struct metadata_partition *partition);
    void (*done)(
        struct replica_query *query); /* on the peers thread, or before replica_query_start returns */
    /* out */
    struct queried_partition *partitions; /* those of one topic are adjacent */
    size_t count;

    /* private */
    struct arena *arena;
    struct offset_for_leader_epoch_request body;
    _Atomic unsigned pending;
    bool has_failed;
};

/* If memory runs out, the query ends with no partitions. */
void replica_query_start(struct replica_query *query);
/* Frees the results and releases the image. Call it once after each `done`. */
void replica_query_end(struct replica_query *query);
/* Returns NULL if the broker has no replica of the partition. */
struct replica_report *replica_query_report(const struct queried_partition *queried, int32_t broker_id);

#endif
