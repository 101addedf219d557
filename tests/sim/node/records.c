#include "tests/sim/node/records.h"

#include "broker/core/partition/partition_log.h"

#include <fcntl.h>
#include <inttypes.h>
#include <stdlib.h>
#include <unistd.h>

#define RECORDS_BYTES_MAX  (64 << 20)
#define RECORD_HEADERS_MAX 4
#define SHOWN_BYTES_MAX    20

/* Frees the buffer. The copy ends with a NUL. */
static struct wire_records keep_in_arena(struct buf *bytes)
{
    struct wire_records records = {.at = (void *)arena_str_dup(node.arena, buf_view(bytes)),
                                   .length = bytes->length};

    assert_int_equal(bytes->status, PST_OK);
    buf_free(bytes);
    return records;
}

static struct str expand_value(const char *text)
{
    size_t length;

    if (text[1] != '*')
        return str_of(text);
    length = strtoul(text + 2, NULL, 10);
    return str_of_bytes(memset(arena_alloc(node.arena, length), text[0], length), length);
}

static void add_record_of_text(struct record_batch_builder *builder, char *text)
{
    struct record_header headers[RECORD_HEADERS_MAX];
    char *value = strsep(&text, ";");
    const char *key = strchr(value, '=') == NULL ? NULL : strsep(&value, "=");
    int32_t count = 0;

    for (; text != NULL && count < RECORD_HEADERS_MAX; count++) {
        headers[count].key = str_of(strsep(&text, "="));
        headers[count].value = str_of(strsep(&text, ";"));
    }
    assert_int_equal(
        record_batch_builder_add(builder, node_wall_ms(), str_of(key), expand_value(value), headers, count),
        PST_OK);
}

struct wire_records records_with(struct record_batch_settings settings, const char *text)
{
    struct record_batch_builder *builder = record_batch_builder_new();
    struct buf bytes;

    buf_init(&bytes, RECORDS_BYTES_MAX);
    settings.size_max = RECORDS_BYTES_MAX;
    settings.compress_level = COMPRESS_LEVEL_DEFAULT;
    if (settings.producer_id == 0)
        settings.producer_id = settings.base_sequence = settings.producer_epoch = -1;
    else
        settings.attributes = RECORD_BATCH_TRANSACTIONAL;
    for (char *batches = arena_str_dup(node.arena, str_of(text)); batches != NULL;) {
        struct str batch;

        record_batch_builder_reset(builder, &settings);
        for (char *records = strsep(&batches, "|"); records != NULL; settings.base_offset++)
            add_record_of_text(builder, strsep(&records, " "));
        assert_int_equal(record_batch_builder_finish(builder, &batch), PST_OK);
        buf_append_str(&bytes, batch);
    }
    record_batch_builder_free(builder);
    return keep_in_arena(&bytes);
}

struct wire_records records_at(int64_t offset, int32_t leader_epoch, const char *text)
{
    return records_with((struct record_batch_settings){.base_offset = offset, .leader_epoch = leader_epoch},
                        text);
}

struct record_batch_info records_info(struct wire_records records)
{
    struct record_batch_info info;

    assert_int_equal(record_batch_read_header(records.at, records.length, &info), PST_OK);
    return info;
}

static struct wire_records take_first_batch(struct wire_records *records)
{
    struct wire_records first = {.at = records->at, .length = records_info(*records).size_bytes};

    records->at += first.length;
    records->length -= first.length;
    return first;
}

static void show_record(struct record *record, const char *header_name, struct buf *text)
{
    struct record_header header;

    if (header_name != NULL) {
        while (record_header_next(&record->raw_headers, &header)) {
            if (str_equal_text(header.key, header_name))
                buf_append_str(text, header.value);
        }
        return;
    }
    if (!str_is_null(record->key))
        buf_printf(text, "%.*s=", STR_FORMAT(record->key));
    if (record->value.length > SHOWN_BYTES_MAX)
        buf_printf(text, "%c*%zu", record->value.at[record->value.length - 1], record->value.length);
    else
        buf_append_str(text, str_is_null(record->value) ? STR_LITERAL("null") : record->value);
}

const char *records_text(struct wire_records records, const char *header)
{
    struct buf text;

    buf_init(&text, RECORDS_BYTES_MAX);
    while (records.length > 0) {
        struct wire_records batch = take_first_batch(&records);
        struct record_walker *walker;
        struct record record;

        assert_true(record_batch_crc_matches(batch.at, batch.length));
        if ((records_info(batch).attributes & RECORD_BATCH_CONTROL) != 0)
            continue;
        assert_int_equal(record_walker_open(batch.at, batch.length, RECORDS_BYTES_MAX, &walker), PST_OK);
        for (const char *gap = text.length > 0 ? "|" : ""; record_walker_next(walker, &record) == PST_OK;
             gap = " ") {
            buf_append_text(&text, gap);
            show_record(&record, header, &text);
        }
        record_walker_close(walker);
    }
    return (const char *)keep_in_arena(&text).at;
}

/* ---- the node's logs ---- */

void node_append(const char *topic, int32_t index, struct wire_records records)
{
    while (records.length > 0) {
        struct wire_records batch = take_first_batch(&records);
        bool is_marker = (records_info(batch).attributes & RECORD_BATCH_CONTROL) != 0;
        struct log_append append = {.bytes = (uint8_t *)(uintptr_t)batch.at,
                                    .size_bytes = (uint32_t)batch.length,
                                    .origin = is_marker ? APPEND_FROM_COORDINATOR : APPEND_FROM_CLIENT,
                                    .leader_epoch = PARTITION_ANY_EPOCH,
                                    .txn_verified = true};

        record_batch_set_offsets(append.bytes, 0, -1);
        partition_append_blocking(node_partition(topic, index), &append);
        assert_int_equal(append.outcome, APPEND_OK);
    }
}

void node_produce(const char *topic, int32_t index, const char *text)
{
    node_append(topic, index, records_at(0, -1, text));
    node_settle();
}

void node_end_txn(const char *topic, int32_t index, int64_t producer_id, bool commit)
{
    uint32_t size_bytes;
    uint8_t *marker = marker_make(producer_id, 0, commit, &size_bytes);

    node_append(topic, index, (struct wire_records){.at = marker, .length = size_bytes});
    free(marker);
    node_settle();
}

static struct log_slice slice_of_batch(struct log *log, int64_t offset)
{
    struct log_slice slice;

    assert_int_equal(log_fixture_read(log, offset, log_offsets(log).end, 1, &slice), PST_OK);
    return slice;
}

struct wire_records node_read(const char *topic, int32_t index)
{
    return node_read_from(topic, index, node_offsets(topic, index).start);
}

struct wire_records node_read_from(const char *topic, int32_t index, int64_t offset)
{
    struct log *log = partition_log(node_partition(topic, index));
    struct buf bytes;

    buf_init(&bytes, RECORDS_BYTES_MAX);
    while (offset < log_offsets(log).end) {
        struct log_slice slice = slice_of_batch(log, offset);
        uint8_t *batch = malloc(slice.length_bytes);

        assert_int_equal(pread(slice.fd, batch, slice.length_bytes, slice.position_bytes),
                         slice.length_bytes);
        buf_append(&bytes, batch, slice.length_bytes);
        offset =
            records_info((struct wire_records){.at = batch, .length = slice.length_bytes}).last_offset + 1;
        free(batch);
        segment_unref(slice.segment);
    }
    return keep_in_arena(&bytes);
}

void node_damage(const char *topic, int32_t index, int64_t offset)
{
    struct log *log = partition_log(node_partition(topic, index));
    struct log_slice slice = slice_of_batch(log, offset);
    int fd = open(arena_printf(node.arena, "%s/%020" PRId64 ".log", log_path(log), slice.segment_base_offset),
                  O_RDWR);
    off_t last = slice.position_bytes + slice.length_bytes - 1;
    uint8_t byte = 0;

    assert_int_equal(pread(fd, &byte, 1, last), 1);
    byte ^= 0x40;
    assert_int_equal(pwrite(fd, &byte, 1, last), 1);
    close(fd);
    segment_note_cold(slice.segment, last); /* damage comes from the disk */
    segment_unref(slice.segment);
}

void node_delete_records(const char *topic, int32_t index, int64_t start_offset)
{
    if (node.options.log_durable) /* only a record that can be read can be deleted */
        assert_int_equal(partition_flush(node_partition(topic, index)), PST_OK);
    assert_int_equal(partition_raise_start(node_partition(topic, index), start_offset, &start_offset),
                     PST_OK);
    node_settle();
}
