#include "client/producer/batch_queue.h"

#include "client/core/error.h"
#include "common/bug.h"
#include "common/minmax.h"
#include "protocol/error_codes.h"

#define IDLE_US     1000000
#define BATCH_OF(l) CONTAINER_OF(l, struct batch, link)

void batch_queue_init(struct batch_queue *queue, bool idempotent, bool serial)
{
    *queue =
        (struct batch_queue){.idempotent = idempotent, .serial = serial, .identity = {NO_PRODUCER_ID, -1}};
    list_init(&queue->link);
    list_init(&queue->waiting);
    list_init(&queue->in_flight);
}

int32_t batch_queue_sequence_after(int32_t sequence, int32_t count)
{
    return (int32_t)(((uint32_t)sequence + (uint32_t)count) & INT32_MAX);
}

static bool same_identity(const struct identity *a, const struct identity *b)
{
    return a->producer_id == b->producer_id && a->epoch == b->epoch;
}

static struct batch *first_of(const struct list *list)
{
    return list_is_empty(list) ? NULL : BATCH_OF(list->next);
}

void batch_queue_push(struct batch_queue *queue, struct batch *batch)
{
    if (queue->flight_count == 0 && batch->created_us - queue->last_created_us >= IDLE_US)
        queue->accepted = false;
    queue->last_created_us = batch->created_us;
    batch->queue = queue;
    list_push_back(&queue->waiting, &batch->link);
}

static void insert_by_number(struct list *list, struct batch *batch)
{
    struct list *at = list->previous;

    while (at != list && BATCH_OF(at)->number > batch->number)
        at = at->previous;
    list_insert_after(at, &batch->link);
}

void batch_queue_requeue(struct batch_queue *queue, struct batch *batch)
{
    insert_by_number(&queue->waiting, batch);
}

static void take_identity(struct batch_queue *queue, const struct identity *identity)
{
    queue->identity = *identity;
    queue->accepted = false;
    queue->next_sequence = 0;
}

/* Renumbers all numbered batches in the new epoch, in order. */
static void number_again(struct batch_queue *queue, const struct identity *identity)
{
    take_identity(queue, identity);
    LIST_FOR_EACH (link, &queue->waiting) {
        struct batch *batch = BATCH_OF(link);

        if (!batch->numbered)
            continue;
        batch->identity = *identity;
        batch->base_sequence = queue->next_sequence;
        queue->next_sequence = batch_queue_sequence_after(queue->next_sequence, batch->count);
    }
}

static struct batch *next_idempotent(struct batch_queue *queue, struct batch *first,
                                     const struct identity *identity)
{
    struct batch *flying = first_of(&queue->in_flight);

    if (identity->producer_id == NO_PRODUCER_ID || queue->flight_count >= BATCH_QUEUE_FLIGHT_MAX)
        return NULL;
    if (queue->restart) {
        if (flying != NULL || same_identity(&queue->identity, identity))
            return NULL;
        number_again(queue, identity);
        queue->restart = false;
        queue->unresolved = false;
    }
    if (first->numbered)
        return flying == NULL || first->number < flying->number ? first : NULL;
    if (queue->unresolved) {
        if (flying != NULL)
            return NULL;
        if (same_identity(&queue->identity, identity)) {
            queue->wants_epoch = true;
            return NULL;
        }
        queue->unresolved = false;
    }
    if (!same_identity(&queue->identity, identity)) {
        if (flying != NULL)
            return NULL;
        take_identity(queue, identity);
    }
    return flying == NULL || (queue->accepted && flying->attempts == 1) ? first : NULL;
}

/* Returns true if the batch would follow one that the broker may find too large. */
static bool follows_untried_size(const struct batch_queue *queue, const struct batch *batch)
{
    const struct batch *last = queue->flight_count == 0 ? NULL : BATCH_OF(queue->in_flight.previous);

    return last != NULL && last->number < batch->number && last->count > 1 &&
           last->bytes.length > queue->accepted_bytes;
}

struct batch *batch_queue_next(struct batch_queue *queue, const struct identity *identity, int64_t now_us)
{
    struct batch *first = first_of(&queue->waiting);

    if (first == NULL || first->retry_at_us > now_us)
        return NULL;
    if ((queue->serial && queue->flight_count > 0) || follows_untried_size(queue, first))
        return NULL;
    return queue->idempotent ? next_idempotent(queue, first, identity) : first;
}

void batch_queue_sent(struct batch_queue *queue, struct batch *batch)
{
    BUG_ON(batch->in_flight);
    if (queue->idempotent && !batch->numbered) {
        batch->numbered = true;
        batch->identity = queue->identity;
        batch->base_sequence = queue->next_sequence;
        queue->next_sequence = batch_queue_sequence_after(queue->next_sequence, batch->count);
    }
    list_remove(&batch->link);
    insert_by_number(&queue->in_flight, batch);
    batch->in_flight = true;
    batch->closed = true;
    batch->attempts++;
    queue->flight_count++;
}

/* Returns true if an earlier batch is in flight or waits for a retry.  The broker then does not expect
 * this batch's sequence number yet. */
static bool has_earlier(const struct batch_queue *queue, const struct batch *batch)
{
    const struct batch *flying = first_of(&queue->in_flight);
    const struct batch *queued = first_of(&queue->waiting);

    return (flying != NULL && flying->number < batch->number) ||
           (queued != NULL && queued->numbered && queued->number < batch->number);
}

static void request_queue_restart(struct batch_queue *queue, struct batch *batch, bool new_id)
{
    /* A response for an earlier epoch says nothing about the current one. */
    if (!same_identity(&batch->identity, &queue->identity))
        return;
    queue->restart = true;
    queue->wants_epoch = true;
    queue->wants_new_id |= new_id;
}

static bool handle_sequence_error(struct batch_queue *queue, struct batch *batch, pst_err_t code)
{
    switch (code) {
    case KAFKA_OUT_OF_ORDER_SEQUENCE_NUMBER:
        if (!has_earlier(queue, batch))
            request_queue_restart(queue, batch, false);
        return true;
    case KAFKA_UNKNOWN_PRODUCER_ID:
        request_queue_restart(queue, batch, false);
        return true;
    case KAFKA_INVALID_PRODUCER_EPOCH:
        request_queue_restart(queue, batch, true);
        return true;
    default:
        return false;
    }
}

/* The application learns of any other error from the delivery reports. */
static bool is_worth_resending(pst_err_t code)
{
    return error_action(code) == ERROR_RETRY || code == KAFKA_CORRUPT_MESSAGE; /* damaged on its way */
}

/* Returns true if a broker gives this error only before it writes a batch. */
static bool precedes_write(pst_err_t code)
{
    switch (code) {
    case KAFKA_OUT_OF_ORDER_SEQUENCE_NUMBER:
    case KAFKA_UNKNOWN_PRODUCER_ID:
    case KAFKA_INVALID_PRODUCER_EPOCH:
    case KAFKA_UNKNOWN_TOPIC_ID:
    case KAFKA_NOT_ENOUGH_REPLICAS:
    case KAFKA_CORRUPT_MESSAGE:
        return true;
    default:
        return false;
    }
}

static bool is_overtaken(const struct batch_queue *queue, const struct batch *batch, pst_err_t code)
{
    return code == KAFKA_OUT_OF_ORDER_SEQUENCE_NUMBER && batch->is_part &&
           batch->number < queue->accepted_number;
}

enum batch_queue_verdict batch_queue_handle_response(struct batch_queue *queue, struct batch *batch,
                                                     pst_err_t code, bool may_retry)
{
    BUG_ON(!batch->in_flight);
    list_remove(&batch->link);
    batch->in_flight = false;
    queue->flight_count--;
    if (code == PST_ERR_NONE || code == KAFKA_DUPLICATE_SEQUENCE_NUMBER) {
        queue->accepted |= same_identity(&batch->identity, &queue->identity);
        queue->accepted_bytes = max_size(queue->accepted_bytes, batch->bytes.length);
        if (batch->number > queue->accepted_number)
            queue->accepted_number = batch->number;
        return BATCH_QUEUE_DONE;
    }
    if ((code == KAFKA_MESSAGE_TOO_LARGE || code == KAFKA_RECORD_LIST_TOO_LARGE) && batch->count > 1) {
        if (batch->bytes.length <= queue->accepted_bytes) /* the topic's limit was lowered */
            queue->accepted_bytes = 0;
        return BATCH_QUEUE_SPLIT;
    }
    if (may_retry && !is_overtaken(queue, batch, code) &&
        ((batch->numbered && handle_sequence_error(queue, batch, code)) || is_worth_resending(code))) {
        batch->may_be_written |= !precedes_write(code);
        batch_queue_requeue(queue, batch);
        return BATCH_QUEUE_RETRY;
    }
    queue->unresolved |= batch->numbered;
    return BATCH_QUEUE_FAIL;
}

void batch_queue_drop(struct batch_queue *queue, struct batch *batch)
{
    list_remove(&batch->link);
    queue->flight_count -= batch->in_flight;
    batch->in_flight = false;
    queue->unresolved |= batch->numbered;
}
