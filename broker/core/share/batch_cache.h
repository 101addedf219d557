/* Large batches of which members get a few records at a time. The cache keeps them decompressed, with the
 * position of each record, so that a response can carry only the records that the member has acquired. Such a
 * part looks like a compacted batch. Thread: the share thread. */
#ifndef PENSTOCK_BROKER_CORE_SHARE_BATCH_CACHE_H
#define PENSTOCK_BROKER_CORE_SHARE_BATCH_CACHE_H

#include "broker/core/share/share_partition.h"

#define CACHED_BATCH_BYTES_MAX (2u << 20) /* after decompression */
#define BATCH_CACHE_BYTES_MAX  (32u << 20)

struct cached_batch;

/* Returns NULL if out of memory. */
struct batch_cache *batch_cache_new(struct shares *shares);
void batch_cache_free(struct batch_cache *cache); /* accepts NULL */

/* Returns the reader's current batch, which is valid until the next call. If the cache lacks it and
 * `may_read` is true, it reads the batch, which changes reader->offset and counts against the reader's step
 * and the user's quota. Returns NULL if the batch is too large or cannot be read now, or if the cache is
 * full. */
const struct cached_batch *batch_cache_get(struct share_partition *share, struct batch_reader *reader,
                                           bool may_read);

/* Returns the offset of the first record from `offset` on, or INT64_MAX if there is none. */
int64_t cached_batch_next_offset(const struct cached_batch *batch, int64_t offset);
/* Returns the size of the records in a range of offsets. */
size_t cached_batch_bytes(const struct cached_batch *batch, int64_t first, int64_t last);

/* Writes a part of a batch at the end of a buffer, which keeps any error. */
struct batch_part {
    const struct cached_batch *batch;
    struct buf *to;
    size_t position; /* of the header in `to` */
    uint32_t record_count;
};

struct batch_part batch_part_begin(const struct cached_batch *batch, struct buf *to);
/* The ranges must be in offset order. */
void batch_part_add(struct batch_part *part, int64_t first, int64_t last);
void batch_part_end(const struct batch_part *part);

#endif
