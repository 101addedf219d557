/* A client's configuration.  Each key is a row of options.def, and has its string and its parsed value.
 *
 * Threads: a config belongs to the application.  A client has a private, immutable copy that any thread
 * may read. */
#ifndef PENSTOCK_CLIENT_CORE_CONFIG_H
#define PENSTOCK_CLIENT_CORE_CONFIG_H

#include "client/core/error.h"
#include "client/core/rdkafka_settings.h"

#define OPTION(id, key, type, low, high, preset, choices, doc) OPTION_##id,
enum option_id {
#include "client/core/options.def"
    OPTION_COUNT
};
#undef OPTION

/* auto.offset.reset, in the order of its choices, and then by_duration */
enum { RESET_TO_LATEST, RESET_TO_EARLIEST, RESET_NONE, RESET_BY_DURATION };

struct pst_config {
    int64_t number[OPTION_COUNT]; /* the number, 0 or 1, or the index in the choices */
    char *text[OPTION_COUNT];
    bool given[OPTION_COUNT];          /* set explicitly, even if to the default */
    bool ignored[RDKAFKA_IGNORED_MAX]; /* were set, but have no effect */
    pst_event_fn on_event;             /* may be NULL */
    void *event_arg;
    pst_login_fn on_login; /* may be NULL */
    void *login_arg;
};

/* Makes a copy and resolves the settings that depend on each other.  For example, idempotence is disabled
 * if acks, retries or the in-flight limit rule it out, unless it was enabled explicitly.  Can fail with
 * PST_ERR_INVALID_CONFIG or PST_ERR_NO_MEMORY. */
pst_err_t config_settle(const struct pst_config *config, struct pst_config **ret, struct pst_error *error);

/* Returns the key's name, such as "linger.ms". */
const char *config_key(enum option_id id);
/* Returns the key that a name or an alias stands for, or NULL. */
const char *config_canonical_key(const char *name);
/* Returns the pause before a retry, from retry.backoff.ms up to retry.backoff.max.ms. */
int64_t config_backoff_us(const struct pst_config *config, unsigned earlier_failures);
/* Returns how far back auto.offset.reset starts.  Its value must be RESET_BY_DURATION. */
int64_t config_reset_duration_ms(const struct pst_config *config);
/* Returns -1, 0 or 1. */
int16_t config_acks(const struct pst_config *config);
/* Returns the level for the codec in compression.type, as common/codec/compress.h counts it. */
int config_compress_level(const struct pst_config *config);

#endif
