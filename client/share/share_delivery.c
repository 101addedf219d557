#include "client/share/share_delivery.h"

#include "protocol/record_batch.h"

#include "msg/share_fetch.h"

#define INFLATED_BYTES_MAX ((size_t)1024 * 1024 * 1024) /* a small batch can claim any size */
#define ACK_LISTED         (-1)

static int compare_acquired_ranges(const void *a, const void *b)
{
    const struct share_acquired_range *left = a, *right = b;

    return (left->first > right->first) - (left->first < right->first);
}

struct share_delivery *share_delivery_new(const struct share_fetch_response_partition_data *from,
                                          struct frame_ref *frame)
{
    size_t count = (size_t)from->acquired_records_count;
    struct share_delivery *delivery = calloc(1, sizeof *delivery + count * sizeof *delivery->ranges);
    int64_t before = -1;

    if (delivery == NULL)
        return NULL;
    for (size_t i = 0; i < count; i++)
        delivery->ranges[i] =
            (struct share_acquired_range){.first = from->acquired_records[i].first_offset,
                                          .last = from->acquired_records[i].last_offset,
                                          .delivery_count = from->acquired_records[i].delivery_count};
    qsort(delivery->ranges, count, sizeof *delivery->ranges, compare_acquired_ranges);
    for (const struct share_acquired_range *range = delivery->ranges; range < delivery->ranges + count;
         range++) {
        if (range->first <= before || range->last < range->first || range->last == INT64_MAX) {
            free(delivery);
            return NULL;
        }
        before = range->last;
    }
    list_init(&delivery->link);
    delivery->range_count = count;
    delivery->partition = from->partition_index;
    delivery->frame = frame_ref_share(frame);
    delivery->bytes = str_of_bytes(from->records.at, from->records.length);
    delivery->other_ack = PST_ACK_RELEASE;
    buf_init(&delivery->held, SHARE_LIST_BYTES_MAX);
    buf_init(&delivery->walkers, SHARE_LIST_BYTES_MAX);
    return delivery;
}

void share_delivery_free(struct share_delivery *delivery)
{
    struct record_walker **walkers = (void *)delivery->walkers.at;

    for (size_t i = 0; i < delivery->walkers.length / sizeof(struct record_walker *); i++)
        record_walker_close(walkers[i]);
    for (size_t i = 0; i < delivery->count; i++)
        free(delivery->records[i].failure);
    list_remove(&delivery->link);
    buf_free(&delivery->walkers);
    buf_free(&delivery->held);
    frame_ref_drop(delivery->frame);
    free(delivery);
}

/* ---- reading ---- */

struct delivery_reader {
    struct share_delivery *delivery;
    size_t range;        /* the first that does not end before next_offset */
    int64_t next_offset; /* records below it have been seen */
    struct record_batch_info batch;
};

/* Returns NULL if no range ends at this offset or later. */
static const struct share_acquired_range *acquired_range_from(struct delivery_reader *reader, int64_t offset)
{
    const struct share_delivery *delivery = reader->delivery;

    while (reader->range < delivery->range_count && delivery->ranges[reader->range].last < offset)
        reader->range++;
    return reader->range < delivery->range_count ? &delivery->ranges[reader->range] : NULL;
}

static void hold_if_acquired(struct delivery_reader *reader, const struct record *record)
{
    struct share_delivery *delivery = reader->delivery;
    const struct share_acquired_range *range = acquired_range_from(reader, record->offset);
    struct share_held_record held = {0};

    if (range == NULL || record->offset < range->first || record->offset < reader->next_offset)
        return;
    reader->next_offset = record->offset + 1;
    held.message.delivery_count = range->delivery_count;
    held.message.record = (struct pst_message){
        .topic = delivery->topic,
        .partition = delivery->partition,
        .leader_epoch = reader->batch.leader_epoch,
        .offset = record->offset,
        .timestamp_ms = record->timestamp_ms,
        .log_append_time = (reader->batch.attributes & RECORD_BATCH_LOG_APPEND_TIME) != 0,
        .key = record->key.at,
        .key_bytes = record->key.length,
        .value = record->value.at,
        .value_bytes = record->value.length,
        .header_count = (size_t)record->header_count,
        .raw_headers = record->raw_headers.at,
        .raw_headers_bytes = record->raw_headers.length};
    buf_append(&delivery->held, &held, sizeof held);
}

static enum pst_status read_acquired_batch(struct delivery_reader *reader, const char *at, uint32_t size,
                                           bool check_crcs)
{
    struct share_delivery *delivery = reader->delivery;
    const struct share_acquired_range *range;
    struct record_walker *walker;
    struct record record;
    enum pst_status status = record_batch_read_header(at, size, &reader->batch);

    if (status != PST_OK || (check_crcs && !record_batch_crc_matches(at, size)))
        return PST_CORRUPT;
    range = acquired_range_from(reader, reader->batch.base_offset);
    if (range == NULL || range->first > reader->batch.last_offset || reader->batch.record_count == 0 ||
        (reader->batch.attributes & RECORD_BATCH_CONTROL) != 0)
        return PST_OK;
    status = record_walker_open(at, size, INFLATED_BYTES_MAX, &walker);
    if (status != PST_OK)
        return status;
    buf_append(&delivery->walkers, &walker, sizeof(struct record_walker *));
    if (delivery->walkers.status != PST_OK) {
        record_walker_close(walker);
        return PST_NOMEM;
    }
    while ((status = record_walker_next(walker, &record)) == PST_OK)
        hold_if_acquired(reader, &record);
    return delivery->held.status != PST_OK ? PST_NOMEM : status == PST_EOF ? PST_OK : status;
}

pst_err_t share_delivery_read(struct share_delivery *delivery, bool check_crcs, struct pst_error *error)
{
    struct delivery_reader reader = {.delivery = delivery};
    struct str rest = delivery->bytes;
    enum pst_status status = PST_OK;
    uint32_t size;

    while (status == PST_OK && rest.length > 0 && record_batch_size(rest.at, rest.length, &size) == PST_OK &&
           size <= rest.length) {
        status = read_acquired_batch(&reader, rest.at, size, check_crcs);
        rest = str_of_bytes(rest.at + size, rest.length - size);
    }
    /* A response may end with a part of a batch, which must not have been acquired. */
    if (status == PST_OK && rest.length > 0 && delivery->range_count > 0 &&
        (rest.length == delivery->bytes.length ||
         reader.batch.last_offset < delivery->ranges[delivery->range_count - 1].last))
        status = PST_CORRUPT;
    delivery->is_read = true;
    delivery->records = (void *)delivery->held.at;
    delivery->count = delivery->held.length / sizeof *delivery->records;
    if (status == PST_OK) {
        delivery->other_ack = SHARE_ACK_GAP;
        return PST_ERR_NONE;
    }
    if (status == PST_NOMEM)
        return error_set_code(error, PST_ERR_NO_MEMORY);
    return error_set(error, PST_ERR_CORRUPT, "%.100s-%d: the batch at or after offset %lld is damaged",
                     delivery->topic, delivery->partition, (long long)reader.batch.base_offset);
}

static int compare_held_offset(const void *offset, const void *record)
{
    int64_t left = *(const int64_t *)offset;
    int64_t right = ((const struct share_held_record *)record)->message.record.offset;

    return (left > right) - (left < right);
}

struct share_held_record *share_delivery_find(struct share_delivery *delivery, int64_t offset)
{
    return delivery->returned == 0 ? NULL
                                   : bsearch(&offset, delivery->records, delivery->returned,
                                             sizeof *delivery->records, compare_held_offset);
}

/* ---- acknowledgements ---- */

struct ack_lister {
    struct buf *to;
    struct share_ack_range open; /* its type is ACK_LISTED if there is none */
};

static void list_ack_range(struct ack_lister *lister, int64_t first, int64_t last, int8_t type)
{
    if (last < first)
        return;
    if (type == lister->open.type && first - 1 == lister->open.last) {
        lister->open.last = last;
        return;
    }
    if (lister->open.type != ACK_LISTED)
        buf_append(lister->to, &lister->open, sizeof lister->open);
    lister->open.first = first;
    lister->open.last = last;
    lister->open.type = type;
}

/* Returns the acknowledgement to list for the record now, or ACK_LISTED. */
static int8_t take_record_ack(struct share_held_record *record, bool release)
{
    int8_t type = record->ack;

    if (record->is_settled || (type == 0 && !release))
        return ACK_LISTED;
    if (release && (type == 0 || type == PST_ACK_RENEW))
        type = PST_ACK_RELEASE;
    record->is_settled = type != PST_ACK_RENEW;
    record->ack = 0;
    return type;
}

void share_delivery_take_failures(struct share_delivery *delivery, struct list *to)
{
    for (size_t i = 0; i < delivery->returned; i++) {
        struct share_held_record *record = &delivery->records[i];

        if (record->failure == NULL || record->is_settled)
            continue;
        list_push_back(to, &record->failure->link);
        record->failure = NULL;
        record->is_settled = true;
    }
}

void share_delivery_list_acks(struct share_delivery *delivery, size_t release_count, struct buf *to)
{
    struct ack_lister lister = {
        to, {.topic_id = delivery->topic_id, .partition = delivery->partition, .type = ACK_LISTED}};
    size_t next = 0;

    for (size_t i = 0; i < delivery->range_count; i++) {
        const struct share_acquired_range *range = &delivery->ranges[i];
        int64_t at = range->first;

        for (; next < delivery->count && delivery->records[next].message.record.offset <= range->last;
             next++) {
            int64_t offset = delivery->records[next].message.record.offset;

            list_ack_range(&lister, at, offset - 1, delivery->other_ack);
            list_ack_range(&lister, offset, offset,
                           take_record_ack(&delivery->records[next], next < release_count));
            at = offset + 1;
        }
        list_ack_range(&lister, at, range->last, delivery->other_ack);
    }
    list_ack_range(&lister, 0, 0, ACK_LISTED);
    delivery->other_ack = ACK_LISTED;
}
