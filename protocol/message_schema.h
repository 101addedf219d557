/* The tables that msgc generates and the message codec interprets. Only those two, the other message_*
 * modules and the tests' message_fill use this header. */
#ifndef PENSTOCK_PROTOCOL_MESSAGE_SCHEMA_H
#define PENSTOCK_PROTOCOL_MESSAGE_SCHEMA_H

#include <stdbool.h>
#include <stdint.h>

enum message_type {
    MESSAGE_BOOL,
    MESSAGE_INT8,
    MESSAGE_INT16,
    MESSAGE_UINT16,
    MESSAGE_INT32,
    MESSAGE_UINT32,
    MESSAGE_INT64,
    MESSAGE_FLOAT64,
    MESSAGE_UUID,
    MESSAGE_STRING,
    MESSAGE_BYTES,
    MESSAGE_RECORDS,
    MESSAGE_STRUCT,
};

/* An inclusive range; empty if low > high. */
struct message_versions {
    int16_t low;
    int16_t high;
};

struct message_field {
    const char *name; /* as in Kafka's JSON: camelCase */
    enum message_type type;
    uint32_t offset;       /* of the C member; for an array, of its pointer */
    uint32_t count_offset; /* of an array's count */
    bool array;
    bool ignorable;
    bool inflexible; /* keeps the non-compact length in flexible versions */
    bool default_null;
    int32_t tag; /* -1: none */
    struct message_versions versions;
    struct message_versions null_versions;
    int64_t default_value;
    const struct message_schema *of; /* the nested schema of a MESSAGE_STRUCT */
};

struct decoding;
struct encoding;

struct message_schema {
    const char *name;
    uint32_t size_bytes;     /* of the C struct */
    uint32_t wire_bytes_min; /* lower bound of the encoded size in any version; at least 1 */
    struct message_versions versions;
    int16_t flexible_from; /* INT16_MAX: never */
    uint16_t field_count;
    uint16_t tag_count;
    const struct message_field *fields;
    const void *defaults; /* the C struct with the default of each field */
    const uint16_t *tags; /* indexes of tagged fields, ascending by tag */
    /* The codec's loops over `fields`, unrolled by msgc. They are NULL for all but the most frequent
     * messages. */
    void (*decode)(struct decoding *d, void *message);
    void (*encode)(struct encoding *e, const void *message);
    bool (*is_default)(const void *message);
};

#endif
