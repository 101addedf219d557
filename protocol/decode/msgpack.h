/* Converts MessagePack to JSON. Thread: any. */
#ifndef PENSTOCK_PROTOCOL_DECODE_MSGPACK_H
#define PENSTOCK_PROTOCOL_DECODE_MSGPACK_H

#include "common/buf.h"

/* Appends the one value that `bytes` hold. Returns NULL, or a static message that says what is wrong. */
const char *msgpack_to_json(struct str bytes, struct buf *to);

/* Returns whether a value with this first byte is a map or an array. */
static inline bool msgpack_is_container(uint8_t first)
{
    return (first >= 0x80 && first <= 0x9f) || (first >= 0xdc && first <= 0xdf);
}

#endif
