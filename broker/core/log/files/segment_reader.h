/* Reads a segment sequentially, batch by batch, through a large buffer. Every batch that it returns is
 * whole and has a matching CRC.
 *
 * Threads: one worker owns a reader; reads block. */
#ifndef PENSTOCK_BROKER_CORE_LOG_FILES_SEGMENT_READER_H
#define PENSTOCK_BROKER_CORE_LOG_FILES_SEGMENT_READER_H

#include "broker/core/log/files/segment.h"
#include "protocol/record_batch.h"

struct segment_reader {
    const struct segment *segment; /* borrowed */
    int64_t position;              /* of the next batch */
    int64_t end;
    uint8_t *buffer;
    size_t capacity;
    size_t from; /* buffered bytes not returned yet: [from, to) */
    size_t to;
};

/* The buffer is allocated at the first read, and grows if a batch is larger. */
void segment_reader_init(struct segment_reader *reader, size_t buffer_bytes);
void segment_reader_free(struct segment_reader *reader);
/* Starts reading from `position`, a batch boundary, up to `end`. Discards the buffered bytes. */
void segment_reader_start(struct segment_reader *reader, const struct segment *segment, int64_t position,
                          int64_t end);
/* Reads the next batch; *ret_bytes is valid until the next call. Returns PST_EOF at the end, PST_CORRUPT
 * if no whole batch with a matching CRC can be read at reader->position, or PST_IO or PST_NOMEM. */
MUST_CHECK enum pst_status segment_reader_next(struct segment_reader *reader, struct record_batch_info *ret,
                                               const uint8_t **ret_bytes);

#endif
