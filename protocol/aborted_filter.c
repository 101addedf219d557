#include "protocol/aborted_filter.h"

#include "common/bisect.h"
#include "msg/fetch.h"

#include <stdlib.h>

struct aborted_entry {
    int64_t producer_id;
    int64_t first_offset;
    bool has_ended; /* the filter has seen its marker */
};

void aborted_filter_free(struct aborted_filter *filter)
{
    free(filter->entries);
    *filter = (struct aborted_filter){0};
}

bool aborted_filter_reset(struct aborted_filter *filter, size_t count)
{
    aborted_filter_free(filter);
    if (count == 0)
        return true;
    filter->entries = calloc(count, sizeof *filter->entries);
    return filter->entries != NULL;
}

void aborted_filter_add(struct aborted_filter *filter, int64_t producer_id, int64_t first_offset)
{
    filter->entries[filter->count++] =
        (struct aborted_entry){.producer_id = producer_id, .first_offset = first_offset, .has_ended = false};
}

bool aborted_filter_read(struct aborted_filter *filter, const struct fetch_response_partition_data *data)
{
    size_t count = data->aborted_transactions_count < 0 ? 0 : (size_t)data->aborted_transactions_count;

    if (!aborted_filter_reset(filter, count))
        return false;
    for (size_t i = 0; i < count; i++)
        aborted_filter_add(filter, data->aborted_transactions[i].producer_id,
                           data->aborted_transactions[i].first_offset);
    return true;
}

static int compare_aborted_entries(const void *a, const void *b)
{
    const struct aborted_entry *left = a;
    const struct aborted_entry *right = b;

    if (left->producer_id != right->producer_id)
        return left->producer_id < right->producer_id ? -1 : 1;
    return (left->first_offset > right->first_offset) - (left->first_offset < right->first_offset);
}

/* Returns the producer's latest aborted transaction that begins in or before the batch, or NULL. */
static struct aborted_entry *find_aborted_entry(const struct aborted_filter *filter,
                                                const struct record_batch_info *batch)
{
    struct aborted_entry here = {
        .producer_id = batch->producer_id, .first_offset = batch->last_offset, .has_ended = false};
    size_t at;

    BISECT(at, filter->count, compare_aborted_entries(&filter->entries[at], &here) <= 0);
    if (at == 0 || filter->entries[at - 1].producer_id != batch->producer_id)
        return NULL;
    return &filter->entries[at - 1];
}

/* The next marker of a producer inside an aborted transaction is its abort, so the header is enough. */
bool aborted_filter_hides(struct aborted_filter *filter, const struct record_batch_info *batch)
{
    struct aborted_entry *entry;

    if (filter->count == 0 || (batch->attributes & RECORD_BATCH_TRANSACTIONAL) == 0)
        return false;
    if (!filter->is_sorted)
        qsort(filter->entries, filter->count, sizeof *filter->entries, compare_aborted_entries);
    filter->is_sorted = true;
    entry = find_aborted_entry(filter, batch);
    if (entry == NULL)
        return false;
    if ((batch->attributes & RECORD_BATCH_CONTROL) != 0)
        entry->has_ended = true;
    return !entry->has_ended;
}
