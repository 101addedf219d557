#include "broker/tools/backup/restored_deliveries.h"

#include "common/array.h"
#include "common/hashmap.h"
#include "protocol/ops/scheduled/headers.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

struct lost_delivery {
    int64_t offset;
    int64_t rank; /* in the order of delivery */
    bool is_id_reused;
};

struct delivery_search {
    struct restored_deliveries *deliveries;
    const struct restored_log *log;
    struct lost_delivery *lost;
    size_t count;
    size_t announced_count; /* they follow the others. The broker itself sends the last batch again. */
    size_t capacity;
    struct hashmap *by_id; /* struct lost_delivery */
};

static enum pst_status note_announced_delivery(void *arg, const uint8_t *batch,
                                               const struct record_batch_info *info)
{
    struct delivery_search *search = arg;
    const struct restored_deliveries *deliveries = search->deliveries;
    int64_t offsets[PROGRESS_OFFSETS_MAX];
    struct relay_progress progress = {.offsets = offsets};
    enum pst_status status = relay_progress_decode(batch, info, &progress);

    if (status != PST_OK)
        return status == PST_NOT_FOUND ? PST_OK : status;
    search->count += search->announced_count;
    search->announced_count = 0;
    if (progress.count == 0 || progress.confirms_moves || info->base_offset < deliveries->first_offset ||
        !deliveries->may_be_lost(deliveries->arg, &progress, info->max_timestamp_ms))
        return PST_OK;
    if (!ARRAY_RESERVE(search->lost, search->capacity, search->count + progress.count))
        return PST_NOMEM;
    for (size_t i = 0; i < progress.count; i++)
        search->lost[search->count + i] =
            (struct lost_delivery){.offset = offsets[i], .rank = (int64_t)(search->count + i)};
    search->announced_count = progress.count;
    return PST_OK;
}

static int compare_lost_deliveries(const void *a, const void *b)
{
    const struct lost_delivery *left = a, *right = b;

    return (left->offset > right->offset) - (left->offset < right->offset);
}

static struct lost_delivery *find_lost_delivery(const struct delivery_search *search, int64_t offset)
{
    struct lost_delivery key = {.offset = offset};

    return bsearch(&key, search->lost, search->count, sizeof key, compare_lost_deliveries);
}

/* A copy with such an id would replace the later record. */
static enum pst_status note_reused_id(void *arg, const struct record *record)
{
    const struct delivery_search *search = arg;
    struct lost_delivery *lost = find_lost_delivery(search, record->offset), *earlier;
    struct record_schedule schedule;

    (void)schedule_read(record->raw_headers, &schedule);
    if (schedule.action != SCHEDULE_DELIVER || str_is_null(schedule.id))
        return PST_OK;
    earlier = hashmap_remove(search->by_id, schedule.id);
    if (earlier != NULL)
        earlier->is_id_reused = true;
    return lost == NULL ? PST_OK : hashmap_put(search->by_id, schedule.id, lost);
}

static bool is_instruction_or_id(struct str name)
{
    return schedule_header_is_instruction(name) || str_equal_text(name, HEADER_ID);
}

/* The due times lie just before now, and keep the order of the first delivery. */
static enum pst_status repeat_lost_delivery(void *arg, const struct record *record)
{
    const struct delivery_search *search = arg;
    const struct lost_delivery *lost = find_lost_delivery(search, record->offset);
    struct record_header due = {.key = STR_LITERAL(HEADER_DELIVER_AT)};
    struct header_changes changes = {.added = &due, .added_count = 1};
    char text[24];

    if (lost == NULL)
        return PST_OK;
    snprintf(text, sizeof text, "%" PRId64, search->log->now_ms - (int64_t)search->count + lost->rank);
    due.value = str_of(text);
    changes.is_dropped = lost->is_id_reused ? is_instruction_or_id : schedule_header_is_instruction;
    search->deliveries->repeated_count++;
    return restored_log_append_copy(search->log, record, &changes);
}

enum pst_status restored_deliveries_repeat(struct restored_deliveries *deliveries,
                                           const struct restored_log *log)
{
    struct delivery_search search = {.deliveries = deliveries, .log = log, .by_id = hashmap_new()};
    enum pst_status status = PST_NOMEM;

    if (search.by_id != NULL)
        status = restored_log_read_control(log, note_announced_delivery, &search);
    if (status == PST_OK && search.count > 0) {
        qsort(search.lost, search.count, sizeof search.lost[0], compare_lost_deliveries);
        status = restored_log_read(log, note_reused_id, &search);
        if (status == PST_OK)
            status = restored_log_read(log, repeat_lost_delivery, &search);
    }
    hashmap_free(search.by_id);
    free(search.lost);
    return status;
}
