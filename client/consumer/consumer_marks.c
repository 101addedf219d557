/* Decides which offsets a commit may cover: those before the first record that the application has not
 * finished. */
#include "client/consumer/consumer.h"

#include "common/os/monotonic_cond.h"
#include "protocol/error_codes.h"

#include <stdlib.h>

/* An application may never mark the records of revoked partitions, if it tracks offsets itself.  So until it
 * has used the consumer in a transaction, their cursors are dropped when they exceed this size. */
#define REVOKED_BYTES_MAX ((size_t)8 << 20)

enum mark_kind { MARK_ONE, MARK_THROUGH, MARK_FAILED };

/* The caller holds the lock. */
static pst_err_t mark_in_cursor(struct cursor *cursor, const struct pst_message *message, enum mark_kind kind,
                                struct pst_error *error)
{
    int64_t count_before = kind == MARK_FAILED ? unfinished_count(&cursor->unfinished) : 0;

    if (kind == MARK_THROUGH) {
        unfinished_remove_through(&cursor->unfinished, message->offset, message->generation);
        return PST_ERR_NONE;
    }
    if (unfinished_covers_gaps(&cursor->unfinished))
        return error_set(
            error, PST_ERR_INVALID_ARGUMENT,
            "%.100s-%d: too many records were polled before the first mark; use pst_consumer_mark_through",
            message->topic, message->partition);
    if (!unfinished_remove(&cursor->unfinished, message->offset, message->generation))
        return error_set_code(error, PST_ERR_NO_MEMORY);
    if (kind == MARK_FAILED && unfinished_count(&cursor->unfinished) < count_before &&
        (cursor->failed == NO_OFFSET || message->offset < cursor->failed))
        cursor->failed = message->offset;
    return PST_ERR_NONE;
}

/* The caller holds the lock. */
static void mark_in_revoked(struct pst_consumer *consumer, const struct pst_message *message,
                            enum mark_kind kind)
{
    LIST_FOR_EACH (link, &consumer->revoked) {
        struct cursor *cursor = CONTAINER_OF(link, struct cursor, link);

        if (cursor->partition != message->partition || strcmp(cursor->topic->name, message->topic) != 0)
            continue;
        mark_in_cursor(cursor, message, kind, NULL);
        if (unfinished_first(&cursor->unfinished) == NULL) {
            list_remove(link);
            cursor_drop(cursor);
        }
    }
}

static pst_err_t mark_records(struct pst_consumer *consumer, const struct pst_message *message,
                              enum mark_kind kind, struct pst_error *error)
{
    struct cursor *cursor;
    pst_err_t code;

    if (consumer == NULL || message == NULL || message->topic == NULL ||
        message->generation == GENERATION_NONE)
        return error_set(error, PST_ERR_INVALID_ARGUMENT, "a consumer and a record must be given");
    if (consumer->group == NULL || client_option(consumer->client, OPTION_AUTO_STORE))
        return error_set(error, PST_ERR_INVALID_CONFIG,
                         "to mark records, set group.id and enable.auto.offset.store=false");
    code = client_check(consumer->client, error);
    if (code != PST_ERR_NONE)
        return code;
    pthread_mutex_lock(&consumer->lock);
    consumer->has_failed_records |= kind == MARK_FAILED;
    mark_in_revoked(consumer, message, kind);
    cursor = cursor_find(consumer, message->topic, message->partition);
    code = cursor != NULL ? mark_in_cursor(cursor, message, kind, error)
                          : error_set(error, PST_ERR_UNKNOWN_PARTITION, "%.100s-%d is not assigned",
                                      message->topic, message->partition);
    if (consumer->is_waiting && (cursor == NULL || unfinished_first(&cursor->unfinished) == NULL))
        pthread_cond_signal(&consumer->arrived);
    pthread_mutex_unlock(&consumer->lock);
    return code;
}

pst_err_t pst_consumer_mark(struct pst_consumer *consumer, const struct pst_message *message,
                            struct pst_error *error)
{
    return mark_records(consumer, message, MARK_ONE, error);
}

pst_err_t pst_consumer_mark_through(struct pst_consumer *consumer, const struct pst_message *message,
                                    struct pst_error *error)
{
    return mark_records(consumer, message, MARK_THROUGH, error);
}

pst_err_t pst_consumer_mark_failed(struct pst_consumer *consumer, const struct pst_message *message,
                                   struct pst_error *error)
{
    return mark_records(consumer, message, MARK_FAILED, error);
}

void consumer_keep_unmarked(struct pst_consumer *consumer, struct cursor *cursor)
{
    if (client_option(consumer->client, OPTION_AUTO_STORE) ||
        client_option(consumer->client, OPTION_AUTO_COMMIT) || unfinished_first(&cursor->unfinished) == NULL)
        return;
    if (!consumer->has_transactions && consumer->revoked_bytes > REVOKED_BYTES_MAX)
        consumer_drop_revoked(consumer);
    consumer->revoked_bytes += sizeof *cursor + cursor->unfinished.capacity * sizeof(struct unfinished_range);
    cursor->references++;
    list_push_back(&consumer->revoked, &cursor->link);
}

void consumer_drop_revoked(struct pst_consumer *consumer)
{
    LIST_FOR_EACH (link, &consumer->revoked) {
        list_remove(link);
        cursor_drop(CONTAINER_OF(link, struct cursor, link));
    }
    consumer->revoked_bytes = 0;
}

/* The caller holds the lock.  Returns a cursor with unfinished records, or NULL.  The assigned cursors below
 * index *at have none. */
static const struct cursor *next_unmarked(const struct pst_consumer *consumer, size_t *at)
{
    for (; *at < consumer->cursor_count; ++*at)
        if (unfinished_first(&consumer->sorted[*at]->unfinished) != NULL)
            return consumer->sorted[*at];
    return list_is_empty(&consumer->revoked) ? NULL
                                             : CONTAINER_OF(consumer->revoked.next, struct cursor, link);
}

pst_err_t consumer_await_marks(struct pst_consumer *consumer, int64_t deadline_us, struct pst_error *error)
{
    const struct cursor *cursor;
    size_t at = 0;

    pthread_mutex_lock(&consumer->lock);
    consumer_finish_last_poll(consumer);
    consumer->is_waiting = true;
    while ((cursor = next_unmarked(consumer, &at)) != NULL && client_now_us(consumer->client) < deadline_us)
        monotonic_cond_wait(&consumer->arrived, &consumer->lock, deadline_us);
    consumer->is_waiting = false;
    if (cursor != NULL)
        error_set(error, PST_ERR_TIMED_OUT,
                  "%.100s-%d: offset %lld is not marked yet; a transaction ends only when every polled "
                  "record is marked",
                  cursor->topic->name, cursor->partition,
                  (long long)unfinished_first(&cursor->unfinished)->first);
    pthread_mutex_unlock(&consumer->lock);
    return cursor == NULL ? PST_ERR_NONE : PST_ERR_TIMED_OUT;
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
        int32_t epoch = first != NULL ? first->epoch : cursor->position_epoch;

        if (cursor->position == NO_OFFSET || is_of_old_topic(cursor))
            continue;
        if (first != NULL && !client_option(consumer->client, OPTION_AUTO_STORE))
            report_missing_mark(consumer, cursor, offset, now_us);
        if (cursor->failed != NO_OFFSET && cursor->failed < offset) {
            offset = cursor->failed;
            epoch = -1;
        }
        ret->is_new |= offset != cursor->committed;
        ret->commits[ret->count++] = (struct pst_commit){.topic = cursor->topic->name,
                                                         .partition = cursor->partition,
                                                         .offset = offset,
                                                         .leader_epoch = epoch};
    }
    pthread_mutex_unlock(&cluster->lock);
    pthread_mutex_unlock(&consumer->lock);
    return ret->commits != NULL;
}
