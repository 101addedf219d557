/* Turns the keys and values of records into JSON, for one search or one command.
 *
 * Decoding never waits. A caller first asks decoder_is_ready, and calls decoder_fetch if it is not, at a
 * point where it holds nothing that others need.
 *
 * Thread: one at a time. */
#ifndef PENSTOCK_PROTOCOL_DECODE_DECODER_H
#define PENSTOCK_PROTOCOL_DECODE_DECODER_H

#include "common/json/json_scan.h"
#include "protocol/decode/internal_records.h"
#include "protocol/decode/protobuf/proto_topics.h"
#include "protocol/decode/schema_cache.h"
#include "protocol/record_batch.h"

#define DECODER_SLOTS      16u
/* Binary data can look like a different schema ID in every record, so the failed lookups for keys,
 * and those for values, are limited. */
#define DECODER_MISSES_MAX 32u
#define DECODER_MISSES_US  INT64_C(60000000)

enum decode_format {
    DECODE_AUTO,
    DECODE_RAW,
    DECODE_AVRO,
    DECODE_PROTOBUF,
    DECODE_JSON,
    DECODE_MSGPACK,
    DECODE_INT16, /* numbers are big-endian, as Kafka's serializers write them */
    DECODE_INT32,
    DECODE_INT64,
    DECODE_UINT32,
    DECODE_UINT64,
    DECODE_FLOAT,
    DECODE_DOUBLE,
    DECODE_UUID,
    DECODE_INTERNAL, /* only chosen by DECODE_AUTO */
};

#define DECODE_FORMATS                                                                                       \
    "auto, raw, avro, protobuf, json, msgpack, int16, int32, int64, uint32, uint64, float, double or uuid"

bool decode_format_parse(struct str name, enum decode_format *ret);
const char *decode_format_name(enum decode_format format);

enum record_part { RECORD_KEY, RECORD_VALUE };

static inline struct str bytes_of_part(const struct record *record, enum record_part part)
{
    return part == RECORD_KEY ? record->key : record->value;
}

/* Writes the usual subject: TOPIC-key or TOPIC-value. */
void subject_of_topic(struct str topic, enum record_part part, char subject[SCHEMA_SUBJECT_BYTES]);
/* Finds the schema ID in a header or before the data. Returns false if there is none, as with null. */
bool record_schema_id(const struct record *record, enum record_part part, struct schema_id *ret);
/* Stricter than record_schema_id, which accepts most binary data that begins with 0 or 1: registries count
 * from 1, and serializers put GUIDs only into headers. */
bool record_has_likely_schema(const struct record *record, enum record_part part);
/* Reads the value of a header with a schema ID. Returns false if it begins with no ID or GUID. */
bool schema_id_of_header(struct str value, struct schema_id *ret);
/* Returns the name of that header. */
static inline struct str schema_header_name(enum record_part part)
{
    return part == RECORD_KEY ? STR_LITERAL("__key_schema_id") : STR_LITERAL("__value_schema_id");
}

/* A decoded key or value. Without `json` and `problem` there was nothing to decode, as with text or null.
 * The views are valid until the decoder's next call for the same part, or its next call
 * of decoder_is_ready. */
struct decoded {
    struct str json; /* valid UTF-8; may have line breaks */
    const char *problem;
    enum decode_format format; /* of `json` */
    bool is_guess;             /* only the length or the first byte suggested the format */
    bool is_registry_problem;  /* the registry has failed to supply the schema, so the data may be good */
    bool needs_registry;       /* the problem is that the decoder has no registry */
    bool has_schema;
    bool may_be_number; /* the schema's ID and the data together have the eight bytes of an int64 */
    struct schema_id schema;
    struct str type_name;           /* of the Avro or Protobuf type; may be null */
    const struct avro_schema *avro; /* not NULL if `json` is one whole Avro value */
    struct str avro_bytes;          /* its encoding */
};

/* What a filter will look at, so that the decoder can leave out the rest. */
struct decode_focus {
    struct str text;          /* if not null: only this text, and the caller has not found it in the bytes */
    const struct str *fields; /* if not NULL: only these outermost fields; a null string ends the list */
    bool needs_fields;        /* of the value, so it is not guessed to be a number if it may have a schema */
};

struct decoder {
    enum decode_format formats[2]; /* by enum record_part */
    enum internal_topic topic;
    struct schema_cache *cache;              /* borrowed; NULL without a registry */
    bool has_no_miss_limit;                  /* DECODER_MISSES_MAX does not apply */
    const char *no_registry;                 /* the problem of a record that needs one: says how to set it */
    const struct proto_topics *proto_topics; /* borrowed; may be NULL; set it before the topic */

    /* private */
    struct decoder_slot {
        struct schema_id id;
        enum record_part part;
        struct schema *schema; /* NULL: the slot is free */
        uint64_t used;
        int64_t retry_us;       /* of a failure */
        const char *focus_text; /* the last text for which the next field was computed */
        bool is_only_in_strings;
    } slots[DECODER_SLOTS];
    uint64_t uses;
    const struct proto_node *messages[2]; /* from proto_topics */
    struct decoder_lookup {
        struct schema_query query;
        bool is_due;
        unsigned misses;
        int64_t misses_until_us;
    } lookups[2];
    struct buf json[2];
    struct buf scratch;
    char problems[2][SCHEMA_PROBLEM_BYTES + 96];
};

/* Starts with DECODE_AUTO for both parts. Allocates nothing. */
void decoder_init(struct decoder *decoder, struct schema_cache *cache, const char *no_registry);
void decoder_free(struct decoder *decoder);
/* Names the topic of the following records. It is cheap if the topic stays the same. */
void decoder_set_topic(struct decoder *decoder, struct str topic);
/* Calls buf_set_account for the decoder's buffers, which ends the views of its results. */
void decoder_set_account(struct decoder *decoder, struct buf_account *account);

/* Returns false if the registry has to be asked for a schema of this record. */
bool decoder_is_ready(struct decoder *decoder, const struct record *record);
/* Returns whether decoder_is_ready has returned false since the last decoder_fetch. */
static inline bool decoder_is_waiting(const struct decoder *decoder)
{
    return decoder->lookups[RECORD_KEY].is_due || decoder->lookups[RECORD_VALUE].is_due;
}
/* Fetches what decoder_is_ready found missing, which blocks for up to the registry's timeout for each part.
 * Afterwards the decoder is ready for that record, whatever the registry said. */
void decoder_fetch(struct decoder *decoder);

/* `focus` may be NULL. With a focus on fields, `json` may lack the others. With a focus on text, it is only
 * good for finding that text, and may be null. */
void decoder_run(struct decoder *decoder, const struct record *record, enum record_part part,
                 const struct decode_focus *focus, struct decoded *ret);

#endif
