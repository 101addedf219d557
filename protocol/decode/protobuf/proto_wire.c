#include "protocol/decode/protobuf/proto_wire.h"

#include "common/varint.h"

#define USUAL_FIRST_NUMBER_MAX 7
#define USUAL_NUMBER_MAX       2047u

bool proto_take_number(struct str *rest, enum proto_wire wire, uint64_t *ret)
{
    const uint8_t *at = (const uint8_t *)rest->at;
    size_t used = wire == WIRE_FIXED32 ? 4 : 8;

    *ret = 0;
    if (wire == WIRE_VARINT)
        used = uvarint_load(at, at + rest->length, VARINT_BYTES_MAX, ret);
    if (used == 0 || used > rest->length)
        return false;
    for (size_t i = 0; wire != WIRE_VARINT && i < used; i++)
        *ret |= (uint64_t)at[i] << 8 * i;
    *rest = str_of_bytes(at + used, rest->length - used);
    return true;
}

/* Returns the start and the end of a group as items of their own. */
static bool take_flat_item(struct str *rest, struct proto_item *ret)
{
    uint64_t tag, length;

    if (!proto_take_number(rest, WIRE_VARINT, &tag) || tag >> 3 == 0 || tag > UINT32_MAX ||
        (tag & 7) > WIRE_FIXED32)
        return false;
    *ret = (struct proto_item){
        .number = (uint32_t)tag >> 3, .wire = (enum proto_wire)(tag & 7), .bytes = str_of_bytes(rest->at, 0)};
    if (ret->wire == WIRE_GROUP || ret->wire == WIRE_GROUP_END)
        return true;
    if (ret->wire != WIRE_SIZED)
        return proto_take_number(rest, ret->wire, &ret->value);
    if (!proto_take_number(rest, WIRE_VARINT, &length) || length > rest->length)
        return false;
    ret->bytes = str_of_bytes(rest->at, (size_t)length);
    *rest = str_of_bytes(rest->at + length, rest->length - (size_t)length);
    return true;
}

bool proto_take_item(struct str *rest, struct proto_item *ret)
{
    struct proto_item inner = {0};

    if (!take_flat_item(rest, ret) || ret->wire == WIRE_GROUP_END)
        return false;
    for (size_t open = ret->wire == WIRE_GROUP; open > 0;) {
        ret->bytes.length = (size_t)(rest->at - ret->bytes.at);
        if (!take_flat_item(rest, &inner))
            return false;
        if (inner.wire == WIRE_GROUP)
            open++;
        else if (inner.wire == WIRE_GROUP_END)
            open--;
    }
    return ret->wire != WIRE_GROUP || inner.number == ret->number;
}

struct proto_item proto_last_item(struct str message, uint32_t number)
{
    struct proto_item found = {.bytes = STR_LITERAL("")}, item;

    while (proto_take_item(&message, &item)) {
        if (item.number == number)
            found = item;
    }
    return found;
}

bool proto_is_well_formed(struct str message)
{
    struct proto_item item;

    while (message.length > 0) {
        if (!proto_take_item(&message, &item))
            return false;
    }
    return true;
}

bool proto_is_plausible(struct str bytes)
{
    struct proto_item item;

    if (bytes.length == 0 || (uint8_t)bytes.at[0] >> 3 > USUAL_FIRST_NUMBER_MAX)
        return false;
    for (uint32_t last = 0; bytes.length > 0; last = item.number) {
        if (!take_flat_item(&bytes, &item) || item.wire == WIRE_GROUP || item.wire == WIRE_GROUP_END ||
            item.number < last || item.number > USUAL_NUMBER_MAX)
            return false;
    }
    return true;
}

void proto_put_tag(struct buf *to, int32_t number, enum proto_wire wire)
{
    buf_put_uvarint(to, (uint64_t)number << 3 | wire);
}

void proto_put_number(struct buf *to, enum proto_wire wire, uint64_t value)
{
    if (wire == WIRE_FIXED32)
        buf_put_be32(to, __builtin_bswap32((uint32_t)value));
    else if (wire == WIRE_FIXED64)
        buf_put_be64(to, __builtin_bswap64(value));
    else
        buf_put_uvarint(to, value);
}

void proto_put_varint(struct buf *to, int32_t number, int64_t value)
{
    proto_put_tag(to, number, WIRE_VARINT);
    buf_put_uvarint(to, (uint64_t)value);
}

void proto_put_bytes(struct buf *to, int32_t number, struct str bytes)
{
    proto_put_tag(to, number, WIRE_SIZED);
    buf_put_uvarint(to, bytes.length);
    buf_append_str(to, bytes);
}

/* One byte is left for the length, so only longer content has to move. */
struct proto_opened proto_open_field(struct buf *to, int32_t number, bool is_group)
{
    proto_put_tag(to, number, is_group ? WIRE_GROUP : WIRE_SIZED);
    if (!is_group)
        buf_put_u8(to, 0);
    return (struct proto_opened){to->length, is_group ? number : 0};
}

void proto_close_field(struct buf *to, struct proto_opened field)
{
    size_t length = to->length - field.start, more = uvarint_size(length) - 1;

    if (field.group != 0) {
        proto_put_tag(to, field.group, WIRE_GROUP_END);
        return;
    }
    if (more > 0 && buf_reserve(to, more) != NULL) {
        memmove(to->at + field.start + more, to->at + field.start, length);
        to->length += more;
    }
    if (to->status == PST_OK)
        uvarint_store(to->at + field.start - 1, length);
}
