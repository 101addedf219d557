#include "broker/core/metadata/files/deletion_entry.h"

#include "common/crc32c.h"

void deletion_text_put(struct buf *to, struct str text)
{
    buf_put_be32(to, (uint32_t)text.length);
    if (text.length > 0)
        buf_append_str(to, text);
}

struct str deletion_text_read(struct wire_reader *reader)
{
    size_t length = wire_read_u32(reader);
    const uint8_t *at = wire_read_bytes(reader, length);

    return at == NULL ? STR_LITERAL("") : str_of_bytes(at, length);
}

void deletion_entry_put(struct buf *to, const struct deletion_entry *entry)
{
    buf_put_u8(to, entry->kind);
    buf_put_u8(to, entry->decision);
    buf_put_be32(to, (uint32_t)entry->partition);
    buf_put_be64(to, (uint64_t)entry->offset);
    buf_put_be64(to, (uint64_t)entry->last_offset);
    buf_put_be64(to, (uint64_t)entry->producer_id);
    buf_put_be16(to, (uint16_t)entry->first_epoch);
    buf_put_be16(to, (uint16_t)entry->last_epoch);
    buf_put_be64(to, (uint64_t)entry->started_ms);
    buf_put_be32(to, (uint32_t)entry->timeout_ms);
    deletion_text_put(to, entry->name);
    deletion_text_put(to, entry->metadata);
}

bool deletion_entry_next(struct wire_reader *reader, struct deletion_entry *ret)
{
    if (reader->status != PST_OK || wire_left(reader) == 0)
        return false;
    ret->kind = wire_read_u8(reader);
    ret->decision = wire_read_u8(reader);
    ret->partition = (int32_t)wire_read_u32(reader);
    ret->offset = (int64_t)wire_read_u64(reader);
    ret->last_offset = (int64_t)wire_read_u64(reader);
    ret->producer_id = (int64_t)wire_read_u64(reader);
    ret->first_epoch = (int16_t)wire_read_u16(reader);
    ret->last_epoch = (int16_t)wire_read_u16(reader);
    ret->started_ms = (int64_t)wire_read_u64(reader);
    ret->timeout_ms = (int32_t)wire_read_u32(reader);
    ret->name = deletion_text_read(reader);
    ret->metadata = deletion_text_read(reader);
    return reader->status == PST_OK;
}

void deletion_bytes_seal(struct buf *to)
{
    buf_put_be32(to, crc32c(0, buf_view(to).at, to->length));
}

struct wire_reader deletion_bytes_open(struct str sealed)
{
    size_t length = sealed.length - sizeof(uint32_t);
    bool is_intact =
        sealed.length >= sizeof(uint32_t) && crc32c(0, sealed.at, length) == load_be32(sealed.at + length);
    struct wire_reader reader = is_intact ? wire_reader_of(sealed.at, length) : wire_reader_of("", 0);

    if (!is_intact)
        wire_fail(&reader, PST_CORRUPT);
    return reader;
}
