#include "broker/services/http/http_path.h"

#include "common/url.h"

struct str http_decode(struct str text, bool in_query, struct arena *arena)
{
    char *to = arena_alloc(arena, text.length + 1);
    size_t length = 0;

    if (to == NULL)
        return str_null();
    for (; text.length > 0; length++) {
        if (in_query && str_take_prefix(&text, "+"))
            to[length] = ' ';
        else if (!url_take_byte(&text, &to[length]))
            return str_null();
    }
    to[length] = '\0';
    return str_of_bytes(to, length);
}

/* Each request tries most routes, so a mismatch has to be cheap. They begin alike, and differ at the end. */
bool http_path_matches(struct str path, const char *pattern, struct arena *arena, struct str *ret_values)
{
    unsigned count = 0;
    size_t at = 0;

    for (size_t end = strlen(pattern), left = path.length; end > 0 && pattern[end - 1] != '}'; end--) {
        if (left == 0 || path.at[--left] != pattern[end - 1])
            return false;
    }
    while (*pattern != '\0') {
        size_t from = at;

        if (*pattern != '{') {
            if (at == path.length || path.at[at++] != *pattern++)
                return false;
            continue;
        }
        while (at < path.length && path.at[at] != '/')
            at++;
        ret_values[count++] = str_of_bytes(path.at + from, at - from);
        pattern += strlen("{}");
    }
    for (unsigned i = 0; i < count && at == path.length; i++) {
        ret_values[i] = http_decode(ret_values[i], false, arena);
        if (ret_values[i].length == 0) /* empty or malformed */
            return false;
    }
    return at == path.length;
}

static struct str take_parameter(struct str *text, char end)
{
    const char *at = text->length == 0 ? NULL : memchr(text->at, end, text->length);
    size_t length = at == NULL ? text->length : (size_t)(at - text->at);
    struct str taken = str_of_bytes(text->at, length);
    size_t used = at == NULL ? length : length + 1;

    *text = str_of_bytes(text->at + used, text->length - used);
    return taken;
}

bool http_query_parse(struct str text, struct arena *arena, struct http_query *ret)
{
    ret->count = 0;
    while (text.length > 0) {
        struct str part = take_parameter(&text, '&');
        struct http_parameter *parameter = &ret->at[ret->count];

        if (part.length == 0)
            continue;
        if (ret->count == HTTP_PARAMETERS_MAX)
            return false;
        parameter->name = http_decode(take_parameter(&part, '='), true, arena);
        parameter->value = http_decode(part, true, arena);
        if (str_is_null(parameter->name) || str_is_null(parameter->value))
            return false;
        ret->count++;
    }
    return true;
}

struct str http_query_find(const struct http_query *query, const char *name)
{
    for (unsigned i = 0; i < query->count; i++) {
        if (str_equal_text(query->at[i].name, name))
            return query->at[i].value;
    }
    return str_null();
}

bool http_query_flag(const struct http_query *query, const char *name)
{
    struct str text = http_query_find(query, name);

    return str_equal_text(text, "1") || str_equal_text(text, "true");
}
