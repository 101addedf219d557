/* Applies a share group's filter, expiry and ordering to arbitrary records. The input is a part with the
 * filter, and then three parts for each record: its key, and the name and the value of one header.
 *
 * A member takes and accepts what it may until nothing is left. It must get each record at most once, only
 * records that pass the filter, all of those that do not expire, and no record while an earlier one with its
 * key is unfinished. */
#include "broker/core/metadata/configs/record_selector.h"
#include "broker/core/share/record_notes.h"
#include "common/bug.h"
#include "protocol/error_codes.h"
#include "protocol/record_batch_builder.h"
#include "tests/fuzz/fuzz.h"

#include "msg/fetch.h"

#include <stdlib.h>

#define RECORDS_MAX 64
#define NOW_MS      1000

struct fuzzed_records {
    struct str keys[RECORDS_MAX];
    bool matches[RECORDS_MAX];
    int64_t count;
};

static struct str build_fuzzed_batch(struct record_batch_builder *builder, struct wire_reader *reader,
                                     struct str filter, struct fuzzed_records *ret)
{
    struct record_selector selector;
    struct record_walker *walker;
    struct record_header header;
    struct record record;
    struct str batch;
    struct str key;

    record_batch_builder_reset(builder, &(struct record_batch_settings){.size_max = SIZE_MAX});
    while (ret->count < RECORDS_MAX && fuzz_next_part(reader, &key) && fuzz_next_part(reader, &header.key) &&
           fuzz_next_part(reader, &header.value)) {
        ret->keys[ret->count++] = key = key.length == 0 ? str_null() : key;
        header.value = header.value.length == 0 ? str_null() : header.value;
        BUG_ON(record_batch_builder_add(builder, 1, key, str_null(), &header, 1) != PST_OK);
    }
    if (ret->count == 0)
        return str_null();
    BUG_ON(record_batch_builder_finish(builder, &batch) != PST_OK);
    BUG_ON(record_walker_open(batch.at, batch.length, 0, &walker) != PST_OK);
    BUG_ON(record_selector_open(filter, &selector, NULL) != PST_OK);
    while (record_walker_next(walker, &record) == PST_OK)
        ret->matches[record.offset] = record_selector_test(&selector, &record, NULL) != PST_NOT_FOUND;
    record_selector_close(&selector);
    record_walker_close(walker);
    return batch;
}

static void take_fuzzed_records(const struct fuzzed_records *records, struct record_notes *notes,
                                struct in_flight *flight)
{
    static const int8_t accept = ACK_ACCEPT;

    for (;;) {
        struct ack_batch run = {0, 0, &accept, 1};
        const struct span *ready;

        flight->counts->expired += (uint64_t)record_notes_expire(notes, flight, NOW_MS);
        in_flight_settle(flight);
        ready = in_flight_next(flight, 0, SPAN_READY);
        if (ready == NULL)
            return;
        run.first = ready->first;
        run.last = ready->last;
        for (int64_t offset = run.first; offset <= run.last; offset++) {
            BUG_ON(!records->matches[offset] || in_flight_find(flight, offset)->state != RECORD_AVAILABLE);
            for (int64_t earlier = flight->start; earlier < offset && !str_is_null(records->keys[offset]);
                 earlier++)
                BUG_ON(str_equal(records->keys[earlier], records->keys[offset]) &&
                       in_flight_find(flight, earlier)->state <= RECORD_ACQUIRED);
            in_flight_acquire(flight, offset, offset, 1, 1);
        }
        BUG_ON(in_flight_acknowledge(flight, 1, &run, 1, 1) != KAFKA_NONE);
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static const struct delivery_rules delivery = {.delivery_count_limit = 5, .max_record_locks = 100};
    struct wire_reader reader = wire_reader_of(data, size);
    struct record_rules rules = {.is_ordered = true, .has_expiry = true};
    struct share_counts counts = {0};
    struct in_flight flight = {.rules = &delivery, .counts = &counts};
    struct record_notes notes = {0};
    struct fuzzed_records records = {0};
    struct record_batch_builder *builder;
    struct str filter;
    struct str batch;

    if (!fuzz_next_part(&reader, &filter) || !extra_config_is_valid(EXTRA_GROUP_SHARE_FILTER, filter))
        return 0;
    rules.filter_length = filter.length;
    memcpy(rules.filter, filter.at, filter.length);
    builder = record_batch_builder_new();
    batch = build_fuzzed_batch(builder, &reader, filter, &records);
    if (records.count > 0) {
        const struct fetch_response_partition_data fetched = {
            .records = {.at = (const uint8_t *)batch.at, .length = (uint32_t)batch.length}};
        struct batch_reader batches = BATCH_READER(.view = VIEW_HIGH_WATERMARK);

        BUG_ON(batch_reader_open_fetched(&batches, &fetched) != PST_OK ||
               batch_reader_next(&batches) != PST_OK);
        BUG_ON(record_notes_add(&notes, &flight, &rules, &batches) != PST_OK);
        batch_reader_free(&batches);
        take_fuzzed_records(&records, &notes, &flight);
        BUG_ON(flight.start != records.count ||
               counts.accepted + counts.filtered + counts.expired != (uint64_t)records.count);
    }
    record_batch_builder_free(builder);
    record_notes_clear(&notes, &flight);
    in_flight_free(&flight);
    return 0;
}
