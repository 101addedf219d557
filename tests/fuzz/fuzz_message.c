/* Decodes any message from arbitrary bytes. The input is the message's name, a space, its version, a
 * newline and the body. A message that decodes must encode, and decode to the same message again. */
#include "common/bug.h"
#include "protocol/schemas.h"
#include "tests/fuzz/fuzz.h"

#include <stdlib.h>

#define ARENA_BYTES  (8u << 20)
#define OUTPUT_BYTES (32u << 20)

static const struct message_schema *find_schema(struct str name)
{
    size_t count;
    const struct schema_row *rows = schemas_all(&count);

    for (size_t i = 0; i < count; i++)
        if (str_equal_text(name, rows[i].name))
            return rows[i].schema;
    return NULL;
}

/* Parses the first line. */
static bool read_head(struct str input, const struct message_schema **ret_schema, int16_t *ret_version,
                      struct str *ret_body)
{
    const char *newline = memchr(input.at, '\n', input.length);
    const char *blank = newline == NULL ? NULL : memchr(input.at, ' ', (size_t)(newline - input.at));
    int64_t version;

    if (blank == NULL || !str_parse_i64(str_of_bytes(blank + 1, (size_t)(newline - blank - 1)), &version))
        return false;
    *ret_schema = find_schema(str_of_bytes(input.at, (size_t)(blank - input.at)));
    *ret_version = (int16_t)version;
    *ret_body = str_of_bytes(newline + 1, input.length - (size_t)(newline + 1 - input.at));
    return *ret_schema != NULL;
}

static void *decode(const struct message_schema *schema, int16_t version, struct str body,
                    struct arena *arena, enum pst_status *ret_status)
{
    struct wire_reader reader = wire_reader_of(body.at, body.length);
    void *message = arena_alloc(arena, message_struct_size(schema));

    BUG_ON(message == NULL);
    *ret_status = message_decode(schema, version, &reader, arena, message);
    return message;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct arena *arena = arena_new(ARENA_BYTES);
    const struct message_schema *schema;
    enum pst_status status;
    struct buf once;
    struct buf twice;
    int16_t version;
    struct str body;
    void *message;

    buf_init(&once, OUTPUT_BYTES);
    buf_init(&twice, OUTPUT_BYTES);
    if (size == 0 || !read_head(str_of_bytes(data, size), &schema, &version, &body))
        goto out;
    message = decode(schema, version, body, arena, &status);
    if (status != PST_OK)
        goto out;
    message_format_json(schema, version, message, &once);
    buf_reset(&once);
    status = message_encode(schema, version, message, &once);
    BUG_ON(status != PST_OK);
    message = decode(schema, version, buf_view(&once), arena, &status);
    if (status == PST_FULL) /* the arena holds both messages */
        goto out;
    BUG_ON(status != PST_OK);
    BUG_ON(message_encode(schema, version, message, &twice) != PST_OK);
    BUG_ON(!str_equal(buf_view(&once), buf_view(&twice)));

out:
    buf_free(&once);
    buf_free(&twice);
    arena_free(arena);
    return 0;
}
