/* The results of records: delivery reports, and failing the batches that will not be sent. */
#include "client/producer/producer.h"

#include <stdio.h>

/* ---- delivery reports ---- */

struct delivery_report {
    struct pst_delivery delivery; /* must be first: pst_delivery_record casts it to this struct */
    struct batch_records *records;
    int32_t index;
};

/* The tag of a record of pst_produce_wait, which gets no callback. */
static char awaited_tag;

pst_err_t pst_delivery_record(const struct pst_delivery *delivery, struct pst_record *ret,
                              struct pst_error *error)
{
    const struct delivery_report *report = (const struct delivery_report *)delivery;

    if (delivery == NULL || ret == NULL)
        return error_set(error, PST_ERR_INVALID_ARGUMENT, "delivery and ret must be given");
    return batch_records_get(report->records, report->index, ret) ? PST_ERR_NONE
                                                                  : error_set_code(error, PST_ERR_NO_MEMORY);
}

/* The caller holds the lock, which is released meanwhile. */
static void call_back(struct pst_producer *producer, struct batch *batch, const struct batch_result *result)
{
    const struct partition_queue *queue = partition_queue_of(batch->queue);
    struct batch_records records = {.batch = batch};
    struct delivery_report report = {
        .delivery = {.code = result->code,
                     .text = result->text,
                     .topic = queue->topic_state->name,
                     .partition = queue->partition >= 0 ? queue->partition : batch->wanted_partition},
        .records = &records};

    producer->buffered_bytes -= batch->charged_bytes; /* makes room for dead letters */
    batch->charged_bytes = 0;
    pthread_mutex_unlock(&producer->lock);
    for (; report.index < batch->count; report.index++) {
        const struct batch_tag *tag = &batch->tags[report.index];

        if (tag->tag == &awaited_tag)
            continue;
        report.delivery.offset = result->base_offset < 0 ? -1 : result->base_offset + report.index;
        report.delivery.timestamp_ms =
            result->append_time_ms >= 0 ? result->append_time_ms : tag->timestamp_ms;
        report.delivery.tag = tag->tag;
        producer->on_delivery(&report.delivery, producer->on_delivery_arg);
    }
    batch_records_close(&records);
    pthread_mutex_lock(&producer->lock);
}

static void settle_waiters(struct batch *batch, const struct batch_result *result)
{
    while (batch->waiters != NULL) {
        struct batch_waiter *waiter = batch->waiters;

        batch->waiters = waiter->next;
        waiter->code = result->code;
        snprintf(waiter->text, sizeof waiter->text, "%s", result->text);
        waiter->partition = partition_queue_of(batch->queue)->partition;
        waiter->offset = result->base_offset < 0 ? -1 : result->base_offset + waiter->index;
        waiter->settled = true; /* the waiter may vanish as soon as the lock is released */
    }
}

static void count_batch_result(struct pst_producer *producer, const struct batch *batch,
                               const struct batch_result *result)
{
    if (result->code == PST_ERR_NONE) {
        producer->stats.records_delivered += (uint64_t)batch->count;
        return;
    }
    producer->stats.records_failed += (uint64_t)batch->count;
    producer->transaction.has_lost |= batch->numbered;
    transaction_fail(producer, result->code, result->text);
}

static void keep_report_for_poll(struct pst_producer *producer, struct batch *batch,
                                 const struct batch_result *result)
{
    batch->result = *result;
    batch->result_text = result->code == PST_ERR_NONE ? NULL : strdup(result->text);
    batch->result.text = batch->result_text != NULL ? batch->result_text : "";
    list_push_back(&producer->reports, &batch->link);
}

void producer_batch_finish(struct pst_producer *producer, struct batch *batch,
                           const struct batch_result *result)
{
    bool has_callback = producer->on_delivery != NULL, is_polled;

    pthread_mutex_lock(&producer->lock);
    is_polled = producer->ready.is_open;
    list_remove(&batch->link);
    for (const struct batch_waiter *waiter = batch->waiters; has_callback && waiter != NULL;
         waiter = waiter->next)
        batch->tags[waiter->index].tag = &awaited_tag;
    if (has_callback && !is_polled) {
        producer->calling_back = true;
        call_back(producer, batch, result);
        producer->calling_back = false;
    }
    settle_waiters(batch, result);
    count_batch_result(producer, batch, result);
    list_remove(&batch->order);
    if (has_callback && is_polled)
        keep_report_for_poll(producer, batch, result);
    else
        producer_batch_release(producer, batch);
    pthread_mutex_unlock(&producer->lock);
}

void producer_signal_progress(struct pst_producer *producer)
{
    pthread_mutex_lock(&producer->lock);
    ready_fd_set(&producer->ready, true);
    pthread_mutex_unlock(&producer->lock);
    pthread_cond_broadcast(&producer->progress);
}

/* ---- the application's event loop ---- */

/* Reports that arrive meanwhile wait for the next call, so that the event loop gets its turn. */
void producer_run_reports(struct pst_producer *producer)
{
    const struct list *last = producer->reports.previous;
    bool is_done = list_is_empty(&producer->reports);

    if (producer->polling)
        return;
    producer->polling = true;
    while (!is_done) {
        struct batch *batch = CONTAINER_OF(producer->reports.next, struct batch, link);

        is_done = &batch->link == last;
        list_remove(&batch->link);
        call_back(producer, batch, &batch->result);
        producer_batch_release(producer, batch);
    }
    producer->polling = false;
}

pst_err_t pst_producer_fd(struct pst_producer *producer, int *ret_fd, struct pst_error *error)
{
    pst_err_t code;

    if (producer == NULL || ret_fd == NULL)
        return error_set(error, PST_ERR_INVALID_ARGUMENT, "producer and ret_fd must be given");
    code = client_check(producer->client, error);
    if (code != PST_ERR_NONE)
        return code;
    pthread_mutex_lock(&producer->lock);
    code = ready_fd_get(&producer->ready, ret_fd, error);
    pthread_mutex_unlock(&producer->lock);
    return code;
}

pst_err_t pst_producer_poll(struct pst_producer *producer, struct pst_error *error)
{
    pst_err_t code;

    if (producer == NULL)
        return error_set(error, PST_ERR_INVALID_ARGUMENT, "producer must be given");
    code = client_check(producer->client, error);
    if (code != PST_ERR_NONE)
        return code;
    pthread_mutex_lock(&producer->lock);
    if (!producer->polling) /* first, so that a later report is a new edge for EPOLLET */
        ready_fd_set(&producer->ready, false);
    producer_run_reports(producer);
    code = producer_fatal_error(producer, error);
    pthread_mutex_unlock(&producer->lock);
    return code;
}

/* ---- failing batches ---- */

void producer_batch_withdraw(struct pst_producer *producer, struct batch *batch)
{
    batch->closed = true;
    batch->abandoned = batch->in_flight;
    batch->has_two_owners = batch->in_flight;
    batch_queue_drop(batch->queue, batch);
    producer_update_active(producer, batch->queue);
}

static bool is_batch_selected(const struct batch *batch, enum batch_selection selection)
{
    if (selection == BATCHES_NEVER_SENT)
        return batch->attempts == 0 && !batch->numbered;
    return selection == BATCHES_ALL || !batch->in_flight;
}

void producer_fail_batches(struct pst_producer *producer, enum batch_selection selection, pst_err_t code,
                           const char *text)
{
    struct batch_result result = {.code = code, .text = text, .base_offset = -1, .append_time_ms = -1};
    struct list failed;

    list_init(&failed);
    pthread_mutex_lock(&producer->lock);
    LIST_FOR_EACH (link, &producer->all) {
        struct batch *batch = CONTAINER_OF(link, struct batch, order);

        if (is_batch_selected(batch, selection)) {
            producer_batch_withdraw(producer, batch);
            list_push_back(&failed, &batch->link);
        }
    }
    pthread_mutex_unlock(&producer->lock);
    if (list_is_empty(&failed))
        return;
    LIST_FOR_EACH (link, &failed)
        producer_batch_finish(producer, CONTAINER_OF(link, struct batch, link), &result);
    producer_signal_progress(producer);
}

void producer_end(struct pst_producer *producer, pst_err_t code, const char *text)
{
    pthread_mutex_lock(&producer->lock);
    if (producer->fatal.code == PST_ERR_NONE) {
        error_set(&producer->fatal, code, "%s", text);
        events_emit(&producer->client->events, (struct pst_event){.type = PST_EVENT_FATAL, .code = code},
                    "the producer has stopped: %s", text);
    }
    pthread_mutex_unlock(&producer->lock);
    producer_fail_batches(producer, BATCHES_WAITING, code, text);
    producer_signal_progress(producer);
}

struct producer_purge {
    struct pst_producer *producer;
    enum batch_selection selection;
};

static void purge_batches(void *arg)
{
    const struct producer_purge *purge = arg;

    producer_fail_batches(purge->producer, purge->selection, PST_ERR_PURGED, pst_err_text(PST_ERR_PURGED));
    producer_pump(purge->producer); /* an abort may have waited for these records */
}

pst_err_t pst_producer_purge(struct pst_producer *producer, enum pst_purge which, struct pst_error *error)
{
    struct producer_purge purge = {producer, which == PST_PURGE_ALL ? BATCHES_ALL : BATCHES_NEVER_SENT};
    pst_err_t code = producer_check_blocking_call(producer, error);

    if (code != PST_ERR_NONE)
        return code;
    if (which != PST_PURGE_UNSENT && which != PST_PURGE_ALL)
        return error_set(error, PST_ERR_INVALID_ARGUMENT, "pass PST_PURGE_UNSENT or PST_PURGE_ALL");
    reactor_run(&producer->client->reactor, purge_batches, &purge);
    return PST_ERR_NONE;
}
