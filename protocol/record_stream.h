/* Reads the records of a batch that nobody trusts, one at a time. Unlike a record_walker, it holds only the
 * current record of a compressed batch in memory, takes that memory from the budget, and can pause anywhere.
 * Thread: the owner. */
#ifndef PENSTOCK_PROTOCOL_RECORD_STREAM_H
#define PENSTOCK_PROTOCOL_RECORD_STREAM_H

#include "common/os/memory_budget.h"
#include "common/os/work_step.h"
#include "protocol/record_batch.h"

#define STREAM_INFLATED_BYTES_MAX (256u << 20)
#define STREAM_SMALL_VALUE_BYTES  65536u /* the value_max of a caller that needs no values */

/* The struct must not move while it is open. */
struct record_stream {
    /* The caller may change these between calls. */
    int64_t first_offset;       /* earlier records are skipped, whatever their size */
    size_t value_max;           /* in bytes; a longer value in a compressed batch is left out */
    struct work_step *step;     /* may be NULL */
    struct memory_claim *claim; /* at first the stream's own; change it only before the first record */
    /* If set, it gets the values that are left out, piece by piece. It returns false to end the stream. */
    bool (*on_omitted)(void *arg, struct str piece);
    void *arg;

    /* about the last record */
    size_t omitted_bytes; /* the length of its value if that was left out and is empty in the record, or 0 */
    struct str encoded;   /* its bytes within the batch; null if the batch is compressed */

    size_t inflated_bytes; /* so far */

    /* private */
    struct record_batch_info batch;
    int32_t records_left;
    const uint8_t *at; /* the current record; in `window` if the batch is compressed */
    size_t length;     /* the bytes from there on that are in memory */
    struct str body;   /* the batch without its header */
    struct decompressor *decompressor;
    bool has_input;
    uint8_t *window;
    size_t window_bytes;
    size_t codec_bytes;
    size_t cut_at;    /* relative to `at` */
    size_t cut_left;  /* the bytes that are still to be removed there */
    size_t cut_bytes; /* all that the current record loses */
    struct memory_claim own_claim;
};

/* Begins before the first record of a complete batch, whose CRC it does not check. The bytes are borrowed. */
void record_stream_open(struct record_stream *stream, const struct record_batch_info *batch,
                        const void *bytes);
/* The same for a caller that has no decoded header, and needs no long values. If the header is invalid,
 * record_stream_next fails. */
void record_stream_open_keys(struct record_stream *stream, const void *bytes, size_t size_bytes);
/* Reads the next record, which is valid until the next call. Returns PST_EOF after the last one. Errors:
 * - PST_TIMEOUT: the step is over. The next call continues.
 * - PST_BUSY: others hold the memory. Close the stream, and try again later.
 * - PST_FULL: the record, or the codec's window, exceeds the budget, or the batch the limit above.
 * - PST_CORRUPT, PST_NOMEM, and PST_CLOSED if on_omitted has returned false.
 * After any error but PST_TIMEOUT the stream can only be closed. */
MUST_CHECK enum pst_status record_stream_next(struct record_stream *stream, struct record *ret);
/* Goes back to the first record. The stream keeps its memory, so it gets as far again without PST_BUSY. */
void record_stream_restart(struct record_stream *stream);
/* Does nothing to a zeroed or closed stream. */
void record_stream_close(struct record_stream *stream);

/* Returns the bytes of the key, value and headers of the last record, including a value that was left out. */
static inline size_t record_stream_content_bytes(const struct record_stream *stream,
                                                 const struct record *record)
{
    return record->key.length + record->value.length + stream->omitted_bytes + record->raw_headers.length;
}

#endif
