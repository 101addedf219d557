/* The settings of topics, groups and client metrics subscriptions: one row for each, in config_rows.def.
 * Thread: any, unless noted otherwise. */
#ifndef PENSTOCK_BROKER_CORE_METADATA_CONFIGS_CONFIG_ROWS_H
#define PENSTOCK_BROKER_CORE_METADATA_CONFIGS_CONFIG_ROWS_H

#include "broker/core/metadata/image/image.h"
#include "common/buf.h"

struct broker_options;
struct option_row;

enum config_id {
#define CONFIG(id, ...) id,
#include "broker/core/metadata/configs/config_rows.def"
#undef CONFIG
    CONFIG_COUNT
};

enum config_storage {
    STORAGE_KAFKA, /* with its resource, as in Kafka */
    STORAGE_EXTRA, /* as a cluster-wide broker setting, because Kafka does not know it (extra_configs.h) */
};

/* Which change of a setting removes records that the old value would have kept. A setting that only decides
 * how soon unwanted records go, or where records are stored, removes none. */
enum config_removal {
    REMOVES_NEVER,
    REMOVES_IF_LOWER,       /* a lower limit; a negative number means no limit */
    REMOVES_IF_LOWER_NOT_0, /* the same, but 0 also means no limit */
    REMOVES_IF_OFF,         /* a change from true to false */
    REMOVES_IF_ADDED,       /* a new item in the list */
};

enum config_value_type {
    CONFIG_BOOL,
    CONFIG_INT,
    CONFIG_LONG,
    CONFIG_DOUBLE,
    CONFIG_WORD,         /* one of the row's words, or of its option's */
    CONFIG_OFFSET_RESET, /* "earliest", "latest" or "by_duration:PT1H" */
    CONFIG_TOPIC_NAME,   /* empty: none */
    CONFIG_FILTER,       /* see record_selector.h */
    /* the lists */
    CONFIG_WORD_LIST,
    CONFIG_REPLICA_LIST, /* "*", or items of the form partition:broker */
    CONFIG_LONG_LIST,    /* "1000,5000" */
    CONFIG_INDEX_LIST,   /* "key,header:order-id" */
    CONFIG_MATCH_LIST,   /* "client_id=a.*" */
    CONFIG_TEXT_LIST,
};

struct config_row {
    const char *name;
    enum metadata_resource resource;
    enum config_storage storage;
    enum config_removal removal;
    enum config_value_type type;
    int64_t min; /* of a number, or of each number of a list */
    int64_t max;
    const char *option;  /* the broker option that supplies the default, or NULL */
    const char *initial; /* the default without an option */
    const char *text;    /* the description; NULL: that of the option, or none */
    /* optional */
    const char *words;      /* separated by ", " */
    const char *min_option; /* broker options that hold the limits of a number */
    const char *max_option;
    bool is_hidden;     /* responses list it only while it is set */
    bool has_no_effect; /* it is only stored and shown */
    bool is_in_kafka;   /* an extra setting that Kafka knows since 4.4 (config_home.h) */
};

extern const struct config_row config_rows[CONFIG_COUNT];

/* Returns NULL if this type of resource has no such setting. */
const struct config_row *config_row_find(enum metadata_resource resource, struct str name);
unsigned config_row_count(enum metadata_resource resource);
/* Returns the broker option that holds the row's default, or NULL. A row that names an option must be one of
 * config_rows. */
const struct option_row *config_row_option(const struct config_row *row);

static inline bool config_is_list(const struct config_row *row)
{
    return row->type >= CONFIG_WORD_LIST;
}

/* Appends the value in effect: `stored` in Kafka's normal form or, if it is null, the default. Only the
 * control thread may ask for a default that is a string. */
void config_format(const struct config_row *row, struct str stored, const struct broker_options *options,
                   struct buf *out);
/* Returns the value among a resource's own settings without the spaces around it, or a null string. For
 * STORAGE_KAFKA. `own` may be NULL. */
struct str config_own_value(enum config_id which, const struct metadata_configs *own);
/* Returns the number in effect, within the limits that the row's options set at the moment. A value that is
 * no number, as in a data directory that another program wrote, counts as not set. Only the control thread
 * may ask for a setting of a topic. */
int64_t config_number(enum config_id which, const struct metadata_configs *own,
                      const struct broker_options *options);
/* Returns the number that the option with this key has at the moment. */
int64_t config_option_number(const struct broker_options *options, const char *key);

/* Returns whether a topic keeps fewer records if its setting `name` changes from `old` to `value`. */
bool config_keeps_fewer_records(struct str name, struct str old, struct str value);

/* ---- parts of values; each returns false for another form ---- */

bool config_parse_bool(struct str value, bool *ret);
/* Parses "by_duration:PT1H". */
bool config_parse_duration(struct str value, int64_t *ret_ms);
/* Splits "tag:a|b" at its first colon. */
bool config_parse_filter(struct str value, struct str *ret_header, struct str *ret_values);
/* kafka-configs needs brackets around a list and removes them. Other tools pass them on. */
struct str config_without_brackets(struct str list);

#endif
