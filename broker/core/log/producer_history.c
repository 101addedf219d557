#include "broker/core/log/producer_history.h"

#include "broker/core/log/files/listing.h"
#include "broker/core/log/files/producer_reset.h"
#include "broker/core/log/log_internal.h"

struct history_search {
    struct producer_state *producers;
    int64_t end_offset;
    uint32_t entries_left;
};

/* Returns the position at which the search begins in this segment, and counts the entries after it. */
static int64_t take_index_entries(struct history_search *search, const struct segment *segment)
{
    int64_t end = segment_find(segment, search->end_offset);
    uint32_t count = segment->offset_count;

    while (count > 0 && load_be32(segment->offsets[count - 1].position.bytes) > end)
        count--;
    if (count < search->entries_left) {
        search->entries_left -= count + 1; /* the first batch has no entry */
        return 0;
    }
    count -= search->entries_left;
    search->entries_left = 0;
    return load_be32(segment->offsets[count].position.bytes);
}

/* Before a reset record, the same ids belong to other producers. So the search ends at the last such record,
 * and *position moves past it. */
static enum pst_status skip_forgotten_batches(struct history_search *search, const struct segment *segment,
                                              int64_t *position)
{
    struct record_batch_info info;
    enum pst_status status;
    bool resets;

    for (int64_t at = *position;
         (status = segment_read_header(segment, at, segment->size_bytes, true, &info)) == PST_OK &&
         info.last_offset < search->end_offset;
         at += info.size_bytes) {
        if (stored_batch_resets_producers(&info, segment->fd, at, &resets) != PST_OK)
            return PST_IO;
        if (resets) {
            *position = at + info.size_bytes;
            search->entries_left = 0;
        }
    }
    return status;
}

static enum pst_status add_earlier_batches(struct history_search *search, const struct segment *segment,
                                           int64_t position)
{
    enum pst_status status = skip_forgotten_batches(search, segment, &position);
    struct record_batch_info info;

    if (status == PST_IO || status == PST_NOMEM)
        return status;
    while ((status = segment_read_header(segment, position, segment->size_bytes, true, &info)) == PST_OK &&
           info.last_offset < search->end_offset) {
        producer_state_add_earlier(search->producers, &info);
        position += info.size_bytes;
    }
    return status;
}

/* Uses a second object for the segment, so that the log's own keeps its indexes and files as they are. */
static enum pst_status search_history_in(struct history_search *search, const struct log *log,
                                         const struct segment *original)
{
    struct listed_segment listed = {.base_offset = original->base_offset, .size_bytes = original->size_bytes};
    struct segment *segment;
    enum pst_status status = segment_new_listed(log->env.files, log->path, &listed, 0, &segment);

    if (status != PST_OK)
        return status;
    status = segment_load_indexes(segment);
    if (status == PST_CORRUPT) /* the whole segment has to be read, which is enough */
        search->entries_left = 1;
    if (status == PST_OK || status == PST_CORRUPT)
        status = add_earlier_batches(search, segment, take_index_entries(search, segment));
    segment_unref(segment);
    return status == PST_IO || status == PST_NOMEM ? status : PST_OK;
}

enum pst_status producer_history_complete(const struct log *log, struct producer_state *producers,
                                          int64_t offset)
{
    struct history_search search = {producers, offset, PRODUCER_HISTORY_ENTRIES};
    enum pst_status status = PST_OK;

    if (offset <= log->segments[0]->base_offset || !producer_state_lacks_earlier(producers))
        return PST_OK;
    for (unsigned i = log_segment_index(log, offset - 1) + 1;
         i > 0 && search.entries_left > 0 && status == PST_OK; i--)
        status = search_history_in(&search, log, log->segments[i - 1]);
    return status;
}
