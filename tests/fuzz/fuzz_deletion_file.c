/* The file of deletion records. Each part of the input becomes a block with the right length and CRC, and the
 * whole input follows as a damaged end. The records that the broker loads must survive a save. A later block
 * must count whole, or not at all if it is torn. */
#include "broker/core/coordinator/deletion_records.c"

#include "common/bug.h"
#include "tests/fuzz/fuzz.h"

static struct deletion_records *parse_records(struct str file)
{
    struct deletion_records *records = calloc(1, sizeof *records);

    BUG_ON(records == NULL);
    list_init(&records->all);
    BUG_ON(parse_deletion_file(records, file) == PST_NOMEM);
    return records;
}

static void free_records(struct deletion_records *records)
{
    drop_deletion_records(records, INT64_MAX);
    free(records);
}

/* An empty file gets all records, and another one only what it lacks. */
static void save_records(struct deletion_records *records, struct buf *file)
{
    struct buf block;

    records->file_bytes = file->length;
    take_deletion_block(records, &block);
    BUG_ON(block.status != PST_OK);
    buf_append_str(file, buf_view(&block));
    buf_free(&block);
}

static void expect_records(struct str file, struct str as_one_block)
{
    struct deletion_records *records = parse_records(file);
    struct buf again;

    buf_init(&again, DELETION_RECORD_BYTES_MAX);
    save_records(records, &again);
    BUG_ON(!str_equal(buf_view(&again), as_one_block));
    buf_free(&again);
    free_records(records);
}

/* The reader takes an empty name for a continuation, and no topic has one. */
static bool are_all_named(struct deletion_records *records)
{
    LIST_FOR_EACH (link, &records->all)
        if (CONTAINER_OF(link, struct deletion_record, link)->topic[0] == '\0')
            return false;
    return true;
}

static void check_saves(struct deletion_records *records, struct str more)
{
    static const struct uuid topic_id;
    struct buf file, whole;
    size_t first_bytes, torn_bytes;

    buf_init(&file, DELETION_RECORD_BYTES_MAX);
    buf_init(&whole, DELETION_RECORD_BYTES_MAX);
    save_records(records, &file);
    first_bytes = file.length;
    LIST_FOR_EACH (link, &records->all) {
        struct deletion_record *record = CONTAINER_OF(link, struct deletion_record, link);

        if (record == last_deletion_record_of(records, &record->topic_id))
            buf_append_str(&record->entries, more);
    }
    BUG_ON(add_deletion_record(records, &topic_id, STR_LITERAL("later"), BEFORE_THE_START) == NULL);
    save_records(records, &file);
    save_records(records, &whole);
    expect_records(buf_view(&file), buf_view(&whole));
    torn_bytes = first_bytes + whole.length % (file.length - first_bytes);
    expect_records(str_of_bytes(file.at, torn_bytes), str_of_bytes(file.at, first_bytes));
    buf_free(&file);
    buf_free(&whole);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct wire_reader parts = wire_reader_of(data, size);
    struct deletion_records *records;
    struct buf file, block;
    struct str part;

    buf_init(&file, DELETION_RECORD_BYTES_MAX);
    while (fuzz_next_part(&parts, &part)) {
        buf_init(&block, DELETION_RECORD_BYTES_MAX);
        buf_append_str(&block, part);
        deletion_bytes_seal(&block);
        deletion_text_put(&file, buf_view(&block));
        buf_free(&block);
    }
    buf_append(&file, data, size);
    records = parse_records(buf_view(&file));
    if (are_all_named(records))
        check_saves(records, str_of_bytes(data, size % 64));
    free_records(records);
    buf_free(&file);
    return 0;
}
