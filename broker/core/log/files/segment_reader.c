#include "broker/core/log/files/segment_reader.h"

#include "broker/core/log/files/log_types.h"

#include <errno.h>
#include <stdlib.h>
#include <unistd.h>

void segment_reader_init(struct segment_reader *reader, size_t buffer_bytes)
{
    *reader = (struct segment_reader){.capacity = buffer_bytes};
}

void segment_reader_free(struct segment_reader *reader)
{
    free(reader->buffer);
    reader->buffer = NULL;
}

void segment_reader_start(struct segment_reader *reader, const struct segment *segment, int64_t position,
                          int64_t end)
{
    reader->segment = segment;
    reader->position = position;
    reader->end = end;
    reader->from = 0;
    reader->to = 0;
}

static enum pst_status make_reader_room(struct segment_reader *reader, size_t length)
{
    uint8_t *grown;

    if (reader->buffer != NULL && length <= reader->capacity)
        return PST_OK;
    if (length < reader->capacity)
        length = reader->capacity;
    grown = realloc(reader->buffer, length);
    if (grown == NULL)
        return PST_NOMEM;
    reader->buffer = grown;
    reader->capacity = length;
    return PST_OK;
}

/* Buffers at least `length` bytes, and as many more as fit. Returns PST_CORRUPT if the segment ends first. */
static enum pst_status fill_reader(struct segment_reader *reader, size_t length)
{
    bool has_failed = false;
    enum pst_status status;

    if (reader->to - reader->from >= length)
        return PST_OK;
    if ((int64_t)length > reader->end - reader->position)
        return PST_CORRUPT;
    status = segment_ready(reader->segment);
    if (status == PST_NOT_FOUND) /* another process removed the file */
        status = PST_CORRUPT;
    if (status == PST_OK)
        status = make_reader_room(reader, length);
    if (status != PST_OK)
        return status;
    memmove(reader->buffer, reader->buffer + reader->from, reader->to - reader->from);
    reader->to -= reader->from;
    reader->from = 0;
    segment_note_read(reader->segment, reader->position, (int64_t)reader->capacity);
    while (reader->to < length) {
        int64_t left = reader->end - reader->position - (int64_t)reader->to;
        size_t room = reader->capacity - reader->to;
        ssize_t n = pread(reader->segment->fd, reader->buffer + reader->to,
                          (int64_t)room < left ? room : (size_t)left, reader->position + (int64_t)reader->to);

        if (n < 0 && segment_should_read_again(&has_failed))
            continue;
        if (n < 0 && errno != EIO)
            return PST_IO;
        if (n <= 0)
            return PST_CORRUPT; /* a bad sector, or the file has shrunk */
        reader->to += (size_t)n;
    }
    return PST_OK;
}

enum pst_status segment_reader_next(struct segment_reader *reader, struct record_batch_info *ret,
                                    const uint8_t **ret_bytes)
{
    enum pst_status status;

    if (reader->position >= reader->end)
        return PST_EOF;
    status = fill_reader(reader, RECORD_BATCH_HEADER_BYTES);
    if (status == PST_OK &&
        record_batch_read_header(reader->buffer + reader->from, RECORD_BATCH_HEADER_BYTES, ret) != PST_OK)
        status = PST_CORRUPT;
    if (status == PST_OK)
        status = fill_reader(reader, ret->size_bytes);
    if (status == PST_OK && !record_batch_crc_matches(reader->buffer + reader->from, ret->size_bytes))
        status = PST_CORRUPT;
    if (status != PST_OK)
        return status;
    *ret_bytes = reader->buffer + reader->from;
    reader->from += ret->size_bytes;
    reader->position += ret->size_bytes;
    return PST_OK;
}
