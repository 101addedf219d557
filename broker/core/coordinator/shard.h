/* One partition of a coordinator's topic and its state: a state machine without I/O.
 *
 * Requests, timers, replayed records and metadata images go in; records and responses come out. The state
 * changes at once, but records and responses wait in the shard's outbox. shard_flush writes the records
 * and, once they are committed, sends the responses in order. So no client learns anything that a restart
 * or a leader change could lose. If a write fails, or memory runs out in the middle of a change
 * (shard_fail), the state is invalid: every response becomes an error, and the coordinator reloads the
 * partition.
 *
 * Threads: one owner at a time, first the worker that loads the shard and then its coordinator thread
 * (coordinator.h). */
#ifndef PENSTOCK_BROKER_CORE_COORDINATOR_SHARD_H
#define PENSTOCK_BROKER_CORE_COORDINATOR_SHARD_H

#include "common/arena.h"
#include "common/buf.h"
#include "common/heap.h"
#include "common/list.h"
#include "common/os/clock.h"
#include "common/os/mailbox.h"
#include "common/os/workers.h"
#include "protocol/error_codes.h"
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

/* The type of state in a topic's shards: groups (broker/core/group), transactions (broker/core/txn) or share
 * partitions (broker/core/share). */
struct shard_kind {
    const char *topic;
    const char *name; /* for thread names and diagnostics */
    bool is_paced;    /* as in struct log_append */
    /* Creates shard->state. After PST_NOMEM nothing is left to free. */
    enum pst_status (*open)(struct shard *shard);
    /* Frees shard->state, and fails the requests that wait in it with `error`. */
    void (*close)(struct shard *shard, enum kafka_error error);
    /* Applies one record of the log; records come in order. Skips unknown record types. Fails with
     * PST_CORRUPT for a record that Kafka would not write, or with PST_NOMEM. */
    enum pst_status (*replay)(struct shard *shard, const struct record_batch_info *batch,
                              const struct record *record);
    void (*loaded)(struct shard *shard); /* called after the replay, to start timers */
    /* The remaining callbacks may be NULL. */
    void (*image_changed)(struct shard *shard); /* shard->image has changed */
    void (*topics_deleted)(struct shard *shard, const struct str *topics, uint32_t count);
    /* Appends the shard's state in a deleted topic (deletion_entry.h), before the shard drops it. Only a
     * coordinator with deletion records needs it. */
    void (*record_deletion)(struct shard *shard, struct str topic, const struct uuid *topic_id,
                            struct buf *to);
    /* Called when all turns up to shard->committed_turn are committed and their responses are sent. */
    void (*committed)(struct shard *shard);
    /* Called when the broker stops, for deferred records. They are appended, but not awaited. */
    void (*stopping)(struct shard *shard);
};

/* The services that a shard needs. It must outlive the shard. */
struct shard_env {
    const struct shard_kind *kind;
    const struct clock *clock;
    const struct broker_options *options;
    /* Appends one batch to the partition's log, and calls shard_await unless that already commits it.
     * txn_guard is the log_append field for a transactional batch, or 0. Returns KAFKA_NONE, or the error
     * for the waiting responses. */
    enum kafka_error (*write)(void *arg, struct shard *shard, uint8_t *batch, uint32_t size_bytes,
                              uint32_t txn_guard);
    /* Returns true if the ISR is large enough to commit a write now. If NULL, it always is. */
    bool (*is_writable)(void *arg, const struct shard *shard);
    /* Returns true if this broker has a log of that partition which has reached the offset. May be NULL. */
    bool (*has_reached)(void *arg, const struct uuid *topic_id, int32_t partition, int64_t offset);
    void (*start_task)(void *arg, int32_t partition, struct shard_task *task);
    /* Like `write`, for a transaction marker. */
    enum kafka_error (*write_marker)(void *arg, struct shard *shard, const struct txn_marker *marker);
    void *arg;
    const void *context; /* passed to the shard kind */
    /* Operations share a batch up to this size. shard_commit rejects a larger operation. */
    _Atomic uint32_t batch_bytes_max;
};

/* ---- requests ---- */

/* A request, or its part for this shard, from arrival to response. The owner embeds it, and keeps
 * everything that it points to until `sent`. */
struct shard_request {
    /* Handles the request on the shard's thread. Exactly one of shard_respond, shard_refuse and shard_done
     * must end it, either now or after other requests or timers. A request for monitoring may call `sent`. */
    void (*run)(struct shard *shard, struct shard_request *request);
    const void *body;       /* the request's generated struct */
    int16_t version;        /* API version */
    struct str client_id;   /* "" if null */
    struct str client_host; /* e.g. "/127.0.0.1", as Kafka writes it */
    struct principal *principal;
    const struct authorizer *authorizer; /* if NULL, everything is allowed */
    struct arena *arena;                 /* for building the response */
    /* Copies or encodes the response, a generated struct whose pointers are valid only during this call.
     * The owner must not send the response before `sent`. */
    void (*on_response)(struct shard_request *request, const void *response);
    /* The final callback. With KAFKA_NONE the records are committed and the response may be sent. With an
     * error the request was rejected or its records were not written, and the stored response must not be
     * sent. It may free the request. */
    void (*sent)(struct shard_request *request, enum kafka_error error);

    /* private */
    struct mail mail;
    struct list link;
    struct shard_thread *thread;
    int32_t partition;
    enum kafka_error error;
    uint64_t turn; /* the turn in which the request ended */
};

/* Ends a request with a response. */
void shard_respond(struct shard *shard, struct shard_request *request, const void *response);
/* Ends a request with an error code, from which its owner builds the response. */
void shard_refuse(struct shard *shard, struct shard_request *request, enum kafka_error error);
/* Ends a request without a response. This is for parts of a larger request, whose owner collects the
 * results. */
void shard_done(struct shard *shard, struct shard_request *request);

/* ---- tasks ---- */

/* Work that runs on a worker, because it may take longer than other requests can wait. The owner embeds
 * it, and env->start_task takes it over. */
struct shard_task {
    void (*run)(struct shard_task *task); /* runs on a worker, without access to the shard */
    /* Uses the result and frees the task, on the shard's thread. The shard may have been reloaded
     * meanwhile, and is NULL if the partition now has none. */
    void (*done)(struct shard *shard, struct shard_task *task);

    /* private */
    struct worker_job job;
    struct mail mail;
    struct shard_thread *thread;
    int32_t partition;
};

/* ---- timers ---- */

struct shard_timer {
    struct heap_node node; /* the key is the due time in monotonic ms */
    void (*expired)(struct shard *shard, struct shard_timer *timer);
};

void shard_timer_init(struct shard_timer *timer,
                      void (*expired)(struct shard *shard, struct shard_timer *timer));
/* Restarts the timer if it is running. */
void shard_timer_start(struct shard *shard, struct shard_timer *timer, int64_t delay_ms);
void shard_timer_stop(struct shard *shard, struct shard_timer *timer); /* does nothing if it is not running */
bool shard_timer_is_running(const struct shard_timer *timer);

/* ---- the shard ---- */

#define OPERATION_NONE SIZE_MAX

struct shard {
    const struct shard_env *env;
    uint64_t serial; /* unique in this process; a reloaded partition gets a new one */
    int32_t partition;
    int32_t leader_epoch;               /* the leader epoch in which the shard was loaded */
    bool has_followed;                  /* since its start, this broker was in sync with another leader */
    int64_t end_offset;                 /* of the log, without the records in the outbox */
    void *state;                        /* owned by the shard kind */
    struct heap timers;                 /* struct shard_timer */
    const struct metadata_image *image; /* the latest image; NULL before the first */
    struct arena *scratch;              /* for one replayed record */

    /* outbox (outbox.c) */
    /* Encoded operations. Each is a be32 length and its records: be32 key length, be32 value length, key,
     * value. */
    struct buf records;
    size_t operation_at;   /* start of the open operation, or OPERATION_NONE */
    struct list responses; /* struct shard_request, oldest first */
    struct record_batch_builder *builder;
    enum kafka_error failure; /* KAFKA_NONE, or why the state is invalid */

    /* Commits. Each flush ends a turn, whose responses are sent once its records are committed. */
    uint64_t turn;           /* the current turn, starting at 1 */
    uint64_t committed_turn; /* the last turn that is fully committed */
    int64_t awaited_end;     /* the log offset that must be committed, or NOTHING_AWAITED */
    bool wants_sync;         /* set it to make the commit of this turn include a sync of the leader's log */
    bool frees_space; /* this turn has a tombstone, or a record that is needed to finish a queue's jobs */
};

#define NOTHING_AWAITED (-1)

/* Fails with PST_NOMEM. */
MUST_CHECK enum pst_status shard_new(const struct shard_env *env, int32_t partition, struct shard **ret);
/* Fails the requests that wait in the shard with `error`. Accepts NULL. */
void shard_free(struct shard *shard, enum kafka_error error);

/* See struct shard_kind. */
MUST_CHECK enum pst_status shard_replay(struct shard *shard, const struct record_batch_info *batch,
                                        const struct record *record);
void shard_loaded(struct shard *shard);
void shard_topics_deleted(struct shard *shard, const struct str *topics, uint32_t count);

void shard_run(struct shard *shard, struct shard_request *request);
/* Calls task->done after the worker has finished. */
void shard_end_task(struct shard *shard, struct shard_task *task);
/* Returns when the next timer is due, on the clock of shard_time_ms, or INT64_MAX if none is running. */
int64_t shard_next_due_ms(const struct shard *shard);
/* Runs the timers that are due. */
void shard_tick(struct shard *shard);
/* Borrows the image until the next call. */
void shard_set_image(struct shard *shard, const struct metadata_image *image);
/* Returns true if the outbox holds enough records to flush now rather than at the end of the turn. */
bool shard_is_full(const struct shard *shard);
/* Writes the records, and sends the responses that need not wait for a commit. After an error the caller
 * must free the shard, passing that error for the remaining responses. */
MUST_CHECK enum kafka_error shard_flush(struct shard *shard);

/* Holds back all responses from now on until the log is committed up to this offset. */
void shard_await(struct shard *shard, int64_t end_offset);
/* Returns the last flushed turn. Its responses wait for the commit of shard->awaited_end. */
static inline uint64_t shard_flushed_turn(const struct shard *shard)
{
    return shard->turn - 1;
}
/* Reports that the log is committed up to this offset, which covers the turns up to `turn`. The next flush
 * sends their responses. */
void shard_committed(struct shard *shard, int64_t end_offset, uint64_t turn);
/* Fails the requests of the turns up to `turn`, because their commit takes too long. Their state changes
 * remain. */
void shard_fail_responses(struct shard *shard, uint64_t turn, enum kafka_error error);

/* Marks the state as invalid, e.g. when memory runs out in the middle of a change. shard_flush returns
 * this error. */
void shard_fail(struct shard *shard, enum kafka_error error);

int64_t shard_now_ms(const struct shard *shard);  /* wall clock */
int64_t shard_time_ms(const struct shard *shard); /* monotonic */

/* ---- records ---- */

/* Returns false if a write could not be committed soon (min.insync.replicas). A handler that would change
 * the state must then respond with COORDINATOR_NOT_AVAILABLE, so that other clients of the shard need not
 * wait for that commit. Timers retry after UNWRITABLE_RETRY_MS. */
bool shard_is_writable(const struct shard *shard);
#define UNWRITABLE_RETRY_MS 500

/* Adds a record to the open operation. The key is `type` as an int16 followed by the key's fields, and the
 * value is `version` followed by the value's fields. A NULL value_schema writes a tombstone. All records
 * of an operation are written in one batch or not at all. */
void shard_write(struct shard *shard, int16_t type, const struct message_schema *key_schema, const void *key,
                 const struct message_schema *value_schema, int16_t version, const void *value);
/* Ends the operation early, for callers that can still undo it. Returns false if it exceeds the batch size
 * allowed to clients. Its records are then dropped, and the caller must restore the previous state. */
MUST_CHECK bool shard_commit(struct shard *shard);
/* Ends the operation, which is written whatever its size. Only data that grows with the cluster may skip
 * the size check: topics that match a pattern, or the partitions of a member or a transaction. Data from a
 * client is checked before the state changes. An operation that is still open after a request or a timer
 * is ended this way. */
void shard_end_operation(struct shard *shard);
/* Ends the operation if it fills half a batch. Call it between records that are valid on their own. */
void shard_end_operation_if_large(struct shard *shard);

/* These write transactional records and markers at once, after the waiting records, because the log may
 * reject them. They return KAFKA_NONE on success. KAFKA_INVALID_PRODUCER_EPOCH, KAFKA_INVALID_TXN_STATE
 * (the transaction has ended since the guard was taken), KAFKA_TRANSACTION_COORDINATOR_FENCED,
 * KAFKA_COORDINATOR_LOAD_IN_PROGRESS (the transaction is in doubt) and KAFKA_MESSAGE_TOO_LARGE mean that the
 * write was rejected and the state must stay unchanged. Any other error means that the shard has failed. */
MUST_CHECK enum kafka_error shard_commit_txn(struct shard *shard, int64_t producer_id, int16_t producer_epoch,
                                             uint32_t txn_guard);
MUST_CHECK enum kafka_error shard_write_marker(struct shard *shard, const struct txn_marker *marker);

#endif
