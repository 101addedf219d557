/* Consecutive batches of a partition in memory, and a walk over their committed records.
 * Thread: the owner; reading blocks. */
#ifndef PENSTOCK_BROKER_RELAY_CHUNK_H
#define PENSTOCK_BROKER_RELAY_CHUNK_H

#include "broker/log/log_fetch.h"
#include "protocol/record_batch.h"

#define CHUNK_BYTES (512u << 10) /* per read; a larger batch is still read whole */

struct relay_chunk {
    struct buf bytes;                /* the last batch may be incomplete */
    struct log_aborted_txn *aborted; /* malloc'ed */
    unsigned aborted_count;
};

void relay_chunk_init(struct relay_chunk *chunk);
/* Empties the chunk, and frees its memory. It can be used again. */
void relay_chunk_free(struct relay_chunk *chunk);

/* Like log_fetch, but waits for the disk instead of returning PST_AGAIN, unless memory or descriptors are
 * short. */
MUST_CHECK enum pst_status relay_fetch(struct log *log, struct log_fetch *fetch);
/* Appends `length` bytes from this position of the slice to `to`. */
MUST_CHECK enum pst_status relay_read_slice(const struct log_slice *slice, uint32_t position, uint32_t length,
                                            struct buf *to);
/* Replaces the chunk with the result of a successful fetch, which it releases. */
MUST_CHECK enum pst_status relay_chunk_take(struct relay_chunk *chunk, struct log_fetch *fetch);

/* Takes the next whole batch from the front of `rest`. Returns PST_EOF if there is none, and PST_CORRUPT if
 * its header or its CRC is wrong. */
MUST_CHECK enum pst_status relay_next_batch(struct str *rest, const uint8_t **ret,
                                            struct record_batch_info *ret_info);

struct relay_record {
    struct record record;
    int32_t leader_epoch; /* of its batch */
    /* the encoded record, and its position in the batch; null and 0 if the batch is compressed */
    struct str bytes;
    uint32_t position;
};

/* Passes each record from *offset on to `take`, except for control records and aborted ones, and advances
 * *offset. If `take` does not return PST_OK, the walk ends with that status and *offset is that of the
 * record. Other errors: PST_CORRUPT, PST_NOMEM. */
MUST_CHECK enum pst_status
relay_chunk_walk(struct relay_chunk *chunk, int64_t *offset,
                 enum pst_status (*take)(void *arg, const struct relay_record *record), void *arg);

#endif
