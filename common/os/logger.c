#include "common/os/logger.h"

#include "common/bug.h"
#include "common/json/json_escape.h"
#include "common/os/journal.h"
#include "common/utf8.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <time.h>

#define LINE_BYTES_MAX 2048 /* longer lines are truncated, so each is one write below PIPE_BUF */

_Atomic int logger_level = LOGGER_INFO;
static _Atomic bool logger_json;

static const char *const level_names[] = {"error", "warn", "info", "debug"};
static const char *const level_labels[] = {"ERROR", "WARN ", "INFO ", "DEBUG"};
static const enum journal_priority priorities[] = {JOURNAL_ERROR, JOURNAL_WARN, JOURNAL_INFO, JOURNAL_DEBUG};

static struct {
    const char *name;
    size_t length;
    _Atomic int level;
} loggers[LOGGERS_MAX] = {{"root", 4, LOGGER_INFO}};
static unsigned loggers_defined = 1;

void logger_define(const char *const *names, unsigned count)
{
    BUG_ON(count >= LOGGERS_MAX);
    for (unsigned i = 0; i < count; i++) {
        loggers[i + 1].name = names[i];
        loggers[i + 1].length = strlen(names[i]);
        atomic_store(&loggers[i + 1].level, LOGGER_UNSET);
    }
    loggers_defined = count + 1;
}

unsigned logger_count(void)
{
    return loggers_defined;
}

const char *logger_name(unsigned logger)
{
    return loggers[logger].name;
}

int logger_level_of(unsigned logger)
{
    int level = atomic_load_explicit(&loggers[logger].level, memory_order_relaxed);

    return level == LOGGER_UNSET ? atomic_load_explicit(&loggers[0].level, memory_order_relaxed) : level;
}

void logger_set_level_of(unsigned logger, int level)
{
    int highest = LOGGER_UNSET;

    atomic_store(&loggers[logger].level, level);
    for (unsigned i = 0; i < loggers_defined; i++) {
        if (logger_level_of(i) > highest)
            highest = logger_level_of(i);
    }
    atomic_store(&logger_level, highest);
}

void logger_set_level(enum logger_level level)
{
    logger_set_level_of(0, (int)level);
}

static unsigned logger_of(const char *event)
{
    size_t length = strcspn(event, ".");

    for (unsigned i = 1; i < loggers_defined; i++) {
        if (loggers[i].length == length && memcmp(loggers[i].name, event, length) == 0)
            return i;
    }
    return 0;
}

bool logger_parse_level(const char *name, enum logger_level *ret)
{
    for (int i = 0; i < 4; i++) {
        if (strcmp(name, level_names[i]) == 0) {
            *ret = (enum logger_level)i;
            return true;
        }
    }
    return false;
}

void logger_set_json(bool json)
{
    atomic_store(&logger_json, json);
}

/* Returns whether the rate limit allows this line. For the first line of a second, *ret_suppressed is the
 * number of lines suppressed before it. */
static bool site_admits(struct logger_site *site, int64_t now_s, unsigned *ret_suppressed)
{
    int64_t window_s = atomic_load(&site->window_s);

    *ret_suppressed = 0;
    if (window_s != now_s && atomic_compare_exchange_strong(&site->window_s, &window_s, now_s)) {
        atomic_store(&site->lines, 0);
        *ret_suppressed = atomic_exchange(&site->suppressed, 0);
    }
    if (atomic_fetch_add(&site->lines, 1) < LOGGER_LINES_PER_SECOND)
        return true;
    atomic_fetch_add(&site->suppressed, 1);
    return false;
}

/* A line under construction. It always fits one atomic write; text beyond that is dropped. */
struct line {
    char bytes[LINE_BYTES_MAX];
    size_t length;
};

#define LINE_END_BYTES 40u /* reserved for the end of the line */

static void add_to_line(struct line *line, const char *format, ...) PRINTF_LIKE(2, 3);
static void add_to_line(struct line *line, const char *format, ...)
{
    va_list arguments;
    int length;

    va_start(arguments, format);
    length = vsnprintf(line->bytes + line->length, sizeof line->bytes - line->length, format, arguments);
    va_end(arguments);
    if (length > 0 && (size_t)length < sizeof line->bytes - line->length)
        line->length += (size_t)length;
}

/* Escapes control characters: a value from a peer must not start a new line or move the cursor. */
static void add_safe(struct line *line, const char *text)
{
    const unsigned char *at = (const unsigned char *)text;
    const unsigned char *end = at + strlen(text);

    while (at < end && line->length < LINE_BYTES_MAX - LINE_END_BYTES) {
        size_t length = utf8_length(at, (size_t)(end - at));

        if (utf8_is_printable(at, length)) {
            memcpy(line->bytes + line->length, at, length);
            line->length += length;
            at += length;
        } else {
            add_to_line(line, "\\x%02x", *at++); /* the character's other bytes are then invalid */
        }
    }
}

static void add_json_text(struct line *line, struct str text)
{
    line->bytes[line->length++] = '"';
    while (text.length > 0 && line->length < LINE_BYTES_MAX - LINE_END_BYTES) {
        size_t used;

        line->length += json_character(text, line->bytes + line->length, &used);
        text = str_of_bytes(text.at + used, text.length - used);
    }
    line->bytes[line->length++] = '"';
}

/* Returns the length of the value at the start of `text`. The value ends before the next " key=", which
 * for a quoted value must follow a closing quote. */
static size_t value_length(const char *text)
{
    const char *from = text[0] == '"' ? text + 1 : text;

    for (const char *at = strchr(from, ' '); at != NULL; at = strchr(at + 1, ' ')) {
        size_t key = strspn(at + 1, "abcdefghijklmnopqrstuvwxyz_");

        if (key > 0 && at[1 + key] == '=' && (text[0] != '"' || (at > from && at[-1] == '"')))
            return (size_t)(at - text);
    }
    return strlen(text);
}

/* Returns whether the key's value is printed with %s or is quoted. */
static bool is_text(const char *format, struct str key)
{
    for (const char *at = format; at != NULL; at = strchr(at, ' ')) {
        at += *at == ' ';
        if (strncmp(at, key.at, key.length) != 0 || at[key.length] != '=')
            continue;
        at += key.length + 1;
        if (*at == '%')
            at += 1 + strspn(at + 1, "-+ #0123456789.*hljzt");
        return *at == 's' || *at == '"';
    }
    return false;
}

static bool is_literal(struct str value)
{
    int64_t number;

    return str_parse_i64(value, &number) || str_equal_text(value, "true") || str_equal_text(value, "false");
}

/* Converts "key=value key=\"value with spaces\"" to JSON fields. The format decides their types, so a
 * topic named 2024 is still a string. */
static void add_json_pairs(struct line *line, const char *text, const char *format)
{
    while (*text != '\0' && line->length < LINE_BYTES_MAX - 4 * LINE_END_BYTES) {
        const char *equals = strchr(text, '=');
        struct str key;
        struct str value;

        if (equals == NULL || equals - text > (ptrdiff_t)LINE_END_BYTES)
            return;
        value = str_of_bytes(equals + 1, value_length(equals + 1));
        key = str_of_bytes(text, (size_t)(equals - text));
        add_to_line(line, ",\"%.*s\":", STR_FORMAT(key));
        text = value.at + value.length;
        text += *text == ' ';
        if (is_literal(value) && !is_text(format, key)) {
            add_to_line(line, "%.*s", STR_FORMAT(value));
            continue;
        }
        if (value.length >= 2 && value.at[0] == '"')
            value = str_of_bytes(value.at + 1, value.length - 2);
        add_json_text(line, value);
    }
}

void logger_event(struct logger_site *site, enum logger_level level, const char *event, const char *format,
                  ...)
{
    struct line line = {.length = 0};
    bool json = atomic_load_explicit(&logger_json, memory_order_relaxed);
    char text[LINE_BYTES_MAX];
    char second[sizeof "2026-11-24T12:00:00"];
    struct timespec now;
    struct tm parts;
    unsigned suppressed;
    va_list arguments;

    if ((int)level > logger_level_of(logger_of(event)))
        return;
    clock_gettime(CLOCK_REALTIME, &now);
    if (!site_admits(site, now.tv_sec, &suppressed))
        return;
    gmtime_r(&now.tv_sec, &parts);
    strftime(second, sizeof second, "%Y-%m-%dT%H:%M:%S", &parts);
    va_start(arguments, format);
    vsnprintf(text, sizeof text, format, arguments);
    va_end(arguments);
    add_to_line(&line, "%s", journal_prefix(priorities[level]));
    if (json) {
        add_to_line(&line, "{\"time\":\"%s.%03ldZ\",\"level\":\"%s\",\"event\":\"%s\"", second,
                    now.tv_nsec / 1000000, level_names[level], event);
        add_json_pairs(&line, text, format);
    } else {
        if (!journal_is_stderr()) /* the journal records the time itself */
            add_to_line(&line, "%s.%03ldZ ", second, now.tv_nsec / 1000000);
        add_to_line(&line, "%s %s ", level_labels[level], event);
        add_safe(&line, text);
    }
    if (suppressed > 0)
        add_to_line(&line, json ? ",\"suppressed\":%u" : " suppressed=%u", suppressed);
    add_to_line(&line, json ? "}\n" : "\n");
    log_buffer_add(str_of_bytes(line.bytes, line.length), site->kind);
}
