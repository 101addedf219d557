/* Decides when this broker's replica must not be leader. It has no state and does no I/O; any thread.
 *
 * The protocol has one way to say this about a single replica: assigning the replica to a directory that
 * the broker has not registered. The controller then removes the replica from the ISR, elects another
 * leader, and does not elect the replica again. The replica still follows, and the leader may add it to
 * the ISR. Each reason has its own directory id, called a mark, so the metadata remembers the reason
 * across restarts.
 *
 * While a partition has no leader, each replica that is not known to be complete is marked too, until a
 * comparison of the logs chooses it. README.md in this folder explains that election. */
#ifndef PENSTOCK_BROKER_CORE_PARTITION_LEADER_ELIGIBILITY_H
#define PENSTOCK_BROKER_CORE_PARTITION_LEADER_ELIGIBILITY_H

#include "broker/core/metadata/image/image.h"
#include "protocol/replica_log.h"

enum replica_mark {
    MARK_NONE,        /* a real directory, or none */
    MARK_UNAVAILABLE, /* the replica must not lead now, but is not known to have lost records */
    MARK_FULL,        /* its disk is full; the leader keeps it out of the ISR */
    MARK_INCOMPLETE,  /* records are missing at the end of its log; Kafka's directory id LOST */
    MARK_GAPS, /* records are missing before the end, and fetching does not restore them; only an earlier
                  release sets it, but the metadata may still have it after an upgrade */
};

/* What the comparison of the logs means for one replica of a partition without a leader. */
enum replica_verdict {
    VERDICT_WAIT,         /* another replica is better, or one has not been heard */
    VERDICT_INCOMPARABLE, /* a broker cannot compare logs, so the controller's own rules apply */
    VERDICT_CHOSEN,       /* this replica is to lead */
};

struct replica_condition {
    enum replica_mark loss; /* MARK_NONE, MARK_INCOMPLETE or MARK_GAPS */
    bool is_unopened;
    bool is_full;
    bool lacks_room;     /* as a follower, it has refused records because it is full */
    int32_t min_in_sync; /* min.insync.replicas */
    bool is_damaged;
    bool has_left_isr;   /* this process has seen the replica outside the ISR under MARK_INCOMPLETE */
    bool allows_unclean; /* unclean.leader.election.enable: the controller may elect any replica */
    enum replica_verdict verdict; /* in the partition's current leader epoch */
};

struct uuid replica_mark_id(enum replica_mark mark); /* must not be called with MARK_NONE */
enum replica_mark replica_mark_of(const struct metadata_partition *partition, int32_t broker_id);

/* Returns true if the replica is in the ISR or among the eligible leader replicas. */
bool replica_is_eligible(const struct metadata_partition *partition, int32_t broker_id);
/* Compares the logs of a partition without a leader. `reports` has one element for each replica, in their
 * order. With `is_forced`, the election does not wait for absent replicas. */
enum replica_verdict replica_verdict_of(const struct metadata_partition *partition, int32_t broker_id,
                                        const struct replica_report *reports, bool is_forced);
/* Returns the first absent replica for which an election must wait, or NULL. */
const struct replica_report *replica_awaited(const struct metadata_partition *partition,
                                             const struct replica_report *reports);
/* Returns true if a chosen replica that has lost its mark may ask the controller for the election. That
 * request names no epoch, so the reports must show that no replica has seen a later one. */
bool replica_may_request_election(const struct metadata_partition *partition,
                                  const struct replica_report *reports);

/* Returns true if a replica that lost records may be leader again: it has caught up with another leader,
 * or the comparison has chosen it. */
bool replica_loss_is_over(const struct metadata_partition *partition, int32_t broker_id,
                          const struct replica_condition *condition);
/* Returns the mark that the replica should have now. */
enum replica_mark replica_mark_wanted(const struct metadata_partition *partition, int32_t broker_id,
                                      const struct replica_condition *condition);
/* Returns true if the replica takes part in a comparison: the partition has no leader, and the controller
 * will not elect this replica by itself. `wanted` is the result of replica_mark_wanted. */
bool replica_is_waiting(const struct metadata_partition *partition, int32_t broker_id,
                        enum replica_mark wanted);

#endif
