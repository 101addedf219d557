#include "client/consumer/cursor.h"
#include "protocol/error_codes.h"

#include "client/consumer/consumer.h"
#include "common/array.h"
#include "common/bisect.h"
#include "common/compare.h"
#include "common/minmax.h"

#include <stdio.h>
#include <stdlib.h>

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
    cursor->committed = cursor->unmarked = cursor->failed = cursor->pending = cursor->sent = NO_OFFSET;
    cursor->partition = partition;
    cursor->replica = -1;
    cursor->fetch_epoch = cursor->position_epoch = cursor->checked_epoch = -1;
    cursor->low = cursor->high = cursor->stable = NO_OFFSET;
    return cursor;
}

void cursor_drop(struct cursor *cursor)
{
    if (--cursor->references > 0)
        return;
    unfinished_free(&cursor->unfinished);
    free(cursor);
}

/* ---- the assignment ---- */

/* Sets *ret_at to the index in `sorted` where the partition is or belongs. */
static struct cursor *search_cursors(const struct pst_consumer *consumer, const char *topic,
                                     int32_t partition, size_t *ret_at)
{
    struct cursor *const *all = consumer->sorted;
    size_t at;

    BISECT(at, consumer->cursor_count,
           compare_topic_partitions(all[at]->topic->name, all[at]->partition, topic, partition) < 0);
    *ret_at = at;
    if (at == consumer->cursor_count || all[at]->partition != partition ||
        strcmp(all[at]->topic->name, topic) != 0)
        return NULL;
    return all[at];
}

struct cursor *cursor_find(struct pst_consumer *consumer, const char *topic, int32_t partition)
{
    size_t at;

    return search_cursors(consumer, topic, partition, &at);
}

bool cursors_reserve(struct pst_consumer *consumer, size_t count)
{
    return ARRAY_RESERVE(consumer->sorted, consumer->sorted_capacity, consumer->cursor_count + count);
}

void cursor_assign(struct pst_consumer *consumer, struct cursor *cursor, int64_t offset)
{
    size_t at;
    struct cursor *old = search_cursors(consumer, cursor->topic->name, cursor->partition, &at);

    if (old != NULL)
        cursor_unassign(consumer, old);
    memmove(consumer->sorted + at + 1, consumer->sorted + at,
            (consumer->cursor_count - at) * sizeof(struct cursor *));
    consumer->cursor_count++;
    consumer->sorted[at] = cursor;
    cursor->assigned = true;
    list_push_back(&consumer->cursors, &cursor->link);
    cursor_move(consumer, cursor, offset);
}

void cursor_unassign(struct pst_consumer *consumer, struct cursor *cursor)
{
    size_t at;

    search_cursors(consumer, cursor->topic->name, cursor->partition, &at);
    consumer->cursor_count--;
    memmove(consumer->sorted + at, consumer->sorted + at + 1,
            (consumer->cursor_count - at) * sizeof(struct cursor *));
    if (consumer->last_read == cursor)
        consumer->last_read = NULL;
    list_remove(&cursor->link);
    cursor->assigned = false;
    consumer->has_revoked_records |= cursor->pending != NO_OFFSET;
    consumer_keep_unmarked(consumer, cursor);
    cursor_drop(cursor);
}

/* ---- positions ---- */

void cursor_invalidate(struct pst_consumer *consumer, struct cursor *cursor)
{
    if (++consumer->generation == GENERATION_NONE)
        consumer->generation = GENERATION_ANY + 1;
    cursor->generation = consumer->generation;
    cursor->reported_end = -1;
    cursor->refusals = (struct refusals){0};
}

void cursor_rewind(struct pst_consumer *consumer, struct cursor *cursor)
{
    if (cursor->state == CURSOR_STOPPED || cursor->position == NO_OFFSET ||
        cursor->position >= cursor->fetch_offset)
        return;
    cursor_invalidate(consumer, cursor);
    cursor->state = CURSOR_FETCH;
    cursor->fetch_offset = cursor->position;
    cursor->fetch_epoch = cursor->position_epoch;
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
    case RESET_BY_DURATION:
        cursor->target = max_i64(0, clock_wall_ms(consumer->client->reactor.clock) -
                                        config_reset_duration_ms(consumer->client->config));
        break;
    default:
        cursor_stop(consumer, cursor, code, cursor->fetch_offset, NULL);
        return;
    }
    cursor->state = CURSOR_RESOLVE;
    cursor->reset_cause = code;
    cursor->reset_from = cursor->position == NO_OFFSET ? -1 : cursor->position;
}

void cursor_set_offset(struct cursor *cursor, int64_t offset, int32_t epoch)
{
    cursor->state = CURSOR_FETCH;
    cursor->fetch_offset = cursor->position = offset;
    cursor->fetch_epoch = cursor->position_epoch = epoch;
    cursor->checked_epoch = -1;
    cursor->failures = 0;
    unfinished_remove_from(&cursor->unfinished, offset);
    if (cursor->failed >= offset)
        cursor->failed = NO_OFFSET;
    if (cursor->pending > offset) {
        cursor->pending = offset;
        cursor->pending_epoch = epoch;
    }
}

void cursor_truncate(struct pst_consumer *consumer, struct cursor *cursor, int64_t end, int32_t epoch)
{
    int32_t checked_epoch = cursor->checked_epoch;
    char text[PST_ERROR_TEXT_BYTES];

    cursor_invalidate(consumer, cursor);
    if (cursor->fetch_offset != cursor->position) { /* the consumed records may match: validate them */
        cursor_set_offset(cursor, cursor->position, cursor->position_epoch);
        return;
    }
    snprintf(text, sizeof text, "offset %lld was read, but the new leader's log differs %s%lld",
             (long long)cursor->position, end < 0 ? "somewhere below " : "from ",
             (long long)(end < 0 ? cursor->position : end));
    consumer->stats.truncations++;
    events_emit(&consumer->client->events,
                cursor_event(cursor, PST_EVENT_TRUNCATED, PST_ERR_LOG_TRUNCATED, cursor->position, end),
                "%s-%d: %s", cursor->topic->name, cursor->partition, text);
    if (client_option(consumer->client, OPTION_OFFSET_RESET) == RESET_NONE) {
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
    cursor_invalidate(consumer, cursor);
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
    cursor->reset_cause = PST_ERR_NONE;
}

bool cursor_is_seeking(const struct cursor *cursor)
{
    return (cursor->state == CURSOR_RESOLVE || cursor->state == CURSOR_RESOLVING) &&
           cursor->reset_cause == PST_ERR_NONE;
}

int64_t cursor_end(const struct pst_consumer *consumer, const struct cursor *cursor)
{
    return client_option(consumer->client, OPTION_ISOLATION) == 1 && cursor->stable >= 0 ? cursor->stable
                                                                                         : cursor->high;
}

/* ---- errors ---- */

struct pst_event cursor_event(const struct cursor *cursor, enum pst_event_type type, pst_err_t code,
                              int64_t offset, int64_t new_offset)
{
    return (struct pst_event){.type = type,
                              .code = code,
                              .topic = cursor->topic->name,
                              .partition = cursor->partition,
                              .offset = offset,
                              .new_offset = new_offset};
}

void cursor_back_off(struct pst_consumer *consumer, struct cursor *cursor)
{
    cursor->retry_at_us =
        client_now_us(consumer->client) + config_backoff_us(consumer->client->config, cursor->failures++);
}

void cursor_report(struct pst_consumer *consumer, struct cursor *cursor, pst_err_t code)
{
    int64_t offset = cursor->position == NO_OFFSET ? -1 : cursor->fetch_offset;
    char text[PST_ERROR_TEXT_BYTES];

    if (code == PST_ERR_NONE || error_action(code) == ERROR_RETRY)
        return;
    snprintf(text, sizeof text, "%.100s-%d: %s", cursor->topic->name, cursor->partition, pst_err_text(code));
    if (consumer_note_refusal(consumer, &cursor->refusals,
                              cursor_event(cursor, PST_EVENT_REFUSED, code, offset, -1), text)) {
        cursor->refusals.returned = code;
        consumer_queue_event(consumer, cursor, code, offset, NULL);
    }
}

void cursor_retry(struct pst_consumer *consumer, struct cursor *cursor, pst_err_t code)
{
    cursor_report(consumer, cursor, code);
    cursor_back_off(consumer, cursor);
    consumer->needs_metadata = true;
}

void cursor_stop(struct pst_consumer *consumer, struct cursor *cursor, pst_err_t code, int64_t offset,
                 const char *text)
{
    cursor->state = CURSOR_STOPPED;
    consumer_queue_event(consumer, cursor, code, offset, text);
}

/* ---- partitions in requests ---- */

bool parts_add(struct parts *parts, struct cursor *cursor, int64_t offset, int32_t epoch)
{
    if (!ARRAY_RESERVE(parts->items, parts->capacity, parts->count + 1))
        return false;
    cursor->references++;
    parts->items[parts->count++] = (struct part){cursor, cursor->generation, offset, epoch, false};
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

void parts_clear(struct parts *parts)
{
    for (size_t i = 0; i < parts->count; i++)
        if (parts->items[i].cursor != NULL)
            cursor_drop(parts->items[i].cursor);
    parts->count = 0;
}

void parts_free(struct pst_consumer *consumer, struct parts *parts)
{
    pthread_mutex_lock(&consumer->lock);
    parts_clear(parts);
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
