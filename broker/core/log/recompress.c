/* Changes the codec of a batch. The records pass from one codec to the other in small pieces, and keep their
 * bytes. */
#include "broker/core/log/append.h"

#include "common/codec/compressor.h"
#include "common/minmax.h"
#include "protocol/record_batch_builder.h"
#include "protocol/record_stream.h"

#include <stdlib.h>

static enum pst_status pipe_records(struct append_batch *batch, struct decompressor *from,
                                    struct compressor *to)
{
    char piece[COMPRESSOR_PIECE_BYTES];
    enum pst_status status = PST_OK;
    size_t codec_bytes = 0;
    size_t length = 0;

    for (size_t done = 0; status == PST_OK && done < batch->inflated_bytes; done += length) {
        size_t needed = decompressor_memory_after(from, done + sizeof piece);

        status = memory_claim_set(&batch->claim, &codec_bytes, max_size(needed, codec_bytes));
        if (status == PST_OK)
            status = decompressor_read(from, piece, sizeof piece, &length);
        if (status == PST_OK)
            status = compressor_write(to, str_of_bytes(piece, length));
    }
    memory_claim_drop(&batch->claim, &codec_bytes);
    return status;
}

static enum pst_status recompress_records(struct append_batch *batch, enum compress_codec codec, int level,
                                          struct buf *out)
{
    struct str body = str_of_bytes(batch->bytes + RECORD_BATCH_HEADER_BYTES,
                                   batch->info.size_bytes - RECORD_BATCH_HEADER_BYTES);
    struct decompressor *from = NULL;
    struct compressor *to = NULL;
    size_t codec_bytes = 0;
    enum pst_status status =
        memory_claim_set(&batch->claim, &codec_bytes, compressor_memory(codec, level, batch->inflated_bytes));

    if (status == PST_OK)
        status = decompressor_open(append_batch_codec(batch), body, &from);
    if (status == PST_OK) {
        to = compressor_new(codec, level, batch->inflated_bytes, out);
        status = to == NULL ? PST_NOMEM : pipe_records(batch, from, to);
    }
    compressor_free(to);
    decompressor_close(from);
    memory_claim_drop(&batch->claim, &codec_bytes);
    return status;
}

static void adopt_recompressed(struct append_batch *batch, enum compress_codec codec, const struct buf *out)
{
    struct record_batch_header *header = (struct record_batch_header *)(void *)out->at;
    struct record_batch_info *info = &batch->info;

    batch->bytes = batch->owned = out->at;
    info->size_bytes = (uint32_t)out->length;
    info->attributes &= RECORD_BATCH_TRANSACTIONAL | RECORD_BATCH_LOG_APPEND_TIME;
    info->attributes |= (uint16_t)codec;
    store_be32(header->length.bytes, info->size_bytes - RECORD_BATCH_LOG_OVERHEAD);
    store_be16(header->attributes.bytes, info->attributes);
    info->crc = record_batch_crc(out->at, out->length);
    store_be32(header->crc.bytes, info->crc);
}

bool append_recompress(const struct log_config *config, struct append_batch *batch)
{
    enum compress_codec codec = (enum compress_codec)config->compression_codec;
    struct claimed_bufs memory;
    enum pst_status status;
    struct buf out;

    batch->claim = (struct memory_claim){.granted_bytes = USUAL_APPEND_BYTES};
    claimed_bufs_init(&memory, &batch->claim);
    buf_init(&out, (size_t)config->max_message_bytes);
    buf_set_account(&out, &memory.account);
    buf_append(&out, batch->bytes, RECORD_BATCH_HEADER_BYTES);
    status = recompress_records(batch, codec, config->compression_level, &out);
    if (status == PST_OK) {
        adopt_recompressed(batch, codec, &out);
        return true;
    }
    if (memory.refusal != PST_OK)
        append_refuse_for_memory(batch->append, memory.refusal);
    else if (out.status == PST_FULL)
        append_refuse(batch->append, APPEND_TOO_LARGE,
                      "the recompressed batch is larger than max.message.bytes");
    else
        append_refuse_for_memory(batch->append, status);
    buf_free(&out);
    return false;
}

/* ---- rewriting records for the topic's check ---- */

#define REBUILT_COPIES 3 /* the records, their compressed form, and the result */

static enum pst_status build_rewritten(const struct log_config *config, struct append_batch *batch,
                                       struct record_batch_builder *builder, struct str *ret)
{
    const struct record_batch_info *info = &batch->info;
    struct record_batch_settings settings = {
        .codec = append_batch_codec(batch),
        .compress_level = COMPRESS_LEVEL_DEFAULT,
        .attributes = info->attributes & (RECORD_BATCH_TRANSACTIONAL | RECORD_BATCH_LOG_APPEND_TIME),
        .producer_id = info->producer_id,
        .producer_epoch = info->producer_epoch,
        .base_sequence = info->base_sequence,
        .base_offset = info->base_offset,
        .size_max = STREAM_INFLATED_BYTES_MAX};
    enum pst_status status = PST_OK;
    struct record_stream records;
    struct record record;

    if (config->compression_codec != LOG_COMPRESSION_PRODUCER)
        settings.codec = (enum compress_codec)config->compression_codec;
    record_batch_builder_reset(builder, &settings);
    record_stream_open(&records, info, batch->bytes);
    records.claim = &batch->claim;
    while (status == PST_OK && (status = record_stream_next(&records, &record)) == PST_OK)
        status = config->check.rewrite(&config->check, &record, builder);
    record_stream_close(&records);
    return status == PST_EOF ? record_batch_builder_finish(builder, ret) : status;
}

static enum pst_status adopt_rebuilt(struct append_batch *batch, struct str bytes)
{
    if (record_batch_read_header(bytes.at, bytes.length, &batch->info) != PST_OK)
        return PST_FULL;
    batch->owned = malloc(bytes.length);
    if (batch->owned == NULL)
        return PST_NOMEM;
    batch->bytes = memcpy(batch->owned, bytes.at, bytes.length);
    return PST_OK;
}

/* The added headers do not count against max.message.bytes, because the producer cannot know of them. */
bool append_rewrite(const struct log_config *config, struct append_batch *batch)
{
    size_t added_bytes = (size_t)batch->info.record_count * RECORD_CHECK_ADDED_BYTES_MAX;
    size_t plain_bytes = max_size(batch->inflated_bytes, batch->info.size_bytes) + added_bytes;
    size_t limit = (size_t)config->max_message_bytes;
    struct record_batch_builder *builder = record_batch_builder_new();
    struct str bytes = str_null();
    size_t claimed_bytes = 0;
    enum pst_status status;

    batch->claim = (struct memory_claim){.granted_bytes = USUAL_APPEND_BYTES};
    status = memory_claim_set(&batch->claim, &claimed_bytes, REBUILT_COPIES * plain_bytes);
    if (status == PST_OK)
        status = builder == NULL ? PST_NOMEM : build_rewritten(config, batch, builder, &bytes);
    if (status == PST_OK && bytes.length > limit + min_size(added_bytes, 2 * limit))
        append_refuse(batch->append, APPEND_TOO_LARGE,
                      "the recompressed batch is larger than max.message.bytes");
    else if (status == PST_OK)
        status = adopt_rebuilt(batch, bytes);
    if (status != PST_OK)
        append_refuse_for_memory(batch->append, status);
    record_batch_builder_free(builder);
    if (batch->owned == NULL)
        memory_claim_drop(&batch->claim, &claimed_bytes);
    return batch->owned != NULL;
}

void append_batch_free(struct append_batch *batch)
{
    size_t claimed_bytes;

    if (batch->owned == NULL)
        return;
    free(batch->owned);
    claimed_bytes = batch->claim.bytes;
    memory_claim_drop(&batch->claim, &claimed_bytes);
}
