/* The daemon's options: one row each in options.def, which also makes the sample file and the manual.
 *
 * Threads: filled before any thread starts; afterwards the control thread alone changes reloadable fields.
 * Others read numbers and flags of them with OPTION_NOW, texts never. */
#ifndef PENSTOCK_BROKER_OPTIONS_OPTIONS_H
#define PENSTOCK_BROKER_OPTIONS_OPTIONS_H

#include "broker/options/option_value.h"

#define OPTION_FIELD_BOOL(name)                                        bool name;
#define OPTION_FIELD_INT(name)                                         int64_t name;
#define OPTION_FIELD_DOUBLE(name)                                      double name;
#define OPTION_FIELD_STR(name)                                         char *name;

#define OPTION(field, key, type, initial, min, max, flags, unit, text) OPTION_FIELD_##type(field)
struct broker_options {
#include "broker/options/options.def"
    uint8_t set[32]; /* bit i: row i was given by file or command line */
    struct listener_setting *listener_settings;
    unsigned listener_setting_count;
    struct written_text *written;
    unsigned written_count;
    uint8_t set_by_synonym; /* bit i: synonym i of options_set.c gave the value; not copied */
    bool names_zookeeper;   /* zookeeper.connect was given */
    bool strict_providers;  /* references count only if the file has config.providers */
};
#undef OPTION

#define LISTENER_PREFIX "listener.name."

/* What a listener has of its own: "listener.name.internal.ssl.client.auth". */
struct listener_setting {
    char *key;
    const struct option_row *row; /* of "ssl.client.auth" */
    union option_value value;
};

/* What was written for a key, where that refers to a value kept elsewhere, and each "config.providers...". */
struct written_text {
    char *key;
    char *text;
};

#define OPTION_NOW(options, field) __atomic_load_n(&(options)->field, __ATOMIC_RELAXED)

const struct option_row *options_rows(unsigned *ret_count);

MUST_CHECK enum pst_status options_init(struct broker_options *options); /* all defaults; PST_NOMEM */
void options_free(struct broker_options *options);
/* Every value and whether it was set; `to` is initialised.  PST_NOMEM: some are missing. */
MUST_CHECK enum pst_status options_copy(struct broker_options *to, const struct broker_options *from);
MUST_CHECK enum pst_status options_copy_row(struct broker_options *to, const struct broker_options *from,
                                            const struct option_row *row);
/* What listeners have of their own, as far as it is RELOADABLE. */
MUST_CHECK enum pst_status options_reload_listeners(struct broker_options *to,
                                                    const struct broker_options *from);

/* Sets one option.  `where` ("file:12" or "--set") begins the messages.  PST_INVALID: the value, with the
 * reason appended to `messages`, or a setting of Kafka's that restricts clients and would be lost; an unknown
 * key is PST_OK with a warning there, naming the nearest known one. */
MUST_CHECK enum pst_status options_set(struct broker_options *options, const char *key, const char *value,
                                       const char *where, struct buf *messages);
/* Reads a properties file.  PST_NOT_FOUND, PST_DENIED, PST_IO, PST_FULL (over 1 MB); PST_INVALID as
 * options_set (all bad lines are reported), or not a file of UTF-8. */
MUST_CHECK enum pst_status options_load(struct broker_options *options, const char *path,
                                        struct buf *messages);

/* The value in force as text ("true", "42", "…"): its own, or that of the fallbacks. */
void options_format(const struct broker_options *options, const struct option_row *row, struct buf *out);
int64_t options_number(const struct broker_options *options, const struct option_row *row); /* of an INT */
void options_format_default(const struct option_row *row, struct buf *out);
const struct option_row *options_find(const char *key); /* NULL: unknown */
/* The value in force for all listeners. */
union option_value options_value(const struct broker_options *options, const struct option_row *row);
/* NULL: just the value; see struct written_text. */
const char *options_written(const struct broker_options *options, const char *key);
/* Whether the value is nobody's business: a SECRET, or a text of one's own choice that is kept elsewhere. */
bool options_is_hidden(const struct broker_options *options, const struct option_row *row, const char *key);
/* Appends "key=value: text" to `reason`, with the value as messages may name it: what was written, or
 * "[hidden]".  PST_INVALID, always. */
enum pst_status options_refuse(const struct broker_options *options, const char *key, struct buf *reason,
                               const char *format, ...) PRINTF_LIKE(4, 5);
/* A piece of the key's value, for such a text; "..." where the value is kept elsewhere. */
struct str options_piece(const struct broker_options *options, const char *key, struct str piece);
/* By its whole key; NULL: no listener has it.  See listener_options.h for what counts. */
const struct listener_setting *options_find_listener_setting(const struct broker_options *options,
                                                             struct str key);
/* The same, also for what a listener has of its own. */
const struct option_row *options_find_base(const char *key);
/* The older key in a coarser unit that counts while this one is not set (log.retention.ms: .minutes, .hours);
 * NULL: none, the row has a default of its own. */
const struct option_row *options_fallback(const struct option_row *row);
/* What brings the value of such an older key into the finest unit (.hours: 3,600,000); 1 for other keys. */
int64_t options_unit_factor(struct str key);
/* A key of Kafka's that has no row: an older name, or one without meaning here. */
bool options_is_known(const char *key);
/* Whether a key that has no row, also one of a listener, restricts clients with this value. */
bool options_is_refused(const char *key, struct str value);
/* Refuses the settings whose verdict depends on other options (enum kafka_key_condition).  Returns
 * PST_INVALID, with "key=value: what is wrong" appended to `reason`. */
MUST_CHECK enum pst_status options_check_ignored(const struct broker_options *options, bool uses_tls,
                                                 struct buf *reason);
bool options_is_set(const struct broker_options *options, const struct option_row *row);
/* The sample configuration file. */
void options_write_sample(struct buf *out);

#endif
