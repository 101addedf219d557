#include "protocol/decode/internal_records.h"

#include "common/json/emit.h"
#include "protocol/schemas.h"

enum internal_topic internal_topic_named(struct str name)
{
    return str_equal_text(name, "__consumer_offsets")    ? INTERNAL_GROUPS
           : str_equal_text(name, "__transaction_state") ? INTERNAL_TRANSACTIONS
           : str_equal_text(name, "__share_group_state") ? INTERNAL_SHARE_STATE
                                                         : INTERNAL_NONE;
}

static enum internal_topic topic_of_message(const char *name)
{
    if (strstr(name, "TransactionLog") == name)
        return INTERNAL_TRANSACTIONS;
    return strstr(name, "ShareSnapshot") == name || strstr(name, "ShareUpdate") == name ? INTERNAL_SHARE_STATE
                                                                                        : INTERNAL_GROUPS;
}

const struct message_schema *internal_record_schema(enum internal_topic topic, const char *kind, int16_t type)
{
    size_t count;
    const struct schema_row *rows = schemas_all(&count);

    if (topic == INTERNAL_GROUPS && type == 0)
        type = 1; /* key types 0 and 1 are the same offset commit */
    for (size_t i = 0; i < count; i++) {
        if (rows[i].key == type && strcmp(rows[i].kind, kind) == 0 && topic_of_message(rows[i].name) == topic)
            return rows[i].schema;
    }
    return NULL;
}

/* A key is its type and a message. A value is a version and a message. */
const char *internal_record_to_json(enum internal_topic topic, struct str key, struct str value,
                                    struct buf *to)
{
    struct wire_reader reader = wire_reader_of(key.at, key.length);
    const struct message_schema *schema =
        internal_record_schema(topic, str_is_null(value) ? "key" : "value", (int16_t)wire_read_u16(&reader));
    struct arena *arena;
    void *message;
    int16_t version;
    bool is_valid;

    if (reader.status != PST_OK || schema == NULL)
        return "its type is unknown";
    version = message_version_min(schema);
    if (!str_is_null(value)) {
        reader = wire_reader_of(value.at, value.length);
        version = (int16_t)wire_read_u16(&reader);
    }
    arena = arena_new(DECODE_BYTES_MAX);
    message = arena == NULL ? NULL : arena_alloc(arena, message_struct_size(schema));
    is_valid = message != NULL && reader.status == PST_OK &&
               message_decode(schema, version, &reader, arena, message) == PST_OK && wire_left(&reader) == 0;
    if (is_valid) {
        buf_printf(to, "{\"type\":\"%s\",\"version\":%d,\"data\":", message_name(schema), version);
        message_format_json(schema, version, message, to);
        buf_put_u8(to, '}');
    }
    arena_free(arena);
    return !is_valid              ? "it is malformed, or its version is unknown"
           : to->status != PST_OK ? DECODE_TOO_LARGE
                                  : NULL;
}
