/* One partition of a topic as the broker serves it: its leadership, its log, and who waits for new data.
 *
 * This is the only way to a partition's records.  The log may be exchanged for another with the same records
 * while it is in use (it has moved to another log directory): callers see one partition all the time.
 *
 * Threads: any.  References keep a partition alive; a deleted one stays valid for those who hold one.
 * Lock ranks: `following`, then `lock`, then those of the log; waiters_lock is a leaf, taken with nothing
 * else held. */
#ifndef PENSTOCK_BROKER_PARTITION_PARTITION_H
#define PENSTOCK_BROKER_PARTITION_PARTITION_H

#include "broker/log/log.h"
#include "broker/log/log_fetch.h"
#include "broker/partition/isr.h"
#include "common/list.h"
#include "common/str.h"
#include "common/uuid.h"

#include <pthread.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

struct partition;

/* What partitions need of the cluster; one for all, which outlives them.  NULL: this broker is alone. */
struct partition_env {
    struct replication_env replicas;
    const struct clock *clock;
    /* partition_isr_proposal has something new.  Called with locks held: must only note it.  NULL: nobody
     * asks the controllers. */
    void (*isr_wanted)(void *arg, struct partition *partition); /* arg: that of `replicas` */
};

/* Which side of a copy an operator has throttled. */
enum throttled_side { THROTTLED_AS_LEADER, THROTTLED_AS_FOLLOWER };

/* What is wrong with this broker's copy.  broker/server/replica_dirs.h reports it to the controllers. */
enum partition_fault {
    PARTITION_DAMAGED = 1,    /* a batch cannot be read */
    PARTITION_INCOMPLETE = 2, /* records are missing at the end */
    PARTITION_HAS_GAPS = 4,   /* records are missing before the end: the log is copied again */
};

struct partition {
    const struct partition_env *env;
    _Atomic unsigned references;
    char *topic;         /* name, NUL-terminated, for the life of the partition */
    size_t topic_length; /* of the name, in bytes */
    struct uuid topic_id;
    int32_t index;
    bool internal;                  /* __consumer_offsets, __transaction_state */
    _Atomic bool deleted;           /* set before the log goes away */
    _Atomic uint8_t throttled;      /* a bit for each enum throttled_side; writer: control thread */
    _Atomic uint64_t written_bytes; /* of batches appended since the start */
    _Atomic uint64_t read_bytes;    /* of batches that answers to consumers had; writers: loops */
    _Atomic uint8_t faults;         /* enum partition_fault */
    _Atomic bool is_withdrawn;      /* the controllers do not elect this replica; writer: control thread */
    bool has_left_isr;              /* as in struct replica_condition; control thread */
    bool needs_election;            /* it has just become electable again; control thread */

    /* private */
    _Atomic int32_t leader; /* what others ask without a lock; writers hold `lock` */
    _Atomic int32_t leader_epoch;
    _Atomic bool is_led;
    _Atomic bool has_followers;  /* we lead, and others have replicas; a hint for waking, never for safety */
    _Atomic bool leads_alone;    /* they do, but none is in sync: an append moves the mark */
    _Atomic bool lacks_replicas; /* fewer are in sync than min.insync.replicas asks for */
    pthread_mutex_t following;   /* held while the log takes what its leader says */
    _Atomic int64_t leader_mark; /* the high watermark that the leader has told last */
    pthread_mutex_t lock;        /* for the next seven */
    bool is_taking;              /* `following` is held: the role stays as it is */
    bool catches_up;             /* as partition_follow_position says */
    const void *asker;           /* likewise */
    struct put_off *put_off;     /* what partition_assign was told meanwhile; else NULL */
    struct replication replication; /* unused where env is NULL */
    int32_t in_sync;                /* replication_count_in_sync as it was counted last */
    struct list promises;           /* that wait for replicas, ascending by end_offset */
    struct log *_Atomic log;        /* NULL: it could not be opened */
    _Atomic unsigned visit_turn;    /* its lowest bit says which count newcomers are in */
    _Atomic unsigned visitors[2];   /* how many may be using the log */
    pthread_mutex_t waiters_lock;
    struct list waiters;           /* struct partition_waiter */
    _Atomic unsigned waiter_count; /* lets an append skip the lock when nobody waits */
    bool dismissed;                /* under waiters_lock */
    int64_t told_start;            /* the log's start at the last tick; under `lock` */
};

/* Takes over `log` (NULL: every use of its records is answered with a storage error).  Alone, it is led from
 * the start; else partition_assign says so.  NULL: out of memory (log untouched). */
struct partition *partition_new(const struct partition_env *env, struct str topic,
                                const struct uuid *topic_id, int32_t index, struct log *log);
struct partition *partition_ref(struct partition *partition);
void partition_unref(struct partition *partition); /* NULL is fine */

/* Those who watch it (partition_waiter.lose) let go, and nobody does from then on.  Before the registry gives
 * back its reference. */
void partition_dismiss(struct partition *partition);
/* Dismisses and wakes all waiters, then blocks until the caller holds the last reference.  Control thread,
 * after the partition was taken out of the registry. */
void partition_wait_unused(struct partition *partition);

struct str partition_topic(const struct partition *partition);
static inline bool partition_is_throttled(const struct partition *partition, enum throttled_side side)
{
    return (atomic_load_explicit(&partition->throttled, memory_order_relaxed) >> side & 1) != 0;
}

/* While the copy is damaged, the replica leaves leadership to another one in the ISR, if there is one. */
static inline void partition_set_damaged(struct partition *partition, bool damaged)
{
    if (damaged)
        atomic_fetch_or(&partition->faults, PARTITION_DAMAGED);
    else
        atomic_fetch_and(&partition->faults, (uint8_t)~PARTITION_DAMAGED);
}

/* The replica leaves the ISR, and is not elected until it has caught up with another leader and is not
 * damaged. */
static inline void partition_set_incomplete(struct partition *partition)
{
    atomic_fetch_or(&partition->faults, PARTITION_INCOMPLETE);
}

/* Whether the controllers have committed that this replica must not lead. */
static inline bool partition_is_withdrawn(const struct partition *partition)
{
    return atomic_load(&partition->is_withdrawn);
}

/* ---- who leads ---- */

/* What the metadata says from now on, and the topic's min.insync.replicas.  Begins or ends leading; waiters
 * and promises learn of it.  While a worker takes what a leader has sent, which may cut the log, this is put
 * off until that is done, and nobody waits; but for the topics of coordinators, who read their partitions
 * next.  Control thread. */
void partition_assign(struct partition *partition, const struct metadata_partition *assigned,
                      int32_t min_in_sync);
static inline bool partition_is_led(const struct partition *partition) /* by this node */
{
    return atomic_load_explicit(&partition->is_led, memory_order_relaxed);
}

/* The leader as the metadata has it, METADATA_NO_LEADER: none, and the epoch it leads under. */
int32_t partition_leader(const struct partition *partition);
static inline int32_t partition_leader_epoch(const struct partition *partition)
{
    return atomic_load_explicit(&partition->leader_epoch, memory_order_acquire);
}

/* Whether a request that is for the leader alone is right here, from a client that believes in this epoch
 * (-1: in none).  KAFKA_NONE, NOT_LEADER_OR_FOLLOWER, FENCED_LEADER_EPOCH or UNKNOWN_LEADER_EPOCH. */
int16_t partition_check_leader(const struct partition *partition, int32_t client_epoch);
/* Whether it takes records.  `replicated`: they are to be acknowledged by all replicas in sync (acks=all).
 * KAFKA_NONE, UNKNOWN_TOPIC_OR_PARTITION (it is deleted), NOT_LEADER_OR_FOLLOWER or NOT_ENOUGH_REPLICAS. */
int16_t partition_check_write(const struct partition *partition, bool replicated);

/* ---- records ---- */

/* Whether there are records to speak of.  PST_OK; PST_NOT_FOUND: deleted; PST_OFFLINE: the log could not be
 * opened, or its directory has failed. */
enum pst_status partition_status(struct partition *partition);

/* The present leader epoch, whichever it is. */
#define PARTITION_ANY_EPOCH (-1)

/* Appends batches as log_append does, and wakes whoever waits for them.  In each, leader_epoch is that under
 * which the caller has learnt what it writes, or PARTITION_ANY_EPOCH: under another, or where we do not lead,
 * the outcome is APPEND_STALE_LEADER.  Also APPEND_OFFLINE where partition_status is not PST_OK, and
 * APPEND_BLOCKS, for one and all after it.  The log checks the epoch under its append lock, and each append
 * returns with all that its acknowledgement has to wait for: see partition_promise_of.  Never blocks. */
void partition_append(struct partition *partition, struct log_append *appends, unsigned count);
/* The same with one on a worker.  APPEND_MOVING: waiters are woken when it may work again. */
void partition_append_blocking(struct partition *partition, struct log_append *append);
/* The same on a thread that no job of a log waits for: it waits for a moving log, too. */
void partition_append_patiently(struct partition *partition, struct log_append *append);
bool partition_is_moving(struct partition *partition);

/* Records that were appended are to be safe before somebody hears of them. */
struct partition_promise {
    /* in */
    int64_t end_offset;   /* everything below */
    int32_t leader_epoch; /* under which they were appended: the append says it */
    bool synced;          /* on this node's disk, as log_append's wait_for_flush asks */
    bool replicated;      /* on all replicas in sync: the high watermark has passed end_offset */
    int64_t deadline_us;  /* on the monotonic clock, for the replicas; 0: none */
    /* KAFKA_NONE; KAFKA_STORAGE_ERROR; NOT_LEADER_OR_FOLLOWER: the lead was lost first, nobody knows what
     * became of the records; REQUEST_TIMED_OUT.  Any thread, perhaps before partition_wait_safe returns;
     * without locks; must not block.  May free the promise. */
    void (*done)(struct partition_promise *promise, int16_t error);
    /* private */
    struct partition *partition;
    unsigned visit;
    struct log_flush_waiter flush;
    struct list link; /* in the partition's promises */
    int16_t error;
};

/* The promise for an append that ended with APPEND_OK or APPEND_DUPLICATE.  It is made from the append's own
 * result, because the partition's role may have changed since: partition_wait_safe compares the role with the
 * append's epoch under the partition's lock.  The caller sets deadline_us and done. */
static inline struct partition_promise partition_promise_of(const struct log_append *append)
{
    return (struct partition_promise){.end_offset = append->end_offset,
                                      .leader_epoch = append->leader_epoch,
                                      .synced = append->wait_for_flush,
                                      .replicated = append->wait_for_replicas};
}

/* False: the records may be acknowledged without partition_wait_safe. */
static inline bool partition_promise_is_open(const struct partition_promise *promise)
{
    return promise->synced || promise->replicated;
}

/* The caller's reference must last until done().  Never blocks. */
void partition_wait_safe(struct partition *partition, struct partition_promise *promise);
/* Gives up waiting for replicas: done() gets NOT_LEADER_OR_FOLLOWER, unless it was called before, or the disk
 * is still at work (a worker calls it then). */
void partition_wait_cancel(struct partition *partition, struct partition_promise *promise);
/* The same for all of them: nobody is served any more. */
void partition_end_promises(struct partition *partition);

/* How far somebody may see. */
enum partition_view {
    VIEW_HIGH_WATERMARK, /* what all replicas in sync have */
    VIEW_LAST_STABLE,    /* isolation.level=read_committed: no open transactions */
    VIEW_END,            /* everything: for other replicas */
};

struct partition_read {
    /* in */
    enum partition_view view;
    /* out */
    struct log_offsets offsets;
    /* in: offset, length_max, first_whole; out: what log_fetch says */
    struct log_fetch fetch;
};

/* Whole batches in view.  As log_fetch, and partition_status where that is not PST_OK.
 * PST_AGAIN: cold, call partition_warm on a worker and come back.  The slice needs no partition to stay. */
MUST_CHECK enum pst_status partition_read(struct partition *partition, struct partition_read *read);
void partition_warm(struct partition *partition, int64_t offset, enum partition_view view); /* blocks */

/* The log itself, for all that has no function here: searches by time, leader epochs, producers, space.
 * NULL: partition_status says why.  Until partition_leave it stays open, though it may be exchanged; then it
 * takes no appends any more.  Never blocks. */
struct log *partition_enter(struct partition *partition, unsigned *ret_visit);
/* The same for one whose directory has failed, too: offsets and sizes are known without it. */
struct log *partition_enter_any(struct partition *partition, unsigned *ret_visit);
void partition_leave(struct partition *partition, unsigned visit);

/* The log as it is, an offline one too; NULL: it could not be opened.  Control thread, or while it can't run.
 */
struct log *partition_log(const struct partition *partition);
/* Puts another log in the place of this one, and returns that when nobody uses it any more.  Wakes all
 * waiters.  Blocks; control thread. */
struct log *partition_exchange_log(struct partition *partition, struct log *log);

/* ---- leading other replicas ---- */

/* A Fetch of another replica has come; once for each, before it is answered, and not again while it waits for
 * records.  KAFKA_NONE: VIEW_END may be read from there; with ret_diverging->epoch not below 0 its log has
 * left ours, and this is the answer.  Else the error for it. */
int16_t partition_note_follower(struct partition *partition, const struct follower_fetch *fetch,
                                struct epoch_end *ret_diverging);
/* Whether the replica of this broker is in sync. */
bool partition_has_in_sync(struct partition *partition, int32_t broker_id);
/* Of the replicas in sync that have this offset and that `fits` accepts the one with the most; -1: none.
 * `fits` is called under the partition's lock. */
int32_t partition_choose_replica(struct partition *partition, int64_t offset,
                                 bool (*fits)(void *arg, int32_t broker_id), void *arg);
/* What AlterPartition has to ask for.  False: nothing. */
bool partition_isr_proposal(struct partition *partition, struct isr_proposal *ret);
/* error: of the partition, or of the whole request; committed: only without one.  isr_wanted is called again
 * where it has to be sent again; wait a moment then. */
void partition_isr_answered(struct partition *partition, const struct isr_proposal *sent, int16_t error,
                            const struct isr_committed *committed);
/* The offsets of `log`, which the caller has entered, read together with the role.  False: this node does not
 * lead, or the high watermark has not reached its leader epoch, so an earlier leader may have shown consumers
 * more (OFFSET_NOT_AVAILABLE). */
bool partition_leader_offsets(struct partition *partition, struct log *log, struct log_offsets *ret);
/* The log start that all living replicas have reached: DeleteRecords waits for it.  KAFKA_NONE,
 * NOT_LEADER_OR_FOLLOWER or KAFKA_STORAGE_ERROR; *ret is -1 after an error. */
int16_t partition_start_everywhere(struct partition *partition, int64_t *ret);
/* What is known here of a partition's replicas. */
struct replica_progress {
    int32_t id;
    bool in_sync;
    int64_t lag;       /* records that it lacks; -1: it has not fetched since we lead */
    int64_t behind_ms; /* since it had all there was; -1: not known */
};

struct partition_progress {
    enum replica_role role;
    int64_t lag; /* while we follow: records that we lack */
    /* while we lead: ours is counted, but not among the followers */
    int32_t in_sync;
    int32_t needed; /* in sync, for acks=all */
    int32_t follower_count;
    struct replica_progress followers[REPLICAS_MAX];
};

/* Quick.  Alone, we lead and need one. */
void partition_get_progress(struct partition *partition, struct partition_progress *ret);
/* About twice a second: replicas that lag, promises that are due.  Any thread; free where no other replica is
 * led. */
void partition_tick(struct partition *partition);

/* ---- following a leader ---- */

struct follow_position {
    int32_t leader; /* whom to ask */
    int32_t leader_epoch;
    int64_t offset;     /* our log's end */
    int32_t last_epoch; /* the newest that it knows, -1: none */
    int64_t log_start_offset;
    bool catches_up;   /* much is missing.  We are not in sync then, and nobody's record waits for us */
    const void *asker; /* whose answers count; NULL: nobody has asked this leader yet */
    bool put_off;      /* the metadata has said something that does not count yet: ask again soon */
};

/* False: we follow nobody, or it is put off.  Any thread, quick. */
bool partition_follow_position(struct partition *partition, struct follow_position *ret);
/* Answers to others do not count any more, whatever they have under way.  Any thread, quick. */
void partition_follow_by(struct partition *partition, const void *asker);
/* Takes what has come, or cuts our log where it has left the leader's.  Each answer once, and none after the
 * leader was asked again: a divergence of before would cut records that have come since.  Thread: a worker;
 * blocks. */
enum follow_outcome partition_follow(struct partition *partition, const struct follow_answer *answer);
/* After FOLLOW_ANEW, with the answers to ListOffsets -2 and -1.  The same. */
enum follow_outcome partition_follow_ends(struct partition *partition, const void *asker,
                                          int32_t leader_epoch, int64_t leader_start, int64_t leader_end);

/* ---- waiting ---- */

/* Somebody who wants to know when the partition has more to read (a parked fetch), or takes appends again.
 * Embedded by its owner. */
struct partition_waiter {
    struct list link;
    enum partition_view view; /* in: what it wants to see more of */
    void (*wake)(
        struct partition_waiter *waiter); /* any thread, under waiters_lock: must only post or flag */
    /* For one that stays (broker/partition/change_set.h), likewise; else NULL.  `note`: something else is
     * new, which is worth telling, but no reason to wake anybody. `lose`: the partition goes away, the wait
     * is over. */
    void (*note)(struct partition_waiter *waiter);
    void (*lose)(struct partition_waiter *waiter);
};

/* After waiting starts, look once more: data may have come in between. */
void partition_wait(struct partition *partition, struct partition_waiter *waiter);
void partition_wait_end(struct partition *partition,
                        struct partition_waiter *waiter); /* harmless when not waiting */
/* New data, a moved high watermark, another log, or the partition is going away. */
void partition_notify(struct partition *partition);

#endif
