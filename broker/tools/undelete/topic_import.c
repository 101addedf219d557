#include "broker/tools/undelete/topic_import.h"

#include "broker/tools/backup/coordinator_state.h"
#include "broker/tools/backup/history_records.h"
#include "common/arena.h"
#include "common/array.h"

#include "msg/offset_commit_log.h"

#include <stdatomic.h>
#include <stdlib.h>

/* ---- the groups' positions ---- */

static enum pst_status note_imported_position(void *arg, struct str key_bytes, struct str value_bytes)
{
    struct topic_import *import = arg;
    const struct bucket_topic *topic = import->partitions[0].history->topic;
    struct imported_position position;
    struct offset_commit_value value;
    struct offset_commit_key key;

    if (load_be16(key_bytes.at) > 1)
        return PST_OK;
    if (!latest_record_decode(key_bytes, &offset_commit_key_schema, true, import->arena, &key) ||
        !latest_record_decode(value_bytes, &offset_commit_value_schema, false, import->arena, &value))
        return PST_CORRUPT;
    if (!str_equal_text(key.topic, topic->name) || key.partition < 0 ||
        key.partition >= topic->partition_count || value.offset < 0 ||
        (!uuid_is_zero(&value.topic_id) && !uuid_equal(&value.topic_id, &topic->id)))
        return PST_OK;
    position = (struct imported_position){.group = arena_str_dup(import->arena, key.group),
                                          .metadata = arena_str_dup(import->arena, value.metadata),
                                          .partition = key.partition,
                                          .old_offset = value.offset};
    if (position.group == NULL ||
        !ARRAY_RESERVE(import->positions, import->position_capacity, import->position_count + 1))
        return PST_NOMEM;
    import->positions[import->position_count++] = position;
    return PST_OK;
}

static int compare_imported_positions(const void *left, const void *right)
{
    const struct imported_position *a = left, *b = right;

    if (a->partition != b->partition)
        return a->partition < b->partition ? -1 : 1;
    return (a->old_offset > b->old_offset) - (a->old_offset < b->old_offset);
}

bool topic_import_plan(struct topic_import *import, const struct bucket_topic *topic,
                       const struct bucket_histories *histories)
{
    import->partition_count = topic->partition_count;
    import->partitions =
        arena_array(import->arena, (size_t)topic->partition_count, sizeof *import->partitions);
    if (import->partitions == NULL)
        return bucket_lacks_memory(histories->at[0].bucket);
    for (size_t i = 0; i < histories->count; i++)
        if (histories->at[i].topic == topic)
            import->partitions[histories->at[i].index].history = &histories->at[i];
    for (size_t i = 0; i < histories->count; i++)
        if (histories->at[i].topic != topic &&
            !latest_records_visit(&histories->at[i], import->decided, note_imported_position, import))
            return false;
    if (import->position_count > 0)
        qsort(import->positions, import->position_count, sizeof *import->positions,
              compare_imported_positions);
    for (size_t i = 0; i < import->position_count; i++) {
        struct imported_partition *partition = &import->partitions[import->positions[i].partition];

        if (partition->position_count++ == 0)
            partition->positions = &import->positions[i];
    }
    return true;
}

/* ---- what an earlier attempt has written ---- */

struct last_record_check {
    struct pst_message last;
    int64_t count;
    bool is_same;
};

static enum pst_status compare_with_last_record(void *arg, const struct record *record,
                                                struct store_error *error)
{
    struct last_record_check *check = arg;
    const struct pst_message *last = &check->last;

    (void)error;
    if (check->count++ < last->offset)
        return PST_OK;
    check->is_same = (record->timestamp_ms < 0 || record->timestamp_ms == last->timestamp_ms) &&
                     str_equal(record->key, (struct str){last->key, last->key_bytes}) &&
                     str_equal(record->value, (struct str){last->value, last->value_bytes});
    return PST_EOF;
}

static bool resume_imported_partition(const struct topic_import *import, struct imported_partition *partition,
                                      struct pst_consumer *consumer)
{
    struct pst_assignment at = {import->name, partition->history->index, 0};
    struct last_record_check check = {0};
    struct store_error store_error;
    struct pst_error error;
    pst_err_t code = pst_watermarks(import->cli->client, at.topic, at.partition, CLI_TIMEOUT_MS, &at.offset,
                                    &partition->present_count, &error);

    if (code == 0 && partition->present_count == 0)
        return true;
    at.offset = partition->present_count - 1;
    if (code == 0)
        code = pst_consumer_assign(consumer, &at, 1, &error);
    if (code == 0)
        code = pst_consumer_poll(consumer, CLI_TIMEOUT_MS, &check.last, &error);
    if (code != 0 && code != PST_ERR_PARTITION_EOF) {
        cli_report_error(import->cli, import->name, &error);
        return false;
    }
    if (code == 0 && check.last.offset == at.offset &&
        history_read_records(partition->history, import->decided, compare_with_last_record, &check,
                             &store_error) != PST_OK)
        return bucket_fail(partition->history->bucket, &store_error);
    if (!check.is_same)
        cli_error(import->cli, "the topic %s exists, and has other records; choose another name with --as",
                  import->name);
    return check.is_same;
}

bool topic_import_resume(struct topic_import *import)
{
    struct pst_consumer *consumer;
    struct pst_error error;
    bool fits = true;

    if (pst_consumer_new(import->cli->client, &consumer, &error) != 0) {
        cli_report_error(import->cli, import->name, &error);
        return false;
    }
    for (int32_t i = 0; i < import->partition_count && fits; i++)
        fits = resume_imported_partition(import, &import->partitions[i], consumer);
    pst_consumer_free(consumer);
    return fits;
}

/* ---- sending ---- */

struct import_sender {
    struct topic_import *import;
    struct pst_producer *producer;
    atomic_bool has_failed;
    struct store_error error; /* of the first delivery that has failed; is written before has_failed */
};

struct partition_sender {
    struct import_sender *sender;
    struct imported_partition *partition;
    size_t next_position;
    struct pst_header *headers;
    size_t header_capacity;
};

static enum pst_status fail_import(const struct topic_import *import, const char *text,
                                   struct store_error *error)
{
    return store_fail(error, PST_IO, "remove the cause, and run the command again", "cannot write to %s: %s",
                      import->name, text);
}

static void note_import_delivery(const struct pst_delivery *delivery, void *arg)
{
    struct imported_partition *partition = delivery->tag;
    struct import_sender *sender = arg;

    if (delivery->code == 0) {
        int64_t planned = partition->present_count + partition->delivered_count++;

        sender->import->has_other_writers |= delivery->offset > planned;
    } else if (!sender->has_failed) {
        fail_import(sender->import, delivery->text, &sender->error);
        sender->has_failed = true;
    }
}

static void translate_positions_up_to(struct partition_sender *sending, int64_t old_offset)
{
    struct imported_partition *partition = sending->partition;

    while (sending->next_position < partition->position_count &&
           partition->positions[sending->next_position].old_offset <= old_offset)
        partition->positions[sending->next_position++].offset = partition->record_count;
}

static enum pst_status send_imported_record(void *arg, const struct record *record, struct store_error *error)
{
    struct partition_sender *sending = arg;
    struct imported_partition *partition = sending->partition;
    struct import_sender *sender = sending->sender;
    struct pst_record copy = {.topic = sender->import->name,
                              .partition = partition->history->index,
                              .timestamp_ms =
                                  record->timestamp_ms == 0 ? PST_TIMESTAMP_EPOCH : record->timestamp_ms,
                              .key = record->key.at,
                              .key_bytes = record->key.length,
                              .value = record->value.at,
                              .value_bytes = record->value.length};
    struct str rest = record->raw_headers;
    struct record_header header;
    struct pst_error refusal;

    translate_positions_up_to(sending, record->offset);
    partition->has_new_offsets |= record->offset != partition->record_count;
    if (partition->record_count++ < partition->present_count)
        return PST_OK;
    if (sender->has_failed)
        return PST_EOF;
    while (record_header_next(&rest, &header)) {
        if (!ARRAY_RESERVE(sending->headers, sending->header_capacity, copy.header_count + 1))
            return PST_NOMEM;
        sending->headers[copy.header_count++] =
            (struct pst_header){header.key.at, header.key.length, header.value.at, header.value.length};
    }
    copy.headers = sending->headers;
    return pst_produce(sender->producer, &copy, partition, &refusal) == 0
               ? PST_OK
               : fail_import(sender->import, refusal.text, error);
}

static enum pst_status send_imported_partition(void *arg, size_t index, struct store_error *error)
{
    struct import_sender *sender = arg;
    struct partition_sender sending = {.sender = sender, .partition = &sender->import->partitions[index]};
    enum pst_status status = history_read_records(sending.partition->history, sender->import->decided,
                                                  send_imported_record, &sending, error);

    translate_positions_up_to(&sending, INT64_MAX);
    free(sending.headers);
    return status;
}

bool topic_import_send(struct topic_import *import)
{
    const struct bucket_contents *bucket = import->partitions[0].history->bucket;
    struct import_sender sender = {.import = import};
    struct pst_error error;
    bool is_read;

    if (pst_producer_new(import->cli->client, note_import_delivery, &sender, &sender.producer, &error) != 0)
        return bucket_lacks_memory(bucket);
    is_read = bucket_run_parallel(bucket, "partitions", (size_t)import->partition_count,
                                  send_imported_partition, &sender);
    while (pst_producer_flush(sender.producer, CLI_TIMEOUT_MS, &error) == PST_ERR_TIMED_OUT)
        continue; /* delivery.timeout.ms ends this */
    pst_producer_free(sender.producer);
    return is_read && (!sender.has_failed || bucket_fail(bucket, &sender.error));
}
