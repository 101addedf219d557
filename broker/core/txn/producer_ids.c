#include "broker/core/txn/producer_ids.h"

#include "broker/core/metadata/metadata.h"
#include "common/os/logger.h"
#include "common/os/workers.h"
#include "protocol/error_codes.h"

#include <pthread.h>
#include <stdlib.h>

#define NO_BLOCK         (-1)
#define LEFT_AT_PREFETCH (METADATA_PRODUCER_ID_BLOCK / 10) /* as in Kafka: at 90 % used */

struct producer_ids {
    struct workers *control;
    struct metadata *metadata;
    pthread_mutex_t lock;
    int64_t next;
    int64_t end;       /* end of the block, which is empty if next == end */
    int64_t spare;     /* first id of the prefetched block, or NO_BLOCK */
    bool is_refilling; /* from producer_ids_take until `own` is done */
    struct worker_job job;
    struct producer_ids_refill own;

    /* owned by the control thread */
    struct list waiting; /* struct producer_ids_refill */
    struct metadata_op op;
    bool is_in_flight; /* the metadata operation is in flight */
    int64_t first;     /* first id of the block that the operation allocates */
};

static void await_block(struct producer_ids *ids, struct producer_ids_refill *refill)
{
    list_push_back(&ids->waiting, &refill->link);
    if (ids->is_in_flight)
        return;
    ids->is_in_flight = true;
    metadata_allocate_producer_ids(ids->metadata, &ids->first, &ids->op);
}

/* The caller holds `lock`. */
static bool runs_low(const struct producer_ids *ids)
{
    return ids->spare == NO_BLOCK && ids->end - ids->next <= LEFT_AT_PREFETCH;
}

/* The caller holds `lock`. */
static void begin_spare_if_empty(struct producer_ids *ids)
{
    if (ids->next < ids->end || ids->spare == NO_BLOCK)
        return;
    ids->next = ids->spare;
    ids->end = ids->spare + METADATA_PRODUCER_ID_BLOCK;
    ids->spare = NO_BLOCK;
}

static void run_refill(struct worker_job *job)
{
    struct producer_ids *ids = CONTAINER_OF(job, struct producer_ids, job);
    bool is_needed;

    pthread_mutex_lock(&ids->lock);
    is_needed = ids->is_refilling = runs_low(ids); /* a block may have arrived since */
    pthread_mutex_unlock(&ids->lock);
    if (is_needed)
        await_block(ids, &ids->own);
}

static void own_refilled(struct producer_ids_refill *refill, enum kafka_error error)
{
    struct producer_ids *ids = CONTAINER_OF(refill, struct producer_ids, own);

    if (error != KAFKA_NONE)
        LOG_ERROR("txn.producer_ids", "reason=%s", kafka_error_name(error));
    pthread_mutex_lock(&ids->lock);
    ids->is_refilling = false;
    pthread_mutex_unlock(&ids->lock);
}

static void block_allocated(struct metadata_op *op);

struct producer_ids *producer_ids_new(struct workers *control)
{
    struct producer_ids *ids = calloc(1, sizeof *ids);

    if (ids == NULL)
        return NULL;
    pthread_mutex_init(&ids->lock, NULL);
    ids->control = control;
    ids->spare = NO_BLOCK;
    ids->job.run = run_refill;
    ids->own.done = own_refilled;
    ids->op.done = block_allocated;
    list_init(&ids->waiting);
    return ids;
}

void producer_ids_free(struct producer_ids *ids)
{
    if (ids == NULL)
        return;
    pthread_mutex_destroy(&ids->lock);
    free(ids);
}

void producer_ids_set_metadata(struct producer_ids *ids, struct metadata *metadata)
{
    ids->metadata = metadata;
}

/* The caller holds `lock`. */
static void start_refill(struct producer_ids *ids)
{
    if (ids->is_refilling)
        return;
    ids->is_refilling = true;
    workers_submit(ids->control, &ids->job);
}

void producer_ids_prepare(struct producer_ids *ids)
{
    pthread_mutex_lock(&ids->lock);
    start_refill(ids);
    pthread_mutex_unlock(&ids->lock);
}

bool producer_ids_take(struct producer_ids *ids, int64_t *ret)
{
    bool taken;

    pthread_mutex_lock(&ids->lock);
    taken = ids->next < ids->end;
    if (taken)
        *ret = ids->next++;
    begin_spare_if_empty(ids);
    if (runs_low(ids))
        start_refill(ids);
    pthread_mutex_unlock(&ids->lock);
    return taken;
}

bool producer_ids_are_left(struct producer_ids *ids)
{
    bool left;

    pthread_mutex_lock(&ids->lock);
    left = ids->next < ids->end;
    pthread_mutex_unlock(&ids->lock);
    return left;
}

static void block_allocated(struct metadata_op *op)
{
    struct producer_ids *ids = CONTAINER_OF(op, struct producer_ids, op);
    enum kafka_error error = op->error; /* copied, because a waiter may resubmit the operation */
    struct list served;

    if (error == KAFKA_NONE) {
        pthread_mutex_lock(&ids->lock);
        ids->spare = ids->first;
        begin_spare_if_empty(ids);
        pthread_mutex_unlock(&ids->lock);
    }
    ids->is_in_flight = false;
    /* Move the waiters to a local list, so that those that retry now wait for the next result. */
    list_push_back(&ids->waiting, &served);
    list_remove(&ids->waiting);
    while (!list_is_empty(&served)) {
        struct producer_ids_refill *refill = CONTAINER_OF(served.next, struct producer_ids_refill, link);

        list_remove(&refill->link);
        refill->done(refill, error);
    }
}

void producer_ids_refill(struct producer_ids *ids, struct producer_ids_refill *refill)
{
    if (producer_ids_are_left(ids)) /* an earlier refill got a block */
        refill->done(refill, KAFKA_NONE);
    else
        await_block(ids, refill);
}
