/* The replication rules for one replica, as leader or follower: ISR membership, the high watermark, and
 * where to truncate a log. They follow Kafka's classes Partition and Replica.
 *
 * This is a pure state machine without log, lock, clock or thread. The owner reports events together with
 * its log end offset, and acts on the results. Times are monotonic milliseconds. A partition with one
 * replica has no followers: its high watermark is the log end offset, and neither produce nor fetch calls
 * these functions.
 *
 * The states of a leader's ISR:
 *
 *   COMMITTED  No change is under way. A follower that catches up or lags leads to PROPOSED.
 *   PROPOSED   The leader asks the controller. Success or a certain refusal leads to COMMITTED, a response
 *              that shows the leader to be out of date to IN_DOUBT, and any other error to a retry.
 *   IN_DOUBT   The controller may have committed the proposal, so the leader waits for the metadata.
 *
 * A new partition epoch, leader epoch or role leads from any state to COMMITTED. */
#ifndef PENSTOCK_BROKER_CORE_PARTITION_ISR_H
#define PENSTOCK_BROKER_CORE_PARTITION_ISR_H

#include "broker/core/metadata/image/image.h"
#include "protocol/error_codes.h"

#include <stdbool.h>
#include <stdint.h>

/* The broker neither leads nor follows a partition with more replicas. */
#define REPLICAS_MAX 64

/* Another broker's state in the metadata. */
struct replica_broker {
    int64_t epoch; /* -1 if the broker is fenced or not registered */
    bool leaving;  /* in controlled shutdown */
};

struct isr_env {
    int32_t node_id;
    int64_t lag_max_ms; /* replica.lag.time.max.ms */
    void *arg;
    /* Must be fast: it is called for every follower fetch. */
    struct replica_broker (*find_broker)(void *arg, int32_t broker_id);
};

enum replica_role {
    REPLICA_IDLE, /* there is no leader, or this broker is not a replica */
    REPLICA_LEADER,
    REPLICA_FOLLOWER,
};

/* The leader's view of one follower. */
struct follower {
    int32_t id;
    bool in_sync;           /* in the ISR that the controller last committed */
    bool proposed;          /* in the proposed ISR, which may be in doubt */
    bool is_full;           /* it has MARK_FULL, so it would hold up the next write */
    int64_t proposed_epoch; /* its broker epoch at the time of the proposal */
    int64_t broker_epoch;   /* from its last fetch; -1 if absent or it has not fetched */
    bool has_fetched;       /* it has fetched in this leader epoch */
    int64_t start_offset;
    int64_t end_offset;          /* -1 until its first fetch */
    int64_t leader_end_at_fetch; /* the leader's log end offset at its last fetch */
    int64_t fetched_ms;          /* time of its last fetch */
    int64_t caught_up_ms;        /* when it last had the leader's whole log */
    int64_t ticked_offset;       /* end_offset at the last tick; this and the next belong to partition_tick */
    unsigned stuck_ticks;
};

enum isr_state {
    ISR_COMMITTED,
    ISR_PROPOSED,
    ISR_IN_DOUBT,
};

struct replication {
    enum replica_role role;
    int32_t leader; /* METADATA_NO_LEADER if there is none */
    int32_t leader_epoch;
    int32_t partition_epoch;
    int32_t min_in_sync; /* min.insync.replicas, not yet capped at the number of replicas */
    int64_t high_watermark;
    int64_t epoch_start; /* start offset of this leader's epoch */
    int32_t led_since;   /* first epoch of this broker's uninterrupted leadership */
    enum isr_state isr_state;
    uint32_t isr_change; /* number of proposals so far */
    int32_t follower_count;
    struct follower *followers; /* all other replicas, while this broker leads */
};

/* `high_watermark` is the last known value, or 0 if there is none. */
void isr_init(struct replication *replication, int64_t high_watermark);
void isr_free(struct replication *replication);

/* ---- leadership ---- */

enum role_change {
    ROLE_UNCHANGED, /* the role and the leader epoch are unchanged */
    /* Leader in a new epoch. The caller records the epoch in the log, then calls isr_begin_epoch. */
    ROLE_BECOMES_LEADER,
    ROLE_BECOMES_FOLLOWER, /* follower in a new epoch */
    ROLE_BECOMES_IDLE,
    ROLE_CHANGE_FAILED, /* out of memory or too many replicas; the replica is idle */
};

/* Applies the partition's state from the metadata. Outdated state changes only min_in_sync. */
enum role_change isr_assign(struct replication *replication, const struct isr_env *env,
                            const struct metadata_partition *assigned, int32_t min_in_sync, int64_t now_ms);
/* Sets the start offset of the new leader epoch. Call it before serving any request. */
void isr_begin_epoch(struct replication *replication, int64_t end_offset);
/* Returns the ISR size including the leader, or 0 if this broker is not the leader. */
int32_t isr_size(const struct replication *replication);
/* Returns min.insync.replicas, capped at the number of replicas. */
int32_t isr_min_size(const struct replication *replication);
/* Returns true if this broker is the leader and the ISR is smaller than isr_min_size. */
bool isr_is_under_min(const struct replication *replication);

/* ---- as leader ---- */

/* A leader epoch and its end offset, as log_epoch_end returns them. */
struct epoch_end {
    int32_t epoch; /* -1 if unknown */
    int64_t end_offset;
};

/* Checks the leader epoch of a request, which is -1 if the request has none. Returns KAFKA_NONE,
 * NOT_LEADER_OR_FOLLOWER, FENCED_LEADER_EPOCH or UNKNOWN_LEADER_EPOCH. */
static inline enum kafka_error isr_check_leader(bool is_leader, int32_t leader_epoch, int32_t request_epoch)
{
    if (request_epoch != -1 && request_epoch != leader_epoch)
        return request_epoch < leader_epoch ? KAFKA_FENCED_LEADER_EPOCH : KAFKA_UNKNOWN_LEADER_EPOCH;
    return is_leader ? KAFKA_NONE : KAFKA_NOT_LEADER_OR_FOLLOWER;
}

/* One partition of a follower's Fetch request. */
struct follower_fetch {
    int32_t replica_id;
    int32_t leader_epoch; /* -1 if absent */
    int32_t last_epoch;   /* epoch of its last records; -1 if it has none, or absent */
    int64_t broker_epoch; /* -1 if absent */
    int64_t offset;       /* the follower's log end offset */
    int64_t log_start_offset;
};

/* The state of the leader's log that such a fetch is checked against. */
struct leader_log {
    int64_t start_offset;
    int64_t end_offset;
    struct epoch_end last; /* log_epoch_end of the follower's last_epoch */
    bool bars_join;        /* the follower must stay out of the ISR for now; see partition_bar_joins */
};

/* Handles a follower's fetch; call it once per request. Returns the error for the response, or KAFKA_NONE.
 * With KAFKA_NONE and ret_diverging->epoch >= 0, the follower's log has diverged and the response must
 * report that epoch. Otherwise the follower may read from its offset, the high watermark may be able to
 * advance, and isr_state may have become ISR_PROPOSED. */
enum kafka_error isr_handle_fetch(struct replication *replication, const struct isr_env *env,
                                  const struct follower_fetch *fetch, const struct leader_log *log,
                                  int64_t now_ms, struct epoch_end *ret_diverging);
/* Advances the high watermark as far as possible, and returns true if it moved. Call it after follower
 * fetches, controller responses and ticks, after the leader's syncs, and after appends if no follower is in
 * the ISR. `end_offset` is the leader's readable end, which followers may have passed. */
bool isr_advance_high_watermark(struct replication *replication, const struct isr_env *env,
                                int64_t end_offset, int64_t now_ms);
/* Returns true if the leader waits for no follower, so that an append by itself advances the high
 * watermark. */
bool isr_is_leader_only(const struct replication *replication);
/* Proposes an ISR without the lagging followers. Call it about once a second. An ISR member that has all
 * below `end_offset`, the leader's readable end, counts as caught up, so it need not name the partition in
 * every fetch. */
void isr_drop_lagging(struct replication *replication, const struct isr_env *env, int64_t end_offset,
                      int64_t now_ms);
/* Returns the lowest log start offset among the replicas that are alive or in sync, including the leader. */
int64_t isr_low_watermark(const struct replication *replication, const struct isr_env *env,
                          int64_t start_offset);

struct isr_member {
    int32_t id;
    int64_t broker_epoch; /* -1 if unknown, and for the leader, whose epoch is in the request */
};

/* The contents of an AlterPartition request. LeaderRecoveryState is always 0, because a leader has
 * finished recovery. */
struct isr_proposal {
    int32_t leader_epoch;
    int32_t partition_epoch;
    int8_t recovery_state;
    uint32_t change; /* private */
    unsigned count;
    struct isr_member members[REPLICAS_MAX];
};

/* The partition state that the controller has committed. */
struct isr_committed {
    int32_t leader;
    int32_t leader_epoch;
    int32_t partition_epoch;
    int8_t recovery_state;
    const int32_t *isr;
    int32_t isr_count;
};

/* Returns false if there is no proposal to send. */
bool isr_get_proposal(const struct replication *replication, const struct isr_env *env,
                      struct isr_proposal *ret);
/* Handles an AlterPartition response. `error` is that of the partition or of the whole request;
 * `committed` is read only if there is no error. Afterwards the high watermark may be able to advance. If
 * isr_state is still ISR_PROPOSED, the caller must send the proposal again. */
void isr_handle_response(struct replication *replication, const struct isr_proposal *proposal,
                         enum kafka_error error, const struct isr_committed *committed);

/* ---- as follower ---- */

/* One partition of the leader's Fetch response. */
struct follow_response {
    int32_t leader_epoch; /* this and `offset` are copied from the request */
    int64_t offset;
    enum kafka_error error;
    int64_t high_watermark;
    int64_t log_start_offset;
    int32_t diverging_epoch; /* -1 if the logs have not diverged */
    int64_t diverging_end_offset;
    int32_t next_epoch; /* the leader's epoch that begins at that offset; 0 or less if it names none */
    const uint8_t *records;
    size_t records_length;
    const void *owner; /* the fetcher, as passed to partition_follow_by */
    int64_t kept_from; /* the leader's log_kept_from; 0 if it names none */
};

enum follow_outcome {
    FOLLOW_CONTINUE,       /* fetch again now */
    FOLLOW_BACK_OFF,       /* fetch again after replica.fetch.backoff.ms */
    FOLLOW_OUT_OF_RANGE,   /* offset out of range: request the leader's start and end offsets */
    FOLLOW_AWAIT_METADATA, /* do not fetch until the metadata changes */
};

/* Returns true if the response applies to a log that ends at end_offset. Otherwise *ret_outcome tells the
 * caller how to continue. */
bool isr_follower_accepts(const struct replication *replication, const struct follow_response *response,
                          int64_t end_offset, enum follow_outcome *ret_outcome);
/* Returns the offset at which to truncate a log that ends at end_offset. `leaders` is the diverging epoch
 * from the response, and `ours` is the local log_epoch_end of that epoch. */
int64_t isr_truncation_offset(const struct epoch_end *leaders, const struct epoch_end *ours,
                              int64_t end_offset);
/* Adopts the leader's high watermark, capped at the local end_offset. Returns true if the local one moved. */
bool isr_follow_high_watermark(struct replication *replication, int64_t high_watermark, int64_t end_offset);
/* Records the end offset after the log was truncated or restarted. It is below the high watermark only
 * after an unclean election. */
void isr_note_truncation(struct replication *replication, int64_t end_offset);

#endif
