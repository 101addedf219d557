/* Decides which offsets a commit may cover: those before the first record that the application has not
 * finished. */
#include "client/consumer/consumer.h"

#include "protocol/error_codes.h"

#include <stdlib.h>

static pst_err_t mark_records(struct pst_consumer *consumer, const struct pst_message *message,
                              bool with_earlier, struct pst_error *error)
{
    struct cursor *cursor;
    pst_err_t code;

    if (consumer == NULL || message == NULL || message->generation == GENERATION_NONE)
        return error_set(error, PST_ERR_INVALID_ARGUMENT, "a consumer and a record must be given");
    if (consumer->group == NULL || client_option(consumer->client, OPTION_AUTO_STORE))
        return error_set(error, PST_ERR_INVALID_CONFIG,
                         "to mark records, set group.id and enable.auto.offset.store=false");
    code = consumer_lock_cursor(consumer, message->topic, message->partition, &cursor, error);
    if (code != PST_ERR_NONE)
        return code;
    if (with_earlier)
        unfinished_remove_through(&cursor->unfinished, message->offset, message->generation);
    else if (unfinished_covers_gaps(&cursor->unfinished))
        code = error_set(
            error, PST_ERR_INVALID_ARGUMENT,
            "%.100s-%d: too many records were polled before the first mark; use pst_consumer_mark_through",
            message->topic, message->partition);
    else if (!unfinished_remove(&cursor->unfinished, message->offset, message->generation))
        code = error_set_code(error, PST_ERR_NO_MEMORY);
    pthread_mutex_unlock(&consumer->lock);
    return code;
}

pst_err_t pst_consumer_mark(struct pst_consumer *consumer, const struct pst_message *message,
                            struct pst_error *error)
{
    return mark_records(consumer, message, false, error);
}

pst_err_t pst_consumer_mark_through(struct pst_consumer *consumer, const struct pst_message *message,
                                    struct pst_error *error)
{
    return mark_records(consumer, message, true, error);
}

void consumer_finish_committed(struct pst_consumer *consumer, const struct pst_commit *commits, size_t count)
{
    pthread_mutex_lock(&consumer->lock);
    if (commits == NULL)
        consumer_finish_last_poll(consumer);
    for (size_t i = 0; commits != NULL && i < count; i++) {
        struct cursor *cursor = cursor_find(consumer, commits[i].topic, commits[i].partition);

        if (cursor != NULL)
            unfinished_remove_through(&cursor->unfinished, commits[i].offset - 1, GENERATION_ANY);
    }
    pthread_mutex_unlock(&consumer->lock);
}

/* The caller holds the consumer's and the cluster's locks.  Returns true if the cursor's topic was
 * deleted.  Its position is meaningless in a new topic of the same name. */
static bool is_of_old_topic(const struct cursor *cursor)
{
    return cursor->topic->error == KAFKA_UNKNOWN_TOPIC_OR_PARTITION ||
           (!uuid_is_zero(&cursor->topic_id) && !uuid_equal(&cursor->topic_id, &cursor->topic->id));
}

/* Without a report, one forgotten mark would silently end the progress of the partition's commits. */
static void report_missing_mark(struct pst_consumer *consumer, struct cursor *cursor, int64_t offset,
                                int64_t now_us)
{
    if (cursor->unmarked != offset) {
        cursor->unmarked = offset;
        cursor->mark_due_us = now_us + client_option(consumer->client, OPTION_POLL_INTERVAL) * 1000;
    }
    if (now_us < cursor->mark_due_us)
        return;
    cursor->mark_due_us = INT64_MAX;
    events_emit(&consumer->client->events,
                cursor_event(cursor, PST_EVENT_COMMIT_FAILED, PST_ERR_TIMED_OUT, offset, -1),
                "%s-%d: commits cannot pass offset %lld, which the application has not marked as done within "
                "max.poll.interval.ms",
                cursor->topic->name, cursor->partition, (long long)offset);
}

bool consumer_list_progress(struct pst_consumer *consumer, struct consumer_progress *ret)
{
    struct cluster *cluster = &consumer->client->cluster;
    int64_t now_us = client_now_us(consumer->client);

    pthread_mutex_lock(&consumer->lock);
    *ret = (struct consumer_progress){.commits = calloc(consumer->cursor_count + 1, sizeof *ret->commits)};
    pthread_mutex_lock(&cluster->lock);
    for (size_t i = 0; ret->commits != NULL && i < consumer->cursor_count; i++) {
        struct cursor *cursor = consumer->sorted[i];
        const struct unfinished_range *first = unfinished_first(&cursor->unfinished);
        int64_t offset = first != NULL ? first->first : cursor->position;

        if (cursor->position == NO_OFFSET || is_of_old_topic(cursor))
            continue;
        if (first != NULL && !client_option(consumer->client, OPTION_AUTO_STORE))
            report_missing_mark(consumer, cursor, offset, now_us);
        ret->is_new |= offset != cursor->committed;
        ret->commits[ret->count++] =
            (struct pst_commit){.topic = cursor->topic->name,
                                .partition = cursor->partition,
                                .offset = offset,
                                .leader_epoch = first != NULL ? first->epoch : cursor->position_epoch};
    }
    pthread_mutex_unlock(&cluster->lock);
    pthread_mutex_unlock(&consumer->lock);
    return ret->commits != NULL;
}
