#include "broker/services/relay/row_table.h"

#include "common/array.h"
#include "common/bisect.h"
#include "common/bug.h"

#include <stdlib.h>

#define BLOCK_ROWS (FILE_PAGE_BYTES / sizeof(struct waiting_row))

struct row_block {
    int64_t from; /* the offset of its first row */
    uint32_t page;
    uint32_t count;
};

void row_table_clear(struct row_table *table)
{
    free(table->blocks);
    *table = (struct row_table){.pages = table->pages, .live = table->live};
}

/* All rows are below `end_offset`. */
static void drop_finished_blocks(struct row_table *table, int64_t end_offset)
{
    int64_t next_live = -1;
    size_t kept = 0;

    for (size_t i = 0; i < table->count; i++) {
        if (next_live < table->blocks[i].from)
            next_live = offset_set_next(table->live, table->blocks[i].from);
        if (next_live < (i + 1 < table->count ? table->blocks[i + 1].from : end_offset))
            table->blocks[kept++] = table->blocks[i];
        else
            page_file_drop(table->pages, table->blocks[i].page);
    }
    table->count = table->swept_count = kept;
}

static enum pst_status add_row_block(struct row_table *table, int64_t from)
{
    struct row_block block = {.from = from};

    if (table->count > table->swept_count + table->swept_count / 4)
        drop_finished_blocks(table, from);
    if (!ARRAY_RESERVE(table->blocks, table->room, table->count + 1) ||
        page_file_add(table->pages, &block.page) != PST_OK)
        return PST_NOMEM;
    table->blocks[table->count++] = block;
    return PST_OK;
}

enum pst_status row_table_add(struct row_table *table, const struct waiting_row *row)
{
    enum pst_status status = PST_OK;
    struct row_block *block;
    void *page;

    if (table->count == 0 || table->blocks[table->count - 1].count == BLOCK_ROWS)
        status = add_row_block(table, row->offset);
    if (status != PST_OK)
        return status;
    block = &table->blocks[table->count - 1];
    status = page_file_get(table->pages, block->page, true, &page);
    if (status == PST_OK)
        ((struct waiting_row *)page)[block->count++] = *row;
    return status;
}

static const struct row_block *find_row_block(const struct row_table *table, int64_t offset)
{
    size_t at;

    BISECT(at, table->count, table->blocks[at].from <= offset);
    return &table->blocks[at > 0 ? at - 1 : 0];
}

static int compare_offset_with_row(const void *offset, const void *row)
{
    int64_t first = *(const int64_t *)offset;
    int64_t second = ((const struct waiting_row *)row)->offset;

    return (first > second) - (first < second);
}

enum pst_status row_table_get(struct row_table *table, int64_t offset, bool will_change,
                              struct waiting_row **ret)
{
    const struct row_block *block = find_row_block(table, offset);
    void *page;
    enum pst_status status = page_file_get(table->pages, block->page, will_change, &page);

    if (status != PST_OK)
        return status;
    *ret = bsearch(&offset, page, block->count, sizeof **ret, compare_offset_with_row);
    BUG_ON(*ret == NULL);
    return PST_OK;
}
