/* A parsed Protobuf schema, and the builder that its two parsers fill. */
#ifndef PENSTOCK_BROKER_DECODE_PROTO_INTERNAL_H
#define PENSTOCK_BROKER_DECODE_PROTO_INTERNAL_H

#include "broker/decode/proto.h"

#define PROTO_NUMBER_MAX  ((1 << 29) - 1)
#define PROTO_NESTING_MAX 32u /* of declarations */

/* The numbers are those of FieldDescriptorProto.Type. */
enum proto_kind {
    PROTO_UNRESOLVED,
    PROTO_DOUBLE,
    PROTO_FLOAT,
    PROTO_INT64,
    PROTO_UINT64,
    PROTO_INT32,
    PROTO_FIXED64,
    PROTO_FIXED32,
    PROTO_BOOL,
    PROTO_STRING,
    PROTO_GROUP,
    PROTO_MESSAGE,
    PROTO_BYTES,
    PROTO_UINT32,
    PROTO_ENUM,
    PROTO_SFIXED32,
    PROTO_SFIXED64,
    PROTO_SINT32,
    PROTO_SINT64,
};

/* Types with a JSON form of their own. */
enum proto_form {
    PROTO_AS_OBJECT,
    PROTO_AS_MAP_ENTRY,
    PROTO_AS_ITS_FIELD, /* wrappers, Struct, Value and ListValue */
    PROTO_AS_TIMESTAMP,
    PROTO_AS_DURATION,
    PROTO_AS_DECIMAL,
    PROTO_AS_NULL,
};

/* A field of a message, or a value of an enum. */
struct proto_field {
    struct str label; /* the name as a JSON string */
    int64_t number;
    enum proto_kind kind;
    bool is_repeated;
    bool has_presence;    /* if the field is missing, it is left out instead of shown with its default */
    bool may_be_map;      /* its type is named like the entry of a map, and .proto text declared it */
    uint32_t oneof;       /* counted from 1; 0: none */
    struct str type_name; /* as it was written */
    const struct proto_type *of;
    size_t order;             /* of declaration */
    struct proto_field *next; /* while the schema is built */
};

struct proto_type {
    struct str name; /* with its package; for a file, the package */
    bool is_enum;
    enum proto_form form;
    struct proto_field *fields; /* a list while the schema is built, then an array sorted by number */
    size_t field_count;
    uint32_t oneof_count;
    struct proto_type **messages; /* the nested ones that message indexes count */
    size_t message_count;
    struct proto_type *next; /* in the list of all types */
};

struct proto_schema {
    const struct proto_type *file;
};

struct proto_builder {
    struct arena *arena;
    struct hashmap *types; /* by name */
    struct proto_type *all;
    struct buf scratch;
    struct buf *reason;
    bool failed;
};

/* Keeps the first problem. Returns false. */
bool proto_refuse(struct proto_builder *builder, const char *format, ...) PRINTF_LIKE(2, 3);
/* The three functions below copy the strings, and return NULL after proto_refuse. */
struct proto_type *proto_add_file(struct proto_builder *builder, struct str package);
/* `is_counted`: message indexes count this type. */
struct proto_type *proto_add_type(struct proto_builder *builder, struct proto_type *parent, struct str name,
                                  bool is_counted);
struct proto_field *proto_add_field(struct proto_builder *builder, struct proto_type *type, struct str name,
                                    const struct proto_field *field);

/* Both return the file, or NULL after proto_refuse. */
struct proto_type *proto_read_text(struct proto_builder *builder, struct str text);
struct proto_type *proto_read_descriptor(struct proto_builder *builder, struct str bytes);

/* ---- the wire format ---- */

enum proto_wire { WIRE_VARINT, WIRE_FIXED64, WIRE_SIZED, WIRE_GROUP, WIRE_GROUP_END, WIRE_FIXED32 };

struct proto_item {
    uint32_t number;
    enum proto_wire wire;
    uint64_t value;   /* 0 for WIRE_SIZED and WIRE_GROUP */
    struct str bytes; /* empty for the others */
};

/* Takes the next field of a message. Returns false if it is malformed or `rest` is empty. */
bool proto_take_item(struct str *rest, struct proto_item *ret);

#endif
