/* Builds record batches (magic 2), one record at a time.
 * Thread: a builder belongs to its caller. */
#ifndef PENSTOCK_PROTOCOL_RECORD_BATCH_BUILDER_H
#define PENSTOCK_PROTOCOL_RECORD_BATCH_BUILDER_H

#include "protocol/record_batch.h"

struct record_batch_builder;

struct record_batch_settings {
    enum compress_codec codec;
    int compress_level;        /* COMPRESS_LEVEL_DEFAULT, or a level of the codec */
    uint16_t attributes;       /* RECORD_BATCH_TRANSACTIONAL, _CONTROL, ...; the codec is added */
    int64_t delete_horizon_ms; /* with RECORD_BATCH_DELETE_HORIZON */
    int64_t base_offset;
    int32_t leader_epoch;
    int64_t producer_id; /* NO_PRODUCER_ID: none */
    int16_t producer_epoch;
    int32_t base_sequence;
    size_t size_max; /* limit on the uncompressed batch, in bytes */
};

/* Returns NULL if out of memory. A builder is reusable: reset starts the next batch and keeps the memory. */
struct record_batch_builder *record_batch_builder_new(void);
void record_batch_builder_free(struct record_batch_builder *builder);
void record_batch_builder_reset(struct record_batch_builder *builder,
                                const struct record_batch_settings *settings);
/* Appends a record with the next offset. Returns PST_FULL and appends nothing if the batch would exceed
 * size_max; only the first record may exceed it. May also return PST_NOMEM. */
MUST_CHECK enum pst_status record_batch_builder_add(struct record_batch_builder *builder,
                                                    int64_t timestamp_ms, struct str key, struct str value,
                                                    const struct record_header *headers,
                                                    int32_t header_count);
/* The same with an explicit offset. Offsets must increase. */
MUST_CHECK enum pst_status record_batch_builder_add_at(struct record_batch_builder *builder, int64_t offset,
                                                       int64_t timestamp_ms, struct str key, struct str value,
                                                       const struct record_header *headers,
                                                       int32_t header_count);
/* The same for a record that was read from a batch. It keeps its offset, and needs no array of headers. */
MUST_CHECK enum pst_status record_batch_builder_keep(struct record_batch_builder *builder,
                                                     const struct record *record);

/* How the headers of a copy differ from those of the original. */
struct header_changes {
    bool (*is_dropped)(struct str key); /* NULL: none is */
    const struct record_header *added;  /* they follow the others */
    int32_t added_count;
};

/* Like record_batch_builder_keep, but with the next offset and changed headers. */
MUST_CHECK enum pst_status record_batch_builder_copy(struct record_batch_builder *builder,
                                                     const struct record *record,
                                                     const struct header_changes *changes);
/* Grows the memory to exactly `size_bytes`, header included, if it is smaller. Can fail with PST_NOMEM. */
MUST_CHECK enum pst_status record_batch_builder_reserve(struct record_batch_builder *builder,
                                                        size_t size_bytes);
int32_t record_batch_builder_count(const struct record_batch_builder *builder);
/* Returns the uncompressed size of the batch so far, including the header. */
size_t record_batch_builder_size(const struct record_batch_builder *builder);
/* For idempotent producers, whose id, epoch and sequence are known only when the batch is closed. */
void record_batch_builder_set_producer(struct record_batch_builder *builder, int64_t producer_id,
                                       int16_t producer_epoch, int32_t base_sequence);
/* Extends the batch to this offset although its last records were dropped. Compaction needs this, because
 * the producer's last sequence number must not change. */
void record_batch_builder_set_last_offset(struct record_batch_builder *builder, int64_t last_offset);
/* Compresses the records and writes the header and CRC. The batch must have at least one record. *ret is
 * valid until the next reset. */
MUST_CHECK enum pst_status record_batch_builder_finish(struct record_batch_builder *builder, struct str *ret);
/* Like record_batch_builder_finish, for a builder without a codec. The compressed records pass through
 * `scratch` and replace the others, so that a batch that is kept needs its memory only once. After a success,
 * the builder can only be reset or freed. */
MUST_CHECK enum pst_status record_batch_builder_finish_in_place(struct record_batch_builder *builder,
                                                                enum compress_codec codec, int level,
                                                                struct buf *scratch, struct str *ret);

#endif
