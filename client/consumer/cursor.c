#include "client/consumer/cursor.h"
#include "protocol/error_codes.h"

#include "client/consumer/consumer.h"
#include "common/array.h"

#include <stdio.h>
#include <stdlib.h>

#define FAILURES_BEFORE_REPORT 10 /* consecutive failures before an error is reported: a few seconds */

/* auto.offset.reset, in the order of its choices */
enum { RESET_TO_LATEST, RESET_TO_EARLIEST, RESET_NONE };

struct cursor *cursor_new(struct pst_consumer *consumer, const char *topic, int32_t partition)
{
    struct cursor *cursor = calloc(1, sizeof *cursor);

    if (cursor == NULL)
        return NULL;
    cursor->topic = cluster_topic(&consumer->client->cluster, topic, true);
    if (cursor->topic == NULL) {
        free(cursor);
        return NULL;
    }
    list_init(&cursor->link);
    cursor->references = 1;
    cursor->assigned = true;
    cursor->partition = partition;
    cursor->replica = -1;
    cursor->fetch_epoch = cursor->position_epoch = cursor->checked_epoch = -1;
    cursor->low = cursor->high = cursor->stable = NO_OFFSET;
    return cursor;
}

void cursor_drop(struct cursor *cursor)
{
    if (--cursor->references == 0)
        free(cursor);
}

void cursor_reset(struct pst_consumer *consumer, struct cursor *cursor, pst_err_t code)
{
    switch (client_option(consumer->client, OPTION_OFFSET_RESET)) {
    case RESET_TO_LATEST:
        cursor->target = PST_TIME_LATEST;
        break;
    case RESET_TO_EARLIEST:
        cursor->target = PST_TIME_EARLIEST;
        break;
    default:
        cursor_stop(consumer, cursor, code, cursor->fetch_offset, NULL);
        return;
    }
    cursor->state = CURSOR_RESOLVE;
}

void cursor_set_offset(struct cursor *cursor, int64_t offset, int32_t epoch)
{
    cursor->state = CURSOR_FETCH;
    cursor->fetch_offset = cursor->position = offset;
    cursor->fetch_epoch = cursor->position_epoch = epoch;
    cursor->checked_epoch = -1;
    cursor->failures = 0;
}

void cursor_truncate(struct pst_consumer *consumer, struct cursor *cursor, int64_t end, int32_t epoch)
{
    int32_t checked_epoch = cursor->checked_epoch;
    char text[PST_ERROR_TEXT_BYTES];

    cursor->generation++; /* discards the prefetched records */
    cursor->reported_end = -1;
    if (cursor->fetch_offset != cursor->position) { /* the consumed records may match: validate them */
        cursor_set_offset(cursor, cursor->position, cursor->position_epoch);
    } else if (client_option(consumer->client, OPTION_OFFSET_RESET) == RESET_NONE) {
        snprintf(text, sizeof text, "offset %lld was read, but the new leader's log differs %s%lld",
                 (long long)cursor->position, end < 0 ? "somewhere below " : "from ",
                 (long long)(end < 0 ? cursor->position : end));
        cursor_stop(consumer, cursor, PST_ERR_LOG_TRUNCATED, end, text);
    } else if (end < 0) {
        cursor_reset(consumer, cursor, PST_ERR_LOG_TRUNCATED);
    } else {
        cursor_set_offset(cursor, end, epoch);
        cursor->checked_epoch = checked_epoch;
    }
}

void cursor_move(struct pst_consumer *consumer, struct cursor *cursor, int64_t offset)
{
    cursor->generation++;
    cursor->reported_end = -1;
    cursor->failures = 0;
    cursor->retry_at_us = 0;
    cursor->position = NO_OFFSET;
    cursor->position_epoch = -1;
    cursor->state = CURSOR_RESOLVE;
    if (offset >= 0) {
        cursor_set_offset(cursor, offset, -1);
    } else if (offset == PST_OFFSET_STORED) {
        cursor->state = CURSOR_NEEDS_COMMITTED;
    } else if (offset == PST_OFFSET_RESET) {
        cursor->fetch_offset = -1;
        cursor_reset(consumer, cursor, PST_ERR_NO_OFFSET);
    } else {
        cursor->target = offset == PST_OFFSET_END ? PST_TIME_LATEST : PST_TIME_EARLIEST;
    }
}

struct cursor *cursor_find(struct pst_consumer *consumer, const char *topic, int32_t partition)
{
    LIST_FOR_EACH (link, &consumer->cursors) {
        struct cursor *cursor = CONTAINER_OF(link, struct cursor, link);

        if (cursor->partition == partition && strcmp(cursor->topic->name, topic) == 0)
            return cursor;
    }
    return NULL;
}

void cursor_back_off(struct pst_consumer *consumer, struct cursor *cursor)
{
    int64_t pause_ms = client_option(consumer->client, OPTION_RETRY);

    for (unsigned i = 0; i < cursor->failures && pause_ms < client_option(consumer->client, OPTION_RETRY_MAX);
         i++)
        pause_ms *= 2;
    cursor->failures++;
    cursor->retry_at_us = client_now_us(consumer->client) + pause_ms * 1000;
}

void cursor_retry(struct pst_consumer *consumer, struct cursor *cursor, pst_err_t code)
{
    cursor_back_off(consumer, cursor);
    if (cursor->failures == FAILURES_BEFORE_REPORT && code != PST_ERR_NONE && code != PST_ERR_CLOSED &&
        (!pst_err_is_retriable(code) || code == KAFKA_CORRUPT_MESSAGE))
        consumer_queue_event(consumer, cursor, code, cursor->fetch_offset, NULL);
    cluster_refresh(&consumer->client->cluster);
}

void cursor_stop(struct pst_consumer *consumer, struct cursor *cursor, pst_err_t code, int64_t offset,
                 const char *text)
{
    cursor->state = CURSOR_STOPPED;
    consumer_queue_event(consumer, cursor, code, offset, text);
}

bool cursor_error_is_retriable(pst_err_t code)
{
    return error_is_transient(code) || code == PST_ERR_CLOSED || code == PST_ERR_BAD_RESPONSE;
}

/* ---- partitions in requests ---- */

bool parts_add(struct parts *parts, struct cursor *cursor, int64_t offset, int32_t epoch)
{
    if (!ARRAY_RESERVE(parts->items, parts->capacity, parts->count + 1))
        return false;
    cursor->references++;
    parts->items[parts->count++] = (struct part){cursor, cursor->generation, offset, epoch};
    return true;
}

static int compare_part_topics(const void *a, const void *b)
{
    const struct part *left = a, *right = b;

    return ((uintptr_t)left->cursor->topic > (uintptr_t)right->cursor->topic) -
           ((uintptr_t)left->cursor->topic < (uintptr_t)right->cursor->topic);
}

void parts_sort(struct parts *parts)
{
    qsort(parts->items, parts->count, sizeof *parts->items, compare_part_topics);
}

bool parts_is_new_topic(const struct parts *parts, size_t i)
{
    return i == 0 || parts->items[i].cursor->topic != parts->items[i - 1].cursor->topic;
}

bool part_is_current(const struct part *part)
{
    return part->cursor->assigned && part->cursor->generation == part->generation;
}

void parts_free(struct pst_consumer *consumer, struct parts *parts)
{
    pthread_mutex_lock(&consumer->lock);
    for (size_t i = 0; i < parts->count; i++)
        if (parts->items[i].cursor != NULL)
            cursor_drop(parts->items[i].cursor);
    pthread_mutex_unlock(&consumer->lock);
    free(parts->items);
    *parts = (struct parts){0};
}

/* Responses usually have the request's order. */
struct part *parts_find(struct parts *parts, size_t *hint, struct str name, const struct uuid *id,
                        int32_t partition)
{
    for (size_t tried = 0; tried < parts->count; tried++) {
        size_t at = (*hint + tried) % parts->count;
        const struct cursor *cursor = parts->items[at].cursor;

        if (cursor == NULL || cursor->partition != partition)
            continue;
        if (id != NULL ? !uuid_equal(&cursor->topic->id, id) : !str_equal_text(name, cursor->topic->name))
            continue;
        *hint = at + 1;
        return &parts->items[at];
    }
    return NULL;
}

void part_done(struct part *part)
{
    cursor_drop(part->cursor);
    part->cursor = NULL;
}
