#include "client/cli/mirror/side_reader.h"

#include "client/cli/core/cli.h"
#include "protocol/api.h"
#include "protocol/error_codes.h"

#include "msg/fetch.h"

#include <inttypes.h>

#define READER_VERSION_MIN 4
#define READER_VERSION_MAX 12 /* the last with topic names */
#define READER_FETCH_BYTES (4 << 20)
#define READER_WAIT_MS     500

bool side_reader_find_bounds(struct side_reader *reader)
{
    return pst_watermarks(reader->client, reader->topic, reader->partition, CLI_TIMEOUT_MS, &reader->start,
                          &reader->end, &reader->error) == 0;
}

void side_reader_close(struct side_reader *reader)
{
    reply_free(&reader->reply);
    reader->rest = str_null();
}

static pst_err_t fail_reader(struct side_reader *reader, pst_err_t code, int64_t offset)
{
    reader->error.code = code;
    snprintf(reader->error.text, sizeof reader->error.text, "offset %" PRId64 " cannot be read: %s", offset,
             pst_err_text(code));
    return code;
}

static void find_reader_leader(struct side_reader *reader)
{
    const struct pst_topics *topics;

    reader->leader = -1;
    if (pst_describe_topics(reader->client, &reader->topic, 1, CLI_TIMEOUT_MS, &topics, NULL) != 0)
        return;
    if (topics->count == 1 && (size_t)reader->partition < topics->topics[0].partition_count)
        reader->leader = topics->topics[0].partitions[reader->partition].leader;
    pst_result_free(topics);
}

/* Succeeds without records if the broker throttles the client. */
static pst_err_t fetch_from_leader(struct side_reader *reader, int64_t offset, int64_t deadline_us)
{
    struct fetch_request_partition part;
    struct fetch_request_topic topic = {
        .topic = str_of(reader->topic), .partitions = &part, .partitions_count = 1};
    struct fetch_request request;
    const struct client_call call = {.target = CALL_BROKER,
                                     .broker = reader->leader,
                                     .api_key = API_FETCH,
                                     .version_min = READER_VERSION_MIN,
                                     .version_max = READER_VERSION_MAX,
                                     .request_schema = &fetch_request_schema,
                                     .request = &request,
                                     .response_schema = &fetch_response_schema,
                                     .deadline_us = deadline_us,
                                     .is_sent_once = true};
    const struct fetch_response_partition_data *data;
    const struct fetch_response *response;
    struct reply reply;

    message_init(&fetch_request_partition_schema, &part);
    part.partition = reader->partition;
    part.fetch_offset = offset;
    part.partition_max_bytes = READER_FETCH_BYTES;
    message_init(&fetch_request_schema, &request);
    request.max_wait_ms = READER_WAIT_MS;
    request.min_bytes = 1;
    request.topics = &topic;
    request.topics_count = 1;
    side_reader_close(reader);
    if (reader->leader < 0)
        return fail_reader(reader, KAFKA_LEADER_NOT_AVAILABLE, offset);
    if (call_send(reader->client, &call, &reply, &reader->error) != 0)
        return reader->error.code;
    reader->reply = reply;
    response = reply.message;
    if (response->error_code != KAFKA_NONE)
        return fail_reader(reader, response->error_code, offset);
    if (response->responses_count != 1 || response->responses->partitions_count != 1)
        return response->throttle_time_ms > 0 ? 0 : fail_reader(reader, KAFKA_UNKNOWN_SERVER_ERROR, offset);
    data = response->responses->partitions;
    if (data->error_code != KAFKA_NONE)
        return fail_reader(reader, data->error_code, offset);
    reader->rest = str_of_bytes(data->records.at, data->records.length);
    /* A new leader's high watermark may be behind, so an empty response does not mean that the log ends. */
    if (reader->rest.length == 0 && response->throttle_time_ms <= 0)
        return fail_reader(reader, KAFKA_OFFSET_NOT_AVAILABLE, offset);
    return 0;
}

static bool is_worth_another_fetch(pst_err_t code)
{
    return code == PST_ERR_TRANSPORT || (code > 0 && kafka_error_is_retriable(code));
}

static pst_err_t refill_reader(struct side_reader *reader, int64_t offset)
{
    int64_t deadline_us = call_deadline_us(reader->client, CLI_TIMEOUT_MS);
    pst_err_t code;

    for (unsigned attempt = 0;; attempt++) {
        struct pst_error unused;

        code = fetch_from_leader(reader, offset, deadline_us);
        if (!is_worth_another_fetch(code) ||
            call_pause(reader->client, attempt, deadline_us, "fetch", &unused) != 0)
            return code;
        find_reader_leader(reader);
    }
}

/* Drops the batches that end below the offset. Returns PST_TRUNCATED if no whole batch is left. */
static enum pst_status skip_to_offset(struct side_reader *reader, int64_t offset)
{
    struct record_batch_info *info = &reader->batch.info;

    for (;;) {
        enum pst_status status = record_batch_read_header(reader->rest.at, reader->rest.length, info);

        if (status != PST_OK)
            return status;
        if (info->size_bytes > reader->rest.length)
            return PST_TRUNCATED;
        reader->batch.bytes = (const uint8_t *)reader->rest.at;
        if (info->last_offset >= offset)
            return PST_OK;
        reader->rest =
            str_of_bytes(reader->rest.at + info->size_bytes, reader->rest.length - info->size_bytes);
    }
}

enum batch_read side_reader_seek(struct side_reader *reader, int64_t offset, int64_t limit)
{
    enum pst_status status;

    if (offset >= limit)
        return BATCH_NONE;
    status = skip_to_offset(reader, offset);
    while (status == PST_TRUNCATED) {
        pst_err_t code = refill_reader(reader, offset);

        if (code == KAFKA_OFFSET_OUT_OF_RANGE && side_reader_find_bounds(reader)) {
            if (reader->start > offset)
                return BATCH_DELETED;
            fail_reader(reader, code, offset);
        }
        if (code != 0)
            return BATCH_FAILED;
        if (reader->rest.length > 0 && (status = skip_to_offset(reader, offset)) == PST_TRUNCATED)
            status = PST_CORRUPT;
    }
    if (status == PST_OK)
        return reader->batch.info.base_offset < limit ? BATCH_FOUND : BATCH_NONE;
    fail_reader(reader,
                status == PST_UNSUPPORTED ? KAFKA_UNSUPPORTED_FOR_MESSAGE_FORMAT : KAFKA_CORRUPT_MESSAGE,
                offset);
    return BATCH_FAILED;
}
