#include "broker/core/log/files/journal_format.h"

#include "common/bytes.h"
#include "common/crc32c.h"

#include <assert.h>
#include <stddef.h>

#define ROUND_MAGIC 0x5053544Au /* "PSTJ" */

struct round_header {
    be32_t magic;
    be32_t crc;
    be32_t version;
    be32_t length;
    be64_t run;
    be64_t number;
    be64_t oldest;
};
static_assert(sizeof(struct round_header) == JOURNAL_HEADER_BYTES, "on-disk format");

struct range_header {
    struct uuid ticket;
    be32_t position;
    be32_t length;
};
static_assert(sizeof(struct range_header) == JOURNAL_RANGE_BYTES, "on-disk format");

static uint32_t crc_of_round(const uint8_t *round, size_t length)
{
    const size_t from = offsetof(struct round_header, version);

    return crc32c(0, round + from, length - from);
}

size_t journal_round_bytes(size_t ranges_bytes)
{
    return (JOURNAL_HEADER_BYTES + ranges_bytes + JOURNAL_BLOCK_BYTES - 1) / JOURNAL_BLOCK_BYTES *
           JOURNAL_BLOCK_BYTES;
}

void journal_range_put(uint8_t to[static JOURNAL_RANGE_BYTES], const struct uuid *ticket, int64_t position,
                       size_t size_bytes)
{
    struct range_header header = {.ticket = *ticket};

    store_be32(&header.position, (uint32_t)position);
    store_be32(&header.length, (uint32_t)size_bytes);
    memcpy(to, &header, sizeof header);
}

void journal_round_put(uint8_t *to, const struct journal_round *round)
{
    size_t length = JOURNAL_HEADER_BYTES + round->ranges.length;
    struct round_header header = {0};

    store_be32(&header.magic, ROUND_MAGIC);
    store_be32(&header.version, JOURNAL_VERSION);
    store_be32(&header.length, (uint32_t)length);
    store_be64(&header.run, round->run);
    store_be64(&header.number, round->number);
    store_be64(&header.oldest, round->oldest);
    memcpy(to, &header, sizeof header);
    store_be32(to + offsetof(struct round_header, crc), crc_of_round(to, length));
    memset(to + length, 0, journal_round_bytes(round->ranges.length) - length);
}

bool journal_next_range(struct str *ranges, struct journal_range *ret)
{
    struct range_header header;
    size_t position, length;

    if (ranges->length < sizeof header)
        return false;
    memcpy(&header, ranges->at, sizeof header);
    position = load_be32(&header.position);
    length = load_be32(&header.length);
    if (length > ranges->length - sizeof header || position > INT32_MAX - length)
        return false;
    *ret = (struct journal_range){header.ticket, (int64_t)position,
                                  str_of_bytes(ranges->at + sizeof header, length)};
    *ranges = str_of_bytes(ret->bytes.at + length, ranges->length - sizeof header - length);
    return true;
}

static bool has_whole_ranges(struct str ranges)
{
    struct journal_range range;

    while (journal_next_range(&ranges, &range))
        continue;
    return ranges.length == 0;
}

/* Returns the round's length, or 0 if the bytes do not begin with an intact round. */
static size_t parse_round(const uint8_t *bytes, size_t size_bytes, struct journal_round *ret)
{
    struct round_header header;
    size_t length;

    memcpy(&header, bytes, sizeof header);
    length = load_be32(&header.length);
    if (load_be32(&header.magic) != ROUND_MAGIC || length < sizeof header || length > size_bytes ||
        length > JOURNAL_ROUND_BYTES_MAX || load_be32(&header.crc) != crc_of_round(bytes, length))
        return 0;
    *ret = (struct journal_round){.version = load_be32(&header.version), .ranges = STR_LITERAL("")};
    if (ret->version != JOURNAL_VERSION)
        return length;
    ret->run = load_be64(&header.run);
    ret->number = load_be64(&header.number);
    ret->oldest = load_be64(&header.oldest);
    ret->ranges = str_of_bytes(bytes + sizeof header, length - sizeof header);
    return ret->oldest > 0 && ret->oldest <= ret->number && has_whole_ranges(ret->ranges) ? length : 0;
}

bool journal_next_round(struct str file, size_t *position, struct journal_round *ret)
{
    for (; *position + JOURNAL_HEADER_BYTES <= file.length; *position += JOURNAL_BLOCK_BYTES) {
        size_t length = parse_round((const uint8_t *)file.at + *position, file.length - *position, ret);

        if (length > 0) {
            ret->position = *position;
            *position += journal_round_bytes(length - JOURNAL_HEADER_BYTES);
            return true;
        }
    }
    return false;
}
