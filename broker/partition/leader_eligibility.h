/* Decides when this broker's replica must not lead.  No state and no I/O; any thread.
 *
 * The protocol has one way to say that of a single replica: assigning it to a directory that the broker has
 * not registered.  The controllers then remove it from the ISR, elect another leader, and do not elect it
 * again.  It still follows, and the leader may add it to the ISR.  Each reason has a directory id of its own,
 * a "mark", so the metadata remembers the reason across restarts. */
#ifndef PENSTOCK_BROKER_PARTITION_LEADER_ELIGIBILITY_H
#define PENSTOCK_BROKER_PARTITION_LEADER_ELIGIBILITY_H

#include "broker/metadata/image/image.h"

enum replica_mark {
    MARK_NONE,        /* a real directory, or none */
    MARK_UNAVAILABLE, /* the replica cannot serve, but has all its records */
    MARK_INCOMPLETE,  /* records are missing at the end of its log; Kafka's directory id LOST */
    MARK_GAPS,        /* records are missing elsewhere: fetching does not bring them back */
};

struct replica_condition {
    enum replica_mark loss; /* MARK_NONE, MARK_INCOMPLETE or MARK_GAPS */
    bool is_unopened;
    bool is_full;
    bool is_damaged;
    bool has_left_isr; /* this process has seen the replica outside the ISR under MARK_INCOMPLETE */
    bool accepts_loss; /* the topic allows unclean elections, and no better replica is running */
};

struct uuid replica_mark_id(enum replica_mark mark); /* not for MARK_NONE */
enum replica_mark replica_mark_of(const struct metadata_partition *partition, int32_t broker_id);

/* Whether a replica that had lost records may lead again: it has caught up with another leader, or no replica
 * is better. */
bool replica_loss_is_over(const struct metadata_partition *partition, int32_t broker_id,
                          const struct replica_condition *condition);
/* The mark that the replica should have now. */
enum replica_mark replica_mark_wanted(const struct metadata_partition *partition, int32_t broker_id,
                                      const struct replica_condition *condition);

#endif
