#include "client/cli/mirror/side_reader.h"

#include <inttypes.h>

#define READER_FETCH_BYTES (4 << 20)

bool side_reader_find_bounds(struct side_reader *reader)
{
    return pst_watermarks(reader->client, reader->topic, reader->partition, CLI_TIMEOUT_MS, &reader->start,
                          &reader->end, &reader->error) == 0;
}

void side_reader_close(struct side_reader *reader)
{
    blocking_client_free(&reader->requests);
}

static pst_err_t fail_reader(struct side_reader *reader, pst_err_t code, int64_t offset)
{
    reader->error.code = code;
    snprintf(reader->error.text, sizeof reader->error.text, "offset %" PRId64 " cannot be read: %s", offset,
             pst_err_text(code));
    return code;
}

/* Returns false if out of memory. */
static bool open_reader_route(struct side_reader *reader)
{
    struct routed_topic *route = &reader->route;

    reader->sender = cli_sender_of(NULL, CLI_TIMEOUT_MS);
    reader->sender.client = reader->client;
    if (!blocking_client_init(&reader->requests, &reader->sender.base, &real_clock))
        return false;
    reader->requests.uses_names = true;
    *route = (struct routed_topic){.name = str_of(reader->topic), .partition_count = reader->partition + 1};
    route->leaders =
        arena_array(reader->requests.arena, (size_t)route->partition_count, sizeof *route->leaders);
    if (route->leaders != NULL)
        route->leaders[reader->partition] = reader->leader;
    return route->leaders != NULL;
}

/* Succeeds without records if the broker throttles the client. */
static pst_err_t refill_reader(struct side_reader *reader, int64_t offset)
{
    struct blocking_fetch fetch = {.offset = offset, .bytes_max = READER_FETCH_BYTES};
    enum kafka_error error;

    if (reader->route.leaders == NULL && !open_reader_route(reader))
        return fail_reader(reader, PST_ERR_NO_MEMORY, offset);
    error = blocking_fetch(&reader->requests, &reader->route, reader->partition, &fetch);
    reader->rest = fetch.batches;
    if (reader->sender.base.problem == NULL)
        return error == KAFKA_NONE ? 0 : fail_reader(reader, error, offset);
    reader->error = reader->sender.error;
    return reader->error.code != 0 ? reader->error.code : fail_reader(reader, error, offset);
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
