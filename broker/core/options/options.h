/* The daemon's options. Each has a row in options.def, from which the sample file and the reference are
 * also generated.
 *
 * Threads: the options are filled before any thread starts; afterwards only the control thread changes
 * reloadable fields. Other threads read their numbers and flags with OPTION_NOW, and never their strings. */
#ifndef PENSTOCK_BROKER_CORE_OPTIONS_OPTIONS_H
#define PENSTOCK_BROKER_CORE_OPTIONS_OPTIONS_H

#include "broker/core/options/option_value.h"

#define OPTION_FIELD_BOOL(name)                                        bool name;
#define OPTION_FIELD_INT(name)                                         int64_t name;
#define OPTION_FIELD_DOUBLE(name)                                      double name;
#define OPTION_FIELD_STR(name)                                         char *name;

#define OPTION(field, key, type, initial, min, max, flags, unit, text) OPTION_FIELD_##type(field)
struct broker_options {
#include "broker/core/options/options.def"
    uint8_t set[40]; /* bit i: row i was set explicitly */
    struct listener_setting *listener_settings;
    unsigned listener_setting_count;
    struct written_text *written;
    unsigned written_count;
    uint8_t set_by_synonym; /* bit i: the value came from synonym i of options_set.c; not copied */
    bool names_zookeeper;   /* zookeeper.connect is set */
    bool has_two_hosts; /* PLAINTEXT is advertised as localhost to clients outside the container's network */
    bool lacks_file;    /* a setting was refused because a file could not be read; not copied */
    bool strict_providers; /* references are resolved only if config.providers is set */
};
#undef OPTION

#define LISTENER_PREFIX "listener.name."

/* A per-listener setting, such as "listener.name.internal.ssl.client.auth". */
struct listener_setting {
    char *key;
    const struct option_row *row; /* the row of "ssl.client.auth" */
    union option_value value;
};

/* A setting as it was written. Kept for values that contain a config provider reference, for
 * "config.providers...", for the settings that options_check_ignored examines, and for the controller's. */
struct written_text {
    char *key;
    char *text;
};

#define OPTION_NOW(options, field) __atomic_load_n(&(options)->field, __ATOMIC_RELAXED)
/* Returns whether `text` begins with a string field, which may be reloadable. Any thread; takes a lock. */
bool option_is_prefix_of(char *const *option, struct str text);

const struct option_row *options_rows(unsigned *ret_count);

MUST_CHECK enum pst_status options_init(struct broker_options *options); /* sets all defaults; PST_NOMEM */
void options_free(struct broker_options *options);
/* Copies every value, and whether it was set, into the initialised `to`. After PST_NOMEM the copy is
 * incomplete. */
MUST_CHECK enum pst_status options_copy(struct broker_options *to, const struct broker_options *from);
MUST_CHECK enum pst_status options_copy_row(struct broker_options *to, const struct broker_options *from,
                                            const struct option_row *row);
/* Copies the per-listener settings that are RELOADABLE. */
MUST_CHECK enum pst_status options_reload_listeners(struct broker_options *to,
                                                    const struct broker_options *from);

/* Sets one option. `where` ("file:12" or "--set") begins the messages. Returns PST_INVALID, with the
 * reason in `messages`, for an invalid value or for a Kafka setting that would be unsafe to ignore. An
 * unknown key returns PST_OK and adds a warning that suggests the nearest known key. */
MUST_CHECK enum pst_status options_set(struct broker_options *options, const char *key, const char *value,
                                       const char *where, struct buf *messages);
/* Reads a properties file. Returns PST_NOT_FOUND, PST_DENIED, PST_IO, PST_FULL (over 1 MB), or PST_INVALID
 * if the path is not a regular file, the file is UTF-16 or has a NUL, or options_set refuses a line. Reports
 * every bad line. */
MUST_CHECK enum pst_status options_load(struct broker_options *options, const char *path,
                                        struct buf *messages);
/* Likewise, but skips the lines whose keys do not begin with `key_prefix`. References still find their
 * providers. */
MUST_CHECK enum pst_status options_load_part(struct broker_options *options, const char *path,
                                             const char *key_prefix, struct buf *messages);

/* Appends the effective value, the row's own or its fallback's, as a string. */
void options_format(const struct broker_options *options, const struct option_row *row, struct buf *out);
/* the effective value of an INT */
int64_t options_number(const struct broker_options *options, const struct option_row *row);
void options_format_default(const struct option_row *row, struct buf *out);
const struct option_row *options_find(const char *key); /* NULL if the key is unknown */
/* Returns the effective value, ignoring per-listener settings. */
union option_value options_value(const struct broker_options *options, const struct option_row *row);
/* Returns the key's struct written_text, or NULL if it has none. */
const char *options_written(const struct broker_options *options, const char *key);
/* Whether the value must not be shown: a SECRET, or a free-form string that came from a config provider. */
bool options_is_hidden(const struct broker_options *options, const struct option_row *row, const char *key);
/* Appends "key=value: message" to `reason`, and returns PST_INVALID. Shows a secret as "[hidden]" and a
 * config provider reference as it was written. */
enum pst_status options_refuse(const struct broker_options *options, const char *key, struct buf *reason,
                               const char *format, ...) PRINTF_LIKE(4, 5);
/* Returns `piece`, a part of the key's value, for such a message, or "..." if the value came from a config
 * provider. */
struct str options_piece(const struct broker_options *options, const char *key, struct str piece);
/* Finds a per-listener setting by its full key, or returns NULL. listener_options.h finds effective
 * values. */
const struct listener_setting *options_find_listener_setting(const struct broker_options *options,
                                                             struct str key);
/* Like options_find, but also accepts a key with a listener prefix. */
const struct option_row *options_find_base(const char *key);
/* Returns the row in a coarser unit that applies while this one is not set (log.retention.ms falls back to
 * .minutes, then .hours), or NULL if the row uses its own default. */
const struct option_row *options_fallback(const struct option_row *row);
/* Returns the factor that converts a fallback key's value to the finest unit (3,600,000 for .hours), or 1
 * for other keys. */
int64_t options_unit_factor(struct str key);
/* Whether the key has no row but is a synonym, or a Kafka setting that AlterConfigs must reject. */
bool options_is_known(const char *key);
/* Whether kafka_keys.def refuses this value, always or conditionally. The key may have a listener prefix. */
bool options_is_refused(const char *key, struct str value);
/* Refuses the settings whose verdict depends on other options (enum kafka_key_condition).  Returns
 * PST_INVALID, with "key=value: what is wrong" appended to `reason`. */
MUST_CHECK enum pst_status options_check_ignored(const struct broker_options *options, bool uses_tls,
                                                 struct buf *reason);
bool options_is_set(const struct broker_options *options, const struct option_row *row);
/* Whether the row or one of its fallbacks is set. */
bool options_is_set_in_any_unit(const struct broker_options *options, const struct option_row *row);
/* Appends the sample configuration file. */
void options_write_sample(struct buf *out);

#endif
