/* The producer's internal state.
 *
 *   producer.c           accepts records, and has the public functions that wait
 *   producer_topic.c     metadata, the choice of a partition, and records that wait for metadata
 *   producer_batch.c     the contents and the memory of batches
 *   producer_send.c      Produce requests and their responses
 *   producer_identity.c  the id of an idempotent producer
 *   producer_report.c    the results of records
 *
 * Threads: `lock` guards every field that is not marked otherwise.  Application threads append under the
 * lock.  The reactor drains batches under the lock, and compresses and sends them outside it.  Application
 * threads touch a batch only while it is open; a closed batch belongs to the reactor until it has
 * a result. */
#ifndef PENSTOCK_CLIENT_PRODUCER_PRODUCER_H
#define PENSTOCK_CLIENT_PRODUCER_PRODUCER_H

#include "client/core/client.h"
#include "client/core/ready_fd.h"
#include "client/producer/batch_queue.h"
#include "client/producer/partitioner.h"
#include "client/producer/transaction.h"

#define RECORD_OVERHEAD_BYTES 32u /* upper bound for a record's varints, without its headers */
#define HEADER_OVERHEAD_BYTES 10u

/* A thread that waits in pst_produce_wait.  Lives on that thread's stack. */
struct batch_waiter {
    struct batch_waiter *next;
    int32_t index; /* of its record in the batch */
    bool settled;
    pst_err_t code;
    char text[PST_ERROR_TEXT_BYTES];
    int32_t partition;
    int64_t offset;
};

struct partition_queue {
    struct producer_topic *topic_state;
    int32_t partition; /* PST_PARTITION_ANY in the queue of unplaced records */
    struct batch_queue queue;
    size_t last_batch_bytes;  /* predicts the size of the next batch */
    uint64_t joined;          /* number of the last transaction that the partition was added to */
    int64_t end_offset;       /* after the last acknowledged record; only the reactor uses it */
    struct uuid end_topic_id; /* the topic's id at that time */
};

struct producer_topic { /* the producer's state for one topic */
    char *name;
    struct topic *topic;
    int32_t partition_count; /* copied from the metadata when it changes; 0 if unknown */
    struct choices choices;  /* the partitions that have a leader, or all if none has one */
    pst_err_t error;
    unsigned response_count;
    int64_t response_us;    /* when the last response was copied */
    size_t batch_bytes_max; /* before compression; falls when the broker finds a batch too large */
    struct partition_queue
        unplaced; /* a batch for each record that was accepted while partition_count was 0 */
    struct partition_queue **queues; /* queue_count entries, each NULL until it is used */
    int32_t queue_count;
    int32_t sticky; /* one of the choices; -1 at first */
    size_t sticky_bytes;
};

static inline struct partition_queue *partition_queue_of(struct batch_queue *queue)
{
    return CONTAINER_OF(queue, struct partition_queue, queue);
}

struct pst_producer {
    struct pst_client *client;
    pst_delivery_fn on_delivery;
    void *on_delivery_arg;

    pthread_mutex_t lock;
    pthread_cond_t progress; /* CLOCK_MONOTONIC; signals buffer space, metadata and finished batches */
    struct hashmap *topic_states;
    struct producer_topic *last_topic_state;
    struct list active; /* the batch queues that have waiting batches */
    struct list all;    /* all unfinished batches, sorted by number */
    uint64_t next_number;
    uint64_t flush_below;  /* batches with lower numbers ignore linger.ms */
    struct list reports;   /* finished batches that wait for pst_producer_poll */
    struct ready_fd ready; /* once it is open, pst_producer_poll runs the callbacks */
    bool polling;          /* a thread is in pst_producer_poll */
    pst_partitioner_fn partitioner;
    void *partitioner_arg;
    bool has_metadata;       /* so a login has worked */
    size_t buffered_bytes;   /* of the records that have not been reported */
    size_t allocated_bytes;  /* of all batches, with their unused space */
    size_t soft_limit_bytes; /* see producer_enable_pacing; SIZE_MAX without pacing */
    int64_t next_due_us;     /* when the reactor runs next; INT64_MAX if that is not scheduled */
    struct pst_error fatal;  /* the error that stopped the producer; its code is 0 until then */
    struct identity identity;
    struct transaction transaction;
    struct list spares; /* finished batches whose memory is used again */
    size_t spare_bytes;
    uint64_t random;
    struct pst_producer_stats stats;

    _Atomic bool wake_posted;
    struct mail wake;

    /* used only by the reactor */
    struct cluster_listener listener;
    struct timer timer;
    struct list sendings;
    size_t in_flight_bytes; /* the sum of the sendings' charged_bytes */
    struct list requests;   /* InitProducerId and transaction requests in flight (struct request) */
    bool identity_in_flight;
    int64_t identity_retry_at_us;
    unsigned identity_failures;
    pst_err_t identity_error; /* of the last attempt */
    struct buf scratch;       /* for compression */
    bool calling_back;
    bool pumping;
    bool pump_again;
    bool closing;
};

static inline bool producer_is_transactional(const struct pst_producer *producer)
{
    return producer->client->config->text[OPTION_TRANSACTIONAL_ID][0] != '\0';
}

/* Returns an upper bound for the size of a valid record in a batch. */
static inline size_t producer_record_bytes(const struct pst_record *record)
{
    size_t bytes = RECORD_OVERHEAD_BYTES + record->key_bytes + record->value_bytes;

    for (size_t i = 0; i < record->header_count; i++)
        bytes += HEADER_OVERHEAD_BYTES + record->headers[i].key_bytes + record->headers[i].value_bytes;
    return bytes;
}

/* The caller holds `lock`, and calls this after it has changed the queue's waiting batches. */
static inline void producer_update_active(struct pst_producer *producer, struct batch_queue *queue)
{
    if (list_is_empty(&queue->waiting))
        list_remove(&queue->link);
    else if (list_is_empty(&queue->link))
        list_push_back(&producer->active, &queue->link);
}

/* The caller holds `lock`.  Returns the error that stopped the producer, or 0. */
static inline pst_err_t producer_fatal_error(const struct pst_producer *producer, struct pst_error *error)
{
    if (producer->fatal.code != PST_ERR_NONE && error != NULL)
        *error = producer->fatal;
    return producer->fatal.code;
}

/* A caller that reads a file gains nothing from filling buffer.memory.  After this call, pst_produce waits
 * briefly for deliveries while more than a soft limit is buffered.  The limit rises when none arrives in
 * time, and stays above the bytes in flight, so an outage or a distant cluster still gets the
 * whole buffer. */
void producer_enable_pacing(struct pst_producer *producer);
/* Checks the fields and the size of a record as pst_produce does.  Any thread. */
pst_err_t producer_check_record(struct pst_client *client, const struct pst_record *record,
                                struct pst_error *error);
/* Sets and returns the error for a partition that is not among the topic's `count`.  Any thread. */
pst_err_t producer_refuse_partition(const char *topic, int32_t count, int32_t partition,
                                    struct pst_error *error);
/* Every public function that waits calls this first. */
pst_err_t producer_check_blocking_call(const struct pst_producer *producer, struct pst_error *error);
/* Reactor's thread.  Sends ready batches, fails expired ones, and schedules the next run. */
void producer_pump(struct pst_producer *producer);
/* Reactor's thread.  Stops sending, and fails all remaining records with PST_ERR_CLOSED. */
void producer_detach(void *producer);
/* Any thread; the caller holds `lock`.  Makes the reactor pump the producer. */
void producer_wake(struct pst_producer *producer);
/* Like producer_wake, and the existing batches ignore linger.ms.  Returns a number above all of theirs. */
uint64_t producer_hurry(struct pst_producer *producer);
/* The caller holds `lock`.  Waits for `progress`.  Returns false if the deadline has passed, or on the
 * reactor's thread, which must not block. */
bool producer_wait_progress(struct pst_producer *producer, int64_t deadline_us);
/* Reactor's thread.  Sends InitProducerId, unless one is in flight or the backoff has not passed. */
void producer_request_identity(struct pst_producer *producer);

/* ---- producer_topic.c ---- */

/* The caller holds `lock`.  Adds the topic if it is new.  Returns NULL if memory runs out. */
struct producer_topic *producer_topic_find(struct pst_producer *producer, const char *name);
void producer_topic_free(struct producer_topic *topic_state);
/* The caller holds `lock`.  Returns the topic's error if it will not end by itself, or else 0. */
pst_err_t producer_topic_refusal(const struct producer_topic *topic_state, struct pst_error *error);
/* The caller holds `lock`.  Chooses the record's queue, which is `unplaced` if the partitions are unknown.
 * Can fail with PST_ERR_UNKNOWN_PARTITION or PST_ERR_NO_MEMORY. */
pst_err_t producer_topic_choose(struct pst_producer *producer, struct producer_topic *topic_state,
                                const struct pst_record *record, struct partition_queue **ret,
                                struct pst_error *error);
/* Reactor's thread. */
void producer_metadata_changed(struct cluster_listener *listener);

/* ---- producer_batch.c ---- */

/* Returns the first batch_bytes_max of a topic. */
size_t producer_batch_bytes_max(const struct pst_producer *producer);
/* The caller holds `lock`.  Returns true if buffer.memory has room for a record of this size. */
bool producer_has_room(const struct pst_producer *producer, size_t record_bytes);
/* The caller holds `lock`.  Returns a batch with this one record, in no list yet, or NULL if memory runs
 * out.  The record's timestamp is positive or PST_TIMESTAMP_EPOCH. */
struct batch *producer_batch_start(struct pst_producer *producer, struct partition_queue *queue,
                                   const struct pst_record *record, void *tag);
/* The caller holds `lock`.  Adds such a record to the queue's open batch, and returns that batch.  Returns
 * NULL if there is none, or if the record does not fit, which closes the batch. */
struct batch *producer_batch_extend(struct pst_producer *producer, struct partition_queue *queue,
                                    const struct pst_record *record, void *tag);
/* The caller holds `lock`.  Makes the waiter wait for the batch's last record. */
void producer_batch_add_waiter(struct batch *batch, struct batch_waiter *waiter);
/* The caller holds `lock`.  Frees the batch, unless it has a second owner. */
void producer_batch_release(struct pst_producer *producer, struct batch *batch);
void producer_free_spares(struct pst_producer *producer);
/* The caller holds `lock`.  Replaces a batch that is too large with two waiting halves.  Returns false if
 * memory runs out. */
bool producer_batch_split(struct pst_producer *producer, struct batch *whole);
/* The caller holds `lock`.  Replaces a batch that is in no queue with two: a waiting one with the valid
 * records, and the result with the others.  `is_invalid` has an entry for each record, and both kinds must
 * occur.  Returns NULL, and changes nothing, if memory runs out. */
struct batch *producer_batch_extract(struct pst_producer *producer, struct batch *whole,
                                     const bool *is_invalid);
/* Reactor's thread.  Encodes the batch with its current producer id, epoch and sequence number. */
MUST_CHECK enum pst_status producer_batch_seal(struct pst_producer *producer, struct batch *batch);

/* Reads a batch's records back.  Set `batch` and zero the rest. */
struct batch_records {
    const struct batch *batch;
    struct record_walker *walker;
    int32_t read_count;
    struct record last;
    struct pst_header *headers;
    size_t header_capacity;
};

/* `index` must not fall between calls.  *ret is valid until the next one.  Returns false if memory
 * runs out. */
bool batch_records_get(struct batch_records *records, int32_t index, struct pst_record *ret);
void batch_records_close(struct batch_records *records);

/* ---- producer_report.c ---- */

/* The caller holds `lock`.  Takes a waiting or in-flight batch out of its queue, in order to fail it. */
void producer_batch_withdraw(struct pst_producer *producer, struct batch *batch);
/* Reactor's thread, without `lock`.  Reports the result of every record and releases the batch, which must
 * already be out of its queue.  Call producer_signal_progress after the last batch. */
void producer_batch_finish(struct pst_producer *producer, struct batch *batch,
                           const struct batch_result *result);
/* The caller must not hold `lock`.  Wakes the waiting threads and the application's event loop. */
void producer_signal_progress(struct pst_producer *producer);
/* The caller holds `lock`, which is released for the callbacks.  Runs those that wait
 * for pst_producer_poll. */
void producer_run_reports(struct pst_producer *producer);

enum batch_selection { BATCHES_NEVER_SENT, BATCHES_WAITING, BATCHES_ALL };

/* Reactor's thread.  Fails these batches, but none that their callbacks add. */
void producer_fail_batches(struct pst_producer *producer, enum batch_selection selection, pst_err_t code,
                           const char *text);
/* Reactor's thread.  Stops accepting records, and fails the waiting batches.  `code` is a fatal error. */
void producer_end(struct pst_producer *producer, pst_err_t code, const char *text);

#endif
