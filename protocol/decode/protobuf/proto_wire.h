/* Protobuf's wire format, without a schema. Errors of writing are sticky in the buffer. Thread: any. */
#ifndef PENSTOCK_PROTOCOL_DECODE_PROTOBUF_PROTO_WIRE_H
#define PENSTOCK_PROTOCOL_DECODE_PROTOBUF_PROTO_WIRE_H

#include "common/buf.h"

#define PROTO_NUMBER_MAX ((1 << 29) - 1)

enum proto_wire { WIRE_VARINT, WIRE_FIXED64, WIRE_SIZED, WIRE_GROUP, WIRE_GROUP_END, WIRE_FIXED32 };

struct proto_item {
    uint32_t number;
    enum proto_wire wire;
    uint64_t value;   /* 0 for WIRE_SIZED and WIRE_GROUP */
    struct str bytes; /* empty for the others */
};

/* Takes the next field of a message. Returns false if it is malformed or `rest` is empty. */
bool proto_take_item(struct str *rest, struct proto_item *ret);
/* Takes a number without a tag, as in a packed field. */
bool proto_take_number(struct str *rest, enum proto_wire wire, uint64_t *ret);
/* Returns the last item with this number. If there is none, the item's number is 0 and it is empty. */
struct proto_item proto_last_item(struct str message, uint32_t number);
bool proto_is_well_formed(struct str message);
/* Returns whether the bytes look like what serializers write: fields in order, from a low number on. */
bool proto_is_plausible(struct str bytes);

void proto_put_tag(struct buf *to, int32_t number, enum proto_wire wire);
void proto_put_number(struct buf *to, enum proto_wire wire, uint64_t value);
void proto_put_varint(struct buf *to, int32_t number, int64_t value);
void proto_put_bytes(struct buf *to, int32_t number, struct str bytes);

/* A field whose content is being appended. */
struct proto_opened {
    size_t start;
    int32_t group; /* its number, or 0 if it has a length */
};

struct proto_opened proto_open_field(struct buf *to, int32_t number, bool is_group);
void proto_close_field(struct buf *to, struct proto_opened field);

#endif
