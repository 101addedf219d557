/* Reads a segment from front to back, batch by batch, in large steps.  Blocks: workers only.
 *
 * Every batch is whole and its CRC fits.  Thread: its owner's only. */
#ifndef PENSTOCK_BROKER_LOG_FILES_SEGMENT_READER_H
#define PENSTOCK_BROKER_LOG_FILES_SEGMENT_READER_H

#include "broker/log/files/segment.h"
#include "protocol/record_batch.h"

struct segment_reader {
    const struct segment *segment; /* borrowed */
    int64_t position;              /* of the next batch */
    int64_t end;
    uint8_t *buffer;
    size_t capacity;
    size_t from; /* read and not yet given out: [from, to) */
    size_t to;
};

/* The buffer is taken at the first read and grows for a batch that is larger. */
void segment_reader_init(struct segment_reader *reader, size_t buffer_bytes);
void segment_reader_free(struct segment_reader *reader);
/* From `position`, where a batch begins, to `end`; drops what was read before. */
void segment_reader_start(struct segment_reader *reader, const struct segment *segment, int64_t position,
                          int64_t end);
/* *ret_bytes lives until the next call.  PST_EOF at the end; PST_CORRUPT: the bytes at reader->position are
 * no whole batch with a fitting CRC; PST_IO; PST_NOMEM. */
MUST_CHECK enum pst_status segment_reader_next(struct segment_reader *reader, struct record_batch_info *ret,
                                               const uint8_t **ret_bytes);

#endif
