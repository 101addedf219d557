/* One partition as the broker serves it: its leadership, its log, and the requests that wait for it.
 *
 * Appends and fetches go through the functions here, and all other uses of the log through partition_log.h
 * and batch_reader.h. When the partition moves to another log directory, its log is exchanged for a copy
 * while in use; callers see the same partition throughout.
 *
 * Threads: any. References keep a partition valid, even after it is deleted. Lock order: `following`, then
 * `lock`, then the log's locks. waiters_lock is taken with no other lock held. */
#ifndef PENSTOCK_BROKER_CORE_PARTITION_PARTITION_H
#define PENSTOCK_BROKER_CORE_PARTITION_PARTITION_H

#include "broker/core/log/log.h"
#include "broker/core/log/log_fetch.h"
#include "broker/core/partition/isr.h"
#include "broker/core/partition/replica_history.h"
#include "common/list.h"
#include "common/str.h"
#include "common/uuid.h"
#include "protocol/error_codes.h"

#include <pthread.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

struct partition;

/* The cluster services that all partitions share; it outlives them. A standalone broker passes NULL. */
struct partition_env {
    struct isr_env replicas;
    const struct clock *clock;
    /* Signals that partition_isr_proposal has a new proposal. It is called with locks held, so it may only
     * queue the partition. If NULL, no proposal is sent to the controller. */
    void (*isr_wanted)(void *arg, struct partition *partition); /* `arg` is replicas.arg */
};

/* The side of replication that an operator has throttled. */
enum throttled_side { THROTTLED_AS_LEADER, THROTTLED_AS_FOLLOWER };

/* Faults of the local replica. broker/core/server/replicas/replica_dirs.h reports them to the controller. */
enum partition_fault {
    PARTITION_DAMAGED = 1,    /* a batch cannot be read */
    PARTITION_INCOMPLETE = 2, /* records are missing at the end */
    PARTITION_HAS_GAPS = 4,   /* records are missing before the end, so the log must be copied again */
};

enum txn_trouble {
    TXN_HANGS = 1,        /* the broker cannot end an open transaction */
    TXN_HOLDS_OTHERS = 2, /* one has been open for long, and other producers' records wait behind it */
};

struct partition {
    const struct partition_env *env;
    _Atomic unsigned references;
    int32_t index;
    char *topic;         /* NUL-terminated; lives as long as the partition */
    size_t topic_length; /* of the name, in bytes */
    struct uuid topic_id;
    _Atomic uint64_t written_bytes;   /* batch bytes appended since startup */
    _Atomic uint64_t written_records; /* offsets assigned as the leader since startup */
    _Atomic uint64_t read_bytes;      /* batch bytes sent to consumers; written by the event loops */
    bool internal;                    /* the topic of a coordinator */
    _Atomic bool deleted;             /* set before the log is deleted */
    _Atomic uint8_t throttled;        /* one bit per enum throttled_side; written by the control thread */
    _Atomic bool has_append_check;    /* see request/hooks.h; written by the control thread */
    _Atomic uint8_t txn_troubles;     /* enum txn_trouble; written by broker/core/server/txn/txn_watch.h */
    _Atomic uint8_t faults;           /* enum partition_fault */
    _Atomic bool is_withdrawn;        /* the controller will not elect it; written by the control thread */
    _Atomic bool lacks_room;          /* the last records from the leader did not fit on the disk */
    _Atomic bool
        takes_dead_letters; /* which may use the margin of a full disk; written by the control thread */
    bool has_left_isr;      /* as in struct replica_condition; control thread only */
    bool needs_election;    /* it has just become electable again; control thread only */
    uint8_t verdict;        /* enum replica_verdict; control thread only */
    /* The election of a partition without a leader. Each of these is a leader epoch, or -1. */
    _Atomic int32_t waiting_epoch;     /* the replica is marked and waits; written by the control thread */
    _Atomic int32_t forced_epoch;      /* an operator has asked not to wait for absent replicas */
    int32_t verdict_epoch;             /* to which `verdict` applies; control thread only */
    struct remote_log *_Atomic remote; /* its objects in the store; NULL without a store */
    const struct remote_source *remote_source; /* reads `remote`, and is set with it */
    /* 1 + the leader epoch, while the relay knows that no batch which it has stopped waiting for can still
     * reach its target. That includes the batches of earlier leaders. Written by the relay. */
    _Atomic int64_t settled_epoch;

    /* private */
    _Atomic int32_t leader; /* this and the next five are read without a lock, written under `lock` */
    _Atomic int32_t leader_epoch;
    _Atomic bool is_led;
    /* This broker leads and there are other replicas. Only a hint for wake-ups, never for correctness. */
    _Atomic bool has_followers;
    _Atomic bool is_sole_isr_member; /* no follower is in the ISR, so an append advances the high watermark */
    _Atomic bool is_under_min_isr;   /* the ISR is smaller than min.insync.replicas */
    /* The relay sets this while it builds and sends a batch of this partition's records, and a queue's purge
     * while it deletes them. Each waits until the other has cleared it. */
    _Atomic bool is_outlet_held;
    pthread_mutex_t following;             /* held while a worker applies the leader's response to the log */
    _Atomic int64_t leader_high_watermark; /* the high watermark in the leader's last response */
    pthread_mutex_t lock;                  /* guards the next eight fields */
    bool is_applying;                      /* `following` is held, so the role must not change */
    bool catches_up;                       /* see struct follow_position */
    int32_t in_sync;                       /* the last result of isr_size */
    const void *owner;                     /* see struct follow_position */
    struct deferred_assignment *deferred;  /* an assignment that arrived during is_applying, or NULL */
    struct replication replication;        /* unused if env is NULL */
    struct replica_history history;
    struct list pending_acks;        /* waiting for followers, sorted by end_offset */
    struct log *_Atomic log;         /* NULL if it could not be opened */
    _Atomic unsigned next_pin;       /* selects the counter for new pins */
    _Atomic unsigned pin_wait_count; /* see partition_pins.h */
    _Atomic unsigned pins[2];        /* number of pins on the log */
    /* Counts the appends whose readers have yet to be woken after a sync. The thread that raises it from 0
     * gets the next three fields, and hands them to the syncer. */
    _Atomic unsigned hidden_appends;
    unsigned syncing_appends; /* those that sync_waiter covers */
    unsigned sync_pin;
    struct log_flush_waiter sync_waiter;
    pthread_mutex_t waiters_lock;
    struct list waiters;           /* struct partition_waiter */
    _Atomic unsigned waiter_count; /* lets an append skip the lock if there is no waiter */
    bool dismissed;                /* guarded by waiters_lock */
    int64_t notified_start;        /* the log start offset at the last tick; guarded by `lock` */
    struct list join_bars;         /* struct join_bar; guarded by `lock` */
    struct gap_search *gap_search; /* of partition_gaps.c, or NULL; guarded by `lock` */
};

/* Takes ownership of `log`. If `log` is NULL, every access to the records fails with a storage error. A
 * standalone broker leads the partition at once; in a cluster, partition_assign sets the role. Returns
 * NULL if out of memory, and then leaves `log` untouched. */
struct partition *partition_new(const struct partition_env *env, struct str topic,
                                const struct uuid *topic_id, int32_t index, struct log *log);
struct partition *partition_ref(struct partition *partition);
void partition_unref(struct partition *partition); /* accepts NULL */

/* Detaches all change sets (partition_waiter.lose) and rejects new ones. Call it before the partition table
 * drops its reference. */
void partition_dismiss(struct partition *partition);
/* Sets `deleted`, dismisses and wakes all waiters, and cancels the pending acks. The control thread calls it
 * after removing the partition from the partition table. Others may keep their references as long as they
 * like. */
void partition_set_deleted(struct partition *partition);

struct str partition_topic(const struct partition *partition);
int32_t partition_min_in_sync(struct partition *partition); /* min.insync.replicas, in a cluster */
static inline bool partition_is_throttled(const struct partition *partition, enum throttled_side side)
{
    return (atomic_load_explicit(&partition->throttled, memory_order_relaxed) >> side & 1) != 0;
}

/* While the replica is damaged, it leaves leadership to another ISR member if there is one. */
static inline void partition_set_damaged(struct partition *partition, bool damaged)
{
    if (damaged)
        atomic_fetch_or(&partition->faults, PARTITION_DAMAGED);
    else
        atomic_fetch_and(&partition->faults, (uint8_t)~PARTITION_DAMAGED);
}

/* The replica leaves the ISR. It is not elected until it has caught up with another leader and is
 * undamaged. */
static inline void partition_set_incomplete(struct partition *partition)
{
    atomic_fetch_or(&partition->faults, PARTITION_INCOMPLETE);
}

/* Returns true if the controller has committed that this replica must not be leader. */
static inline bool partition_is_withdrawn(const struct partition *partition)
{
    return atomic_load(&partition->is_withdrawn);
}

/* ---- leadership ---- */

/* Applies the partition's state from the metadata and the topic's min.insync.replicas. Gains or gives up
 * leadership, wakes waiters and finishes pending acks accordingly. Control thread.
 *
 * While a worker applies a leader's response, which may truncate the log, the assignment is deferred until
 * the worker is done and this function returns at once. For the internal topics it blocks instead, because
 * their coordinator loads the partition next. */
void partition_assign(struct partition *partition, const struct metadata_partition *assigned,
                      int32_t min_in_sync);
static inline bool partition_is_led(const struct partition *partition) /* by this broker */
{
    return atomic_load_explicit(&partition->is_led, memory_order_acquire); /* stored after the epoch */
}

/* Returns the leader according to the metadata, or METADATA_NO_LEADER. */
int32_t partition_leader(const struct partition *partition);
static inline int32_t partition_leader_epoch(const struct partition *partition)
{
    return atomic_load_explicit(&partition->leader_epoch, memory_order_acquire);
}

/* Checks a request that only the leader may serve. `client_epoch` is the leader epoch in the request, or
 * -1. Returns KAFKA_NONE, NOT_LEADER_OR_FOLLOWER, FENCED_LEADER_EPOCH or UNKNOWN_LEADER_EPOCH. */
enum kafka_error partition_check_leader(const struct partition *partition, int32_t client_epoch);
/* Checks whether the partition accepts records; `replicated` means acks=all. Returns KAFKA_NONE,
 * UNKNOWN_TOPIC_OR_PARTITION (deleted), NOT_LEADER_OR_FOLLOWER or NOT_ENOUGH_REPLICAS. */
enum kafka_error partition_check_write(const struct partition *partition, bool replicated);

/* ---- records ---- */

/* Returns PST_OK if the log is usable, PST_NOT_FOUND if the partition is deleted, and PST_OFFLINE if the
 * log could not be opened or its directory has failed. */
enum pst_status partition_status(struct partition *partition);

/* Stands for whichever leader epoch is current. */
#define PARTITION_ANY_EPOCH (-1)

/* Appends batches as log_append does, and wakes the waiters. Never blocks.
 *
 * Each append's leader_epoch is the epoch in which the caller read the state that it writes, or
 * PARTITION_ANY_EPOCH. The log checks it under the append lock. The outcome is APPEND_STALE_LEADER if the
 * epoch differs or this broker is not the leader, and APPEND_OFFLINE if partition_status is not PST_OK. An
 * append that needs a worker gets APPEND_BLOCKS, and so do all after it. Each append also returns what its
 * acknowledgement must wait for: see pending_ack_of. */
void partition_append(struct partition *partition, struct log_append *appends, unsigned count);
/* Like partition_append, for one append on a worker. After APPEND_SUSPENDED, waiters are woken when a retry
 * may succeed. */
void partition_append_blocking(struct partition *partition, struct log_append *append);
/* Like partition_append_blocking, but also waits for a moving log. No job of a log may depend on the
 * calling thread. It does not wait for a stalled directory, whose outcome is APPEND_NO_SPACE. */
void partition_append_across_move(struct partition *partition, struct log_append *append);
/* Returns whether a move or a stalled log directory would make an append end with APPEND_SUSPENDED. */
bool partition_is_suspended(struct partition *partition);
/* While the log's directory is stalled, a thread that waits for the disk may hold the log's locks. An event
 * loop then must not call the log's functions that take append_lock. */
bool partition_is_stalled(struct partition *partition);
/* The same for work that takes only the locks of an append; false while the page cache takes the writes. */
bool partition_appends_hang(struct partition *partition);
/* Applies an assignment that was deferred while the directory was stalled. Blocks. */
void partition_resume(struct partition *partition);

/* An acknowledgement that waits until appended records are synced, replicated, or both. */
struct pending_ack {
    /* in */
    int64_t end_offset;   /* covers all records below this offset */
    int32_t leader_epoch; /* the epoch that the append returned */
    bool synced;          /* wait for the local sync (log_append.wait_for_flush) */
    bool until_readable;  /* with `synced`: as in struct log_flush_waiter */
    bool replicated;      /* wait until the high watermark reaches end_offset */
    int64_t deadline_us;  /* for replication, on the monotonic clock; 0 means none */
    /* `error` is KAFKA_NONE, KAFKA_STORAGE_ERROR, REQUEST_TIMED_OUT or NOT_LEADER_OR_FOLLOWER. The last
     * means that leadership was lost first, so the fate of the records is unknown. Runs on any thread
     * without locks, possibly before partition_await_ack returns. It must not block, and may free the ack. */
    void (*done)(struct pending_ack *ack, enum kafka_error error);
    /* private */
    struct partition *partition;
    unsigned pin;
    struct log_flush_waiter flush;
    struct list link; /* in the partition's list of pending acks */
    enum kafka_error error;
};

/* Returns the pending ack for an append that ended with APPEND_OK or APPEND_DUPLICATE. It uses only the
 * append's own result, because the partition's role may have changed since: partition_await_ack compares
 * the role with the append's epoch under the partition's lock. The caller sets deadline_us and done. */
static inline struct pending_ack pending_ack_of(const struct log_append *append)
{
    return (struct pending_ack){.end_offset = append->end_offset,
                                .leader_epoch = append->leader_epoch,
                                .synced = append->wait_for_flush,
                                .replicated = append->wait_for_replicas};
}

/* Returns false if the records may be acknowledged without partition_await_ack. */
static inline bool pending_ack_must_wait(const struct pending_ack *ack)
{
    return ack->synced || ack->replicated;
}

/* Starts the wait and never blocks. The caller must keep its reference to the partition until done() runs. */
void partition_await_ack(struct partition *partition, struct pending_ack *ack);
/* Stops waiting for followers and calls done() with NOT_LEADER_OR_FOLLOWER. Does nothing if done() has
 * already run, or if the sync is still in progress; a worker calls done() then. */
void partition_cancel_ack(struct partition *partition, struct pending_ack *ack);
/* Cancels all pending acks in the same way, when the partition is no longer served. */
void partition_cancel_all_acks(struct partition *partition);

/* How far a reader may read. */
enum partition_view {
    VIEW_HIGH_WATERMARK, /* records that the whole ISR has */
    VIEW_LAST_STABLE,    /* isolation.level=read_committed: no open transactions */
    VIEW_END,            /* also what is not durable yet: only for followers and the broker's own state */
    VIEW_WITH_EXPIRED,   /* like VIEW_HIGH_WATERMARK, but penstock.ttl.ms hides nothing */
};

struct partition_read {
    /* in */
    enum partition_view view;
    bool shows_expired; /* penstock.ttl.ms hides nothing, whatever the view */
    /* out */
    struct log_offsets offsets;
    int64_t kept_from; /* log_kept_from, as it was before `offsets`; only with VIEW_END */
    /* in: offset, length_max, first_whole; out: the result of log_fetch */
    struct log_fetch fetch;
};

/* Reads whole batches within the view. Returns partition_status if that is not PST_OK, and otherwise the
 * result of log_fetch. PST_AGAIN means that the data is not in memory: call partition_warm on a worker and
 * retry. The slice stays valid without a reference to the partition. */
MUST_CHECK enum pst_status partition_read(struct partition *partition, struct partition_read *read);
void partition_warm(struct partition *partition, int64_t offset, enum partition_view view); /* blocks */
/* Whether that call would search for the first unexpired record, which a user can make long. Any thread. */
bool partition_warming_searches(struct partition *partition, enum partition_view view);

/* ---- the log itself: only for this folder, the replica manager and repairs ---- */

/* Pins and returns the log. Returns NULL if the log is unusable; partition_status gives the reason. The log
 * stays open until partition_unpin_log, but accepts no more appends if it is exchanged meanwhile. Never
 * blocks. */
struct log *partition_pin_log(struct partition *partition, unsigned *ret_pin);
/* Like partition_pin_log, but also pins a log whose directory has failed: its offsets and sizes are in
 * memory. */
struct log *partition_pin_any_log(struct partition *partition, unsigned *ret_pin);
void partition_unpin_log(struct partition *partition, unsigned pin);

/* Returns the log without pinning it, even an offline one, or NULL if it could not be opened. Call it on
 * the control thread, or while that thread cannot run. */
struct log *partition_log(const struct partition *partition);
/* Replaces the log, wakes all waiters, and returns the old log, which may still be pinned: see
 * partition_pins.h. Control thread. */
struct log *partition_exchange_log(struct partition *partition, struct log *log);

/* ---- as leader ---- */

/* Handles a follower's Fetch. Call it once per request, before responding, and not again while the request
 * waits for records. Returns the error for the response, or KAFKA_NONE. With KAFKA_NONE and
 * ret_diverging->epoch >= 0, the follower's log has diverged and the response must report that epoch.
 * Otherwise the follower may read VIEW_END from its offset. */
enum kafka_error partition_handle_follower_fetch(struct partition *partition,
                                                 const struct follower_fetch *fetch,
                                                 struct epoch_end *ret_diverging);

/* The owner embeds it zeroed, and holds a reference to the partition while the bar is set. */
struct join_bar {
    struct list link;
    int64_t offset;
    bool is_set;
};

/* Once this log starts above `offset`, keeps followers whose log does so too from joining the ISR, because
 * they may lack producer state that a leader needs. With INT64_MAX it removes the bar. One thread uses each
 * bar. Never waits for the disk. */
void partition_bar_joins(struct partition *partition, struct join_bar *bar, int64_t offset);
/* Returns true if the follower on that broker is in the ISR. */
bool partition_has_in_sync(struct partition *partition, int32_t broker_id);
/* Returns the in-sync follower with the longest log among those that have this offset and that `fits`
 * accepts, or -1 if there is none. `fits` runs under the partition's lock. */
int32_t partition_choose_replica(struct partition *partition, int64_t offset,
                                 bool (*fits)(void *arg, int32_t broker_id), void *arg);
/* Gets the ISR to send in AlterPartition. Returns false if there is no proposal. */
bool partition_isr_proposal(struct partition *partition, struct isr_proposal *ret);
/* Handles an AlterPartition response. `error` is that of the partition or of the whole request;
 * `committed` is read only if there is no error. If the proposal must be resent, isr_wanted is called
 * again, and the sender should back off briefly. */
void partition_handle_isr_response(struct partition *partition, const struct isr_proposal *sent,
                                   enum kafka_error error, const struct isr_committed *committed);
/* Gets the lowest log start offset of all live replicas, which DeleteRecords waits for. Returns
 * KAFKA_NONE, NOT_LEADER_OR_FOLLOWER or KAFKA_STORAGE_ERROR; *ret is -1 after an error. */
enum kafka_error partition_low_watermark(struct partition *partition, int64_t *ret);
/* The progress of one follower, as the leader sees it. */
struct replica_progress {
    int32_t id;
    bool in_sync;
    int64_t lag;       /* in records; -1 if it has not fetched in this leader epoch */
    int64_t behind_ms; /* time since it was last caught up; -1 if unknown */
};

struct partition_progress {
    enum replica_role role;
    int64_t lag; /* on a follower: records behind the leader's high watermark */
    /* On the leader. in_sync counts the leader, but `followers` does not list it. */
    int32_t in_sync;
    int32_t needed; /* the ISR size that acks=all needs */
    int32_t follower_count;
    struct replica_progress followers[REPLICAS_MAX];
};

/* Returns quickly. A standalone broker reports itself as leader with a required ISR size of one. */
void partition_get_progress(struct partition *partition, struct partition_progress *ret);
/* Drops lagging followers from the ISR and times out pending acks. Call it about twice a second, on any
 * thread. It costs nothing unless this broker leads the partition and it has followers. */
void partition_tick(struct partition *partition);

/* ---- as follower ---- */

struct follow_position {
    int32_t leader; /* the broker to fetch from */
    int32_t leader_epoch;
    int64_t offset;           /* the local log end offset */
    int32_t last_epoch;       /* the latest epoch in the local log, or -1 */
    int64_t log_start_offset; /* as stored on the disk */
    bool is_storing_start;    /* a higher log_start_offset follows soon */
    bool catches_up;          /* far behind, so not in the ISR and not delaying any producer */
    bool is_syncing; /* records below `offset` wait for their sync, so the leader must not count them yet */
    /* The fetcher whose responses are accepted; NULL until one has fetched from this leader. */
    const void *owner;
    bool deferred; /* an assignment is deferred: call again soon */
};

/* Returns false if the replica is not following, or an assignment is deferred. Any thread; returns
 * quickly. */
bool partition_follow_position(struct partition *partition, struct follow_position *ret);
/* Makes this fetcher the owner of the partition. Responses to other fetchers are ignored from now on,
 * including those in flight. Any thread; returns quickly. */
void partition_follow_by(struct partition *partition, const void *owner);
/* Appends the fetched records, or truncates the log where it has diverged from the leader's. Apply each
 * response once, and never after sending the next request: a stale divergence would truncate records that
 * have arrived since. Call partition_sync_followed after a response with records. Blocks; call it on a
 * worker. */
enum follow_outcome partition_follow(struct partition *partition, const struct follow_response *response);
/* Begins the sync that records at the end of the log wait for, and gets that end. Returns false if none wait.
 * Any thread; never blocks. */
bool partition_sync_followed(struct partition *partition, int64_t *ret_end);
/* Continues after FOLLOW_OUT_OF_RANGE with the leader's start and end offsets (ListOffsets -2 and -1). The
 * rules of partition_follow apply. */
enum follow_outcome partition_follow_out_of_range(struct partition *partition, const void *owner,
                                                  int32_t leader_epoch, int64_t leader_start,
                                                  int64_t leader_end);

/* ---- waiting ---- */

/* A callback for when the partition has more to read (a parked fetch) or accepts appends again. The owner
 * embeds it. */
struct partition_waiter {
    struct list link;
    enum partition_view view; /* in: the view whose growth wakes the waiter */
    /* Runs on any thread under waiters_lock, so it may only post mail, set a flag or signal a thread. */
    void (*wake)(struct partition_waiter *waiter);
    /* For long-lived waiters (broker/core/partition/change_set.h), otherwise NULL. The rules of `wake` apply.
     * `note` reports a change that belongs in the next response but needs no wake-up. `lose` reports that
     * the partition is going away, and ends the wait. */
    void (*note)(struct partition_waiter *waiter);
    void (*lose)(struct partition_waiter *waiter);
};

/* Registers the waiter. The caller must then read again, because data may have arrived in between. */
void partition_wait(struct partition *partition, struct partition_waiter *waiter);
void partition_wait_end(struct partition *partition,
                        struct partition_waiter *waiter); /* Does nothing if the waiter is not registered. */
/* Wakes all waiters: after new data, a new high watermark or a new log, or when the partition goes away. */
void partition_notify(struct partition *partition);

/* Sets the whole log aside before the broker deletes this replica of a topic that still exists. If the
 * replica was `reassigned`, that is needed only after an unclean election. Errors are those of log_truncate.
 * Control thread; blocks. */
MUST_CHECK enum pst_status partition_save_log(struct partition *partition, bool reassigned);
/* Spares the follower of a compacted log a new copy after a short absence. Any thread. */
void partition_set_commit_bound(struct partition *partition, struct commit_bound bound);

#endif
