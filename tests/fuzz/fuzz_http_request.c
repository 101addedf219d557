/* The request targets of the broker's HTTP server. Decoded path segments and parameters must survive being
 * escaped and decoded again.
 *
 * Input: a path and a query, such as "/api/v1/topics/a%2Fb/settings?find=x+y&limit=3". */
#include "broker/services/http/http_path.h"
#include "broker/services/http/http_sessions.h"
#include "common/bug.h"
#include "tests/fuzz/fuzz.h"

#include <stdio.h>

#define ARENA_BYTES (1u << 20)

/* Percent-escapes every byte. */
static struct str escape_all(struct str text, struct arena *arena)
{
    char *escaped = arena_alloc(arena, 3 * text.length + 1);

    BUG_ON(escaped == NULL);
    for (size_t i = 0; i < text.length; i++)
        snprintf(escaped + 3 * i, 4, "%%%02x", (unsigned char)text.at[i]);
    return str_of_bytes(escaped, 3 * text.length);
}

static void check_text(struct str text, struct arena *arena)
{
    BUG_ON(str_is_null(text));
    BUG_ON(!str_equal(http_decode(escape_all(text, arena), false, arena), text));
    BUG_ON(!str_equal(http_decode(escape_all(text, arena), true, arena), text));
}

static void check_path(struct str path, struct arena *arena)
{
    static const char *const patterns[] = {
        "/", "/health", "/{}", "/api/v1/topics/{}", "/api/v1/topics/{}/records/{}/{}", "/{}/{}/{}/{}"};

    for (size_t i = 0; i < sizeof patterns / sizeof patterns[0]; i++) {
        struct str values[HTTP_VALUES_MAX] = {{0}};

        if (!http_path_matches(path, patterns[i], arena, values))
            continue;
        for (unsigned k = 0; k < HTTP_VALUES_MAX && !str_is_null(values[k]); k++) {
            BUG_ON(values[k].length == 0 || values[k].length > path.length);
            check_text(values[k], arena);
        }
    }
}

/* The same input serves as a Cookie header. */
static void check_cookies(struct str header)
{
    struct str value = http_cookie_find(header, STR_LITERAL("a"));

    BUG_ON(!str_is_null(value) &&
           (value.at < header.at + 2 || value.at + value.length > header.at + header.length ||
            memchr(value.at, ';', value.length) != NULL));
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct str target = str_of_bytes(data, size);
    const char *question_mark = size == 0 ? NULL : memchr(target.at, '?', size);
    size_t length = question_mark == NULL ? size : (size_t)(question_mark - target.at);
    struct arena *arena = size > 8192 ? NULL : arena_new(ARENA_BYTES); /* longer inputs are ignored */
    struct http_query query;

    if (arena == NULL)
        return 0;
    check_cookies(target);
    check_path(str_of_bytes(data, length), arena);
    if (question_mark != NULL &&
        http_query_parse(str_of_bytes(question_mark + 1, size - length - 1), arena, &query)) {
        BUG_ON(query.count > HTTP_PARAMETERS_MAX);
        for (unsigned i = 0; i < query.count; i++) {
            check_text(query.at[i].name, arena);
            check_text(query.at[i].value, arena);
        }
    }
    arena_free(arena);
    return 0;
}
