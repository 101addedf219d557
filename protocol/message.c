#include "protocol/message.h"

#include "protocol/message_decoding.h"
#include "protocol/message_encoding.h"

/* ---- defaults ---- */

void message_init(const struct message_schema *schema, void *message)
{
    memcpy(message, schema->defaults, schema->size_bytes);
}

bool is_default_by_table(const struct message_schema *schema, const void *message)
{
    for (unsigned i = 0; i < schema->field_count; i++) {
        if (!is_default(&schema->fields[i], message))
            return false;
    }
    return true;
}

/* ---- decoding ---- */

void decode_nullable_struct(struct decoding *d, const struct message_field *field, void *message)
{
    int8_t present = 1;
    void *at;

    *(void **)field_member(field, message) = NULL;
    if (has_version(&field->null_versions, d->version))
        present = (int8_t)wire_read_u8(&d->reader);
    if (present < (field->tag >= 0 ? 1 : 0) || d->reader.status != PST_OK)
        return;
    at = arena_alloc(d->arena, field->of->size_bytes);
    if (at == NULL) {
        fail_decoding(d, PST_FULL);
        return;
    }
    decode_struct(d, field->of, at);
    *(void **)field_member(field, message) = at;
}

static const struct message_field *find_tag(const struct message_schema *schema, uint32_t tag,
                                            int16_t version)
{
    for (unsigned i = 0; i < schema->tag_count; i++) {
        const struct message_field *field = &schema->fields[schema->tags[i]];

        if ((uint32_t)field->tag == tag)
            return has_version(&field->versions, version) ? field : NULL;
    }
    return NULL;
}

void decode_tagged_fields(struct decoding *d, const struct message_schema *schema, void *message,
                          uint32_t count)
{
    int64_t last = -1;

    if (count > wire_left(&d->reader) / 2) { /* a tagged field takes at least two bytes */
        wire_fail(&d->reader, PST_TRUNCATED);
        return;
    }
    while (count-- > 0 && d->reader.status == PST_OK) {
        uint32_t tag = wire_read_uvarint(&d->reader);
        uint32_t size = wire_read_uvarint(&d->reader);
        const uint8_t *at = wire_read_bytes(&d->reader, size);
        const struct message_field *field = find_tag(schema, tag, d->version);
        struct decoding inside;

        if (at == NULL)
            return;
        if (tag <= last) {
            wire_fail(&d->reader, PST_INVALID);
            return;
        }
        last = tag;
        if (field == NULL)
            continue; /* an unknown tag, from a newer peer */
        inside = *d;
        inside.reader = wire_reader_of(at, size);
        decode_field(&inside, field, message);
        if (inside.status != PST_OK)
            fail_decoding(d, inside.status);
        else if (inside.reader.status != PST_OK || wire_left(&inside.reader) != 0)
            wire_fail(&d->reader, PST_INVALID);
    }
}

void decode_absent_struct(struct decoding *d, const struct message_field *field, void *message)
{
    void *at = arena_alloc(d->arena, field->of->size_bytes);

    if (at == NULL)
        fail_decoding(d, PST_FULL);
    else
        message_init(field->of, at);
    *(void **)field_member(field, message) = at;
}

void decode_by_table(struct decoding *d, const struct message_schema *schema, void *message)
{
    const struct message_field *field = schema->fields;

    message_init(schema, message);
    for (unsigned left = schema->field_count; left > 0; left--, field++)
        decode_if_untagged(d, field, message);
    decode_tags(d, schema, message);
}

enum pst_status message_decode(const struct message_schema *schema, int16_t version,
                               struct wire_reader *reader, struct arena *arena, void *message)
{
    struct decoding d = {.reader = *reader,
                         .arena = arena,
                         .status = PST_OK,
                         .version = version,
                         .flexible = version >= schema->flexible_from};

    if (!has_version(&schema->versions, version))
        return PST_UNSUPPORTED;
    decode_struct(&d, schema, message);
    *reader = d.reader;
    return d.status != PST_OK ? d.status : reader->status;
}

/* ---- encoding ---- */

void encode_nullable_struct(struct encoding *e, const struct message_field *field, const void *message)
{
    const void *at = *(void *const *)field_member(field, message);
    bool may_be_null = has_version(&field->null_versions, e->version);

    if (at == NULL && !may_be_null) {
        fail_encoding(e, PST_INVALID);
        return;
    }
    if (may_be_null)
        buf_put_u8(&e->out, at != NULL ? 1 : field->tag >= 0 ? 0 : 0xff);
    if (at != NULL)
        encode_struct(e, field->of, at);
}

/* The size precedes the value, so the value is encoded first and then moved to make room. */
static void encode_tag(struct encoding *e, const struct message_field *field, const void *message)
{
    uint8_t prefix[VARINT_BYTES_MAX];
    size_t from;
    size_t size;
    size_t prefix_length;

    buf_put_uvarint(&e->out, (uint64_t)field->tag);
    from = e->out.length;
    encode_field(e, field, message);
    size = e->out.length - from;
    prefix_length = uvarint_store(prefix, size);
    if (buf_reserve(&e->out, prefix_length) == NULL)
        return;
    memmove(e->out.at + from + prefix_length, e->out.at + from, size);
    memcpy(e->out.at + from, prefix, prefix_length);
    e->out.length += prefix_length;
}

void encode_tagged_fields(struct encoding *e, const struct message_schema *schema, const void *message)
{
    for (unsigned i = 0; i < schema->tag_count; i++) {
        const struct message_field *field = &schema->fields[schema->tags[i]];

        if (has_version(&field->versions, e->version) && !is_default(field, message))
            encode_tag(e, field, message);
    }
}

void encode_by_table(struct encoding *e, const struct message_schema *schema, const void *message)
{
    const struct message_field *field = schema->fields;
    unsigned tag_count = 0;

    for (unsigned left = schema->field_count; left > 0; left--, field++)
        tag_count += encode_if_untagged(e, field, message);
    encode_tags(e, schema, message, tag_count);
}

enum pst_status message_encode_external(const struct message_schema *schema, int16_t version,
                                        const void *message, struct buf *out, message_external_fn hook,
                                        void *hook_arg)
{
    struct encoding e = {.out = *out,
                         .status = PST_OK,
                         .version = version,
                         .flexible = version >= schema->flexible_from,
                         .hook = hook,
                         .hook_arg = hook_arg};

    if (!has_version(&schema->versions, version))
        return PST_UNSUPPORTED;
    encode_struct(&e, schema, message);
    *out = e.out;
    return e.status != PST_OK ? e.status : out->status;
}

enum pst_status message_encode(const struct message_schema *schema, int16_t version, const void *message,
                               struct buf *out)
{
    return message_encode_external(schema, version, message, out, NULL, NULL);
}

/* ---- properties ---- */

enum pst_status message_decode_copy(const struct message_schema *schema, int16_t version, struct str bytes,
                                    struct arena *arena, void *message)
{
    char *copy = arena_alloc(arena, bytes.length);
    struct wire_reader reader;

    if (copy == NULL)
        return PST_FULL;
    if (bytes.length > 0)
        memcpy(copy, bytes.at, bytes.length);
    reader = wire_reader_of(copy, bytes.length);
    return message_decode(schema, version, &reader, arena, message);
}

enum pst_status message_copy(const struct message_schema *schema, int16_t version, const void *message,
                             struct arena *arena, void *ret)
{
    struct buf bytes;
    enum pst_status status;

    buf_init(&bytes, INT32_MAX);
    status = message_encode(schema, version, message, &bytes);
    if (status == PST_OK)
        status = message_decode_copy(schema, version, buf_view(&bytes), arena, ret);
    buf_free(&bytes);
    return status;
}

size_t message_struct_size(const struct message_schema *schema)
{
    return schema->size_bytes;
}

const char *message_name(const struct message_schema *schema)
{
    return schema->name;
}

int16_t message_version_min(const struct message_schema *schema)
{
    return schema->versions.low;
}

int16_t message_version_max(const struct message_schema *schema)
{
    return schema->versions.high;
}

bool message_is_flexible(const struct message_schema *schema, int16_t version)
{
    return version >= schema->flexible_from;
}
