#include "broker/core/security/audit.h"

#include "common/minmax.h"
#include "common/os/clock.h"
#include "common/os/logger.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#define DETAILS_BYTES_MAX 1536u
#define BUDGETS           256u
#define LOGIN_SITES       16u
#define LINE_COST_US      ((int64_t)1000000 / LOGGER_LINES_PER_SECOND)

/* ---- client-supplied strings ---- */

/* The number of bytes at the start of `text` that need escaping; a C1 control character has two. */
static size_t unsafe_length(struct str text)
{
    const uint8_t *at = (const uint8_t *)text.at;

    if (at[0] < 0x20 || at[0] == 0x7f || at[0] == '"' || at[0] == '\\')
        return 1;
    return text.length > 1 && at[0] == 0xc2 && at[1] >= 0x80 && at[1] < 0xa0 ? 2 : 0;
}

const char *audit_escape(struct str text, struct audit_text *ret)
{
    size_t length = 0;
    size_t i = 0;

    while (i < text.length && length < AUDIT_TEXT_BYTES_MAX) {
        size_t unsafe = unsafe_length(str_of_bytes(text.at + i, text.length - i));

        if (unsafe == 0)
            ret->text[length++] = text.at[i++];
        for (; unsafe > 0; unsafe--)
            length += (size_t)sprintf(ret->text + length, "\\x%02x", (uint8_t)text.at[i++]);
    }
    strcpy(ret->text + length, i < text.length ? "..." : "");
    return ret->text;
}

/* ---- changes ---- */

/* A token bucket for the repeats of one line. Another line takes it over, unless it has a count to report. */
static struct line_budget {
    _Atomic uint64_t line_hash;
    _Atomic int64_t full_at_us;
    _Atomic unsigned suppressed;
} budgets[BUDGETS];

static bool take_line(struct line_budget *budget, int64_t now_us)
{
    int64_t seen_us = atomic_load(&budget->full_at_us);
    int64_t next_us;

    do {
        next_us = max_i64(seen_us, now_us) + LINE_COST_US;
        if (next_us - now_us > AUDIT_BURST_LINES * LINE_COST_US) {
            atomic_fetch_add(&budget->suppressed, 1);
            return false;
        }
    } while (!atomic_compare_exchange_weak(&budget->full_at_us, &seen_us, next_us));
    return true;
}

bool audit_is_blocked(void)
{
    return log_buffer_is_full() && logger_level >= LOGGER_INFO;
}

void audit_change(const struct principal *principal, const char *event, const char *format, ...)
{
    struct logger_site site = {.kind = LOG_LINE_AUDIT};
    char details[DETAILS_BYTES_MAX];
    struct line_budget *budget;
    struct audit_text type, name;
    va_list arguments;
    uint64_t hash;

    va_start(arguments, format);
    vsnprintf(details, sizeof details, format, arguments);
    va_end(arguments);
    hash = str_hash(principal->name) ^ str_hash(principal->host) * 3 ^ str_hash(str_of(event)) * 5 ^
           str_hash(str_of(details)) * 7;
    budget = &budgets[hash % BUDGETS];
    if (budget->suppressed == 0 && atomic_exchange(&budget->line_hash, hash) != hash)
        budget->full_at_us = 0;
    if (budget->line_hash == hash) {
        if (!take_line(budget, clock_monotonic_us(&real_clock)))
            return;
        /* The logger reports a site's count with the first line of a second. */
        atomic_store(&site.suppressed, atomic_exchange(&budget->suppressed, 0));
    }
    logger_event(&site, LOGGER_INFO, event, "principal=\"%s:%s\" host=%.*s %s",
                 audit_escape(principal->type, &type), audit_escape(principal->name, &name),
                 STR_FORMAT(principal->host), details);
}

/* ---- refusals ---- */

static _Atomic uint64_t refused_logins;

uint64_t audit_refused_logins(void)
{
    return refused_logins;
}

void audit_login_refused(const char *peer, const char *mechanism, struct str user, struct str reason)
{
    static struct logger_site sites[LOGIN_SITES];
    const char *colon = strrchr(peer, ':');
    struct str host = colon == NULL ? str_of(peer) : str_of_bytes(peer, (size_t)(colon - peer));
    struct audit_text escaped_user, escaped_reason;

    refused_logins++;
    logger_event(&sites[str_hash(host) % LOGIN_SITES], LOGGER_WARN, "login.refused",
                 "peer=%s mechanism=%s user=\"%s\" reason=\"%s\"", peer, mechanism,
                 audit_escape(user, &escaped_user), audit_escape(reason, &escaped_reason));
}
