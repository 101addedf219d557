/* Decides when this broker's replica must not be leader. It has no state and does no I/O; any thread.
 *
 * The protocol has one way to say this about a single replica: assigning the replica to a directory that
 * the broker has not registered. The controller then removes the replica from the ISR, elects another
 * leader, and does not elect the replica again. The replica still follows, and the leader may add it to
 * the ISR. Each reason has its own directory id, called a mark, so the metadata remembers the reason
 * across restarts. */
#ifndef PENSTOCK_BROKER_PARTITION_LEADER_ELIGIBILITY_H
#define PENSTOCK_BROKER_PARTITION_LEADER_ELIGIBILITY_H

#include "broker/metadata/image/image.h"

enum replica_mark {
    MARK_NONE,        /* a real directory, or none */
    MARK_UNAVAILABLE, /* the replica cannot serve, but has all its records */
    MARK_FULL,        /* its disk is full; the leader keeps it out of the ISR */
    MARK_INCOMPLETE,  /* records are missing at the end of its log; Kafka's directory id LOST */
    MARK_GAPS,        /* records are missing before the end, and fetching does not restore them */
};

struct replica_condition {
    enum replica_mark loss; /* MARK_NONE, MARK_INCOMPLETE or MARK_GAPS */
    bool is_unopened;
    bool is_full;
    bool lacks_room;     /* as a follower, it has refused records because it is full */
    int32_t min_in_sync; /* min.insync.replicas */
    bool is_damaged;
    bool has_left_isr; /* this process has seen the replica outside the ISR under MARK_INCOMPLETE */
    bool accepts_loss; /* the topic allows unclean elections, and no better replica is running */
};

struct uuid replica_mark_id(enum replica_mark mark); /* must not be called with MARK_NONE */
enum replica_mark replica_mark_of(const struct metadata_partition *partition, int32_t broker_id);

/* Returns true if a replica that lost records may be leader again: it has caught up with another leader,
 * or no replica is better. */
bool replica_loss_is_over(const struct metadata_partition *partition, int32_t broker_id,
                          const struct replica_condition *condition);
/* Returns the mark that the replica should have now. */
enum replica_mark replica_mark_wanted(const struct metadata_partition *partition, int32_t broker_id,
                                      const struct replica_condition *condition);

#endif
