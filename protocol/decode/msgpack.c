#include "protocol/decode/msgpack.h"

#include "common/bytes.h"
#include "common/json/emit.h"

#define MSGPACK_TIMESTAMP (-1) /* the extension type */

struct msgpack_reader {
    struct str rest;
    struct buf *to;
    const char *problem;
};

/* The functions return false after setting `problem`. */

static bool fail_msgpack(struct msgpack_reader *reader, const char *problem)
{
    reader->problem = problem;
    return false;
}

static bool take_msgpack_bytes(struct msgpack_reader *reader, uint64_t length, struct str *ret)
{
    if (length > reader->rest.length)
        return fail_msgpack(reader, DECODE_ENDS_EARLY);
    *ret = str_of_bytes(reader->rest.at, (size_t)length);
    reader->rest = str_of_bytes(reader->rest.at + length, reader->rest.length - (size_t)length);
    return true;
}

static bool take_msgpack_number(struct msgpack_reader *reader, unsigned length, uint64_t *ret)
{
    struct str bytes;

    *ret = 0;
    if (!take_msgpack_bytes(reader, length, &bytes))
        return false;
    for (unsigned i = 0; i < length; i++)
        *ret = *ret << 8 | (uint8_t)bytes.at[i];
    return true;
}

static bool write_msgpack_string(struct msgpack_reader *reader, uint64_t length,
                                 void (*emit)(struct buf *to, struct str bytes))
{
    struct str bytes;

    if (!take_msgpack_bytes(reader, length, &bytes))
        return false;
    emit(reader->to, bytes);
    return true;
}

static bool write_msgpack_timestamp(struct str data, struct buf *to)
{
    if (data.length == 4)
        return emit_instant(to, load_be32(data.at), 0);
    if (data.length == 8)
        return emit_instant(to, (int64_t)(load_be64(data.at) & 0x3ffffffff), load_be32(data.at) >> 2);
    return data.length == 12 && emit_instant(to, (int64_t)load_be64(data.at + 4), load_be32(data.at));
}

static bool write_msgpack_extension(struct msgpack_reader *reader, uint64_t length)
{
    struct str data;
    uint64_t type;

    if (!take_msgpack_number(reader, 1, &type) || !take_msgpack_bytes(reader, length, &data))
        return false;
    if ((int8_t)type == MSGPACK_TIMESTAMP && write_msgpack_timestamp(data, reader->to))
        return true;
    buf_printf(reader->to, "{\"extension\":%d,\"base64\":", (int8_t)type);
    emit_base64(reader->to, data);
    emit_char(reader->to, '}');
    return true;
}

static bool write_msgpack_value(struct msgpack_reader *reader, unsigned depth);

/* JSON has only strings as names, so a number, a boolean or null gets quotes. */
static bool write_msgpack_key(struct msgpack_reader *reader, unsigned depth)
{
    struct buf *to = reader->to;
    size_t from = to->length;

    if (!write_msgpack_value(reader, depth))
        return false;
    if (to->status != PST_OK || emit_room(to, 3) == NULL)
        return fail_msgpack(reader, DECODE_TOO_LARGE);
    if (to->at[from] == '{' || to->at[from] == '[')
        return fail_msgpack(reader, "the key of a map is a map, an array or an extension");
    if (to->at[from] != '"') {
        memmove(to->at + from + 1, to->at + from, to->length++ - from);
        to->at[from] = '"';
        emit_char(to, '"');
    }
    emit_char(to, ':');
    return true;
}

/* Every item takes at least one byte, which bounds the loop. */
static bool write_msgpack_items(struct msgpack_reader *reader, uint64_t count, bool is_map, unsigned depth)
{
    emit_char(reader->to, is_map ? '{' : '[');
    for (; count > 0; count--) {
        if ((is_map && !write_msgpack_key(reader, depth + 1)) || !write_msgpack_value(reader, depth + 1))
            return false;
        emit_char(reader->to, ',');
    }
    emit_close(reader->to, is_map ? '}' : ']');
    return true;
}

/* Handles the first bytes 0xc4 to 0xdf, after which a number or a length follows. */
static bool write_sized_msgpack(struct msgpack_reader *reader, uint8_t first, unsigned depth)
{
    static const uint8_t sizes[] = {1, 2, 4, 1, 2, 4, 4, 8, 1, 2, 4, 8, 1, 2,
                                    4, 8, 0, 0, 0, 0, 0, 1, 2, 4, 2, 4, 2, 4};
    unsigned size = sizes[first - 0xc4];
    uint64_t number;

    if (!take_msgpack_number(reader, size, &number))
        return false;
    if (first <= 0xc6)
        return write_msgpack_string(reader, number, emit_base64);
    if (first <= 0xc9)
        return write_msgpack_extension(reader, number);
    if (first >= 0xdc)
        return write_msgpack_items(reader, number, first >= 0xde, depth);
    if (first >= 0xd9)
        return write_msgpack_string(reader, number, emit_text);
    if (first >= 0xd4)
        return write_msgpack_extension(reader, 1u << (first - 0xd4));
    if (first == 0xca)
        emit_float(reader->to, (uint32_t)number);
    else if (first == 0xcb)
        emit_double(reader->to, number);
    else if (first <= 0xcf)
        emit_unsigned(reader->to, number);
    else
        emit_signed(reader->to, (int64_t)(number << (64 - 8 * size)) >> (64 - 8 * size));
    return true;
}

static bool write_msgpack_value(struct msgpack_reader *reader, unsigned depth)
{
    uint64_t first;

    if (depth > DECODE_DEPTH_MAX)
        return fail_msgpack(reader, DECODE_TOO_DEEP);
    if (!take_msgpack_number(reader, 1, &first))
        return false;
    if (first < 0x80 || first >= 0xe0)
        emit_signed(reader->to, (int8_t)first);
    else if (first < 0xa0)
        return write_msgpack_items(reader, first & 15, first < 0x90, depth);
    else if (first < 0xc0)
        return write_msgpack_string(reader, first & 31, emit_text);
    else if (first == 0xc0)
        emit_json(reader->to, STR_LITERAL("null"));
    else if (first == 0xc1)
        return fail_msgpack(reader, "it has the unused type c1");
    else if (first < 0xc4)
        emit_bool(reader->to, first == 0xc3);
    else
        return write_sized_msgpack(reader, (uint8_t)first, depth);
    return true;
}

const char *msgpack_to_json(struct str bytes, struct buf *to)
{
    struct msgpack_reader reader = {.rest = bytes, .to = to};

    if (!write_msgpack_value(&reader, 0))
        return reader.problem;
    return reader.rest.length > 0 ? DECODE_LEFT_OVER : to->status != PST_OK ? DECODE_TOO_LARGE : NULL;
}
