/* What the relay reads: batches from a log or from another broker, with their scheduling headers and progress
 * records, the values of extra settings and of notes, and places in a list of scheduled records. The input is
 * a value as one part, and then batches. The target corrects the CRCs. */
#include "broker/core/metadata/configs/extra_configs.h"
#include "broker/core/metadata/configs/record_selector.h"
#include "broker/core/replication/copy_notes.h"
#include "broker/services/relay/outgoing.h"
#include "broker/services/relay/progress.h"
#include "common/bug.h"
#include "protocol/ops/scheduled/headers.h"
#include "protocol/ops/scheduled/walk.h"
#include "tests/fuzz/fuzz.h"

#include "msg/fetch.h"

#include <stdlib.h>

struct fuzzed_relay {
    struct str filter;
    struct record_batch_builder *builder;
};

/* The record grows by no more than the relay expects. */
static void relay_fuzzed_record(const struct fuzzed_relay *fuzzed, const struct batch_reader *found)
{
    const struct relay_origin origin = {STR_LITERAL("topic"), INT32_MAX};
    struct record_schedule schedule;
    struct record_selector selector;

    schedule_read(found->record.raw_headers, &schedule);
    BUG_ON(schedule_due_ms(&schedule, found->record.timestamp_ms, SCHEDULE_NUMBER_MAX) < 0);
    BUG_ON(schedule.action != SCHEDULE_DELIVER && str_is_null(schedule.id) == (schedule.offset < 0));
    BUG_ON(schedule_is_moved(&schedule, &(struct uuid){{0}}) && schedule.topic_id.length < UUID_TEXT_LENGTH);
    if (record_selector_open(fuzzed->filter, &selector, NULL) == PST_OK)
        BUG_ON(record_selector_test(&selector, &found->record, NULL) != PST_OK && fuzzed->filter.length == 0);
    record_selector_close(&selector);
    record_batch_builder_reset(fuzzed->builder, &(struct record_batch_settings){.size_max = INT32_MAX});
    if (relay_add_record(fuzzed->builder, &origin, &found->record, true) == PST_OK &&
        !str_is_null(found->records.encoded))
        BUG_ON(record_batch_builder_size(fuzzed->builder) >
               RECORD_BATCH_HEADER_BYTES + found->records.encoded.length + relay_added_bytes(&origin));
}

/* A progress record that is accepted means the same after it was written again. */
static void decode_fuzzed_progress(const uint8_t *batch, const struct record_batch_info *info,
                                   struct record_batch_builder *builder)
{
    static int64_t offsets[2][PROGRESS_OFFSETS_MAX];
    struct relay_progress first = {.offsets = offsets[0]};
    struct relay_progress second = {.offsets = offsets[1]};
    struct record_batch_info again;
    struct str bytes;

    if (relay_progress_decode(batch, info, &first) != PST_OK)
        return;
    BUG_ON(relay_progress_encode(&first, 0, builder, &bytes) != PST_OK);
    BUG_ON(record_batch_read_header(bytes.at, bytes.length, &again) != PST_OK);
    again.base_offset = info->base_offset;
    BUG_ON(relay_progress_decode((const uint8_t *)bytes.at, &again, &second) != PST_OK);
    BUG_ON(first.floor != second.floor || first.count != second.count ||
           first.confirms_moves != second.confirms_moves || first.producer_id != second.producer_id ||
           first.base_sequence != second.base_sequence ||
           memcmp(offsets[0], offsets[1], first.count * sizeof(int64_t)) != 0);
}

static void read_fuzzed_batches(const struct fuzzed_relay *fuzzed, const struct buf *bytes)
{
    struct fetch_response_aborted_transaction aborted = {0}; /* producer 0, from offset 0 */
    struct fetch_response_partition_data data = {.records = {.at = bytes->at, .length = bytes->length},
                                                 .aborted_transactions = &aborted,
                                                 .aborted_transactions_count = 1};
    struct batch_reader reader = BATCH_READER(.view = VIEW_LAST_STABLE);
    enum pst_status status = batch_reader_open_fetched(&reader, &data);
    const uint8_t *batch;

    while (status == PST_OK && batch_reader_next(&reader) == PST_OK &&
           batch_reader_bytes(&reader, &batch) == PST_OK)
        decode_fuzzed_progress(batch, &reader.batch, fuzzed->builder);
    reader.value_max = fuzzed->filter.length; /* so that some values are left out */
    status = batch_reader_open_fetched(&reader, &data);
    while (status == PST_OK && batch_reader_committed_record(&reader) == PST_OK) {
        relay_fuzzed_record(fuzzed, &reader);
        reader.offset = reader.record.offset + 1;
    }
    batch_reader_free(&reader);
    BUG_ON(reader.offset < 0 || reader.claim.bytes != 0);
}

static void resume_fuzzed_walk(struct str place)
{
    struct scheduled_walk walk = {.end_partition = 100};
    char text[SCHEDULED_PLACE_BYTES];

    if (scheduled_walk_resume(&walk, place))
        BUG_ON(!scheduled_walk_resume(&walk, str_of(scheduled_walk_place(&walk, text))));
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct wire_reader reader = wire_reader_of(data, size);
    struct fuzzed_relay fuzzed = {.builder = record_batch_builder_new()};
    struct buf bytes;

    buf_init(&bytes, INT32_MAX);
    if (fuzzed.builder != NULL && fuzz_next_part(&reader, &fuzzed.filter)) {
        for (int i = 0; i < EXTRA_CONFIG_COUNT; i++)
            extra_config_is_valid((enum extra_config)i, fuzzed.filter);
        resume_fuzzed_walk(fuzzed.filter);
        filter_change_parse(fuzzed.filter, &(struct copy_source){.partition = 1}, &(struct filter_change){0});
        position_note_parse(fuzzed.filter, &(struct copy_source){.partition = 1}, &(struct position_note){0});
        buf_append(&bytes, reader.at, wire_left(&reader));
        fuzz_seal_batches(bytes.at, bytes.length);
        read_fuzzed_batches(&fuzzed, &bytes);
    }
    buf_free(&bytes);
    record_batch_builder_free(fuzzed.builder);
    return 0;
}
