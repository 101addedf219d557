#include "common/text/regex.h"

#include "common/buf.h"
#include "common/utf8.h"

#include <stdio.h>
#include <stdlib.h>

#define PCRE2_CODE_UNIT_WIDTH 8
#include <pcre2.h>

#define REPEAT_MAX           1000 /* the same limit as RE2 */
#define WORKSPACE_INTS       6000 /* about 1000 simultaneous DFA states */
#define MATCH_DEPTH_MAX      250  /* DFA recursion; translated patterns need none */
#define ECMASCRIPT_OPTIONS   (PCRE2_ALT_BSUX | PCRE2_ALLOW_EMPTY_CLASS | PCRE2_MATCH_UNSET_BACKREF)
#define HEAP_KIB_MAX         1024
#define PATTERN_MAX          65536 /* bytes after translation */
#define CHARACTER_COST_BYTES 256u  /* for time_check_add */
#define REPAIRED_BYTES_MAX   (512u << 20)
#define REPAIRED_BYTES_KEPT  (1u << 20)

struct regex {
    pcre2_code *code;
    pcre2_match_data *data;
    pcre2_match_context *context;
    struct buf repaired;      /* the subject of a search as valid UTF-8 */
    struct time_check *check; /* of the running search */
    bool backtracks;
    int workspace[WORKSPACE_INTS];
};

/* ---- from RE2's syntax to PCRE2's ---- */

enum last_item { NOTHING, ITEM, REPEATED, REPEATED_LAZILY };

struct translation {
    const char *at;
    const char *end;
    struct buf out;
    enum last_item last;
    const char *error; /* NULL: no error so far */
};

static bool refuse_regex(struct translation *t, const char *why)
{
    if (t->error == NULL)
        t->error = why;
    t->at = t->end;
    return false;
}

static bool next_is(const struct translation *t, char c)
{
    return t->at < t->end && *t->at == c;
}

static bool among(char c, const char *set)
{
    return c != 0 && strchr(set, c) != NULL;
}

static bool is_digit(char c)
{
    return c >= '0' && c <= '9';
}

static bool is_letter(char c)
{
    return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z');
}

/* Reads up to `digits_max` digits in `base`. Returns -1 if there are none or the value is above U+10FFFF. */
static long read_number(struct translation *t, int base, int digits_max)
{
    static const char digits[] = "0123456789abcdef";
    long value = 0;
    int count = 0;

    for (; count < digits_max && t->at < t->end && value <= 0x10FFFF; count++, t->at++) {
        char lower = *t->at >= 'A' && *t->at <= 'F' ? (char)(*t->at + 'a' - 'A') : *t->at;
        const char *digit = lower == 0 ? NULL : memchr(digits, lower, (size_t)base);

        if (digit == NULL)
            break;
        value = value * base + (digit - digits);
    }
    return count == 0 || value > 0x10FFFF ? -1 : value;
}

static void put_character(struct translation *t, long value)
{
    if (value < 0)
        refuse_regex(t, "invalid escape sequence");
    else
        buf_printf(&t->out, "\\x{%lx}", (unsigned long)value);
}

/* \x41 or \x{41}; t->at is after the x */
static void hexadecimal(struct translation *t)
{
    const char *start = t->at;
    long value;

    if (!next_is(t, '{')) {
        value = read_number(t, 16, 2);
        put_character(t, t->at - start == 2 ? value : -1);
        return;
    }
    t->at++;
    value = read_number(t, 16, 8);
    put_character(t, next_is(t, '}') ? value : -1);
    if (t->error == NULL)
        t->at++;
}

/* \pL, \p{Greek}, \p{^Greek}; t->at is after the p */
static void property(struct translation *t, char p)
{
    const char *start = t->at;

    if (next_is(t, '{')) {
        do
            t->at++;
        while (t->at < t->end && (is_letter(*t->at) || *t->at == '_' || *t->at == '^'));
        if (!next_is(t, '}'))
            start = t->end;
    } else if (t->at == t->end || !is_letter(*t->at)) {
        start = t->end;
    }
    if (start == t->end) {
        refuse_regex(t, "invalid character class range");
        return;
    }
    t->at++;
    buf_printf(&t->out, "\\%c%.*s", p, (int)(t->at - start), start);
}

/* Translates the escape after a backslash, inside or outside [ ]. */
static void escape(struct translation *t, bool in_class)
{
    char c;

    if (t->at == t->end) {
        refuse_regex(t, "trailing backslash at end of expression");
        return;
    }
    c = *t->at++;
    if (c == '0' || (c >= '1' && c <= '7' && t->at < t->end && *t->at >= '0' && *t->at <= '7')) {
        t->at--;
        put_character(t, read_number(t, 8, 3));
    } else if (c == 'x') {
        hexadecimal(t);
    } else if (c == 'p' || c == 'P') {
        property(t, c);
    } else if (c == 'v') {
        put_character(t, '\v');
    } else if (!in_class && (c == 'A' || c == 'b' || c == 'B' || c == 'z')) {
        buf_printf(&t->out, "(?:\\%c)", c); /* the group allows repeating it, as RE2 does */
    } else if ((is_letter(c) && !among(c, "dDsSwWafnrt")) || is_digit(c)) {
        refuse_regex(t, "invalid escape sequence");
    } else {
        if ((unsigned char)c < 0x80)
            buf_put_u8(&t->out, '\\');
        buf_put_u8(&t->out, (uint8_t)c);
    }
}

/* \Q…\E quotes every character; t->at is after the Q */
static void literal_text(struct translation *t)
{
    for (; t->at < t->end; t->at++) {
        if (*t->at == '\\' && t->at + 1 < t->end && t->at[1] == 'E') {
            t->at += 2;
            return;
        }
        if ((unsigned char)*t->at < 0x80 && !is_letter(*t->at) && !is_digit(*t->at))
            buf_put_u8(&t->out, '\\');
        buf_put_u8(&t->out, (uint8_t)*t->at);
        t->last = ITEM;
    }
}

/* Translates [:alpha:], or returns false if no such class is here; t->at is after the inner [ */
static bool named_class(struct translation *t)
{
    const char *close = next_is(t, ':') ? memmem(t->at, (size_t)(t->end - t->at), ":]", 2) : NULL;

    if (close == NULL)
        return false;
    for (const char *at = t->at + 1; at < close; at++)
        if (!is_letter(*at) && *at != '^')
            return refuse_regex(t, "invalid character class range");
    buf_printf(&t->out, "[%.*s", (int)(close + 2 - t->at), t->at);
    t->at = close + 2;
    return true;
}

/* t->at is after the [ */
static void character_class(struct translation *t)
{
    buf_put_u8(&t->out, '[');
    if (next_is(t, '^'))
        buf_put_u8(&t->out, (uint8_t)*t->at++);
    for (bool first = true; t->at < t->end && (first || *t->at != ']'); first = false) {
        char c = *t->at++;
        bool set = c == '[' && named_class(t);

        if (c == '\\') {
            set = t->at < t->end && among(*t->at, "dDsSwWpP");
            escape(t, true);
        } else if (!set) {
            if (c == '[' || c == ']')
                buf_put_u8(&t->out, '\\');
            buf_put_u8(&t->out, (uint8_t)c);
        }
        if (set && next_is(t, '-')) { /* a class cannot start a range: [\w-.] */
            buf_append_text(&t->out, "\\-");
            t->at++;
        }
    }
    if (t->at == t->end) {
        refuse_regex(t, "missing closing ]");
        return;
    }
    buf_put_u8(&t->out, ']');
    t->at++;
}

/* (?i) (?i-s:…) (?:…) (?P<name>…) (?<name>…); t->at is after the ( */
static void group_start(struct translation *t)
{
    const char *start = t->at;
    bool minus = false;

    buf_put_u8(&t->out, '(');
    t->last = NOTHING;
    if (!next_is(t, '?'))
        return;
    t->at++;
    if (next_is(t, 'P') && t->at + 1 < t->end && t->at[1] == '<')
        t->at++;
    if (next_is(t, '<')) { /* capture names are not needed */
        start = ++t->at;
        while (t->at < t->end && (is_letter(*t->at) || is_digit(*t->at) || *t->at == '_'))
            t->at++;
        if (t->at == start || !next_is(t, '>'))
            refuse_regex(t, "invalid named capture");
        else
            t->at++;
        return;
    }
    for (; t->at < t->end && (among(*t->at, "imsU") || (*t->at == '-' && !minus)); t->at++)
        minus |= *t->at == '-';
    if (t->at == t->end || t->at[-1] == '-' || (*t->at != ':' && *t->at != ')')) {
        refuse_regex(t, "invalid or unsupported Perl syntax");
        return;
    }
    t->at++;
    buf_append(&t->out, start, (size_t)(t->at - start));
}

/* Returns -1 if there is no digit. Counts above REPEAT_MAX are not exact. */
static int read_count(struct translation *t)
{
    int count = -1;

    for (; t->at < t->end && is_digit(*t->at); t->at++)
        count = count > REPEAT_MAX ? count : (count < 0 ? 0 : count * 10) + (*t->at - '0');
    return count;
}

/* Reads {3}, {3,} or {3,5}. Returns false for anything else, in which case the { is a literal. */
static bool read_repeat(struct translation *t, int *low, int *high)
{
    const char *start = t->at++;

    *low = *high = read_count(t);
    if (*low >= 0 && next_is(t, ',')) {
        t->at++;
        if (!next_is(t, '}'))
            *high = read_count(t);
    }
    if (*low >= 0 && *high >= 0 && next_is(t, '}')) {
        t->at++;
        return true;
    }
    t->at = start;
    return false;
}

static void repeat(struct translation *t)
{
    const char *start = t->at;
    int low = 0, high = 0;

    if (*t->at == '{' && !read_repeat(t, &low, &high)) {
        buf_append_text(&t->out, "\\{");
        t->at++;
        t->last = ITEM;
        return;
    }
    if (*start != '{')
        t->at++;
    if (t->last == NOTHING) {
        refuse_regex(t, "missing argument to repetition operator");
    } else if (high < low || low > REPEAT_MAX || high > REPEAT_MAX) {
        refuse_regex(t, "invalid repeat count");
    } else if (t->last == ITEM) {
        t->last = REPEATED;
    } else if (t->last == REPEATED && *start == '?') {
        t->last = REPEATED_LAZILY;
    } else {
        refuse_regex(t, "invalid nested repetition operator");
    }
    buf_append(&t->out, start, (size_t)(t->at - start));
}

static void translate_item(struct translation *t)
{
    switch (*t->at) {
    case '\\':
        t->at++;
        if (next_is(t, 'Q')) {
            t->at++;
            literal_text(t);
            return;
        }
        escape(t, false);
        break;
    case '[':
        t->at++;
        character_class(t);
        break;
    case '(':
        t->at++;
        group_start(t);
        return;
    case '*':
    case '+':
    case '?':
    case '{':
        repeat(t);
        return;
    case '|':
        buf_put_u8(&t->out, (uint8_t)*t->at++);
        t->last = NOTHING;
        return;
    case '^':
    case '$':
        buf_printf(&t->out, "(?:%c)", *t->at++);
        break;
    default:
        buf_put_u8(&t->out, (uint8_t)*t->at++);
    }
    t->last = ITEM;
}

/* ---- compiling and matching ---- */

static enum pst_status compile(struct regex *regex, struct str pattern, uint32_t options,
                               char error[REGEX_ERROR_BYTES])
{
    size_t error_offset;
    int error_code;

    regex->code = pcre2_compile((PCRE2_SPTR)pattern.at, pattern.length,
                                options | PCRE2_UTF | PCRE2_DOLLAR_ENDONLY | PCRE2_NEVER_BACKSLASH_C,
                                &error_code, &error_offset, NULL);
    if (regex->code == NULL) {
        pcre2_get_error_message(error_code, (PCRE2_UCHAR *)error, REGEX_ERROR_BYTES);
        return PST_INVALID;
    }
    regex->data = pcre2_match_data_create(1, NULL);
    regex->context = pcre2_match_context_create(NULL);
    if (regex->data == NULL || regex->context == NULL)
        return PST_NOMEM;
    if (!regex->backtracks)
        pcre2_set_depth_limit(regex->context, MATCH_DEPTH_MAX);
    pcre2_set_heap_limit(regex->context, HEAP_KIB_MAX);
    return PST_OK;
}

/* `before` and `after` are in PCRE2's syntax. */
static enum pst_status new_regex_between(const char *before, struct str pattern, const char *after,
                                         struct regex **ret, char error[REGEX_ERROR_BYTES])
{
    struct translation t = {.at = pattern.at, .end = pattern.at + pattern.length};
    struct regex *regex = calloc(1, sizeof *regex);
    enum pst_status status = PST_NOMEM;

    buf_init(&t.out, PATTERN_MAX);
    buf_append_text(&t.out, before);
    if (pattern.length > PATTERN_MAX) /* named_class may read all the rest for each [ */
        refuse_regex(&t, "too long");
    while (t.at < t.end)
        translate_item(&t);
    buf_append_text(&t.out, after);
    if (regex == NULL) {
        status = PST_NOMEM;
    } else if (t.error != NULL || t.out.status == PST_FULL) {
        snprintf(error, REGEX_ERROR_BYTES, "%s", t.error != NULL ? t.error : "too long");
        status = PST_INVALID;
    } else if (t.out.status == PST_OK) {
        status = compile(regex, buf_view(&t.out), 0, error);
    }
    buf_free(&t.out);
    if (status != PST_OK) {
        regex_free(regex);
        return status;
    }
    *ret = regex;
    return PST_OK;
}

enum pst_status regex_new(struct str pattern, struct regex **ret, char error[REGEX_ERROR_BYTES])
{
    return new_regex_between("", pattern, "", ret, error);
}

/* PCRE2 calls this at each character of a search.  A negative result ends the search. */
static int check_search_time(pcre2_callout_block *block, void *arg)
{
    struct regex *regex = arg;

    (void)block;
    return time_check_add(regex->check, CHARACTER_COST_BYTES) ? 0 : PCRE2_ERROR_CALLOUT;
}

static void prepare_regex_search(struct regex *regex)
{
    buf_init(&regex->repaired, REPAIRED_BYTES_MAX);
    pcre2_set_callout(regex->context, check_search_time, regex);
    pcre2_set_match_limit(regex->context, UINT32_MAX);
}

/* With the leading wildcard the automaton tries all starting points in one pass. */
enum pst_status regex_new_search(struct str pattern, struct regex **ret, char error[REGEX_ERROR_BYTES])
{
    struct regex *ungrouped = NULL;
    enum pst_status status = regex_new(pattern, &ungrouped, error); /* "a)(b" is valid only inside a group */

    regex_free(ungrouped);
    if (status == PST_OK)
        status = new_regex_between("(?s:.*)(?C)(?:", pattern, ")", ret, error);
    if (status == PST_OK)
        prepare_regex_search(*ret);
    return status;
}

enum pst_status regex_new_ecmascript(struct str pattern, struct regex **ret, char error[REGEX_ERROR_BYTES])
{
    enum pst_status status = regex_new_search(pattern, ret, error);
    struct regex *regex;

    if (status != PST_INVALID || pattern.length > PATTERN_MAX)
        return status;
    regex = calloc(1, sizeof *regex);
    if (regex == NULL)
        return PST_NOMEM;
    regex->backtracks = true;
    status = compile(regex, pattern, ECMASCRIPT_OPTIONS | PCRE2_AUTO_CALLOUT, error);
    if (status != PST_OK) {
        regex_free(regex);
        return status;
    }
    prepare_regex_search(regex);
    *ret = regex;
    return PST_OK;
}

void regex_free(struct regex *regex)
{
    if (regex == NULL)
        return;
    pcre2_code_free(regex->code);
    pcre2_match_data_free(regex->data);
    pcre2_match_context_free(regex->context);
    buf_free(&regex->repaired);
    free(regex);
}

enum pst_status regex_match(struct regex *regex, struct str name)
{
    int result;

    for (size_t i = 0; i < name.length; i++)
        if ((unsigned char)name.at[i] >= 0x80)
            return PST_NOT_FOUND;
    result =
        pcre2_dfa_match(regex->code, (PCRE2_SPTR)name.at, name.length, 0, PCRE2_ANCHORED | PCRE2_NO_UTF_CHECK,
                        regex->data, regex->context, regex->workspace, WORKSPACE_INTS);

    if (result < 0)
        return result == PCRE2_ERROR_NOMATCH ? PST_NOT_FOUND : PST_FULL;
    /* the DFA matcher reports the longest match first */
    return pcre2_get_ovector_pointer(regex->data)[1] == name.length ? PST_OK : PST_NOT_FOUND;
}

/* The automaton cannot read invalid UTF-8.  Returns `bytes` itself if it is valid. */
static struct str as_valid_utf8(struct str bytes, struct buf *copy)
{
    const unsigned char *at = (const unsigned char *)bytes.at;
    char character[UTF8_BYTES_MAX];
    size_t copied = 0;

    for (size_t i = 0, length; i < bytes.length; i += length) {
        length = at[i] < 0x80 ? 1 : utf8_length(at + i, bytes.length - i);
        if (length > 0)
            continue;
        buf_append(copy, at + copied, i - copied);
        buf_append(copy, character, utf8_write(at[i], character));
        length = 1;
        copied = i + 1;
    }
    if (copied == 0)
        return bytes;
    buf_append(copy, at + copied, bytes.length - copied);
    return buf_view(copy);
}

enum pst_status regex_search(struct regex *regex, struct str bytes, struct time_check *check)
{
    int result;

    buf_reset_to(&regex->repaired, REPAIRED_BYTES_KEPT);
    bytes = bytes.length == 0 ? STR_LITERAL("") : as_valid_utf8(bytes, &regex->repaired);
    if (regex->repaired.status != PST_OK)
        return regex->repaired.status;
    regex->check = check;
    if (regex->backtracks)
        result = pcre2_match(regex->code, (PCRE2_SPTR)bytes.at, bytes.length, 0, PCRE2_NO_UTF_CHECK,
                             regex->data, regex->context);
    else
        result = pcre2_dfa_match(regex->code, (PCRE2_SPTR)bytes.at, bytes.length, 0,
                                 PCRE2_ANCHORED | PCRE2_NO_UTF_CHECK | PCRE2_DFA_SHORTEST, regex->data,
                                 regex->context, regex->workspace, WORKSPACE_INTS);
    if (result >= 0)
        return PST_OK;
    return result == PCRE2_ERROR_NOMATCH ? PST_NOT_FOUND : PST_FULL;
}
