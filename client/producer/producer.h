/* The producer's internal state, shared by the code that accepts records (producer.c) and the code that
 * sends them (producer_send.c).
 *
 * Threads: `lock` guards every field that is not marked otherwise.  Application threads append under the
 * lock.  The reactor drains batches under the lock, and compresses and sends them outside it.  Application
 * threads touch a batch only while it is open; a closed batch belongs to the reactor. */
#ifndef PENSTOCK_CLIENT_PRODUCER_PRODUCER_H
#define PENSTOCK_CLIENT_PRODUCER_PRODUCER_H

#include "client/core/client.h"
#include "client/producer/batch_queue.h"
#include "client/producer/partitioner.h"
#include "client/producer/transaction.h"

#define SPARE_BUILDERS_MAX 64u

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

struct producer_topic { /* the producer's state for one topic */
    char *name;
    struct topic *topic;
    int32_t partition_count; /* copied from the metadata when it changes; 0 if unknown */
    struct choices choices;  /* the partitions that have a leader, or all if none has one */
    pst_err_t error;
    unsigned response_count;
    struct partition_queue **queues; /* queue_count entries, each NULL until it is used */
    int32_t queue_count;
    int32_t sticky; /* one of the choices; -1 at first */
    size_t sticky_bytes;
};

struct partition_queue {
    struct batch_queue queue;
    struct producer_topic *topic_state;
    int32_t partition;
    uint64_t joined; /* number of the last transaction that the partition was added to */
};

/* The result of a batch. */
struct batch_result {
    pst_err_t code;
    const char *text;
    int64_t base_offset;    /* -1 if unknown */
    int64_t append_time_ms; /* -1 if the records keep their own timestamps */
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
    uint64_t flush_below; /* batches with lower numbers ignore linger.ms */
    size_t buffered_bytes;
    unsigned room_waiters;
    int64_t next_due_us; /* when the reactor runs next; INT64_MAX if that is not scheduled */
    pst_err_t fatal;     /* the error that stopped the producer, or 0 */
    struct identity identity;
    struct transaction transaction;
    struct record_batch_builder *spares[SPARE_BUILDERS_MAX];
    size_t spare_count;
    uint64_t random;
    struct pst_producer_stats stats;

    _Atomic bool wake_posted;
    struct mail wake;

    /* used only by the reactor */
    struct cluster_listener listener;
    struct timer timer;
    struct list sendings;
    struct list requests; /* InitProducerId and transaction requests in flight (struct request) */
    bool identity_in_flight;
    int64_t identity_retry_at_us;
    unsigned identity_failures;
    bool pumping;
    bool pump_again;
    bool closing;
};

static inline bool producer_is_transactional(const struct pst_producer *producer)
{
    return producer->client->config->text[OPTION_TRANSACTIONAL_ID][0] != '\0';
}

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
/* Reactor's thread.  Stops accepting records, and fails the batches that are not in flight. */
void producer_end(struct pst_producer *producer, pst_err_t code, const char *text);
/* Reactor's thread.  Fails the batches that are not in flight. */
void producer_fail_queued(struct pst_producer *producer, const struct batch_result *result);
/* Reactor's thread.  Sends InitProducerId, unless one is in flight or the backoff has not passed. */
void producer_request_identity(struct pst_producer *producer);

/* ---- producer_batch.c ---- */

/* The caller holds `lock`.  Returns NULL if memory runs out. */
struct batch *producer_batch_new(struct pst_producer *producer, struct batch_queue *queue);
void producer_batch_free(struct pst_producer *producer, struct batch *batch);
/* The caller holds `lock`.  Replaces a batch that the broker found too large with two halves.  Returns
 * false if memory runs out. */
bool producer_batch_split(struct pst_producer *producer, struct batch *whole);
/* Encodes the batch with its current producer id, epoch and sequence number. */
MUST_CHECK enum pst_status producer_batch_seal(struct batch *batch);
/* The caller must not hold `lock`.  Reports the result of every record and frees the batch, which must
 * already be out of its queue. */
void producer_batch_finish(struct pst_producer *producer, struct batch *batch,
                           const struct batch_result *result);

#endif
