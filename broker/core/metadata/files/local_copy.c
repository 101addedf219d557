#include "broker/core/metadata/files/local_copy.h"

#include "common/bytes.h"
#include "common/crc32c.h"
#include "common/minmax.h"

#define LOCAL_COPY_MAGIC 0x504D4331u /* "PMC1" */

enum {
    LOCAL_COPY_OFFSET_AT = 4,
    LOCAL_COPY_EPOCH_AT = 12,
    LOCAL_COPY_SEGMENT_AT = 16,
    LOCAL_COPY_POSITION_AT = 24,
    LOCAL_COPY_LENGTH_AT = 28,
    LOCAL_COPY_CRC_AT = 32,
    LOCAL_COPY_HEADER_BYTES = 36,
};

static uint32_t local_copy_crc(const void *header, const char *cluster_id)
{
    return crc32c(crc32c(0, header, LOCAL_COPY_CRC_AT), cluster_id, strlen(cluster_id));
}

void local_copy_encode(const struct local_copy *copy, const char *cluster_id, struct buf *out)
{
    uint8_t header[LOCAL_COPY_HEADER_BYTES];

    store_be32(header, LOCAL_COPY_MAGIC);
    store_be64(header + LOCAL_COPY_OFFSET_AT, (uint64_t)copy->id.offset);
    store_be32(header + LOCAL_COPY_EPOCH_AT, (uint32_t)copy->id.epoch);
    store_be64(header + LOCAL_COPY_SEGMENT_AT, (uint64_t)copy->position.base);
    store_be32(header + LOCAL_COPY_POSITION_AT, (uint32_t)copy->position.bytes);
    store_be32(header + LOCAL_COPY_LENGTH_AT, (uint32_t)copy->snapshot.length);
    store_be32(header + LOCAL_COPY_CRC_AT, local_copy_crc(header, cluster_id));
    buf_append(out, header, sizeof header);
    buf_append_str(out, copy->snapshot);
    buf_append_str(out, copy->batches);
}

bool local_copy_parse(struct str file, const char *cluster_id, struct local_copy *ret)
{
    size_t left, length;

    if (file.length < LOCAL_COPY_HEADER_BYTES || load_be32(file.at) != LOCAL_COPY_MAGIC ||
        load_be32(file.at + LOCAL_COPY_CRC_AT) != local_copy_crc(file.at, cluster_id))
        return false;
    left = file.length - LOCAL_COPY_HEADER_BYTES;
    length = min_size(load_be32(file.at + LOCAL_COPY_LENGTH_AT), left);
    ret->id.offset = (int64_t)load_be64(file.at + LOCAL_COPY_OFFSET_AT);
    ret->id.epoch = (int32_t)load_be32(file.at + LOCAL_COPY_EPOCH_AT);
    ret->position.base = (int64_t)load_be64(file.at + LOCAL_COPY_SEGMENT_AT);
    ret->position.bytes = load_be32(file.at + LOCAL_COPY_POSITION_AT);
    ret->snapshot = str_of_bytes(file.at + LOCAL_COPY_HEADER_BYTES, length);
    ret->batches = str_of_bytes(ret->snapshot.at + length, left - length);
    return ret->id.offset >= 0 && ret->id.epoch >= 0;
}
