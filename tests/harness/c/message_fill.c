#include "tests/harness/c/message_fill.h"

#include "protocol/message_schema.h"

#include <err.h>

struct filling {
    int16_t version;
    uint64_t *seed;
    struct arena *arena;
};

static uint64_t next_random(uint64_t *seed)
{
    *seed ^= *seed << 13;
    *seed ^= *seed >> 7;
    *seed ^= *seed << 17;
    return *seed;
}

static void *take(const struct filling *f, size_t size_bytes)
{
    void *at = arena_alloc_zero(f->arena, size_bytes);

    if (at == NULL)
        errx(1, "message_fill: the arena is too small");
    return at;
}

static bool may_be_null(const struct filling *f, const struct message_field *field)
{
    return f->version >= field->null_versions.low && f->version <= field->null_versions.high;
}

static struct str random_text(const struct filling *f)
{
    size_t length = next_random(f->seed) % 12;
    char *at = take(f, length + 1);

    for (size_t i = 0; i < length; i++)
        at[i] = (char)('a' + next_random(f->seed) % 26);
    return str_of_bytes(at, length);
}

static void fill_value(const struct filling *f, const struct message_field *field, bool null, void *at)
{
    static const uint8_t sizes[] = {
        [MESSAGE_INT8] = 1,   [MESSAGE_INT16] = 2, [MESSAGE_UINT16] = 2, [MESSAGE_INT32] = 4,
        [MESSAGE_UINT32] = 4, [MESSAGE_INT64] = 8, [MESSAGE_FLOAT64] = 8};
    uint64_t value = next_random(f->seed);
    struct str text;

    switch (field->type) {
    case MESSAGE_BOOL:
        *(bool *)at = (value & 1) != 0;
        return;
    case MESSAGE_FLOAT64:
        *(double *)at = (double)(int32_t)value / 8;
        return;
    case MESSAGE_UUID:
        memcpy(at, &value, sizeof value);
        return;
    case MESSAGE_STRING:
    case MESSAGE_BYTES:
        *(struct str *)at = null ? str_null() : random_text(f);
        return;
    case MESSAGE_RECORDS:
        text = random_text(f);
        if (!null)
            *(struct wire_records *)at =
                (struct wire_records){.at = (const uint8_t *)text.at, .length = text.length};
        return;
    case MESSAGE_STRUCT:
        message_fill(field->of, f->version, f->seed, f->arena, at);
        return;
    default:
        memcpy(at, &value, sizes[field->type]); /* assumes a little-endian machine */
        return;
    }
}

static size_t element_bytes(const struct message_field *field)
{
    static const uint8_t sizes[] = {[MESSAGE_BOOL] = sizeof(bool),
                                    [MESSAGE_INT8] = 1,
                                    [MESSAGE_INT16] = 2,
                                    [MESSAGE_UINT16] = 2,
                                    [MESSAGE_INT32] = 4,
                                    [MESSAGE_UINT32] = 4,
                                    [MESSAGE_INT64] = 8,
                                    [MESSAGE_FLOAT64] = 8,
                                    [MESSAGE_UUID] = sizeof(struct uuid),
                                    [MESSAGE_STRING] = sizeof(struct str),
                                    [MESSAGE_BYTES] = sizeof(struct str),
                                    [MESSAGE_RECORDS] = sizeof(struct wire_records)};

    return field->type == MESSAGE_STRUCT ? message_struct_size(field->of) : sizes[field->type];
}

static void fill_array(const struct filling *f, const struct message_field *field, bool null, void *message)
{
    int32_t count = null ? -1 : (int32_t)(next_random(f->seed) % 4);
    size_t size = element_bytes(field);
    uint8_t *elements = count > 0 ? take(f, (size_t)count * size) : NULL;

    for (int32_t i = 0; i < count; i++)
        fill_value(f, field, false, elements + (size_t)i * size);
    *(void **)(void *)((uint8_t *)message + field->offset) = elements;
    *(int32_t *)(void *)((uint8_t *)message + field->count_offset) = count;
}

void message_fill(const struct message_schema *schema, int16_t version, uint64_t *seed, struct arena *arena,
                  void *message)
{
    const struct filling f = {version, seed, arena};

    message_init(schema, message);
    for (unsigned i = 0; i < schema->field_count; i++) {
        const struct message_field *field = &schema->fields[i];
        void *at = (uint8_t *)message + field->offset;
        bool null = may_be_null(&f, field) && next_random(seed) % 4 == 0;
        bool pointer = field->type == MESSAGE_STRUCT && !field->array &&
                       field->null_versions.low <= field->null_versions.high;

        if (version < field->versions.low || version > field->versions.high)
            continue;
        if (field->array) {
            fill_array(&f, field, null, message);
        } else if (pointer) {
            void *inner = null ? NULL : take(&f, message_struct_size(field->of));

            if (inner != NULL)
                fill_value(&f, field, false, inner);
            *(void **)at = inner;
        } else {
            fill_value(&f, field, null, at);
        }
    }
}
