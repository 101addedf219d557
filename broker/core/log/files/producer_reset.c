#include "broker/core/log/files/producer_reset.h"

#include "common/minmax.h"
#include "common/os/file_ops.h"

#include <string.h>

/* The record's length, attributes, timestamp delta and offset delta; the key's length, version and type; the
 * value's length and version; the number of headers. Lengths are zig-zag varints. */
static const uint8_t reset_record[] = {24, 0, 0, 0, 8, 0, 0, 0, 7, 4, 0, 0, 0};
static_assert(RECORD_BATCH_HEADER_BYTES + sizeof reset_record == PRODUCER_RESET_BYTES, "on-disk format");

#define RESET_KEY_AT     4u /* with the key's length */
#define RESET_KEY_BYTES  5u
#define VARINT_BYTES_MAX 5u
/* All that identifies the record lies in this many bytes of its batch. */
#define RESET_HEAD_BYTES (RECORD_BATCH_HEADER_BYTES + VARINT_BYTES_MAX - 1 + RESET_KEY_AT + RESET_KEY_BYTES)

void producer_reset_encode(int64_t now_ms, uint8_t to[PRODUCER_RESET_BYTES])
{
    struct record_batch_header *header = (struct record_batch_header *)to;

    memset(to, 0, sizeof *header);
    memcpy(to + sizeof *header, reset_record, sizeof reset_record);
    store_be32(&header->length, PRODUCER_RESET_BYTES - RECORD_BATCH_LOG_OVERHEAD);
    header->magic = RECORD_BATCH_MAGIC;
    store_be16(&header->attributes, RECORD_BATCH_CONTROL);
    store_be64(&header->base_timestamp, (uint64_t)now_ms);
    store_be64(&header->max_timestamp, (uint64_t)now_ms);
    store_be64(&header->producer_id, (uint64_t)NO_PRODUCER_ID);
    store_be16(&header->producer_epoch, UINT16_MAX);
    store_be32(&header->base_sequence, (uint32_t)NO_SEQUENCE);
    store_be32(&header->record_count, 1);
    store_be32(&header->crc, record_batch_crc(to, PRODUCER_RESET_BYTES));
}

void producer_reset_from_marker(uint8_t *marker)
{
    memcpy(marker + RECORD_BATCH_HEADER_BYTES + RESET_KEY_AT, reset_record + RESET_KEY_AT, RESET_KEY_BYTES);
}

/* A later version may have a longer value, so only the key counts. Finding it allocates nothing, and thus
 * cannot fail on one replica and succeed on another. */
bool batch_resets_producers(const struct record_batch_info *batch, const uint8_t *bytes)
{
    size_t size_bytes = min_size(batch->size_bytes, RESET_HEAD_BYTES);
    size_t at = RECORD_BATCH_HEADER_BYTES;

    if (!batch_may_reset_producers(batch) || batch->record_count != 1)
        return false;
    while (at < size_bytes && (bytes[at] & 0x80) != 0)
        at++;
    return at + RESET_KEY_AT + RESET_KEY_BYTES <= size_bytes &&
           memcmp(bytes + at + RESET_KEY_AT, reset_record + RESET_KEY_AT, RESET_KEY_BYTES) == 0;
}

enum pst_status stored_batch_resets_producers(const struct record_batch_info *batch, int fd, int64_t position,
                                              bool *ret)
{
    uint8_t head[RESET_HEAD_BYTES];

    *ret = false;
    if (!batch_may_reset_producers(batch))
        return PST_OK;
    if (file_read_exactly(fd, head, min_size(batch->size_bytes, sizeof head), position) != PST_OK)
        return PST_IO;
    *ret = batch_resets_producers(batch, head);
    return PST_OK;
}
