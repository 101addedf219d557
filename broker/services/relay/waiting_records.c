#include "broker/services/relay/waiting_records.h"

#include "common/minmax.h"
#include "common/murmur2.h"

#define FORGOTTEN_AT_ONCE 16384
#define ROW_COST          16 /* reading a row counts as so many entries */

enum pst_status waiting_records_open(struct waiting_records *records, const struct file_ops *files,
                                     const char *dir)
{
    struct page_file *pages = page_file_new(files, dir);

    *records = (struct waiting_records){.queue = due_queue_new(files, dir),
                                        .pages = pages,
                                        .rows = {.pages = pages, .live = &records->live},
                                        .by_id = {.pages = pages, .live = &records->live},
                                        .by_first_offset = {.pages = pages, .live = &records->live}};
    return records->queue == NULL || pages == NULL ? PST_NOMEM : PST_OK;
}

static void clear_waiting_tables(struct waiting_records *records)
{
    row_table_clear(&records->rows);
    name_index_clear(&records->by_id);
    name_index_clear(&records->by_first_offset);
}

void waiting_records_free(struct waiting_records *records)
{
    clear_waiting_tables(records);
    offset_set_free(&records->live);
    offset_set_free(&records->leaving);
    offset_set_free(&records->rescheduled);
    due_queue_free(records->queue);
    page_file_free(records->pages);
}

bool waiting_row_has_key(const struct waiting_row *row, struct str key)
{
    return row->has_key && row->key_hash == (murmur2(key.at, key.length) & ROW_KEY_HASH_MASK);
}

struct due_entry waiting_row_entry(const struct waiting_row *row)
{
    return (struct due_entry){.due_ms = row->due_ms,
                              .offset = row->offset,
                              .first_offset = row->first_offset,
                              .length = row->length,
                              .has_key = row->has_key,
                              .has_default_delay = row->has_default_delay};
}

enum pst_status waiting_records_add(struct waiting_records *records, const struct due_entry *entry,
                                    struct str key, struct str id)
{
    struct waiting_row row = {.offset = entry->offset,
                              .first_offset = entry->first_offset,
                              .due_ms = entry->due_ms,
                              .length = (uint32_t)min_i64(entry->length, INT32_MAX) & INT32_MAX,
                              .has_key = entry->has_key,
                              .has_default_delay = entry->has_default_delay};
    enum pst_status status;

    if (row.has_key)
        row.key_hash = murmur2(key.at, key.length) & ROW_KEY_HASH_MASK;
    status = offset_set_add(&records->live, row.offset) ? row_table_add(&records->rows, &row) : PST_NOMEM;
    if (status == PST_OK && !str_is_null(id))
        status = name_index_put(&records->by_id, id, row.offset);
    if (status == PST_OK && row.first_offset != row.offset)
        status = name_index_put(&records->by_first_offset,
                                str_of_bytes(&row.first_offset, sizeof row.first_offset), row.offset);
    return status == PST_OK ? due_queue_add(records->queue, entry) : status;
}

void waiting_records_remove(struct waiting_records *records, int64_t offset)
{
    offset_set_remove(&records->live, offset);
    if (records->rescheduled.count > 0)
        offset_set_remove(&records->rescheduled, offset);
    if (records->live.count == 0 && page_file_is_on_disk(records->pages)) {
        clear_waiting_tables(records);
        page_file_clear(records->pages);
    }
}

enum pst_status waiting_records_reschedule(struct waiting_records *records, int64_t offset, int64_t due_ms)
{
    struct waiting_row *row;
    enum pst_status status = row_table_get(&records->rows, offset, true, &row);
    struct due_entry entry;

    if (status != PST_OK)
        return status;
    row->has_default_delay = false;
    if (row->due_ms == due_ms)
        return PST_OK;
    row->due_ms = due_ms;
    entry = waiting_row_entry(row);
    return offset_set_add(&records->rescheduled, offset) ? due_queue_add(records->queue, &entry) : PST_NOMEM;
}

static enum pst_status copy_waiting_row(struct waiting_records *records, int64_t offset,
                                        struct waiting_row *ret)
{
    struct waiting_row *row;
    enum pst_status status;

    if (!offset_set_has(&records->live, offset))
        return PST_NOT_FOUND;
    status = row_table_get(&records->rows, offset, false, &row);
    if (status == PST_OK)
        *ret = *row;
    return status;
}

enum pst_status waiting_records_find(struct waiting_records *records, struct str id, int64_t offset,
                                     struct waiting_row *ret)
{
    enum pst_status status = PST_OK;
    int64_t found = offset;

    if (!str_is_null(id))
        status = name_index_get(&records->by_id, id, &found);
    else if (!offset_set_has(&records->live, offset))
        status = name_index_get(&records->by_first_offset, str_of_bytes(&offset, sizeof offset), &found);
    return status == PST_OK ? copy_waiting_row(records, found, ret) : status;
}

enum pst_status waiting_records_next(struct waiting_records *records, int64_t offset, struct waiting_row *ret)
{
    return copy_waiting_row(records, offset_set_next(&records->live, offset), ret);
}

/* Returns PST_NOT_FOUND if the entry is outdated. One that is later than its row is a retry, or else the
 * record would have left at its earlier entry. */
static enum pst_status check_due_entry(struct waiting_records *records, const struct due_entry *entry,
                                       unsigned *work)
{
    struct waiting_row row;
    enum pst_status status;

    if (!offset_set_has(&records->live, entry->offset) || offset_set_has(&records->leaving, entry->offset))
        return PST_NOT_FOUND;
    if (!offset_set_has(&records->rescheduled, entry->offset))
        return PST_OK;
    *work += ROW_COST;
    status = copy_waiting_row(records, entry->offset, &row);
    return status == PST_OK && entry->due_ms < row.due_ms ? PST_NOT_FOUND : status;
}

enum pst_status waiting_records_first(struct waiting_records *records, int64_t log_start,
                                      const struct due_entry **ret)
{
    for (unsigned work = 0; work < FORGOTTEN_AT_ONCE; work++) {
        int64_t lowest = log_start > 0 ? offset_set_first(&records->live) : 0;
        enum pst_status status;

        if (lowest < log_start) {
            waiting_records_remove(records, lowest);
            continue;
        }
        *ret = due_queue_first(records->queue);
        status = *ret == NULL ? PST_OK : check_due_entry(records, *ret, &work);
        if (status != PST_NOT_FOUND)
            return status;
        if (due_queue_pop(records->queue) != PST_OK)
            return PST_IO;
    }
    return PST_AGAIN;
}
