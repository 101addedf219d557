/* One row for each undelivered record, by offset, in a page file. The table forgets a page once none of its
 * offsets is in `live`. Errors are those of page_file.h. Thread: the owner; the functions may block. */
#ifndef PENSTOCK_BROKER_SERVICES_RELAY_ROW_TABLE_H
#define PENSTOCK_BROKER_SERVICES_RELAY_ROW_TABLE_H

#include "broker/services/relay/offset_set.h"
#include "broker/services/relay/page_file.h"

#define ROW_KEY_HASH_MASK ((1u << 31) - 1)

struct waiting_row {
    int64_t offset;
    int64_t first_offset; /* the one that its producer got; lower than `offset` after a move */
    int64_t due_ms;
    uint32_t length : 31; /* as in struct due_entry */
    uint32_t has_default_delay : 1;
    uint32_t key_hash : 31; /* the one by which Java's producer chooses a partition */
    uint32_t has_key : 1;
};

struct row_table {
    struct page_file *pages; /* this and the next are borrowed */
    const struct offset_set *live;

    /* private; begins zeroed */
    struct row_block *blocks;
    size_t count;
    size_t room;
    size_t swept_count;
};

/* Empties the table, but drops no pages. */
void row_table_clear(struct row_table *table);
/* The row's offset is above all earlier ones. */
MUST_CHECK enum pst_status row_table_add(struct row_table *table, const struct waiting_row *row);
/* Gets the row of a live offset, which is valid until the page file is used again. */
MUST_CHECK enum pst_status row_table_get(struct row_table *table, int64_t offset, bool will_change,
                                         struct waiting_row **ret);

#endif
