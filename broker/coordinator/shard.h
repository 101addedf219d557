/* One partition of a coordinator's topic and what lives in it: a state machine without input/output.
 *
 * Requests, timers, replayed records and metadata images go in; records and answers come out.  The state
 * changes at once; records and answers wait in the shard's outbox until shard_flush, which writes all records
 * and then, when they are committed, sends the answers, in order.  So no client learns of anything that a
 * restart or another leader would lose.  When the write fails, or memory runs out in the middle of a change
 * (shard_fail), the state is invalid: every answer becomes an error, and the coordinator loads the partition
 * again.
 *
 * Thread: one owner at a time: the worker that loads it, then its coordinator thread (coordinator.h). */
#ifndef PENSTOCK_BROKER_COORDINATOR_SHARD_H
#define PENSTOCK_BROKER_COORDINATOR_SHARD_H

#include "common/arena.h"
#include "common/buf.h"
#include "common/heap.h"
#include "common/list.h"
#include "common/os/clock.h"
#include "common/os/mailbox.h"
#include "common/os/workers.h"
#include "protocol/message.h"
#include "protocol/record_batch.h"

#include <stdbool.h>
#include <stdint.h>

struct authorizer;
struct broker_options;
struct metadata_image;
struct principal;
struct shard;
struct shard_task;
struct shard_thread;
struct txn_marker;

/* What the shards of a topic hold: groups (broker/group) or transactions (broker/txn). */
struct shard_kind {
    const char *topic;
    const char *name; /* of its threads and in diagnostics */
    /* Makes shard->state.  PST_NOMEM: nothing is left to free. */
    enum pst_status (*open)(struct shard *shard);
    /* Frees it; requests that wait in it end with `error`. */
    void (*close)(struct shard *shard, int16_t error);
    /* A record of the log, in order.  Skips unknown kinds.  PST_CORRUPT: Kafka does not write such a record;
     * PST_NOMEM. */
    enum pst_status (*replay)(struct shard *shard, const struct record_batch_info *batch,
                              const struct record *record);
    void (*loaded)(struct shard *shard); /* the log has been replayed: starts timers */
    /* The others may be NULL. */
    void (*image_changed)(struct shard *shard); /* shard->image is new */
    void (*topics_deleted)(struct shard *shard, const struct str *topics, uint32_t count);
    /* Everything of the turns up to shard->committed_turn is committed, its answers have left. */
    void (*committed)(struct shard *shard);
};

/* What a shard needs from outside; borrowed for its life. */
struct shard_env {
    const struct shard_kind *kind;
    const struct clock *clock;
    const struct broker_options *options;
    /* Appends one batch to the partition's log, and calls shard_await if it is not committed with that.
     * txn_guard: of a transactional one, as log_append has it; 0: none.
     * KAFKA_NONE, or the error that the waiting answers become. */
    int16_t (*write)(void *arg, struct shard *shard, uint8_t *batch, uint32_t size_bytes, uint32_t txn_guard);
    /* Whether enough replicas are in sync for a commit of what is written now.  NULL: always. */
    bool (*is_writable)(void *arg, const struct shard *shard);
    void (*start_task)(void *arg, int32_t partition, struct shard_task *task);
    /* The same with a marker. */
    int16_t (*write_marker)(void *arg, struct shard *shard, const struct txn_marker *marker);
    void *arg;
    const void *context; /* for the kind */
    /* Operations are put into one batch up to this size; shard_commit refuses a larger operation. */
    _Atomic uint32_t batch_bytes_max;
};

/* ---- requests ---- */

/* A request, or the part of one that concerns this shard, from its arrival to its answer.  Embedded in a
 * struct of its owner, which keeps everything it points to until `sent`. */
struct shard_request {
    /* The work: runs on the shard's thread.  Ends, now or after other requests or timers, with exactly one of
     * shard_answer, shard_refuse, shard_done. */
    void (*run)(struct shard *shard, struct shard_request *request);
    const void *body;       /* generated struct of the request */
    int16_t version;        /* of the API */
    struct str client_id;   /* "" when null */
    struct str client_host; /* "/127.0.0.1", as Kafka writes it */
    struct principal *principal;
    const struct authorizer *authorizer; /* NULL: everybody may do everything */
    struct arena *arena;                 /* for building the answer */
    /* Copies or encodes the response, a generated struct whose pointers are valid for this call only.  To be
     * sent at `sent`, not before. */
    void (*answered)(struct shard_request *request, const void *response);
    /* The end: the records are committed and the response may be sent.  error other than KAFKA_NONE: the
     * request was refused, or its records were not written; the response must not be sent.  May free the
     * request. */
    void (*sent)(struct shard_request *request, int16_t error);

    /* private */
    struct mail mail;
    struct list link;
    struct shard_thread *thread;
    int32_t partition;
    int16_t error;
    uint64_t turn; /* in which it ended */
};

/* Ends a request with a response. */
void shard_answer(struct shard *shard, struct shard_request *request, const void *response);
/* Ends it with an error code; its owner makes a response of it. */
void shard_refuse(struct shard *shard, struct shard_request *request, int16_t error);
/* Ends it without a response, for parts of a larger request: its owner collects the results. */
void shard_done(struct shard *shard, struct shard_request *request);

/* ---- tasks ---- */

/* Work for a worker, because it may take longer than other requests can wait.  Embedded in a struct of its
 * owner; env->start_task takes it over. */
struct shard_task {
    void (*run)(struct shard_task *task); /* thread: a worker; sees no shard */
    /* Thread: the shard's.  Uses the result and frees the task.  The shard may have been loaded again
     * meanwhile; NULL: the partition has none now. */
    void (*done)(struct shard *shard, struct shard_task *task);

    /* private */
    struct worker_job job;
    struct mail mail;
    struct shard_thread *thread;
    int32_t partition;
};

/* ---- timers ---- */

struct shard_timer {
    struct heap_node node; /* key: due, monotonic ms */
    void (*expired)(struct shard *shard, struct shard_timer *timer);
};

void shard_timer_init(struct shard_timer *timer,
                      void (*expired)(struct shard *shard, struct shard_timer *timer));
/* Restarts a running one. */
void shard_timer_start(struct shard *shard, struct shard_timer *timer, int64_t delay_ms);
void shard_timer_stop(struct shard *shard, struct shard_timer *timer); /* harmless when idle */
bool shard_timer_is_running(const struct shard_timer *timer);

/* ---- the shard ---- */

#define OPERATION_NONE SIZE_MAX

struct shard {
    const struct shard_env *env;
    uint64_t serial; /* no other shard of this process has it, nor this partition when it is loaded again */
    int32_t partition;
    int32_t leader_epoch;               /* of the partition's leader, which has read the state */
    void *state;                        /* its kind's */
    struct heap timers;                 /* struct shard_timer */
    const struct metadata_image *image; /* the newest; NULL: none yet */
    struct arena *scratch;              /* for one replayed record */

    /* outbox (outbox.c) */
    struct buf records;  /* operations: be32 length, then records: be32 key and value length, key, value */
    size_t operation_at; /* where the open operation begins; OPERATION_NONE: none is open */
    struct list answers; /* struct shard_request, oldest first */
    struct record_batch_builder *builder;
    int16_t failure; /* KAFKA_NONE, or why the state is invalid */

    /* commits: each flush ends a turn; what has happened in it leaves when its records are committed */
    uint64_t turn;           /* the present one, from 1 on */
    uint64_t committed_turn; /* the last of which everything is committed */
    int64_t awaited_end;     /* of the log, which must be committed up to here; NOTHING_AWAITED */
};

#define NOTHING_AWAITED (-1)

/* PST_NOMEM. */
MUST_CHECK enum pst_status shard_new(const struct shard_env *env, int32_t partition, struct shard **ret);
/* Requests that wait in it end with `error`.  NULL is fine. */
void shard_free(struct shard *shard, int16_t error);

/* See struct shard_kind. */
MUST_CHECK enum pst_status shard_replay(struct shard *shard, const struct record_batch_info *batch,
                                        const struct record *record);
void shard_loaded(struct shard *shard);
void shard_topics_deleted(struct shard *shard, const struct str *topics, uint32_t count);

void shard_run(struct shard *shard, struct shard_request *request);
/* The worker has finished; calls task->done. */
void shard_end_task(struct shard *shard, struct shard_task *task);
/* When the next timer is due (monotonic, as shard_time_ms); INT64_MAX: none runs. */
int64_t shard_next_due_ms(const struct shard *shard);
/* Runs the timers that are due. */
void shard_tick(struct shard *shard);
/* Borrows the image until the next call. */
void shard_set_image(struct shard *shard, const struct metadata_image *image);
/* Whether so much waits that it should be written now, not at the end of the turn. */
bool shard_is_full(const struct shard *shard);
/* Writes the records, and sends the answers that need not wait for a commit.  Other than KAFKA_NONE: the
 * caller must free the shard, with this error for the answers that are still in it. */
MUST_CHECK int16_t shard_flush(struct shard *shard);

/* Nobody may hear of what the log has below this offset, or of what follows from it, before it is committed.
 */
void shard_await(struct shard *shard, int64_t end_offset);
/* What the owner has to wait for, after a flush: shard->awaited_end, and the turns until now. */
static inline uint64_t shard_flushed_turn(const struct shard *shard)
{
    return shard->turn - 1;
}
/* Everything below this offset is committed, with it the turns up to this one.  The next flush sends their
 * answers. */
void shard_committed(struct shard *shard, int64_t end_offset, uint64_t turn);
/* It takes too long: ends the requests of these turns with the error.  What they have changed stays. */
void shard_give_up_answers(struct shard *shard, uint64_t turn, int16_t error);

/* The state is invalid (out of memory in the middle of a change): shard_flush will return this error. */
void shard_fail(struct shard *shard, int16_t error);

int64_t shard_now_ms(const struct shard *shard);  /* wall clock */
int64_t shard_time_ms(const struct shard *shard); /* monotonic */

/* ---- records ---- */

/* False: what is written now cannot be committed soon (min.insync.replicas).  Whoever is about to change the
 * state for a client refuses with COORDINATOR_NOT_AVAILABLE instead, so that the others in the shard need not
 * wait for that commit; timers try again after UNWRITABLE_RETRY_MS. */
bool shard_is_writable(const struct shard *shard);
#define UNWRITABLE_RETRY_MS 500

/* Puts a record into the open operation: `type` (an int16 in front) and the key's fields, `version` and the
 * value's fields (value_schema NULL: a tombstone).  All records of an operation are written in one batch or
 * not at all. */
void shard_write(struct shard *shard, int16_t type, const struct message_schema *key_schema, const void *key,
                 const struct message_schema *value_schema, int16_t version, const void *value);
/* Ends the operation early, for callers that can still undo it.  False: it is larger than a client may make a
 * batch; its records are dropped, and the caller must leave the state as it was before. */
MUST_CHECK bool shard_commit(struct shard *shard);
/* Ends the operation, which is written whatever its size.  Only what grows with the cluster (topics that
 * match a pattern, partitions of a member or a transaction) may come here unchecked; what a client sends is
 * checked before the state changes.  An operation that is still open after a request or a timer is ended like
 * this. */
void shard_end_operation(struct shard *shard);
/* The same if half a batch is full; for use between records that are valid without each other. */
void shard_end_operation_if_large(struct shard *shard);

/* Records of a transaction, and its end, are written at once, after those that wait, because the log may
 * refuse them.  KAFKA_NONE; KAFKA_INVALID_PRODUCER_EPOCH, KAFKA_INVALID_TXN_STATE (the transaction has ended
 * since the guard was taken), KAFKA_TRANSACTION_COORDINATOR_FENCED: refused, the state must stay as it was;
 * anything else: the shard has failed. */
MUST_CHECK int16_t shard_commit_txn(struct shard *shard, int64_t producer_id, int16_t producer_epoch,
                                    uint32_t txn_guard);
MUST_CHECK int16_t shard_write_marker(struct shard *shard, const struct txn_marker *marker);

#endif
