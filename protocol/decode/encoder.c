#include "protocol/decode/encoder.h"

#include "protocol/decode/protobuf/proto.h"

static const enum decode_format formats_of_kinds[] = {
    [SCHEMA_AVRO] = DECODE_AVRO, [SCHEMA_PROTOBUF] = DECODE_PROTOBUF, [SCHEMA_JSON] = DECODE_JSON};

static bool query_for_choice(const struct schema_choice *choice, struct str topic, enum record_part part,
                             struct schema_query *ret)
{
    struct str subject = choice->subject;

    *ret = (struct schema_query){.is_for_encoding = true};
    store_be32(ret->id.bytes + 1, (uint32_t)choice->id);
    if (choice->id_or_guid != NULL)
        ret->id = *choice->id_or_guid;
    else if (choice->id == 0)
        ret->version = choice->version == 0 ? SCHEMA_LATEST : choice->version;
    if (str_is_null(subject)) {
        subject_of_topic(topic, part, ret->subject);
        return true;
    }
    if (subject.length == 0 || subject.length >= sizeof ret->subject || !decode_is_text(subject))
        return false;
    memcpy(ret->subject, subject.at, subject.length);
    return strcmp(ret->subject, ".") != 0 && strcmp(ret->subject, "..") != 0;
}

static enum pst_status explain_unfit_schema(const struct schema *schema, const struct schema_query *query,
                                            struct buf *reason)
{
    char id[SCHEMA_ID_TEXT_BYTES];

    schema_id_format(&query->id, id);
    if (query->version == 0)
        buf_printf(reason, "schema %s: ", id);
    else if (query->version == SCHEMA_LATEST)
        buf_printf(reason, "subject %s: ", query->subject);
    else
        buf_printf(reason, "version %d of subject %s: ", query->version, query->subject);
    if (schema == NULL) {
        buf_append_text(reason, "out of memory");
        return PST_NOMEM;
    }
    if (schema_is_usable(schema))
        buf_printf(reason, "its format is %s", decode_format_name(formats_of_kinds[schema->kind]));
    else
        buf_append_text(reason, schema->problem);
    if (schema->kind == SCHEMA_UNKNOWN) {
        if (!schema->is_url_wrong)
            buf_append_text(reason, "; register the schema first, or choose another");
        return PST_NOT_FOUND;
    }
    return schema->kind == SCHEMA_UNREACHABLE ? PST_IO : PST_INVALID;
}

enum pst_status encoder_find_schema(struct schema_cache *cache, const struct schema_choice *choice,
                                    struct str topic, enum record_part part, struct schema **ret,
                                    struct buf *reason)
{
    struct schema_query query;
    enum pst_status status;
    struct schema *schema;

    *ret = NULL;
    if (!query_for_choice(choice, topic, part, &query)) {
        buf_printf(reason, "a subject must be a name of 1 to %u bytes", SCHEMA_SUBJECT_BYTES - 1);
        return PST_INVALID;
    }
    schema = schema_cache_fetch(cache, &query);
    if (schema != NULL && schema_is_usable(schema) &&
        (choice->format == DECODE_AUTO || choice->format == formats_of_kinds[schema->kind])) {
        *ret = schema;
        return PST_OK;
    }
    status = explain_unfit_schema(schema, &query, reason);
    schema_unref(schema);
    return status;
}

static size_t schema_id_length(const struct schema_id *id)
{
    return id->bytes[0] == 0 ? 5 : sizeof id->bytes;
}

bool encoder_run(const struct schema *schema, const struct schema_input *input, struct buf *to,
                 struct buf *reason)
{
    const struct parsed_schema parsed = {schema->kind, schema->avro, schema->proto, schema->json};
    size_t from = reason->length;
    char id[SCHEMA_ID_TEXT_BYTES];

    schema_id_format(&schema->id, id);
    buf_append(to, schema->id.bytes, schema_id_length(&schema->id));
    buf_printf(reason, "it does not match schema %s: ", id);
    if (!schema_encode(&parsed, input, to, reason))
        return false;
    reason->length = from;
    return true;
}

size_t encoder_header_length(const struct schema *schema, struct str encoded)
{
    size_t id_length = schema_id_length(&schema->id);
    struct str payload = str_of_bytes(encoded.at + id_length, encoded.length - id_length);

    if (schema->kind == SCHEMA_PROTOBUF)
        proto_take_indexes(schema->proto, &payload);
    return encoded.length - payload.length;
}
