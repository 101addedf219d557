/* Turns JSON into a key or value with a registered schema, as Confluent's serializers frame it. It never
 * registers a schema.
 *
 * Thread: any that may block. */
#ifndef PENSTOCK_PROTOCOL_DECODE_ENCODER_H
#define PENSTOCK_PROTOCOL_DECODE_ENCODER_H

#include "protocol/decode/decoder.h"

/* All zero means the latest version of the subject TOPIC-key or TOPIC-value. */
struct schema_choice {
    int32_t id;                         /* 0: the subject and the version decide */
    int32_t version;                    /* 0: the latest */
    struct str subject;                 /* null: the topic's */
    struct str message;                 /* of Protobuf; null: the first */
    enum decode_format format;          /* that the schema must have; DECODE_AUTO: any */
    const struct schema_id *id_or_guid; /* instead of `id`; may be NULL */
};

/* Finds the chosen schema, for up to the registry's timeout. The caller releases *ret with schema_unref. On
 * failure it appends to `reason`, and returns PST_NOT_FOUND, PST_INVALID, PST_NOMEM, or PST_IO if the
 * registry did not respond. */
MUST_CHECK enum pst_status encoder_find_schema(struct schema_cache *cache, const struct schema_choice *choice,
                                               struct str topic, enum record_part part, struct schema **ret,
                                               struct buf *reason);
/* Appends the schema's ID or GUID, and the payload. Returns false after appending a `reason` that names the
 * field. */
MUST_CHECK bool encoder_run(const struct schema *schema, const struct schema_input *input, struct buf *to,
                            struct buf *reason);
/* Returns how many bytes of what encoder_run has appended go into a header, if that is to name the schema. */
size_t encoder_header_length(const struct schema *schema, struct str encoded);

#endif
