#include "broker/core/share/dead_letters.h"

#include "broker/core/metadata/configs/topic_links.h"
#include "broker/core/metadata/quorum_state.h"
#include "broker/core/options/options.h"
#include "broker/core/partition/chunk_wait.h"
#include "broker/core/quota/work_accounts.h"
#include "broker/core/replication/internal_producer.h"
#include "broker/core/share/dead_letter_topic.h"
#include "broker/core/share/losses.h"
#include "common/minmax.h"
#include "protocol/error_codes.h"
#include "protocol/ops/redrive/dead_letter.h"
#include "protocol/record_batch_builder.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#define RANGES_MAX          512
#define BATCH_BYTES         (256u << 10)
#define REQUEST_BYTES       512 /* of a Produce request without its batch, at most */
#define RETRY_MS            1000
#define OWN_HEADERS         7 /* and one each for a reason and for DEAD_LETTER_COPY */

/* Kafka has no error for a record that exceeds the broker's memory. No Produce fails with this one. */
#define ERROR_BEYOND_MEMORY KAFKA_INVALID_FETCH_SIZE

/* A dead letter that is too large for its topic is tried again in the next form. */
enum dead_letter_form {
    FORM_PLAIN,
    FORM_COMPRESSED, /* with the codec of the record's batch */
    FORM_WITHOUT_COPY,
};

struct dead_letter_range {
    int64_t first;
    int64_t last;
    int16_t delivery_count;
    enum archive_cause cause;
    struct str reason; /* the span's, which only this batch archives */
};

/* One batch of dead letters. A worker builds it, and the share thread produces it. */
struct dead_letter_batch {
    struct share_partition *share;
    struct worker_job job;
    struct mail mail;
    struct internal_produce produce;
    struct record_batch_builder *builder;
    struct memory_claim claim; /* for the first record in the builder, which may be large */
    size_t claimed_bytes;
    struct record_batch_settings settings;
    size_t bytes_max;  /* of the finished batch */
    bool awaits_chunk; /* from the object store, which is no error */
    bool copies_records;
    bool needs_copies;        /* a queue deletes the original soon, so a job waits until it can be copied */
    bool is_beyond_memory;    /* the job at `end` */
    int64_t oversized_offset; /* as in struct share_partition */
    enum dead_letter_form oversized_form;
    int64_t last_added; /* the offset of the last record that has a dead letter in the builder */
    int64_t now_ms;
    enum kafka_error error;
    int64_t end;   /* the offsets of the ranges below this one are dealt with */
    unsigned next; /* the first range that reaches `end` */
    unsigned range_count;
    struct dead_letter_range ranges[RANGES_MAX];
};

/* ---- building, on a worker ---- */

static const char *const cause_texts[] = {
    [CAUSE_UNKNOWN] = "The record was rejected, reached the delivery count limit, expired, or was removed.",
    [CAUSE_REJECTED] = "The record was rejected by a member.",
    [CAUSE_EXHAUSTED] = "The record reached the delivery count limit.",
    [CAUSE_EXPIRED] = "The record expired.",
    [CAUSE_REMOVED] = "The record was removed from its topic before it was finished.",
    [CAUSE_TIMED_OUT] = "The record reached the delivery count limit. Its last lock ran out.",
};

static enum dead_letter_form form_of_dead_letter(const struct dead_letter_batch *batch, int64_t offset)
{
    return offset == batch->oversized_offset ? batch->oversized_form : FORM_PLAIN;
}

static void keep_first_headers(struct record *record, int32_t count)
{
    struct str rest = record->raw_headers;
    struct record_header header;

    record->header_count = 0;
    while (record->header_count < count && record_header_next(&rest, &header))
        record->header_count++;
    record->raw_headers.length -= rest.length;
}

/* `record` is NULL if it is deleted, damaged or too large. Returns PST_FULL if the batch is full. */
static enum pst_status add_dead_letter(struct dead_letter_batch *batch, int64_t offset,
                                       const struct record *record)
{
    const struct share_partition *share = batch->share;
    const struct dead_letter_range *range = &batch->ranges[batch->next];
    struct record_header headers[OWN_HEADERS + 2];
    int32_t own_count = str_is_null(range->reason) ? OWN_HEADERS : OWN_HEADERS + 1;
    int32_t headers_max = PRODUCE_HEADERS_MAX - own_count;
    struct record dead_letter = {0};
    char partition[16], offset_text[24], count[8], message[200], topic_id[UUID_TEXT_LENGTH + 1];
    const char *remark = "";
    int32_t used = 0;
    bool is_copy = false;
    enum pst_status status;

    if (record == NULL)
        remark = " It can no longer be read.";
    else if (batch->copies_records && !batch->needs_copies &&
             (form_of_dead_letter(batch, offset) == FORM_WITHOUT_COPY || record->header_count > headers_max))
        remark = " It is too large to be copied.";
    else
        is_copy = batch->copies_records;
    if (is_copy)
        dead_letter = *record;
    if (dead_letter.header_count > headers_max) {
        keep_first_headers(&dead_letter, headers_max);
        remark = " Its last headers are left out.";
    }
    dead_letter.timestamp_ms = batch->now_ms;
    snprintf(partition, sizeof partition, "%d", share->key.index);
    snprintf(offset_text, sizeof offset_text, "%" PRId64, offset);
    snprintf(count, sizeof count, "%d", range->delivery_count);
    snprintf(message, sizeof message, "%s%s", cause_texts[range->cause], remark);
    uuid_format(&share->key.topic_id, topic_id);
    headers[used++] =
        (struct record_header){.key = STR_LITERAL(DEAD_LETTER_TOPIC), .value = str_of(share->topic)};
    headers[used++] =
        (struct record_header){.key = STR_LITERAL(DEAD_LETTER_PARTITION), .value = str_of(partition)};
    headers[used++] =
        (struct record_header){.key = STR_LITERAL(DEAD_LETTER_OFFSET), .value = str_of(offset_text)};
    headers[used++] =
        (struct record_header){.key = STR_LITERAL(DEAD_LETTER_GROUP), .value = share->group->id};
    headers[used++] = (struct record_header){.key = STR_LITERAL(DEAD_LETTER_COUNT), .value = str_of(count)};
    headers[used++] =
        (struct record_header){.key = STR_LITERAL(DEAD_LETTER_MESSAGE), .value = str_of(message)};
    headers[used++] =
        (struct record_header){.key = STR_LITERAL(DEAD_LETTER_TOPIC_ID), .value = str_of(topic_id)};
    if (!str_is_null(range->reason))
        headers[used++] =
            (struct record_header){.key = STR_LITERAL(DEAD_LETTER_REASON), .value = range->reason};
    /* Without a key and a value, a copy would look like a dead letter that only names its original. */
    if (is_copy && str_is_null(dead_letter.key) && str_is_null(dead_letter.value) &&
        dead_letter.header_count < headers_max)
        headers[used++] =
            (struct record_header){.key = STR_LITERAL(DEAD_LETTER_COPY), .value = STR_LITERAL("true")};
    status = record_batch_builder_copy(batch->builder, &dead_letter,
                                       &(struct header_changes){is_dead_letter_header, headers, used});
    if (status == PST_OK) {
        batch->last_added = offset;
        batch->end = offset + 1;
    }
    return status;
}

/* Moves `end` to the first offset of a range at or after `offset`. Returns false if there is none. */
static bool seek_dead_letter(struct dead_letter_batch *batch, int64_t offset)
{
    batch->end = max_i64(offset, batch->end);
    while (batch->next < batch->range_count && batch->ranges[batch->next].last < batch->end)
        batch->next++;
    if (batch->next == batch->range_count)
        return false;
    if (batch->ranges[batch->next].first > batch->end)
        batch->end = batch->ranges[batch->next].first;
    return true;
}

static enum pst_status add_dead_letters_without_records(struct dead_letter_batch *batch, int64_t last)
{
    enum pst_status status = PST_OK;

    while (status == PST_OK && seek_dead_letter(batch, batch->end) && batch->end <= last)
        status = add_dead_letter(batch, batch->end, NULL);
    return status;
}

/* The records up to `last` do not fit in memory. Returns PST_FULL if the batch ends before them. */
static enum pst_status add_dead_letters_beyond_memory(struct dead_letter_batch *batch, int64_t last)
{
    if (!batch->needs_copies || batch->end > last)
        return add_dead_letters_without_records(batch, last);
    batch->is_beyond_memory = true;
    return PST_FULL;
}

/* The builder holds a second copy of the record, and keeps it until the batch is produced. */
static enum pst_status add_dead_letter_of_record(struct dead_letter_batch *batch,
                                                 const struct batch_reader *reader)
{
    const struct record *record = &reader->record;
    size_t bytes = record->key.length + record->value.length + record->raw_headers.length;
    enum pst_status status = PST_OK;

    if (batch->copies_records && record_batch_builder_count(batch->builder) == 0) {
        if (form_of_dead_letter(batch, record->offset) == FORM_COMPRESSED) {
            batch->settings.codec = (enum compress_codec)(reader->batch.attributes & RECORD_BATCH_CODEC_MASK);
            record_batch_builder_reset(batch->builder, &batch->settings);
            bytes *= 2; /* for the codec's output */
        }
        /* The reader keeps its memory meanwhile, so waiting helps only if both fit. */
        status = reader->claim.bytes + bytes > memory_claim_limit()
                     ? PST_FULL
                     : memory_claim_set(&batch->claim, &batch->claimed_bytes, bytes);
    }
    if (status == PST_FULL)
        return add_dead_letters_beyond_memory(batch, record->offset);
    return status == PST_OK ? add_dead_letter(batch, record->offset, record) : status;
}

static enum pst_status add_dead_letters_of_batch(struct dead_letter_batch *batch, struct batch_reader *reader)
{
    enum pst_status status = reader->is_hidden ? PST_EOF : PST_OK;

    while (status == PST_OK && (status = batch_reader_record(reader)) == PST_OK) {
        if (seek_dead_letter(batch, reader->record.offset) && reader->record.offset == batch->end) {
            status = add_dead_letter_of_record(batch, reader);
            if (status != PST_OK)
                return status;
        }
        if (!seek_dead_letter(batch, reader->record.offset + 1))
            return PST_OK;
        reader->offset = batch->end;
    }
    if (status == PST_FULL && seek_dead_letter(batch, reader->batch.base_offset))
        return add_dead_letters_beyond_memory(batch, reader->batch.last_offset);
    if (status == PST_CORRUPT && seek_dead_letter(batch, reader->batch.base_offset))
        return add_dead_letters_without_records(batch, reader->batch.last_offset);
    if (status != PST_EOF && status != PST_CORRUPT && status != PST_FULL)
        return status;
    seek_dead_letter(batch, reader->batch.last_offset + 1);
    return PST_OK;
}

static enum pst_status read_dead_letters(struct dead_letter_batch *batch, struct batch_reader *reader)
{
    enum pst_status status = PST_OK;

    while (status == PST_OK && seek_dead_letter(batch, batch->end)) {
        reader->offset = batch->end;
        status = batch_reader_open(reader, 0);
        if (status == PST_OK && (status = batch_reader_next(reader)) == PST_OK)
            status = add_dead_letters_of_batch(batch, reader);
        else if (status == PST_OUT_OF_RANGE && batch->end < reader->read.offsets.start)
            status = add_dead_letters_without_records(batch, reader->read.offsets.start - 1);
    }
    return status;
}

static void build_dead_letters(struct worker_job *job)
{
    struct dead_letter_batch *batch = CONTAINER_OF(job, struct dead_letter_batch, job);
    struct batch_reader reader =
        BATCH_READER(.partition = share_partition_source(batch->share), .view = VIEW_WITH_EXPIRED,
                     .may_block = true, .reads_headers = true);
    enum pst_status status;
    struct str bytes = str_null();
    bool awaits_chunk;

    if (!batch->copies_records)
        reader.value_max = STREAM_SMALL_VALUE_BYTES;
    status = reader.partition == NULL ? PST_NOT_FOUND : read_dead_letters(batch, &reader);
    awaits_chunk = status == PST_BUSY && partition_read_lacks_chunk(&reader.read);
    batch_reader_free(&reader);
    partition_unref(reader.partition);
    if (record_batch_builder_count(batch->builder) > 0 && status != PST_NOMEM)
        status = record_batch_builder_finish(batch->builder, &bytes);
    if (status != PST_OK) {
        batch->error = batch->is_beyond_memory ? ERROR_BEYOND_MEMORY : KAFKA_OFFSET_NOT_AVAILABLE;
        batch->awaits_chunk = awaits_chunk;
    } else if (bytes.length > batch->bytes_max) { /* another broker might close the connection instead */
        batch->error = KAFKA_MESSAGE_TOO_LARGE;
    } else if (record_batch_builder_count(batch->builder) > 0) {
        batch->produce.batch = (uint8_t *)(uintptr_t)bytes.at;
        batch->produce.batch_bytes = (uint32_t)bytes.length;
    }
    shares_post_result(shares_of(batch->share), &batch->mail);
}

/* ---- producing ---- */

const char *advice_on_dead_letter_error(enum kafka_error error)
{
    switch (error) {
    case KAFKA_UNKNOWN_TOPIC_ID:
    case KAFKA_UNKNOWN_TOPIC_OR_PARTITION:
        return "the dead letter topic does not exist: create it, or change errors.deadletterqueue.topic.name";
    case KAFKA_POLICY_VIOLATION:
        return "errors.deadletterqueue.topic.name must be a valid topic name that begins with "
               "errors.deadletterqueue.topic.name.prefix, unless GROUP.dead was set through Penstock, and "
               "that is no mirror's copy";
    case KAFKA_INVALID_CONFIG:
        return "the topic does not accept dead letters: set errors.deadletterqueue.group.enable=true on it";
    case KAFKA_INVALID_TOPIC_EXCEPTION:
        return "a group cannot read its own dead letter topic: change errors.deadletterqueue.topic.name";
    case KAFKA_TOPIC_AUTHORIZATION_FAILED:
        return "give the brokers' principal WRITE on the dead letter topic";
    case KAFKA_GROUP_AUTHORIZATION_FAILED:
        return "the user who set errors.deadletterqueue.topic.name may not write to that topic, or the user "
               "who turned copies on may not read the source, or one of them was deleted: allow it, or set "
               "them again as another user";
    case KAFKA_INVALID_REQUEST:
        return topic_link_problem(LINK_PAUSED);
    case KAFKA_STALE_CONTROLLER_EPOCH:
        return topic_link_problem(LINK_ACLS_STALE);
    case KAFKA_INCONSISTENT_TOPIC_ID:
        return topic_link_problem(LINK_TOPIC_REPLACED);
    case KAFKA_MESSAGE_TOO_LARGE:
    case KAFKA_RECORD_LIST_TOO_LARGE:
        return "raise max.message.bytes of the dead letter topic";
    case KAFKA_INVALID_RECORD:
        return "the dead letter topic rejects the record: it must not be compacted, and its "
               "max.decompressed.message.bytes must allow the record";
    case KAFKA_OFFSET_NOT_AVAILABLE:
        return "the record cannot be read at the moment: check the broker's disks, memory and object store";
    case ERROR_BEYOND_MEMORY:
        return "a job is too large to be copied within the broker's memory limit: restart the broker with "
               "more memory";
    default:
        return "check the leaders, in-sync replicas and disks of the dead letter topic";
    }
}

static void note_dead_letter_error(struct share_partition *share, enum kafka_error error)
{
    struct shares *shares = shares_of(share);
    struct str target =
        extra_config_text(shares_image(shares), EXTRA_GROUP_DEAD_LETTERS_TOPIC, share->group->id);

    if (error != share->dead_letter_error)
        LOG_SHARE(LOGGER_ERROR, "coordinator.share.dead_letters", share,
                  "target=%.*s error=%s reason=\"%s; %s\"", STR_FORMAT(target), kafka_error_name(error),
                  advice_on_dead_letter_error(error), "the records wait until then");
    share->dead_letter_error = error;
    share->dead_letter_retry_ms = shares_time_ms(shares) + RETRY_MS;
}

/* Makes the next attempt smaller if this batch was too large. Returns false if that cannot help. */
static bool shrink_dead_letters(const struct dead_letter_batch *batch)
{
    struct share_partition *share = batch->share;
    enum dead_letter_form form = form_of_dead_letter(batch, batch->last_added);
    enum dead_letter_form last_form = batch->needs_copies ? FORM_COMPRESSED : FORM_WITHOUT_COPY;

    if (batch->error == ERROR_BEYOND_MEMORY)
        share->oversized_form = FORM_PLAIN; /* it needs less memory, and fits once the limit is raised */
    if (batch->error != KAFKA_MESSAGE_TOO_LARGE && batch->error != KAFKA_RECORD_LIST_TOO_LARGE)
        return false;
    share->sends_single_dead_letters = true;
    if (record_batch_builder_count(batch->builder) > 1)
        return true;
    if (!batch->copies_records || form >= last_form) {
        share->oversized_form = FORM_PLAIN; /* the copy may fit once the limit is raised */
        return false;
    }
    share->oversized_offset = batch->last_added;
    share->oversized_form = (uint8_t)(form + 1);
    return true;
}

static void apply_dead_letter_result(struct dead_letter_batch *batch)
{
    struct share_partition *share = batch->share;
    int32_t count = record_batch_builder_count(batch->builder);

    if (batch->error == KAFKA_NONE) {
        int64_t archived = 0;

        for (unsigned i = 0; i < batch->range_count; i++) {
            const struct dead_letter_range *range = &batch->ranges[i];

            archived += in_flight_archive(&share->flight, range->first, min_i64(range->last, batch->end - 1));
        }
        losses_add_dropped(share, LOSS_NO_LETTER, archived - count);
        shares_of(share)->counts.dead_letters += (uint64_t)count;
        share->dead_letter_error = KAFKA_NONE;
        if (count > 0 && !batch->needs_copies &&
            form_of_dead_letter(batch, batch->last_added) == FORM_WITHOUT_COPY)
            LOG_SHARE(LOGGER_WARN, "coordinator.share.dead_letters", share,
                      "offset=%" PRId64 " reason=\"%s\"", batch->last_added,
                      "the record is too large for the dead letter topic, so its dead letter has no copy");
    } else if (batch->awaits_chunk) {
        share->dead_letter_retry_ms = shares_time_ms(shares_of(share)) + REMOTE_RETRY_MS;
    } else if (!shrink_dead_letters(batch)) {
        note_dead_letter_error(share, batch->error);
    }
    share->is_sending_dead_letters = false;
    share_partition_wake(share);
}

static void end_dead_letters(struct mail *mail)
{
    struct dead_letter_batch *batch = CONTAINER_OF(mail, struct dead_letter_batch, mail);

    if (batch->share->phase == SHARE_READY)
        apply_dead_letter_result(batch);
    share_partition_unref(batch->share);
    record_batch_builder_free(batch->builder);
    memory_claim_drop(&batch->claim, &batch->claimed_bytes);
    free(batch);
}

/* Any thread. */
static void dead_letters_produced(struct internal_produce *produce, enum kafka_error error)
{
    struct dead_letter_batch *batch = CONTAINER_OF(produce, struct dead_letter_batch, produce);

    batch->error = error;
    shares_post_result(shares_of(batch->share), &batch->mail);
}

static void produce_dead_letters(struct mail *mail)
{
    struct dead_letter_batch *batch = CONTAINER_OF(mail, struct dead_letter_batch, mail);
    const struct shares_settings *settings = &shares_of(batch->share)->settings;
    struct internal_producer producer = {.clock = settings->clock,
                                         .metadata = settings->metadata,
                                         .partition_table = settings->partition_table,
                                         .peers = settings->peers,
                                         .node_id = settings->node_id};

    mail->deliver = end_dead_letters;
    if (batch->produce.batch == NULL || batch->share->phase != SHARE_READY)
        end_dead_letters(mail);
    else
        internal_produce(&producer, &batch->produce);
}

static enum kafka_error find_dead_letter_topic(struct share_partition *share, struct internal_produce *ret)
{
    const struct metadata_image *image = shares_image(shares_of(share));
    struct str name = extra_config_text(image, EXTRA_GROUP_DEAD_LETTERS_TOPIC, share->group->id);
    struct config_places places =
        extra_config_places(image, EXTRA_GROUP_DEAD_LETTERS_TOPIC, share->group->id);
    const struct metadata_topic *target = metadata_topic_find(image, name);
    enum link_state link = dead_letter_link_state(image, shares_of(share)->settings.authorizer,
                                                  share->group->id, str_of(share->topic));

    if (shares_of(share)->settings.authorizer != NULL &&
        quorum_may_be_stale(shares_of(share)->settings.metadata))
        return KAFKA_STALE_CONTROLLER_EPOCH;
    if (link == LINK_PAUSED)
        return KAFKA_INVALID_REQUEST;
    if (link != LINK_ALLOWED)
        return link == LINK_TOPIC_REPLACED ? KAFKA_INCONSISTENT_TOPIC_ID : KAFKA_GROUP_AUTHORIZATION_FAILED;
    if (!dead_letter_topic_name_is_allowed(shares_of(share)->settings.options, share->group->id, name,
                                           str_equal(name, places.extra)))
        return KAFKA_POLICY_VIOLATION;
    if (target == NULL)
        return KAFKA_UNKNOWN_TOPIC_OR_PARTITION;
    if (target->internal || extra_config_number(image, EXTRA_TOPIC_DEAD_LETTERS_ENABLE, name) == 0)
        return KAFKA_INVALID_CONFIG;
    if (uuid_equal(&target->id, &share->key.topic_id))
        return KAFKA_INVALID_TOPIC_EXCEPTION;
    *ret = (struct internal_produce){.topic_id = target->id,
                                     .partition = share->key.index % target->partition_count,
                                     .is_progress = true,
                                     .done = dead_letters_produced};
    if (share->account != NULL)
        ret->owner = peers_owner_of(work_account_name(share->account));
    return KAFKA_NONE;
}

/* Creates a missing target if that is allowed. Returns true if the error needs no report, because the first
 * creation is under way. In it the topic exists a moment before it accepts dead letters. */
static bool await_dead_letter_topic(struct share_partition *share, enum kafka_error error)
{
    struct shares *shares = shares_of(share);
    struct str name =
        extra_config_text(shares_image(shares), EXTRA_GROUP_DEAD_LETTERS_TOPIC, share->group->id);
    bool is_under_way = atomic_load(&shares->is_creating_dead_letter_topic);

    share->dead_letter_retry_ms = shares_time_ms(shares) + RETRY_MS;
    if (error != KAFKA_UNKNOWN_TOPIC_OR_PARTITION ||
        !dead_letter_topic_is_creatable(shares->settings.options, name))
        return error == KAFKA_INVALID_CONFIG && is_under_way;
    if (is_under_way)
        return true;
    dead_letter_topic_create(shares, name);
    return share->dead_letter_topic_creations++ == 0;
}

/* Takes only spans whose state is committed, so a leader that has been replaced writes no dead letters. */
static struct dead_letter_batch *dead_letter_batch_new(struct share_partition *share)
{
    struct record_batch_settings settings = {.codec = COMPRESS_NONE,
                                             .compress_level = COMPRESS_LEVEL_DEFAULT,
                                             .producer_id = NO_PRODUCER_ID,
                                             .producer_epoch = -1,
                                             .base_sequence = NO_SEQUENCE,
                                             .size_max = share->sends_single_dead_letters ? 1 : BATCH_BYTES};
    struct dead_letter_batch *batch = calloc(1, sizeof *batch);

    if (batch == NULL)
        return NULL;
    for (const struct span *span = in_flight_next(&share->flight, 0, SPAN_ARCHIVING);
         span != NULL && batch->range_count < RANGES_MAX;
         span = span_tree_marked(span->next, SPAN_ARCHIVING)) {
        if (!span->is_dirty)
            batch->ranges[batch->range_count++] =
                (struct dead_letter_range){.first = span->first,
                                           .last = span->last,
                                           .delivery_count = span->delivery_count,
                                           .cause = (enum archive_cause)span->cause,
                                           .reason = span_reason(span)};
    }
    batch->builder = batch->range_count == 0 ? NULL : record_batch_builder_new();
    if (batch->builder == NULL) {
        free(batch);
        return NULL;
    }
    batch->settings = settings;
    batch->oversized_offset = share->oversized_offset;
    batch->oversized_form = (enum dead_letter_form)share->oversized_form;
    record_batch_builder_reset(batch->builder, &settings);
    return batch;
}

void dead_letters_send(struct share_partition *share)
{
    struct shares *shares = shares_of(share);
    struct internal_produce produce;
    struct dead_letter_batch *batch;
    enum kafka_error error;

    if (share->is_sending_dead_letters)
        return;
    if (share->flight.by_state[RECORD_ARCHIVING] > 0 && !share->group->delivery.has_dead_letters) {
        unaccepted_add(&share->flight.unaccepted, UNACCEPTED_DROPPED, share->flight.start, share->flight.end);
        losses_add_dropped(share, LOSS_NO_LETTER,
                           in_flight_archive(&share->flight, share->flight.start, share->flight.end - 1));
        share_partition_wake(share);
        share->has_more_work = true;
    }
    if (share->flight.by_state[RECORD_ARCHIVING] == 0) {
        share->sends_single_dead_letters = false;
        share->dead_letter_error = KAFKA_NONE;
        share->dead_letter_retry_ms = 0;
        return;
    }
    if (share->dead_letter_retry_ms > shares_time_ms(shares))
        return;
    share->dead_letter_retry_ms = 0;
    error = find_dead_letter_topic(share, &produce);
    if (error != KAFKA_NONE) {
        if (!await_dead_letter_topic(share, error))
            note_dead_letter_error(share, error);
        return;
    }
    share->dead_letter_topic_creations = 0;
    batch = dead_letter_batch_new(share);
    if (batch == NULL)
        return;
    batch->share = share;
    batch->produce = produce;
    batch->copies_records =
        extra_config_number(shares_image(shares), EXTRA_GROUP_DEAD_LETTERS_COPY, share->group->id) != 0;
    batch->needs_copies = batch->copies_records && share->group->is_queue;
    batch->bytes_max = (size_t)shares->settings.options->socket_request_max_bytes - REQUEST_BYTES;
    batch->now_ms = clock_wall_ms(shares->settings.clock);
    batch->job.run = build_dead_letters;
    /* Reading large batches can take long, so one user gets one worker at a time. */
    batch->job.ordering_key = share->account != NULL ? (uintptr_t)share->account : (uintptr_t)share->group;
    batch->mail.deliver = produce_dead_letters;
    share->references++;
    share->is_sending_dead_letters = true;
    workers_submit(shares->settings.workers, &batch->job);
}
