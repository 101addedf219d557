#include "broker/core/names/java_regex.h"

#include "common/utf8.h"

#include <stdlib.h>

#define PCRE2_CODE_UNIT_WIDTH 8
#include <pcre2.h>

#define REPLACEMENT_PARTS_MAX 32u
#define MATCH_STEPS_MAX       100000u /* a few milliseconds */
#define MATCH_HEAP_KIB_MAX    1024u

struct replacement_part {
    struct str text;
    int group; /* -1 for a literal, which is in `text` */
};

struct java_regex {
    pcre2_code *code;
    pcre2_match_context *limits;
    char *replacement; /* the parts' strings point into it */
    struct replacement_part parts[REPLACEMENT_PARTS_MAX];
    unsigned part_count;
    uint32_t groups;
    bool any_case; /* has the flag i */
    bool is_strict;
};

/* ---- patterns ---- */

static bool is_number(char c)
{
    return c >= '0' && c <= '9';
}

/* Accepts only the flags of (?i) and (?i:…) that mean the same in Java and PCRE2. `at` is after the
 * question mark. */
static const char *check_flags(const char *at, const char *end, bool *any_case)
{
    for (; at < end && strchr("imsdunxxUJ-", *at) != NULL; at++) {
        if (strchr("ims-", *at) == NULL)
            return "flags other than i, m and s are not supported";
        *any_case |= *at == 'i';
    }
    return NULL;
}

/* Describes the first construct that PCRE2 and Java interpret differently, or returns NULL. */
static const char *find_difference(struct str pattern, bool *any_case)
{
    const char *end = pattern.at + pattern.length, *difference = NULL;
    bool in_class = false;

    for (const char *at = pattern.at; at < end && difference == NULL; at++) {
        char next = at + 1 < end ? at[1] : 0;

        if (*at == '\\' && next == 'Q') {
            at = memmem(at, (size_t)(end - at), "\\E", 2);
            if (at == NULL)
                break;
            at++;
        } else if (*at == '\\') {
            if (next >= '1' && next <= '9' && at + 2 < end && is_number(at[2]))
                difference = "references to a group above 9 are not supported";
            at++;
        } else if (in_class) {
            in_class = *at != ']';
            if (*at == '[' || (*at == '&' && next == '&'))
                difference = "a class within a class, or && in one, is not supported";
        } else if (*at == '[') {
            in_class = true;
            if (next == '^')
                at++;
            if (at + 1 < end && at[1] == ']') /* a leading ] is literal */
                at++;
        } else if (*at == '(' && next == '?') {
            difference = check_flags(at + 2, end, any_case);
        }
    }
    return difference;
}

/* The flag i covers ASCII letters in Java, but all letters in PCRE2. */
static bool has_other_letters(struct str pattern)
{
    for (size_t i = 0; i < pattern.length; i++)
        if ((unsigned char)pattern.at[i] >= 0x80)
            return true;
    return false;
}

static pcre2_code *compile_java_regex(struct str pattern, int *ret_error, size_t *ret_where)
{
    pcre2_compile_context *context = pcre2_compile_context_create(NULL);
    pcre2_code *code;

    if (context == NULL)
        return NULL;
    pcre2_set_newline(context, PCRE2_NEWLINE_ANY);
    code = pcre2_compile((PCRE2_SPTR)pattern.at, pattern.length, PCRE2_UTF | PCRE2_NEVER_BACKSLASH_C,
                         ret_error, ret_where, context);
    pcre2_compile_context_free(context);
    return code;
}

static enum pst_status compile_pattern(struct java_regex *regex, struct str pattern, struct buf *reason)
{
    const char *difference = find_difference(pattern, &regex->any_case);
    PCRE2_UCHAR text[200];
    size_t where = 0;
    int error = PCRE2_ERROR_NOMEMORY;

    if (difference == NULL && regex->any_case && has_other_letters(pattern))
        difference = "the flag i is supported for patterns in ASCII only";
    if (difference != NULL) {
        buf_append_text(reason, difference);
        return PST_INVALID;
    }
    regex->code = compile_java_regex(pattern, &error, &where);
    if (regex->code == NULL) {
        pcre2_get_error_message(error, text, sizeof text);
        buf_printf(reason, "%s, near character %zu", (const char *)text, where + 1);
        return PST_INVALID;
    }
    pcre2_pattern_info(regex->code, PCRE2_INFO_CAPTURECOUNT, &regex->groups);
    regex->limits = pcre2_match_context_create(NULL);
    if (regex->limits == NULL)
        return PST_NOMEM;
    pcre2_set_match_limit(regex->limits, MATCH_STEPS_MAX);
    pcre2_set_heap_limit(regex->limits, MATCH_HEAP_KIB_MAX);
    return PST_OK;
}

/* ---- replacements ---- */

static enum pst_status add_part(struct java_regex *regex, struct replacement_part part, struct buf *reason)
{
    if (regex->part_count == REPLACEMENT_PARTS_MAX) {
        buf_append_text(reason, "the replacement is too long");
        return PST_INVALID;
    }
    regex->parts[regex->part_count++] = part;
    return PST_OK;
}

/* Consumes as many digits as still name a group. Returns -1 if even the first digit names none. */
static int read_group_number(const struct java_regex *regex, const char **at, const char *end)
{
    const char *digit = *at + 1;
    uint32_t group = (uint32_t)(**at - '0');

    for (; digit < end && is_number(*digit); digit++) {
        uint32_t longer = group * 10 + (uint32_t)(*digit - '0');

        if (longer > regex->groups)
            break;
        group = longer;
    }
    if (group > regex->groups)
        return -1;
    *at = digit;
    return (int)group;
}

/* `at` is after {. */
static int read_group_name(const struct java_regex *regex, const char **at, const char *end)
{
    const char *close = memchr(*at, '}', (size_t)(end - *at));
    char name[64];
    size_t length = close == NULL ? sizeof name : (size_t)(close - *at);

    if (length >= sizeof name)
        return -1;
    memcpy(name, *at, length);
    name[length] = 0;
    *at = close + 1;
    return pcre2_substring_number_from_name(regex->code, (PCRE2_SPTR)name);
}

/* `at` is after the dollar sign. */
static enum pst_status take_reference(struct java_regex *regex, const char **at, const char *end,
                                      struct buf *reason)
{
    struct replacement_part part = {.group = -1};

    if (*at < end && is_number(**at)) {
        part.group = read_group_number(regex, at, end);
        if (part.group < 0 && regex->groups > 0 && !regex->is_strict)
            return add_part(regex, (struct replacement_part){.text = str_of_bytes(*at - 1, 1), .group = -1},
                            reason);
    } else if (*at < end && **at == '{') {
        (*at)++;
        part.group = read_group_name(regex, at, end);
    }
    if (part.group < 0) {
        buf_append_text(
            reason,
            "the replacement refers to a group that does not exist; write a literal dollar sign as \\$");
        return PST_INVALID;
    }
    return add_part(regex, part, reason);
}

static enum pst_status compile_replacement(struct java_regex *regex, struct str replacement,
                                           struct buf *reason)
{
    enum pst_status status = PST_OK;
    const char *at, *end;

    regex->replacement = str_dup(replacement);
    if (regex->replacement == NULL)
        return PST_NOMEM;
    at = regex->replacement;
    end = at + replacement.length;
    while (status == PST_OK && at < end) {
        struct replacement_part text = {.group = -1};
        const char *start = at;

        if (*at == '$') {
            at++;
            status = take_reference(regex, &at, end, reason);
            continue;
        }
        if (*at == '\\' && at + 1 == end && regex->is_strict) {
            buf_append_text(reason, "the replacement ends with a backslash");
            return PST_INVALID;
        }
        if (*at == '\\') { /* the next character is literal */
            start = ++at;
            if (at < end)
                at++;
        }
        while (at < end && *at != '$' && *at != '\\')
            at++;
        text.text = str_of_bytes(start, (size_t)(at - start));
        status = add_part(regex, text, reason);
    }
    return status;
}

static enum pst_status create_java_regex(struct str pattern, struct str replacement, bool is_strict,
                                         struct java_regex **ret, struct buf *reason)
{
    struct java_regex *regex = calloc(1, sizeof *regex);
    enum pst_status status;

    if (regex == NULL)
        return PST_NOMEM;
    regex->is_strict = is_strict;
    status = compile_pattern(regex, pattern, reason);
    if (status == PST_OK)
        status = compile_replacement(regex, replacement, reason);
    if (status != PST_OK) {
        java_regex_free(regex);
        return status;
    }
    *ret = regex;
    return PST_OK;
}

/* ---- public functions ---- */

enum pst_status java_regex_new(struct str pattern, struct str replacement, struct java_regex **ret,
                               struct buf *reason)
{
    return create_java_regex(pattern, replacement, false, ret, reason);
}

enum pst_status java_regex_new_strict(struct str pattern, struct str replacement, struct java_regex **ret,
                                      struct buf *reason)
{
    return create_java_regex(pattern, replacement, true, ret, reason);
}

void java_regex_free(struct java_regex *regex)
{
    if (regex == NULL)
        return;
    pcre2_code_free(regex->code);
    pcre2_match_context_free(regex->limits);
    free(regex->replacement);
    free(regex);
}

/* Case-insensitive PCRE2 also matches U+017F as s and U+212A as k. A subject must not get a user name
 * through them. */
static bool has_lookalike_letters(struct str text)
{
    return memmem(text.at, text.length, "\xC5\xBF", 2) != NULL ||
           memmem(text.at, text.length, "\xE2\x84\xAA", 3) != NULL;
}

static enum pst_status match_from(const struct java_regex *regex, struct str text, size_t start,
                                  uint32_t options, pcre2_match_data *data)
{
    int result =
        pcre2_match(regex->code, (PCRE2_SPTR)text.at, text.length, start, options, data, regex->limits);

    if (result > 0)
        return PST_OK;
    return result == PCRE2_ERROR_NOMATCH ? PST_NOT_FOUND : PST_FULL;
}

static void append_parts(const struct java_regex *regex, struct str text, const PCRE2_SIZE *groups,
                         struct buf *to)
{
    for (unsigned i = 0; i < regex->part_count; i++) {
        const struct replacement_part *part = &regex->parts[i];

        if (part->group < 0)
            buf_append_str(to, part->text);
        else if (groups[2 * part->group] != PCRE2_UNSET)
            buf_append(to, text.at + groups[2 * part->group],
                       groups[2 * part->group + 1] - groups[2 * part->group]);
    }
}

static size_t character_after(struct str text, size_t at)
{
    for (at++; at < text.length && utf8_is_continuation(text.at[at]);)
        at++;
    return at;
}

/* After an empty match, the next character is copied unchanged. */
static enum pst_status replace_matches(const struct java_regex *regex, struct str text, bool all,
                                       pcre2_match_data *data, struct buf *to)
{
    const PCRE2_SIZE *groups = pcre2_get_ovector_pointer(data);
    enum pst_status status = PST_OK;
    size_t copied = 0, from = 0;

    while (from <= text.length) {
        status = match_from(regex, text, from, 0, data);
        if (status != PST_OK)
            break;
        buf_append(to, text.at + copied, groups[0] - copied);
        append_parts(regex, text, groups, to);
        copied = groups[1];
        if (!all)
            break;
        from = groups[1] > groups[0] ? groups[1] : character_after(text, groups[1]);
    }
    buf_append(to, text.at + copied, text.length - copied);
    if (status == PST_FULL)
        return PST_FULL;
    return to->status;
}

enum pst_status java_regex_match(const struct java_regex *regex, struct str text)
{
    pcre2_match_data *data = pcre2_match_data_create_from_pattern(regex->code, NULL);
    enum pst_status status;

    if (data == NULL)
        return PST_NOMEM;
    status = match_from(regex, text, 0, PCRE2_ANCHORED | PCRE2_ENDANCHORED, data);
    if (status == PST_OK && regex->any_case && has_lookalike_letters(text))
        status = PST_NOT_FOUND;
    pcre2_match_data_free(data);
    return status;
}

enum pst_status java_regex_replace(const struct java_regex *regex, struct str text, bool all, struct buf *to)
{
    pcre2_match_data *data;
    enum pst_status status;

    if (regex->any_case && has_lookalike_letters(text))
        return PST_INVALID;
    data = pcre2_match_data_create_from_pattern(regex->code, NULL);
    if (data == NULL)
        return PST_NOMEM;
    status = replace_matches(regex, text, all, data, to);
    pcre2_match_data_free(data);
    return status;
}
