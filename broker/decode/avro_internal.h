/* A parsed Avro schema, shared by its parser and its reader. */
#ifndef PENSTOCK_BROKER_DECODE_AVRO_INTERNAL_H
#define PENSTOCK_BROKER_DECODE_AVRO_INTERNAL_H

#include "broker/decode/avro.h"

enum avro_kind {
    AVRO_NULL,
    AVRO_BOOLEAN,
    AVRO_INT,
    AVRO_LONG,
    AVRO_FLOAT,
    AVRO_DOUBLE,
    AVRO_BYTES,
    AVRO_STRING,
    AVRO_RECORD,
    AVRO_ENUM,
    AVRO_FIXED,
    AVRO_ARRAY,
    AVRO_MAP,
    AVRO_UNION,
};

enum avro_logical {
    AVRO_PLAIN,
    AVRO_DECIMAL,
    AVRO_BIG_DECIMAL,
    AVRO_UUID,
    AVRO_DURATION,
    AVRO_DATE,
    AVRO_TIME,
    AVRO_TIMESTAMP,
    AVRO_LOCAL_TIMESTAMP,
};

/* A field of a record, a symbol of an enum, or a branch of a union. */
struct avro_member {
    struct str name;
    struct str label; /* the name as JSON; for a field, with its colon */
    const struct avro_type *type;
};

struct avro_type {
    enum avro_kind kind;
    enum avro_logical logical;
    unsigned decimals; /* of a decimal, or of the seconds of a time */
    size_t count;      /* of members, or of the bytes of a fixed */
    struct avro_member *members;
    const struct avro_type *items; /* of an array or a map */
    struct str name;
};

struct avro_schema {
    const struct avro_type *root;
    struct str words; /* all labels, and the words that the reader writes itself */
    bool has_base64;
};

#endif
