/* Logs events for operators, one line each, with time, level, event name and key=value pairs:
 *
 *    2026-11-24T12:00:00.123Z WARN  conn.garbage peer=127.0.0.1:4711 reason="frame too large"
 *
 * In JSON mode each line is an object that starts with "time", "level" and "event".
 *
 * The level is checked before anything is formatted. Each call site is limited to a few lines per second
 * and reports how many it suppressed. Control characters in values are written as \xNN, so an event never
 * spans lines. Any thread. */
#ifndef PENSTOCK_COMMON_OS_LOGGER_H
#define PENSTOCK_COMMON_OS_LOGGER_H

#include "common/os/log_buffer.h"
#include "common/status.h"

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

enum logger_level {
    LOGGER_ERROR,
    LOGGER_WARN,
    LOGGER_INFO,
    LOGGER_DEBUG,
};

/* The rate limit of one call site, in a static variable. */
struct logger_site {
    _Atomic int64_t window_s; /* the second being counted */
    _Atomic unsigned lines;   /* lines in that second */
    _Atomic unsigned suppressed;
    enum log_line_kind kind;
};

#define LOGGER_LINES_PER_SECOND 10u

extern _Atomic int logger_level; /* the highest level of any logger; initially LOGGER_INFO */

void logger_set_level(enum logger_level level);                    /* of the root logger */
bool logger_parse_level(const char *name, enum logger_level *ret); /* error, warn, info, debug */

/* The first part of an event's name selects its logger ("log" for "log.recovery.cut"). Other events use
 * the root logger, number 0. A logger without its own level inherits the root's. */
#define LOGGERS_MAX  64u
#define LOGGER_UNSET (-100)

void logger_define(const char *const *names, unsigned count); /* call before starting threads */
unsigned logger_count(void);
const char *logger_name(unsigned logger);
int logger_level_of(unsigned logger); /* the effective level */
/* Accepts any level: below LOGGER_ERROR prints nothing, and above LOGGER_DEBUG prints everything.
 * LOGGER_UNSET inherits the root's level. */
void logger_set_level_of(unsigned logger, int level);
void logger_set_json(bool json);

/* `format` must produce "key=value key=\"value with spaces\"". In JSON mode, a value that is quoted or
 * printed with %s is a string. Otherwise integers, true and false keep their type. */
void logger_event(struct logger_site *site, enum logger_level level, const char *event, const char *format,
                  ...) PRINTF_LIKE(4, 5);

#define LOG_EVENT(level, event, ...)                                                                         \
    do {                                                                                                     \
        static struct logger_site logger_site_here;                                                          \
        if ((int)(level) <= atomic_load_explicit(&logger_level, memory_order_relaxed))                       \
            logger_event(&logger_site_here, level, event, __VA_ARGS__);                                      \
    } while (0)

#define LOG_ERROR(event, ...) LOG_EVENT(LOGGER_ERROR, event, __VA_ARGS__)
#define LOG_WARN(event, ...)  LOG_EVENT(LOGGER_WARN, event, __VA_ARGS__)
#define LOG_INFO(event, ...)  LOG_EVENT(LOGGER_INFO, event, __VA_ARGS__)
#define LOG_DEBUG(event, ...) LOG_EVENT(LOGGER_DEBUG, event, __VA_ARGS__)

#endif
