/* The logger prints events for operators, one line each: time, level, event name, key=value pairs.
 *
 *   2026-11-24T12:00:00.123Z WARN  conn.garbage peer=127.0.0.1:4711 reason="frame too large"
 *
 * or the same as a JSON object, with "time", "level" and "event" in front.
 *
 * Any thread.  The level is tested before anything is formatted; each call site is limited to a few lines a
 * second and says how many it left out.  Control characters in values are shown as \xNN, so a line
 * stays a line. */
#ifndef PENSTOCK_COMMON_OS_LOGGER_H
#define PENSTOCK_COMMON_OS_LOGGER_H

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

/* Per call site, static. */
struct logger_site {
    _Atomic int64_t window_s; /* the second being counted */
    _Atomic unsigned lines;   /* in it */
    _Atomic unsigned suppressed;
};

#define LOGGER_LINES_PER_SECOND 10u

extern _Atomic int logger_level; /* the highest of any logger; LOGGER_INFO at start */

void logger_set_level(enum logger_level level);                    /* of root */
bool logger_parse_level(const char *name, enum logger_level *ret); /* error, warn, info, debug */

/* An event belongs to the logger its name begins with ("log" of "log.recovery.cut"), else to root, number 0.
 * A logger without a level of its own follows root. */
#define LOGGERS_MAX  32u
#define LOGGER_UNSET (-100)

void logger_define(const char *const *names, unsigned count); /* before there are other threads */
unsigned logger_count(void);
const char *logger_name(unsigned logger);
int logger_level_of(unsigned logger); /* the one in force */
/* Any number: below LOGGER_ERROR nothing is printed, above LOGGER_DEBUG everything.  LOGGER_UNSET: as root.
 */
void logger_set_level_of(unsigned logger, int level);
void logger_set_fd(int fd); /* 2 at start */
void logger_set_json(bool json);

/* The format gives "key=value key=\"value with blanks\"".  In JSON what it prints with %s is text; other
 * whole numbers, true and false are themselves. */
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
