#include "broker/tools/undelete/topic_import.h"

#include "broker/tools/backup/bucket_report.h"
#include "broker/tools/backup/history_records.h"
#include "client/cli/core/json_line.h"
#include "client/cli/core/print.h"
#include "client/cli/ops/cli_sender.h"
#include "client/core/leaders.h"
#include "common/minmax.h"
#include "common/os/clock.h"
#include "protocol/api.h"
#include "protocol/ops/scheduled/headers.h"
#include "protocol/record_batch_builder.h"
#include "protocol/txn_marker.h"

#include "msg/produce.h"

#include <inttypes.h>

#define REQUEST_BYTES      (2u << 20)
#define INSTALL_VERSION    13
#define INSTALL_TIMEOUT_MS 120000 /* an open transaction lasts for a minute by default */
#define INSTALL_PAUSE_US   100000
#define TIER_PAUSE_US      1000000
#define TIER_PAUSES_MAX    3600
#define HEADER_AT(field)   offsetof(struct record_batch_header, field)

/* One partition of one source, on its own thread. */
struct partition_sender {
    const struct topic_import *import;
    const struct deleted_topic *source;
    int32_t index;
    int64_t shift;
    bool keeps_producers;
    const struct old_position *jobs; /* the state of the queue's group, or NULL */
    uint32_t next_state;             /* in jobs->batches */
    bool is_delay_topic;
    bool merges_delays;
    struct merged_delays delays;
    bool has_awaited_tier;
    bool has_final_marker;
    int64_t first_offset; /* the records before it are left out */
    int64_t record_count;
    int64_t *measured_bytes; /* unless it is NULL, the batches are only counted there */
    struct record_batch_builder *builder;
    enum compress_codec codec;
    int64_t built_end; /* of the builder's records; -1: it has none */
    struct buf batches;
    int64_t batches_end; /* after the last batch that was added */
    struct produce_request request;
};

/* ---- requests ---- */

static void *build_install_request(struct arena *arena, const struct leader_item *items, const size_t *chosen,
                                   size_t count, void *request)
{
    (void)arena, (void)items, (void)chosen, (void)count;
    return request;
}

static void take_install_response(const void *message, int16_t version, struct leader_item *items,
                                  const size_t *chosen, size_t count, void *request)
{
    const struct produce_response *response = message;
    const struct produce_response_partition_produce_response *part;

    (void)version, (void)chosen, (void)count;
    if (response->responses_count != 1 || response->responses->partition_responses_count != 1) {
        outcome_set(items->outcome, KAFKA_UNSUPPORTED_VERSION,
                    STR_LITERAL("its leader is Apache Kafka, which cannot put records at their old offsets"));
        return;
    }
    part = response->responses->partition_responses;
    outcome_set(items->outcome, part->error_code, part->error_message);
    if (part->error_code == KAFKA_NONE)
        ((struct produce_request *)request)->install.known_end_offset = part->base_offset;
}

static struct produce_request install_request_of(const struct topic_import *import, int32_t partition)
{
    return (struct produce_request){.acks = -1,
                                    .timeout_ms = CLI_TIMEOUT_MS / 2,
                                    .install = {.topic_id = import->live.id, .partition = partition}};
}

/* Sets the request's known_end_offset to the log's end. Returns PST_BUSY if the log must first upload
 * segments. */
static enum pst_status send_install_request(const struct topic_import *import,
                                            struct produce_request *request, struct store_error *error)
{
    int64_t deadline_us = cli_now_us() + INT64_C(1000) * INSTALL_TIMEOUT_MS;
    struct pst_outcome outcome = {0};
    struct pst_error refusal;

    do {
        struct leader_item item = {import->name, request->install.partition, &outcome, true, -1};
        struct leader_work work = {
            .call = {.api_key = API_PRODUCE, .version_min = INSTALL_VERSION, .version_max = INSTALL_VERSION},
            .build = build_install_request,
            .take = take_install_response,
            .arg = request};

        if (leaders_do(import->cli->client, &work, &item, 1, INSTALL_TIMEOUT_MS, &refusal) != 0)
            outcome_set(&outcome, refusal.code, str_of(refusal.text));
    } while (outcome.code > 0 && outcome.code != KAFKA_THROTTLING_QUOTA_EXCEEDED &&
             kafka_error_is_retriable((enum kafka_error)outcome.code) && cli_now_us() < deadline_us &&
             cli_sender_wait(NULL, INSTALL_PAUSE_US));
    if (outcome.code == 0)
        return PST_OK;
    if (outcome.code == KAFKA_THROTTLING_QUOTA_EXCEEDED)
        return store_fail(error, PST_BUSY, "check penstock cluster status, and run the command again",
                          "%s-%d waits for the upload of its segments, because the disk is short of space",
                          import->name, request->install.partition);
    return store_fail(error, PST_IO, "remove the cause, and run the command again",
                      "cannot write to %s-%d: %s", import->name, request->install.partition, outcome.text);
}

bool topic_import_probe(const struct topic_import *import, int32_t partition, int64_t *ret_end)
{
    struct produce_request request = install_request_of(import, partition);
    struct store_error error;

    if (send_install_request(import, &request, &error) != PST_OK)
        return bucket_fail(&import->sources->bucket, &error);
    *ret_end = request.install.known_end_offset;
    return true;
}

/* librdkafka ignores a leader with a lower epoch than it has seen under the topic's name. The records are in
 * the log by now, so a consumer that checks its position against the new epoch finds no truncation. */
bool topic_import_raise_epochs(struct topic_import *import)
{
    struct live_topic now = {0};
    struct store_error error;
    int64_t old_epoch = 0;

    if (import->mark.count == 1 && strcmp(import->name, import->sources->topic->name) != 0)
        return true;
    for (size_t i = 0; i < import->mark.count; i++)
        old_epoch = clamp_i64(import->sources[i].bucket.highest_epoch, old_epoch, INT32_MAX - 1);
    for (int32_t i = 0; i < import->live.partition_count; i++) {
        struct produce_request request = install_request_of(import, i);

        request.install.leader_epoch = (int32_t)old_epoch + 1;
        if (send_install_request(import, &request, &error) != PST_OK)
            return bucket_fail(&import->sources->bucket, &error);
    }
    import->raised_us = cli_now_us();
    import->needs_restarts =
        !live_topic_describe(import->cli, import->name, &now) || now.leader_epoch <= old_epoch;
    return true;
}

static enum pst_status flush_imported_batches(struct partition_sender *sender, struct store_error *error)
{
    enum pst_status status = sender->batches.status;

    sender->request.install.batches = buf_view(&sender->batches);
    if (status == PST_OK)
        status = send_install_request(sender->import, &sender->request, error);
    for (int pauses = 0; status == PST_BUSY && pauses < TIER_PAUSES_MAX; pauses++) {
        if (!sender->has_awaited_tier)
            cli_error(sender->import->cli, "%s", error->text);
        sender->has_awaited_tier = true;
        cli_sender_wait(NULL, TIER_PAUSE_US);
        error->status = PST_OK;
        status = send_install_request(sender->import, &sender->request, error);
    }
    buf_reset(&sender->batches);
    return status;
}

/* ---- batches ---- */

/* Only committed records come back, so their transactions are over. */
static void remove_batch_producer(uint8_t *bytes, const struct record_batch_info *batch)
{
    bool is_control = (batch->attributes & RECORD_BATCH_CONTROL) != 0;

    store_be16(bytes + HEADER_AT(attributes), batch->attributes & (uint16_t)~RECORD_BATCH_TRANSACTIONAL);
    store_be64(bytes + HEADER_AT(producer_id), (uint64_t)NO_PRODUCER_ID);
    store_be16(bytes + HEADER_AT(producer_epoch), UINT16_MAX);
    store_be32(bytes + HEADER_AT(base_sequence), (uint32_t)(is_control ? INSTALLED_SEQUENCE : NO_SEQUENCE));
    store_be32(bytes + HEADER_AT(crc), record_batch_crc(bytes, batch->size_bytes));
}

static enum pst_status add_imported_batch(struct partition_sender *sender, struct str bytes,
                                          struct store_error *error)
{
    size_t at = sender->batches.length;
    struct record_batch_info batch;
    enum pst_status status = record_batch_read_header(bytes.at, bytes.length, &batch);

    if (sender->measured_bytes != NULL)
        *sender->measured_bytes += (int64_t)bytes.length;
    if (status != PST_OK || sender->measured_bytes != NULL)
        return status;
    if ((batch.attributes & RECORD_BATCH_CONTROL) == 0)
        sender->record_count += batch.record_count;
    sender->batches_end = batch.last_offset + 1;
    if (batch.last_offset + sender->shift < sender->request.install.known_end_offset)
        return PST_OK; /* an earlier attempt has sent it */
    buf_append_str(&sender->batches, bytes);
    if (sender->batches.status != PST_OK)
        return PST_NOMEM;
    record_batch_set_offsets(sender->batches.at + at, batch.base_offset + sender->shift, 0);
    if (!sender->keeps_producers ||
        (batch.attributes & (RECORD_BATCH_CONTROL | RECORD_BATCH_TRANSACTIONAL)) != 0)
        remove_batch_producer(sender->batches.at + at, &batch);
    return sender->batches.length < REQUEST_BYTES ? PST_OK : flush_imported_batches(sender, error);
}

static enum pst_status add_built_batch(struct partition_sender *sender, struct store_error *error)
{
    enum pst_status status;
    struct str bytes;

    if (sender->built_end < 0)
        return PST_OK;
    sender->built_end = -1;
    status = record_batch_builder_finish(sender->builder, &bytes);
    return status == PST_OK ? add_imported_batch(sender, bytes, error) : status;
}

/* Returns the first range of finished jobs that ends at or after the offset, or NULL. The offsets
 * must rise. */
static const struct state_batch *next_finished_jobs(struct partition_sender *sender, int64_t offset)
{
    for (; sender->jobs != NULL && sender->next_state < sender->jobs->batches.count; sender->next_state++) {
        const struct state_batch *state = &sender->jobs->batches.at[sender->next_state];

        if (state->last_offset >= offset &&
            (state->delivery_state == RECORD_ACKNOWLEDGED || state->delivery_state == RECORD_ARCHIVED))
            return state;
    }
    return NULL;
}

/* A queue counts its jobs by the offsets of its batches, so each run of records gets a batch of its own. */
static enum pst_status rebuild_imported_record(void *arg, const struct record *record,
                                               struct store_error *error)
{
    struct partition_sender *sender = arg;
    const struct state_batch *finished = next_finished_jobs(sender, record->offset);
    struct record_schedule schedule;
    char id[UUID_TEXT_LENGTH + 1];

    if (record->offset < sender->first_offset ||
        (finished != NULL && finished->first_offset <= record->offset))
        return PST_OK;
    /* A cancellation by offset and a moved record count only in the topic whose id they have. */
    (void)schedule_read(record->raw_headers, &schedule);
    uuid_format(&sender->import->live.id, id);
    if (sender->is_delay_topic && schedule_is_of_topic(&schedule, &sender->source->topic->id))
        memcpy((char *)(uintptr_t)schedule.topic_id.at, id,
               min_size(schedule.topic_id.length, UUID_TEXT_LENGTH));
    if (record->offset != sender->built_end) {
        enum pst_status status = add_built_batch(sender, error);

        if (status != PST_OK)
            return status;
        record_batch_builder_reset(sender->builder,
                                   &(struct record_batch_settings){.codec = sender->codec,
                                                                   .compress_level = COMPRESS_LEVEL_DEFAULT,
                                                                   .base_offset = record->offset,
                                                                   .producer_id = NO_PRODUCER_ID,
                                                                   .producer_epoch = -1,
                                                                   .base_sequence = NO_SEQUENCE,
                                                                   .size_max = INT32_MAX});
    }
    sender->built_end = record->offset + 1;
    return sender->delays.shift > 0 ? merged_delays_copy(&sender->delays, record, sender->builder)
                                    : record_batch_builder_keep(sender->builder, record);
}

static enum pst_status import_batch(void *arg, uint8_t *bytes, const struct record_batch_info *batch,
                                    struct store_error *error)
{
    struct partition_sender *sender = arg;
    const struct state_batch *finished = next_finished_jobs(sender, batch->base_offset);
    bool is_control = (batch->attributes & RECORD_BATCH_CONTROL) != 0;
    enum pst_status status;

    if (is_control && sender->merges_delays) {
        struct str progress;

        status = merged_delays_rewrite(&sender->delays, bytes, batch, sender->builder, &progress);
        if (status != PST_NOT_FOUND)
            return status == PST_OK ? add_imported_batch(sender, progress, error) : status;
    }
    if (is_control && sender->shift > 0)
        return PST_OK; /* the offsets in it would be wrong */
    if (is_control || (!sender->is_delay_topic && batch->base_offset >= sender->first_offset &&
                       (finished == NULL || finished->first_offset > batch->last_offset)))
        return add_imported_batch(sender, str_of_bytes(bytes, batch->size_bytes), error);
    sender->codec = (enum compress_codec)(batch->attributes & RECORD_BATCH_CODEC_MASK);
    status =
        history_walk_records(&(struct history_walk){rebuild_imported_record, sender}, bytes, batch, error);
    return status == PST_OK ? add_built_batch(sender, error) : status;
}

/* ---- partitions ---- */

int64_t topic_import_shift(const struct topic_import *import, size_t source, int32_t partition)
{
    int64_t shift = 0;

    for (const struct deleted_topic *earlier = import->sources; earlier < import->sources + source; earlier++)
        shift += partition < earlier->topic->partition_count ? earlier->partitions[partition].end : 0;
    return shift;
}

/* A log that ends with records that do not come back gets a marker there, as at the end of a gap. */
static enum pst_status send_imported_partition(void *senders, size_t index, struct store_error *error)
{
    struct partition_sender *sender = (struct partition_sender *)senders + index;
    const struct partition_history *history = &sender->source->partitions[index];
    enum pst_status status;
    uint8_t marker[TXN_MARKER_BYTES];
    int64_t end;

    buf_init(&sender->batches, INT32_MAX);
    sender->builder = record_batch_builder_new();
    status = sender->builder == NULL ? PST_NOMEM : flush_imported_batches(sender, error); /* finds the end */
    end = sender->request.install.known_end_offset;
    if (status == PST_OK &&
        (end > topic_import_shift(sender->import, sender->import->mark.count, sender->index) ||
         (end > sender->shift + sender->first_offset && end < sender->shift + history->end &&
          inferred_gap_ends_at(sender->import->sources, end))))
        status = store_fail(error, PST_INVALID, "delete the topic, and run the command again",
                            "%s-%d may have lost or gained records since an earlier attempt",
                            sender->import->name, sender->index);
    if (status == PST_OK && sender->merges_delays)
        status = merged_delays_read(sender->import, (size_t)(sender->source - sender->import->sources),
                                    sender->index, &sender->delays, error);
    sender->first_offset = max_i64(sender->first_offset, sender->delays.own_floor);
    if (status == PST_OK)
        status = history_read_batches(history, sender->first_offset, &sender->source->decided, import_batch,
                                      sender, error);
    if (status == PST_OK && sender->batches_end < history->end) {
        sender->has_final_marker = sender->shift > 0 || history->start < history->end;
        txn_marker_encode(&(struct txn_marker){.commit = true}, clock_wall_ms(&real_clock), marker);
        record_batch_set_offsets(marker, history->end - 1, 0);
        status = add_imported_batch(sender, str_of_bytes(marker, sizeof marker), error);
    }
    if (status == PST_OK)
        status = flush_imported_batches(sender, error);
    record_batch_builder_free(sender->builder);
    buf_free(&sender->batches);
    return status == PST_NOMEM ? manifests_lack_memory(error) : status;
}

static struct partition_sender partition_sender_of(const struct topic_import *import, size_t source,
                                                   int32_t index)
{
    const struct deleted_topic *from = &import->sources[source];
    bool has_jobs = import_has_part(import, PART_QUEUE_JOBS, import->name);
    struct partition_sender sender = {
        .import = import,
        .source = from,
        .index = index,
        .shift = topic_import_shift(import, source, index),
        .jobs = has_jobs ? old_position_find(from, (struct position_key){true, import->queue, index}) : NULL,
        .is_delay_topic = deleted_topic_setting(from, TOPIC_DELIVER_TO).length > 0,
        .first_offset = from->partitions[index].start,
        .built_end = -1,
        .request = install_request_of(import, index)};

    sender.merges_delays = sender.is_delay_topic && import->mark.count > 1;
    /* A producer's retry is then known as a duplicate. Anywhere else its id or its sequence would mislead. */
    sender.keeps_producers = import->is_in_old_cluster && from->flags.at == NULL &&
                             !import_is_of_queue(import) && strcmp(from->topic->name, import->name) == 0 &&
                             deleted_topic_setting(from, TOPIC_MIRROR).length == 0;
    if (sender.jobs != NULL)
        sender.first_offset = max_i64(sender.first_offset, sender.jobs->old_offset);
    /* A running worker may have started its queue at 0, and jobs below the log start would count as lost. */
    if (source == 0 && !has_jobs)
        sender.request.install.start_offset = sender.first_offset;
    return sender;
}

bool topic_import_measure(const struct topic_import *import, int32_t partition, int64_t *bytes)
{
    struct partition_sender sender = partition_sender_of(import, 0, partition);
    struct store_error error;
    enum pst_status status;

    sender.measured_bytes = bytes;
    sender.builder = record_batch_builder_new();
    status = sender.builder == NULL
                 ? manifests_lack_memory(&error)
                 : history_read_batches(&sender.source->partitions[partition], sender.first_offset,
                                        &sender.source->decided, import_batch, &sender, &error);
    record_batch_builder_free(sender.builder);
    return status == PST_OK || bucket_fail(&sender.source->bucket, &error);
}

static void print_imported_partition(const struct partition_sender *sender)
{
    const struct partition_history *history = &sender->source->partitions[sender->index];
    const struct topic_import *import = sender->import;

    if (import->cli->json) {
        struct buf *json = bucket_report_line("undeleted");

        json_put_text(json, "topic", str_of(import->name));
        json_put_number(json, "partition", history->index);
        json_put_number(json, "records", sender->record_count);
        json_put_number(json, "oldStartOffset", history->start);
        json_put_number(json, "oldEndOffset", history->end);
        json_put_bool(json, "keepsOffsets", sender->shift == 0);
        json_line_end(stdout);
    } else if (sender->shift == 0) {
        cli_printf(stdout, "%s-%d: %" PRId64 " records, at their old offsets\n", import->name, history->index,
                   sender->record_count);
    } else {
        cli_printf(stdout, "%s-%d: %" PRId64 " newer records, at offsets that are higher by %" PRId64 "\n",
                   import->name, history->index, sender->record_count, sender->shift);
    }
}

bool topic_import_send(struct topic_import *import)
{
    for (size_t source = 0; source < import->mark.count; source++) {
        const struct deleted_topic *from = &import->sources[source];
        size_t count = (size_t)from->topic->partition_count;
        struct partition_sender *senders = arena_array(import->arena, count, sizeof *senders);
        bool has_marker = false;

        if (senders == NULL)
            return bucket_lacks_memory(&from->bucket);
        for (size_t i = 0; i < count; i++)
            senders[i] = partition_sender_of(import, source, (int32_t)i);
        if (!bucket_run_parallel(&from->bucket, "partitions", count, send_imported_partition, senders))
            return false;
        for (size_t i = 0; i < count && !import->cli->quiet; i++)
            print_imported_partition(&senders[i]);
        for (size_t i = 0; i < count; i++)
            has_marker |= senders[i].has_final_marker;
        if (has_marker && !import_is_of_queue(import))
            cli_error(import->cli,
                      "%s has a gap where its last offsets had no committed record; " GAP_MARKER_CLIENTS_TEXT,
                      import->name);
    }
    return true;
}
