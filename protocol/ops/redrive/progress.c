#include "protocol/ops/redrive/progress.h"

#include "common/minmax.h"
#include "common/siphash.h"

#include <inttypes.h>
#include <stdio.h>

/* The metadata is this prefix and decimal numbers with commas between them: the format, the offset, the
 * topic's key, the fields of the pending batch, and a key and an offset for each group or run that
 * is ahead. */
#define PREFIX           "penstock-redrive"
#define FORMAT           1
#define FORMAT_WITH_RUNS 2

_Static_assert(sizeof PREFIX + (11 + 2 * PROGRESS_AHEAD_MAX) * sizeof "9223372036854775807" <
                   PROGRESS_TEXT_BYTES,
               "the longest metadata must fit");

int64_t progress_key_of(struct str name)
{
    static const uint64_t key[2] = {0, 0};

    return (int64_t)(siphash128(key, name).low >> 1 | 1);
}

int64_t progress_key_of_topic(const struct uuid *id)
{
    return progress_key_of(str_of_bytes(id, sizeof *id));
}

/* Returns whether the entry is a run that overlaps or adjoins the offsets [first, end). */
static bool is_run_touching(const struct group_position *entry, int64_t first, int64_t end)
{
    return progress_key_is_run(entry->group) && progress_first_of_run(entry->group) <= end &&
           entry->offset >= first;
}

/* The stored runs touch neither each other nor progress->offset. */
static const struct group_position *find_run_at(const struct redrive_progress *progress, int64_t offset)
{
    for (unsigned i = 0; i < progress->ahead_count; i++) {
        if (is_run_touching(&progress->ahead[i], offset, offset))
            return &progress->ahead[i];
    }
    return NULL;
}

int64_t progress_count_runs(const struct redrive_progress *progress, int64_t first)
{
    int64_t count = 0;

    for (unsigned i = 0; i < progress->ahead_count; i++) {
        if (progress_key_is_run(progress->ahead[i].group))
            count += max_i64(progress->ahead[i].offset -
                                 max_i64(progress_first_of_run(progress->ahead[i].group), first),
                             0);
    }
    return count;
}

int64_t progress_position(const struct redrive_progress *progress, int64_t group)
{
    if (progress_key_is_run(group)) {
        const struct group_position *run = find_run_at(progress, progress_first_of_run(group));

        return run != NULL ? run->offset : max_i64(progress_first_of_run(group), progress->offset);
    }
    for (unsigned i = 0; i < progress->ahead_count; i++) {
        if (progress->ahead[i].group == group)
            return progress->ahead[i].offset;
    }
    return progress->offset;
}

int64_t progress_furthest(const struct redrive_progress *progress)
{
    int64_t furthest = progress->offset;

    for (unsigned i = 0; i < progress->ahead_count; i++)
        furthest = max_i64(furthest, progress->ahead[i].offset);
    return furthest;
}

bool progress_has_room(const struct redrive_progress *progress, int64_t group)
{
    unsigned group_count = 0;

    if (progress_key_is_run(group))
        return progress->ahead_count < PROGRESS_AHEAD_MAX ||
               progress_first_of_run(group) <= progress->offset ||
               find_run_at(progress, progress_first_of_run(group)) != NULL;
    for (unsigned i = 0; i < progress->ahead_count; i++)
        group_count += !progress_key_is_run(progress->ahead[i].group);
    return group == ALL_SHARE_GROUPS ||
           (group_count < PROGRESS_GROUPS_MAX && progress->ahead_count < PROGRESS_AHEAD_MAX) ||
           progress_position(progress, group) > progress->offset;
}

/* Returns the offsets [first, end) together with the runs that touch them, which it removes. */
static struct group_position take_touching_runs(struct redrive_progress *progress, int64_t first, int64_t end)
{
    struct group_position joined = {.group = progress_key_of_run(first), .offset = end};
    unsigned count = 0;

    for (unsigned i = 0; i < progress->ahead_count; i++) {
        const struct group_position entry = progress->ahead[i];

        if (is_run_touching(&entry, first, end))
            joined = (struct group_position){.group = min_i64(joined.group, entry.group),
                                             .offset = max_i64(joined.offset, entry.offset)};
        else
            progress->ahead[count++] = entry;
    }
    progress->ahead_count = count;
    return joined;
}

void progress_advance(struct redrive_progress *progress, int64_t group, int64_t offset)
{
    struct group_position moved = {.group = group, .offset = offset};
    unsigned count = 0;

    if (offset <= progress_position(progress, group) || !progress_has_room(progress, group))
        return;
    if (group == ALL_SHARE_GROUPS ||
        (progress_key_is_run(group) && progress_first_of_run(group) <= progress->offset)) {
        progress->offset = take_touching_runs(progress, 0, offset).offset;
        moved.group = ALL_SHARE_GROUPS;
    } else if (progress_key_is_run(group)) {
        moved = take_touching_runs(progress, progress_first_of_run(group), offset);
    }
    for (unsigned i = 0; i < progress->ahead_count; i++) {
        if (progress->ahead[i].group != moved.group && progress->ahead[i].offset > progress->offset)
            progress->ahead[count++] = progress->ahead[i];
    }
    if (moved.group != ALL_SHARE_GROUPS)
        progress->ahead[count++] = moved;
    progress->ahead_count = count;
}

static size_t put_progress_number(char *text, size_t length, int64_t number)
{
    return length + (size_t)snprintf(text + length, PROGRESS_TEXT_BYTES - length, ",%" PRId64, number);
}

struct str progress_format(const struct redrive_progress *progress, char text[PROGRESS_TEXT_BYTES])
{
    const struct pending_batch *batch = &progress->pending;
    bool has_runs = progress_count_runs(progress, progress->offset) > 0 || progress_key_is_run(batch->group);
    const int64_t numbers[] = {has_runs ? FORMAT_WITH_RUNS : FORMAT,
                               progress->offset,
                               progress->topic_key,
                               batch->end,
                               batch->group,
                               batch->topic_key,
                               batch->partition,
                               batch->lowest_offset,
                               batch->producer_id,
                               batch->producer_epoch,
                               batch->sequence};
    size_t length = sizeof PREFIX - 1;

    memcpy(text, PREFIX, length);
    for (size_t i = 0; i < sizeof numbers / sizeof numbers[0]; i++)
        length = put_progress_number(text, length, numbers[i]);
    for (unsigned i = 0; i < progress->ahead_count; i++) {
        length = put_progress_number(text, length, progress->ahead[i].group);
        length = put_progress_number(text, length, progress->ahead[i].offset);
    }
    return str_of_bytes(text, length);
}

static bool take_progress_number(struct str *list, int64_t max, int64_t *ret)
{
    struct str item;

    return str_next_item(list, &item) && str_parse_i64(item, ret) && *ret >= 0 && *ret <= max;
}

static bool take_pending_batch(struct str *list, struct pending_batch *ret)
{
    return take_progress_number(list, INT64_MAX, &ret->end) &&
           take_progress_number(list, INT64_MAX, &ret->group) &&
           take_progress_number(list, INT64_MAX, &ret->topic_key) &&
           take_progress_number(list, INT32_MAX, &ret->partition) &&
           take_progress_number(list, INT64_MAX, &ret->lowest_offset) &&
           take_progress_number(list, INT64_MAX, &ret->producer_id) &&
           take_progress_number(list, INT16_MAX, &ret->producer_epoch) &&
           take_progress_number(list, INT32_MAX, &ret->sequence);
}

bool progress_parse(int64_t offset, struct str metadata, struct redrive_progress *ret)
{
    int64_t format, written_offset;

    *ret = (struct redrive_progress){.offset = max_i64(offset, 0)};
    if (!str_take_prefix(&metadata, PREFIX ","))
        return true;
    if (!take_progress_number(&metadata, FORMAT_WITH_RUNS, &format) ||
        !take_progress_number(&metadata, INT64_MAX, &written_offset))
        return false;
    if (written_offset != offset)
        return true;
    if (!take_progress_number(&metadata, INT64_MAX, &ret->topic_key) ||
        !take_pending_batch(&metadata, &ret->pending))
        return false;
    while (!str_is_null(metadata)) {
        struct group_position one;

        if (!take_progress_number(&metadata, INT64_MAX, &one.group) ||
            !take_progress_number(&metadata, INT64_MAX, &one.offset) || one.group == ALL_SHARE_GROUPS ||
            !progress_has_room(ret, one.group))
            return false;
        progress_advance(ret, one.group, one.offset);
    }
    return progress_has_room(ret, ret->pending.group);
}
