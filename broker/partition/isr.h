/* One replica of a partition, as leader or as follower: who is in sync, how far the high watermark may go,
 * where a log has to be cut.  Kafka's rules (classes Partition and Replica).
 *
 * Pure: no log, lock, clock or thread.  Its owner says what happened and what its log's end is, and does what
 * comes back.  Times are monotonic milliseconds.  With one replica there are no followers: the mark is the
 * log's end, and nothing here is asked on the way of a produce or a fetch. */
#ifndef PENSTOCK_BROKER_PARTITION_ISR_H
#define PENSTOCK_BROKER_PARTITION_ISR_H

#include "broker/metadata/image/image.h"
#include "protocol/error_codes.h"

#include <stdbool.h>
#include <stdint.h>

/* A partition with more replicas is neither led nor followed. */
#define REPLICAS_MAX 64

/* What the metadata says of another broker. */
struct replica_broker {
    int64_t epoch; /* -1: not registered, or fenced */
    bool leaving;  /* in a controlled shutdown */
};

struct replication_env {
    int32_t node_id;
    int64_t lag_max_ms; /* replica.lag.time.max.ms */
    void *arg;
    struct replica_broker (*find_broker)(void *arg,
                                         int32_t broker_id); /* quick: asked at each fetch of a replica */
};

enum replica_role {
    REPLICA_IDLE, /* nobody leads, or we are no replica */
    REPLICA_LEADS,
    REPLICA_FOLLOWS,
};

/* What is known of another replica while we lead. */
struct follower {
    int32_t id;
    bool in_sync;           /* by the controller's last word */
    bool proposed;          /* in the set that is proposed, or in doubt */
    int64_t proposed_epoch; /* its broker epoch when it was proposed */
    int64_t broker_epoch;   /* of its last fetch; -1: it says none, or has not come */
    bool has_come;          /* has fetched under this leader epoch */
    int64_t start_offset;
    int64_t end_offset;   /* -1 until it comes */
    int64_t our_end;      /* at its last fetch */
    int64_t fetched_ms;   /* the last time */
    int64_t caught_up_ms; /* the last time it had all there was */
};

enum isr_state {
    ISR_COMMITTED,
    ISR_PROPOSED, /* until the controller answers */
    ISR_IN_DOUBT, /* it may have been taken: the metadata will tell */
};

struct replication {
    enum replica_role role;
    int32_t leader; /* METADATA_NO_LEADER: none */
    int32_t leader_epoch;
    int32_t partition_epoch;
    int32_t min_in_sync; /* as the topic has it; asks for no more replicas than there are */
    int64_t high_watermark;
    int64_t epoch_start; /* where our leader epoch began */
    int32_t led_since;   /* the first leader epoch of ours since which nobody else has changed our log */
    enum isr_state isr_state;
    uint32_t isr_change; /* counts proposals */
    int32_t follower_count;
    struct follower *followers; /* all other replicas while we lead */
};

/* high_watermark: what was known before, 0: nothing. */
void replication_init(struct replication *replication, int64_t high_watermark);
void replication_free(struct replication *replication);

/* ---- who leads ---- */

enum replication_turn {
    TURN_NONE,    /* goes on as before */
    TURN_LEADS,   /* under a new epoch: the log notes where it begins, then replication_begin_epoch */
    TURN_FOLLOWS, /* under a new epoch */
    TURN_IDLE,
    TURN_FAILED, /* out of memory, or too many replicas: idle */
};

/* What the metadata says.  What is older than we know changes nothing but min_in_sync. */
enum replication_turn replication_assign(struct replication *replication, const struct replication_env *env,
                                         const struct metadata_partition *assigned, int32_t min_in_sync,
                                         int64_t now_ms);
/* Our lead begins at this offset.  Before anybody is served. */
void replication_begin_epoch(struct replication *replication, int64_t end_offset);
/* Ours included; 0: we do not lead. */
int32_t replication_count_in_sync(const struct replication *replication);
/* How many min.insync.replicas asks for, which is never more than there are. */
int32_t replication_needed(const struct replication *replication);
/* We lead, and fewer are in sync than that. */
bool replication_lacks_replicas(const struct replication *replication);

/* ---- leading ---- */

/* An epoch and where it ends, as log_epoch_end says. */
struct epoch_end {
    int32_t epoch; /* -1: unknown */
    int64_t end_offset;
};

/* Who asks a leader believes in an epoch, -1: in none.  KAFKA_NONE, NOT_LEADER_OR_FOLLOWER,
 * FENCED_LEADER_EPOCH or UNKNOWN_LEADER_EPOCH. */
static inline int16_t replication_check_leader(bool leads, int32_t leader_epoch, int32_t asked_epoch)
{
    if (asked_epoch != -1 && asked_epoch != leader_epoch)
        return asked_epoch < leader_epoch ? KAFKA_FENCED_LEADER_EPOCH : KAFKA_UNKNOWN_LEADER_EPOCH;
    return leads ? KAFKA_NONE : KAFKA_NOT_LEADER_OR_FOLLOWER;
}

/* A Fetch of another replica. */
struct follower_fetch {
    int32_t replica_id;
    int32_t leader_epoch; /* -1: not said */
    int32_t last_epoch;   /* of its last records; -1: none, or not said */
    int64_t broker_epoch; /* -1: not said */
    int64_t offset;       /* the end of its log */
    int64_t log_start_offset;
};

/* What our log says to that. */
struct leader_log {
    int64_t start_offset;
    int64_t end_offset;
    struct epoch_end last; /* log_epoch_end of the follower's last_epoch */
};

/* A replica fetches: once for each request.  KAFKA_NONE: it may read from there, the mark may move and
 * isr_state may be ISR_PROPOSED; with ret_diverging->epoch not below 0 its log has left ours instead, and
 * this is the answer.  Else the error for it. */
int16_t replication_take_fetch(struct replication *replication, const struct replication_env *env,
                               const struct follower_fetch *fetch, const struct leader_log *log,
                               int64_t now_ms, struct epoch_end *ret_diverging);
/* Moves the high watermark as far as it may go.  To be asked after appends (where no other replica is in
 * sync), fetches, answers and ticks.  True: it has moved. */
bool replication_move_mark(struct replication *replication, const struct replication_env *env,
                           int64_t end_offset, int64_t now_ms);
/* Whether an append alone can move it: nobody else is waited for. */
bool replication_leads_alone(const struct replication *replication);
/* Proposes to go on without replicas that lag.  About once a second: who is in sync and has everything is
 * caught up, and need not say it again at each fetch. */
void replication_drop_laggards(struct replication *replication, const struct replication_env *env,
                               int64_t end_offset, int64_t now_ms);
/* The lowest log start of the replicas that live, ours included. */
int64_t replication_start_everywhere(const struct replication *replication, const struct replication_env *env,
                                     int64_t start_offset);

struct isr_member {
    int32_t id;
    int64_t broker_epoch; /* -1: not known, or our own (the request says it) */
};

/* For AlterPartition.  LeaderRecoveryState is always 0: who leads has recovered. */
struct isr_proposal {
    int32_t leader_epoch;
    int32_t partition_epoch;
    int8_t recovery_state;
    uint32_t change; /* private */
    unsigned count;
    struct isr_member members[REPLICAS_MAX];
};

/* What the controller has committed. */
struct isr_committed {
    int32_t leader;
    int32_t leader_epoch;
    int32_t partition_epoch;
    int8_t recovery_state;
    const int32_t *isr;
    int32_t isr_count;
};

/* False: there is none to be sent. */
bool replication_proposal(const struct replication *replication, const struct replication_env *env,
                          struct isr_proposal *ret);
/* `error` of the partition, or of the whole request; committed: only without one.  Afterwards the mark may
 * move; with isr_state ISR_PROPOSED the same is to be sent again. */
void replication_isr_answered(struct replication *replication, const struct isr_proposal *proposal,
                              int16_t error, const struct isr_committed *committed);

/* ---- following ---- */

/* What the leader has answered. */
struct follow_answer {
    int32_t leader_epoch; /* these two as they were in the request */
    int64_t offset;
    int16_t error;
    int64_t high_watermark;
    int64_t log_start_offset;
    int32_t diverging_epoch; /* -1: none */
    int64_t diverging_end_offset;
    const uint8_t *records;
    size_t records_length;
    const void *asker; /* as partition_follow_by had it */
};

enum follow_outcome {
    FOLLOW_ON,        /* ask for more */
    FOLLOW_LATER,     /* ask again after replica.fetch.backoff.ms */
    FOLLOW_ANEW,      /* the leader does not have our end: ask where its log begins and ends */
    FOLLOW_WHEN_TOLD, /* not before the metadata says something new */
};

/* Whether there is something to take from an answer, for a log that ends at end_offset.  False: go on as
 * ret_outcome says. */
bool replication_accepts(const struct replication *replication, const struct follow_answer *answer,
                         int64_t end_offset, enum follow_outcome *ret_outcome);
/* Where to cut a log that ends at end_offset.  `leaders`: what the leader answered; `ours`: our log_epoch_end
 * of that epoch. */
int64_t replication_cut_at(const struct epoch_end *leaders, const struct epoch_end *ours, int64_t end_offset);
/* The leader has said its mark, and our log ends at end_offset.  True: ours has moved. */
bool replication_follow_mark(struct replication *replication, int64_t high_watermark, int64_t end_offset);
/* Our log was cut, or begins anew, and ends here.  Below the mark only after an unclean election. */
void replication_note_cut(struct replication *replication, int64_t end_offset);

#endif
