#include "protocol/ops/redrive/selection.h"

#include "common/hashmap.h"
#include "common/minmax.h"
#include "protocol/ops/redrive/letter_filter.h"

#include <inttypes.h>

#define SEEN_MAX     (2 * (size_t)DUPLICATE_DISTANCE)
#define LEFT_OUT_MAX ((INT64_C(1) << 48) - 1) /* JavaScript's numbers hold it */

/* The key of `seen`. Its value is the dead letter's offset plus one. */
struct original_key {
    struct uuid topic_id;
    int64_t offset;
    int32_t partition;
    int32_t has_copy;
};

static void forget_originals(struct selection *selection)
{
    for (size_t i = 0; i < 2; i++) {
        hashmap_free(selection->seen[i]);
        selection->seen[i] = NULL;
    }
}

static void *seen_value_of(const struct redrive_item *item)
{
    return (void *)((uintptr_t)item->offset + 1);
}

static bool remember_original(struct selection *selection, const struct redrive_item *item)
{
    const struct dead_letter *origin = &item->origin;
    const struct original_key key = {.topic_id = origin->topic_id,
                                     .offset = origin->offset,
                                     .partition = origin->partition,
                                     .has_copy = origin->has_copy};
    struct hashmap **seen = selection->seen;

    if (!selection->finds_duplicates ||
        uuid_is_zero(&origin->topic_id)) /* an offset alone identifies nothing */
        return true;
    if (seen[0] == NULL || hashmap_count(seen[0]) == SEEN_MAX) {
        hashmap_free(seen[1]);
        seen[1] = seen[0];
        seen[0] = hashmap_new();
    }
    if (seen[0] == NULL ||
        hashmap_put(seen[0], str_of_bytes(&key, sizeof key), seen_value_of(item)) != PST_OK)
        return redrive_out_of_memory(selection->cursor.client);
    return true;
}

/* Returns whether another dead letter of the same record, with or without a copy, was dealt with. */
static bool has_other_dead_letter(const struct selection *selection, const struct redrive_item *item,
                                  bool has_copy)
{
    const struct original_key key = {.topic_id = item->origin.topic_id,
                                     .offset = item->origin.offset,
                                     .partition = item->origin.partition,
                                     .has_copy = has_copy};

    for (size_t i = 0; i < 2 && selection->seen[i] != NULL; i++) {
        const void *value = hashmap_get(selection->seen[i], str_of_bytes(&key, sizeof key));

        if (value != NULL && value != seen_value_of(item))
            return true;
    }
    return false;
}

/* Returns false if the cursor's record is not a dead letter of the target. */
static bool read_redrive_item(const struct selection *selection, struct redrive_item *ret)
{
    const struct record *record = &selection->cursor.record;

    *ret = (struct redrive_item){
        .partition = selection->partition, .offset = record->offset, .time_ms = record->timestamp_ms};
    return dead_letter_read(record, &ret->origin) &&
           str_equal(ret->origin.topic, selection->target->topic.name);
}

static bool is_dealt_with(const struct selection *selection, const struct redrive_item *item)
{
    return item->offset < progress_position(selection->progress, progress_key_of(item->origin.group)) ||
           item->offset < progress_position(selection->progress, progress_key_of_run(item->offset));
}

void selection_begin(struct selection *selection, int32_t partition, int64_t group, int64_t end)
{
    forget_originals(selection);
    selection->partition = partition;
    selection->filter = NULL;
    selection->share_group = group;
    selection->counted_end = 0;
    selection->finds_duplicates = false;
    selection->group = group;
    selection->is_between_runs = false;
    fetch_cursor_seek(&selection->cursor, partition, progress_position(selection->progress, group), end);
}

void selection_rewind(struct selection *selection, int64_t group)
{
    selection->group = group;
    selection->is_between_runs = false;
    fetch_cursor_seek(&selection->cursor, selection->partition, progress_position(selection->progress, group),
                      selection->cursor.end);
}

bool selection_recall(struct selection *selection)
{
    struct fetch_cursor *cursor = &selection->cursor;
    int64_t position = cursor->offset, end = cursor->end;
    struct redrive_item item;
    enum pst_status status;

    selection->finds_duplicates = true;
    if (position >= end)
        return true;
    fetch_cursor_seek(cursor, selection->partition, max_i64(position - DUPLICATE_DISTANCE, 0),
                      min_i64(progress_furthest(selection->progress), position + DUPLICATE_DISTANCE));
    for (; (status = fetch_cursor_record(cursor)) == PST_OK; cursor->offset++) {
        if (read_redrive_item(selection, &item) && is_dealt_with(selection, &item) &&
            !remember_original(selection, &item))
            return false;
    }
    fetch_cursor_seek(cursor, selection->partition, position, end);
    return status == PST_EOF;
}

static enum pst_status decide_item_state(struct selection *selection, struct redrive_item *item)
{
    bool has_copy = item->origin.has_copy;
    bool follows_reference = has_other_dead_letter(selection, item, false);
    const struct fetch_cursor *source = has_copy ? &selection->cursor : &selection->target->cursor;
    enum pst_status original = PST_EOF;

    item->state = REDRIVE_DUPLICATE;
    if (has_other_dead_letter(selection, item, true) || (follows_reference && !has_copy))
        return PST_OK;
    if (!has_copy || follows_reference)
        original = target_read_original(selection->target, item);
    if (original != PST_OK && original != PST_EOF)
        return original;
    if (follows_reference &&
        original == PST_OK) /* otherwise the other one may have been skipped as missing */
        return PST_OK;
    item->state = has_copy || original == PST_OK ? REDRIVE_READY : REDRIVE_MISSING;
    if (item->state == REDRIVE_READY) {
        item->record = &source->record;
        item->batch = &source->batch;
    }
    return PST_OK;
}

/* Returns false if the cursor's record is counted already. */
static bool count_record_once(struct selection *selection)
{
    if (selection->cursor.offset < selection->counted_end)
        return false;
    selection->counted_end = selection->cursor.offset + 1;
    return true;
}

static void count_skipped_record(struct selection *selection, bool is_missing)
{
    struct redrive_result *result = selection->cursor.client->result;

    if (!count_record_once(selection))
        return;
    result->skipped++;
    result->missing += is_missing;
}

static void end_filtered_run(struct selection *selection, int64_t end)
{
    if (!selection->is_between_runs)
        selection->former_end = end;
    selection->is_between_runs = true;
}

static void leave_dead_letter(struct selection *selection, const struct redrive_item *item, bool is_untested)
{
    struct redrive_result *result = selection->cursor.client->result;
    const int64_t position[] = {item->partition, item->offset};

    end_filtered_run(selection, item->offset);
    if (!count_record_once(selection))
        return;
    selection->left_out ^= progress_key_of(str_of_bytes(position, sizeof position)) & (LEFT_OUT_MAX - 1);
    if (item->state == REDRIVE_DUPLICATE)
        return;
    if (!is_untested)
        result->unmatched++;
    else if (result->untested++ == 0)
        result->first_untested = (struct letter_position){item->partition, item->offset};
}

/* Returns PST_NOT_FOUND if the dead letter stays. */
static enum pst_status filter_redrive_item(struct selection *selection, const struct redrive_item *item)
{
    enum letter_verdict verdict = letter_filter_test(selection->filter, item, &selection->cursor.record);

    if (verdict == LETTER_FAILS) {
        redrive_fail(selection->cursor.client, KAFKA_NONE,
                     "the condition cannot be tested on the dead letter %d:%" PRId64 ": %s", item->partition,
                     item->offset, selection->filter->problem);
        return PST_CLOSED;
    }
    if (verdict != LETTER_MATCHES) {
        leave_dead_letter(selection, item, verdict == LETTER_IS_UNTESTABLE);
        return PST_NOT_FOUND;
    }
    if (selection->is_between_runs)
        selection->group = progress_key_of_run(item->offset);
    selection->is_between_runs = false;
    return PST_OK;
}

/* A filter's run has no offsets without a record, because the offsets of runs count as dead letters. */
static enum pst_status find_selection_record(struct selection *selection)
{
    int64_t expected = selection->cursor.offset;
    enum pst_status status = fetch_cursor_record(&selection->cursor);

    if (selection->filter != NULL && progress_key_is_run(selection->group) &&
        selection->cursor.offset > expected)
        end_filtered_run(selection, expected);
    return status;
}

static bool is_of_selected_group(const struct selection *selection, const struct redrive_item *item)
{
    int64_t group = selection->filter != NULL ? selection->share_group : selection->group;

    return group == ALL_SHARE_GROUPS || progress_key_is_run(group) ||
           group == progress_key_of(item->origin.group);
}

enum pst_status selection_peek(struct selection *selection, struct redrive_item *ret)
{
    enum pst_status status;

    for (; (status = find_selection_record(selection)) == PST_OK; selection->cursor.offset++) {
        bool is_of_target = read_redrive_item(selection, ret);

        if (is_of_target && is_dealt_with(selection, ret)) {
            if (!remember_original(selection, ret))
                return PST_CLOSED;
        } else if (is_of_target && is_of_selected_group(selection, ret)) {
            status = decide_item_state(selection, ret);
            if (status == PST_OK && selection->filter != NULL)
                status = filter_redrive_item(selection, ret);
            if (status != PST_NOT_FOUND)
                return status;
        } else {
            if (is_of_target && progress_key_is_run(selection->group)) /* a run is of all groups */
                end_filtered_run(selection, ret->offset);
            count_skipped_record(selection, false);
        }
    }
    return status;
}

bool selection_pass(struct selection *selection, const struct redrive_item *item)
{
    if (item->state != REDRIVE_READY)
        count_skipped_record(selection, item->state == REDRIVE_MISSING);
    selection->cursor.offset++;
    return item->state != REDRIVE_READY || remember_original(selection, item);
}

void selection_free(struct selection *selection)
{
    forget_originals(selection);
    fetch_cursor_free(&selection->cursor);
}
