/* What the consumer tells the application besides records: errors and statistics. */
#include "client/consumer/consumer.h"

#include "client/core/result.h"
#include "common/minmax.h"

#define FAILURES_BEFORE_REPORT 10 /* a few seconds */

/* ---- errors ---- */

bool consumer_error_may_pass(pst_err_t code)
{
    return error_action(code) == ERROR_RETRY || error_is_transient(code) || code == PST_ERR_BAD_RESPONSE;
}

bool consumer_note_refusal(struct pst_consumer *consumer, struct refusals *refusals, struct pst_event event,
                           const char *text)
{
    if (refusals->emitted != event.code)
        events_emit(&consumer->client->events, event, "%s", text);
    refusals->emitted = event.code;
    refusals->count++;
    if (consumer_error_may_pass(event.code))
        return refusals->returned == PST_ERR_NONE && refusals->count >= FAILURES_BEFORE_REPORT;
    return refusals->returned != event.code;
}

bool consumer_queue_failure(struct pst_consumer *consumer, pst_err_t code, const char *topic,
                            const char *text)
{
    struct consumer_events *events = &consumer->events;
    bool is_fatal = error_action(code) == ERROR_FATAL, queued;

    pthread_mutex_lock(&consumer->lock);
    queued = events->failure.code == PST_ERR_NONE || (is_fatal && !events->is_fatal);
    if (queued) {
        error_set(&events->failure, code, "%s", text);
        events->failed_topic = topic;
        events->is_fatal = is_fatal;
        if (is_fatal)
            events_emit(&consumer->client->events, (struct pst_event){.type = PST_EVENT_FATAL, .code = code},
                        "%s", text);
        consumer_signal_events(consumer);
    }
    pthread_mutex_unlock(&consumer->lock);
    return queued;
}

void consumer_forget_failure(struct pst_consumer *consumer)
{
    pthread_mutex_lock(&consumer->lock);
    if (consumer->events.is_fatal)
        consumer->events.failure.code = PST_ERR_NONE;
    consumer->events.is_fatal = false;
    pthread_mutex_unlock(&consumer->lock);
}

/* ---- statistics ---- */

static struct pst_partition_stats cursor_stats(const struct pst_consumer *consumer,
                                               const struct cursor *cursor, const char *topic)
{
    int64_t end = cursor_end(consumer, cursor);

    return (struct pst_partition_stats){
        .topic = topic,
        .partition = cursor->partition,
        .paused = cursor->paused,
        .position = max_i64(cursor->position, -1),
        .committed = max_i64(cursor->committed, -1),
        .end = max_i64(end, -1),
        .lag = end < 0 || cursor->position < 0 ? -1 : max_i64(end - cursor->position, 0),
        .unfinished = unfinished_count(&cursor->unfinished),
        .prefetched_bytes = cursor->queued_bytes};
}

/* The caller holds the lock. */
static bool copy_consumer_stats(const struct pst_consumer *consumer, struct arena *arena,
                                struct pst_consumer_stats *to)
{
    struct pst_partition_stats *partitions = arena_array(arena, consumer->cursor_count, sizeof *partitions);

    *to = consumer->stats;
    to->prefetched_bytes = consumer->queued_bytes;
    to->partitions = partitions;
    to->partition_count = consumer->cursor_count;
    for (size_t i = 0; partitions != NULL && i < consumer->cursor_count; i++) {
        const struct cursor *cursor = consumer->sorted[i];

        partitions[i] = cursor_stats(consumer, cursor, arena_str_dup(arena, str_of(cursor->topic->name)));
        if (partitions[i].topic == NULL)
            return false;
    }
    return partitions != NULL;
}

pst_err_t pst_consumer_stats(struct pst_consumer *consumer, const struct pst_consumer_stats **ret,
                             struct pst_error *error)
{
    struct pst_consumer_stats *stats;
    struct arena *arena;
    pst_err_t code;
    bool copied;

    if (consumer == NULL || ret == NULL)
        return error_set(error, PST_ERR_INVALID_ARGUMENT, "consumer and ret must be given");
    code = client_check(consumer->client, error);
    if (code != PST_ERR_NONE)
        return code;
    stats = result_new(sizeof *stats, &arena);
    pthread_mutex_lock(&consumer->lock);
    copied = stats != NULL && copy_consumer_stats(consumer, arena, stats);
    pthread_mutex_unlock(&consumer->lock);
    if (!copied) {
        pst_result_free(stats);
        return error_set_code(error, PST_ERR_NO_MEMORY);
    }
    *ret = stats;
    return PST_ERR_NONE;
}
