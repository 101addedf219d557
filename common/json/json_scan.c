#include "common/json/json_scan.h"

#include "common/hex.h"
#include "common/json/json_plain.h"
#include "common/utf8.h"

#include <stdio.h>

#define ESCAPED_NAME_BYTES_MAX 1024u /* a longer name with escapes equals no name in a path */
#define REPLACEMENT_CHARACTER  0xfffd

struct json_walk {
    const char *end;
    const struct json_path *path;
    json_select_fn fn;
    void *arg;
    bool is_ended;          /* by fn */
    const char *non_finite; /* the last NaN or Infinity */
    const char *mistake;    /* where the text stops being JSON */
    const char *detail;     /* why */
    const char *member;     /* the name of the outermost member whose value has the mistake */
};

static const char json_too_deep[] = "a value is nested too deeply";

/* Returns NULL. The innermost value reports first. */
static const char *note_json_mistake(struct json_walk *walk, const char *at, const char *detail)
{
    if (walk->mistake == NULL) {
        walk->mistake = at;
        walk->detail = detail;
    }
    return NULL;
}

/* The scan_json functions return the end of what starts at `at`, or NULL if it is invalid. */

static inline const char *scan_json_space(const char *at, const char *end)
{
    while (at < end && (*at == ' ' || *at == '\n' || *at == '\t' || *at == '\r'))
        at++;
    return at;
}

static const char *scan_json_string(const char *at, const char *end)
{
    for (at++;; at++) {
        at += json_plain_length(str_of_bytes(at, (size_t)(end - at)), false);
        if (at == end || *at == '"')
            break;
        if (*at != '\\' || ++at == end || memchr("\"\\/bfnrtu", *at, 9) == NULL)
            return NULL;
        for (int digits = *at == 'u' ? 4 : 0; digits > 0; digits--) {
            if (++at == end || hex_digit_value(*at) < 0)
                return NULL;
        }
    }
    return at < end ? at + 1 : NULL;
}

static const char *scan_json_digits(const char *at, const char *end)
{
    const char *first = at;

    while (at < end && *at >= '0' && *at <= '9')
        at++;
    return at > first ? at : NULL;
}

static const char *scan_json_scalar(const char *at, const char *end)
{
    if (*at == '"')
        return scan_json_string(at, end);
    if (*at == 't' || *at == 'f' || *at == 'n') {
        struct str word = str_of(*at == 't' ? "true" : *at == 'f' ? "false" : "null");

        return (size_t)(end - at) >= word.length && memcmp(at, word.at, word.length) == 0 ? at + word.length
                                                                                          : NULL;
    }
    at += *at == '-';
    at = at < end && *at == '0' ? at + 1 : scan_json_digits(at, end);
    if (at != NULL && at < end && *at == '.')
        at = scan_json_digits(at + 1, end);
    if (at != NULL && at < end && (*at == 'e' || *at == 'E'))
        at = scan_json_digits(at + 1 + (at + 1 < end && (at[1] == '+' || at[1] == '-')), end);
    return at;
}

/* These are not JSON, but Python and Jackson write them. */
static const char *scan_non_finite(struct json_walk *walk, const char *at)
{
    static const char *const words[] = {"NaN", "Infinity", "-Infinity"};

    for (size_t i = 0; i < sizeof words / sizeof words[0]; i++) {
        size_t length = strlen(words[i]);

        if ((size_t)(walk->end - at) >= length && memcmp(at, words[i], length) == 0) {
            walk->non_finite = at;
            return at + length;
        }
    }
    return NULL;
}

static bool has_escapes(struct str quoted)
{
    return memchr(quoted.at, '\\', quoted.length) != NULL;
}

static struct str inside_quotes(struct str quoted)
{
    return str_of_bytes(quoted.at + 1, quoted.length - 2);
}

/* Returns the UTF-16 code unit of an escape such as \u00e4, or -1. */
static int32_t escaped_code_unit(const char *at, const char *end)
{
    int32_t unit = end - at >= 6 && at[0] == '\\' && at[1] == 'u' ? 0 : -1;

    for (int i = 2; i < 6 && unit >= 0; i++)
        unit = hex_digit_value(at[i]) < 0 ? -1 : unit << 4 | hex_digit_value(at[i]);
    return unit;
}

/* `at` is a backslash. A surrogate pair becomes one character. */
static const char *unescape_json_character(const char *at, const char *end, bool is_lossy, char **to)
{
    static const char names[] = "\"\\/bfnrt", bytes[] = "\"\\/\b\f\n\r\t";
    const char *name = end - at < 2 ? NULL : memchr(names, at[1], sizeof names - 1);
    int32_t unit = escaped_code_unit(at, end);
    uint32_t code = (uint32_t)unit;

    if (name != NULL) {
        *(*to)++ = bytes[name - names];
        return at + 2;
    }
    if (unit < 0)
        return NULL;
    if (code >= 0xd800 && code < 0xe000) {
        code = utf16_join(code, (uint32_t)escaped_code_unit(at + 6, end));
        if (code != 0)
            at += 6;
        else if (is_lossy)
            code = REPLACEMENT_CHARACTER;
        else
            return NULL;
    }
    *to += utf8_write(code, *to);
    return at + 6;
}

const char *json_unescape(const char *at, const char *end, bool is_lossy, char **to)
{
    char *next = *to;

    while (at != NULL && at < end && *at != '"') {
        if (*at == '\\')
            at = unescape_json_character(at, end, is_lossy, &next);
        else
            *next++ = *at++;
    }
    *to = next;
    return at != NULL && at < end ? at + 1 : NULL;
}

/* `copy` has room for the string. A string with half a surrogate pair keeps its escapes. */
static struct str unescape_into(struct str quoted, char *copy)
{
    char *to = copy;

    if (json_unescape(quoted.at + 1, quoted.at + quoted.length, false, &to) == NULL)
        return inside_quotes(quoted);
    return str_of_bytes(copy, (size_t)(to - copy));
}

static __attribute__((noinline)) uint64_t states_of_member(const struct json_path *path, uint64_t states,
                                                           struct str quoted)
{
    char copy[ESCAPED_NAME_BYTES_MAX];
    bool is_escaped = quoted.length <= sizeof copy && has_escapes(quoted);

    return json_path_child_states(path, states,
                                  is_escaped ? unescape_into(quoted, copy) : inside_quotes(quoted), -1);
}

static const char *scan_json_value(struct json_walk *walk, const char *at, uint64_t states, unsigned depth);

static const char *scan_json_container(struct json_walk *walk, const char *at, uint64_t states,
                                       unsigned depth)
{
    const char *end = walk->end;
    char close = *at == '{' ? '}' : ']';

    at = scan_json_space(at + 1, end);
    if (at < end && *at == close)
        return at + 1;
    for (int64_t index = 0;; index++) {
        const char *name = at;
        uint64_t next = 0;

        if (close == '}') {
            at = at < end && *at == '"' ? scan_json_string(at, end) : NULL;
            if (at == NULL)
                return note_json_mistake(walk, name, "expected a field name");
            if (states != 0)
                next = states_of_member(walk->path, states, str_of_bytes(name, (size_t)(at - name)));
            at = scan_json_space(at, end);
            if (at == end || *at != ':')
                return note_json_mistake(walk, at, "expected a colon");
            at = scan_json_space(at + 1, end);
        } else if (states != 0) {
            next = json_path_child_states(walk->path, states, str_null(), index);
        }
        at = scan_json_value(walk, at, next, depth + 1);
        if (at == NULL && close == '}')
            walk->member = name;
        at = at == NULL ? end : scan_json_space(at, end);
        if (at == end || *at != ',')
            return at < end && *at == close
                       ? at + 1
                       : note_json_mistake(walk, at, "expected a comma, or the end of the object or array");
        at = scan_json_space(at + 1, end);
    }
}

/* Also returns NULL once the callback has ended the walk. */
static const char *scan_json_value(struct json_walk *walk, const char *at, uint64_t states, unsigned depth)
{
    uint64_t selected = states == 0 ? 0 : states & UINT64_C(1) << walk->path->count;
    const char *after;

    if (at == walk->end || depth > JSON_PATH_DEPTH_MAX)
        return note_json_mistake(walk, at, at == walk->end ? "expected a JSON value" : json_too_deep);
    after = *at == '{' || *at == '[' ? scan_json_container(walk, at, states & ~selected, depth)
                                     : scan_json_scalar(at, walk->end);
    if (after == NULL && walk->fn != NULL)
        after = scan_non_finite(walk, at);
    if (after == NULL)
        return note_json_mistake(walk, at,
                                 *at == '"' ? "a string has an invalid escape, a control character or no end"
                                            : "expected a JSON value");
    /* "12 apples" is not the number 12 */
    if (depth == 0 && scan_json_space(after, walk->end) != walk->end)
        return note_json_mistake(walk, scan_json_space(after, walk->end),
                                 "unexpected data follows the document");
    if (selected != 0 && (walk->non_finite == NULL || walk->non_finite < at))
        walk->is_ended = walk->fn(walk->arg, str_of_bytes(at, (size_t)(after - at)));
    return walk->is_ended ? NULL : after;
}

enum pst_status json_select(struct str document, const struct json_path *path, json_select_fn fn, void *arg)
{
    struct json_walk walk = {.path = path, .fn = fn, .arg = arg};

    if (document.length == 0)
        return PST_INVALID;
    walk.end = document.at + document.length;
    if (scan_json_value(&walk, scan_json_space(document.at, walk.end), 1, 0) != NULL)
        return walk.non_finite == NULL ? PST_NOT_FOUND : PST_INVALID;
    return walk.is_ended ? PST_OK : PST_INVALID;
}

static struct str first_json_value(const char *at, const char *end, unsigned depth)
{
    struct json_walk walk = {.end = end};
    const char *after;

    at = scan_json_space(at, end);
    after = scan_json_value(&walk, at, 0, depth);
    return after == NULL ? str_null() : str_of_bytes(at, (size_t)(after - at));
}

struct str json_checked(struct str document)
{
    return document.length == 0 ? str_null()
                                : first_json_value(document.at, document.at + document.length, 0);
}

struct str json_first_value(struct str text)
{
    return first_json_value(text.at, text.at + text.length, 1);
}

struct json_mistake json_find_mistake(struct str document)
{
    struct json_mistake found = {"it is not JSON: it ends too early", "expected a JSON value"};
    struct json_walk walk = {0};
    size_t line = 1, column = 1;

    if (document.length == 0)
        return found;
    walk.end = document.at + document.length;
    if (scan_json_value(&walk, scan_json_space(document.at, walk.end), 0, 0) != NULL)
        return found;
    found.detail = walk.detail;
    if (walk.member != NULL)
        found.member = inside_quotes(first_json_value(walk.member, walk.end, 1));
    found.offset = (size_t)(walk.mistake - document.at);
    if (walk.mistake == walk.end)
        return found;
    for (const char *at = document.at; at < walk.mistake; at++) {
        line += *at == '\n';
        column = *at == '\n' ? 1 : column + 1;
    }
    snprintf(found.text, sizeof found.text, "it is %s at line %zu, column %zu",
             walk.detail == json_too_deep ? "nested too deeply" : "not JSON", line, column);
    return found;
}

bool decode_is_text(struct str bytes)
{
    const unsigned char *at = (const unsigned char *)bytes.at;

    for (size_t done = 0, length; done < bytes.length; done += length) {
        length = at[done] < 0x80 ? 1 : utf8_length(at + done, bytes.length - done);
        if (length == 0 || (at[done] < ' ' && at[done] != '\t' && at[done] != '\n' && at[done] != '\r'))
            return false;
    }
    return true;
}

bool json_next_item(struct str *rest, struct str *ret_name, struct str *ret_value)
{
    const char *at, *end;

    if (json_kind(*rest) != '{' && json_kind(*rest) != '[' && json_kind(*rest) != ',')
        return false;
    end = rest->at + rest->length;
    *ret_value = first_json_value(rest->at + 1, end, 1);
    if (ret_name != NULL)
        *ret_name = str_null();
    if (str_is_null(*ret_value))
        return false;
    at = scan_json_space(ret_value->at + ret_value->length, end);
    if (*at == ':') {
        if (ret_name != NULL)
            *ret_name = *ret_value;
        *ret_value = first_json_value(at + 1, end, 1);
        at = scan_json_space(ret_value->at + ret_value->length, end);
    }
    *rest = str_of_bytes(at, (size_t)(end - at));
    return true;
}

void json_find_members(struct str object, const char *const *names, size_t count, struct str *ret_values)
{
    struct str name, value;

    for (size_t i = 0; i < count; i++)
        ret_values[i] = str_null();
    while (json_next_item(&object, &name, &value) && !str_is_null(name)) {
        for (size_t i = 0; i < count; i++) {
            if (str_equal_text(inside_quotes(name), names[i]))
                ret_values[i] = value;
        }
    }
}

struct str json_unquote(struct str value, struct arena *arena)
{
    char *copy;

    if (json_kind(value) != '"')
        return str_null();
    if (!has_escapes(value))
        return inside_quotes(value);
    copy = arena_alloc(arena, value.length);
    return copy == NULL ? str_null() : unescape_into(value, copy);
}

struct str json_unquote_into(struct str value, struct buf *scratch)
{
    char *copy;

    if (json_kind(value) != '"')
        return str_null();
    if (!has_escapes(value))
        return inside_quotes(value);
    buf_reset(scratch);
    copy = (char *)buf_reserve(scratch, value.length);
    return copy == NULL ? str_null() : unescape_into(value, copy);
}

void json_append_one_line(struct buf *to, struct str value)
{
    size_t from = to->length;

    buf_append_str(to, value);
    for (size_t i = from; i < to->length; i++) {
        if (to->at[i] == '\n' || to->at[i] == '\r')
            to->at[i] = ' ';
    }
}
