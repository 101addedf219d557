/* A client's configuration.  Each key is a row of options.def, and has its string and its parsed value.  The
 * library keeps its settings in it, and the broker keeps those of the mirror's source.
 *
 * Thread: the owner's; any, once the configuration no longer changes. */
#ifndef PENSTOCK_PROTOCOL_SETTINGS_CLIENT_CONFIG_H
#define PENSTOCK_PROTOCOL_SETTINGS_CLIENT_CONFIG_H

#include "common/status.h"
#include "common/str.h"
#include "protocol/settings/rdkafka_settings.h"

struct pst_event;
struct pst_login;
struct token_source;

#define OPTION(id, key, type, low, high, preset, choices, doc) OPTION_##id,
enum option_id {
#include "protocol/settings/options.def"
    OPTION_COUNT
};
#undef OPTION

/* auto.offset.reset, in the order of its choices, and then by_duration */
enum { RESET_TO_LATEST, RESET_TO_EARLIEST, RESET_NONE, RESET_BY_DURATION };

#define CONFIG_ERROR_BYTES 256

/* Says why a function has returned PST_INVALID.  It never has the value of a secret. */
struct config_error {
    char text[CONFIG_ERROR_BYTES];
};

/* The library's public header has this struct as an opaque type. */
struct pst_config {
    int64_t number[OPTION_COUNT]; /* the number, 0 or 1, or the index in the choices */
    char *text[OPTION_COUNT];
    bool given[OPTION_COUNT];          /* set explicitly, even if to the default */
    bool ignored[RDKAFKA_IGNORED_MAX]; /* were set, but have no effect */

    /* Only the library sets the rest.  The callbacks may be NULL. */
    void (*on_event)(const struct pst_event *event, void *arg);
    void *event_arg;
    void (*on_login)(struct pst_login *login, bool refused, void *arg);
    void *login_arg;
    /* Set together with on_login.  Creates the source of credentials that calls it. */
    enum pst_status (*open_login)(const struct pst_config *config, struct token_source **ret,
                                  struct config_error *error);
};

/* Returns the defaults, or NULL if memory runs out. */
struct pst_config *client_config_new(void);
/* Wipes the secrets.  Accepts NULL. */
void client_config_free(struct pst_config *config);
/* Fails with PST_INVALID for an unknown key or a bad value, or with PST_NOMEM. */
MUST_CHECK enum pst_status client_config_set(struct pst_config *config, const char *key, const char *value,
                                             struct config_error *error);
/* Returns NULL for an unknown key. */
const char *client_config_get(const struct pst_config *config, const char *key);
/* Resolves the backoffs and timeouts that depend on each other.  Fails with PST_INVALID without
 * an address. */
MUST_CHECK enum pst_status client_config_settle_link(struct pst_config *config, struct config_error *error);

/* Stores the message, unless `error` is NULL, and returns PST_INVALID. */
enum pst_status config_refuse(struct config_error *error, const char *format, ...) PRINTF_LIKE(2, 3);
/* Returns the key's name, such as "linger.ms". */
const char *config_key(enum option_id id);
/* Returns the key that a name or an alias stands for, or NULL. */
const char *config_canonical_key(const char *name);
/* Returns the most similar key, or NULL if none is similar. */
const char *config_nearest_key(const char *key);
/* Returns how far back auto.offset.reset starts.  Its value must be RESET_BY_DURATION. */
int64_t config_reset_duration_ms(const struct pst_config *config);

#endif
