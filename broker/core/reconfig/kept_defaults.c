#include "broker/core/reconfig/kept_defaults.h"

#include "broker/core/metadata/configs/extra_configs.h"
#include "common/bisect.h"
#include "common/os/logger.h"
#include "common/text/properties.h"
#include "protocol/health_report.h"

#include <inttypes.h>
#include <stdio.h>

/* Earlier releases also hide and preserve the settings that begin with "penstock.config.topic.". */
#define RECORD_PREFIX    "penstock.config.topic.defaults."
#define POLICY_KEY       "log.cleanup.policy"
#define KEPT_VALUE_BYTES 64
#define KEPT_TEXT_BYTES  2048

/* Retention by size is not listed, because its built-in default has no limit. Local retention is not listed,
 * because its built-in default is the total retention, and it removes only what the object store has. */
static const char *const kept_keys[] = {
    KEPT_RETENTION_KEY,
    POLICY_KEY,
    "log.cleaner.delete.retention.ms",
    "log.cleaner.min.compaction.lag.ms",
    "penstock.tier.delete.delay.ms",
};

const char *kept_default_key(unsigned index)
{
    return index < sizeof kept_keys / sizeof kept_keys[0] ? kept_keys[index] : NULL;
}

/* ---- records ---- */

static const struct metadata_configs *cluster_defaults_of(const struct metadata_image *image)
{
    return metadata_configs_find(image, METADATA_RESOURCE_BROKER, STR_LITERAL(""));
}

struct str kept_record_name(int32_t node_id, struct str key, char room[KEPT_NAME_BYTES])
{
    snprintf(room, KEPT_NAME_BYTES, RECORD_PREFIX "%" PRId32 ".%.*s", node_id, STR_FORMAT(key));
    return str_of(room);
}

struct str kept_record_value(const struct metadata_image *image, int32_t node_id, const char *key)
{
    char room[KEPT_NAME_BYTES];

    return metadata_config_get(cluster_defaults_of(image), kept_record_name(node_id, str_of(key), room));
}

static bool parse_record_name(struct str name, struct kept_record *ret)
{
    struct str node;
    int64_t id;

    if (!str_take_prefix(&name, RECORD_PREFIX) || !str_next_part(&name, '.', &node) ||
        !str_parse_i64(node, &id) || id < 0 || id > INT32_MAX || name.length == 0)
        return false;
    *ret = (struct kept_record){.node_id = (int32_t)id, .key = name};
    return true;
}

/* Returns the index of the first setting that can be a record. The settings are sorted by name, and a cluster
 * may have 20,000 of them. */
static unsigned first_record_index(const struct metadata_configs *all)
{
    size_t at;

    BISECT(at, all->count, str_compare(all->configs[at].name, STR_LITERAL(RECORD_PREFIX)) < 0);
    return (unsigned)at;
}

bool kept_record_next(const struct metadata_image *image, unsigned *cursor, struct kept_record *ret)
{
    const struct metadata_configs *all = cluster_defaults_of(image);

    if (all == NULL)
        return false;
    if (*cursor == 0)
        *cursor = first_record_index(all);
    while (*cursor < all->count && str_starts_with(all->configs[*cursor].name, RECORD_PREFIX)) {
        const struct metadata_config *config = &all->configs[(*cursor)++];

        if (parse_record_name(config->name, ret)) {
            ret->value = config->value;
            return true;
        }
    }
    return false;
}

bool kept_records_changed(const struct metadata_image *image, const struct metadata_delta *delta)
{
    struct config_diff diff = extra_diff_of(image, delta);
    struct kept_record record;

    for (struct str name; config_diff_next(&diff, &name);) {
        if (parse_record_name(name, &record) && !str_equal_text(record.key, KEPT_STATE_KEY))
            return true;
    }
    return false;
}

bool kept_defaults_are_confirmed(const struct metadata_image *image)
{
    struct str value = metadata_config_get(cluster_defaults_of(image), STR_LITERAL(CLEANUP_CONFIRMED_KEY));
    bool is_confirmed;

    return config_parse_bool(value, &is_confirmed) && is_confirmed;
}

/* ---- what the operator has written ---- */

static struct str dynamic_value_of_broker(const struct metadata_image *image, int32_t node_id,
                                          const struct option_row *row)
{
    char name[16];

    if ((row->flags & DYNAMIC) != DYNAMIC)
        return str_null();
    snprintf(name, sizeof name, "%" PRId32, node_id);
    return metadata_config_get(metadata_configs_find(image, METADATA_RESOURCE_BROKER, str_of(name)),
                               str_of(row->key));
}

bool kept_default_is_written(const struct kept_defaults *kept, const char *key)
{
    const struct option_row *row = options_find(key);

    return options_is_set_in_any_unit(kept->file, row) ||
           !str_is_null(dynamic_value_of_broker(kept->image, kept->node_id, row)) ||
           ((row->flags & DYNAMIC) == DYNAMIC &&
            !str_is_null(metadata_config_get(cluster_defaults_of(kept->image), str_of(key))));
}

/* Returns INT64_MAX for no limit, and for a value that the option cannot have. */
static int64_t kept_limit_of(const struct option_row *row, struct str value)
{
    int64_t limit;

    return str_parse_i64(properties_trim(value), &limit) && limit >= 0 && limit <= row->max ? limit
                                                                                            : INT64_MAX;
}

static bool keeps_more_than_built_in(const struct option_row *row, struct str value)
{
    if (strcmp(row->key, POLICY_KEY) == 0)
        return !str_list_has(value, STR_LITERAL("delete"));
    return kept_limit_of(row, value) > row->initial;
}

enum own_default kept_default_of_broker(const struct kept_defaults *kept, const char *key, struct buf *out)
{
    const struct option_row *row = options_find(key);
    struct str dynamic = dynamic_value_of_broker(kept->image, kept->node_id, row);

    if (!str_is_null(dynamic))
        buf_append_text(out, KEPT_DYNAMIC);
    else if (options_is_set_in_any_unit(kept->file, row))
        options_format(kept->file, row, out);
    else
        return OWN_DEFAULT_NOT_SET;
    return keeps_more_than_built_in(row, str_is_null(dynamic) ? buf_view(out) : dynamic)
               ? OWN_DEFAULT_KEEPS_MORE
               : OWN_DEFAULT_KEEPS_NO_MORE;
}

/* ---- what has gone missing ---- */

struct missing_default {
    char value[KEPT_VALUE_BYTES];
    bool is_unknown; /* the value keeps everything, because the record has no usable one */
};

static void merge_kept_limit(const struct option_row *row, const struct kept_record *record, bool is_first,
                             struct missing_default *ret)
{
    int64_t limit = kept_limit_of(row, record->value);
    int64_t number;

    if (!is_first && limit <= kept_limit_of(row, str_of(ret->value)))
        return;
    if (limit == INT64_MAX)
        limit = row->min < 0 ? -1 : row->max;
    snprintf(ret->value, sizeof ret->value, "%" PRId64, limit);
    ret->is_unknown = !str_parse_i64(record->value, &number);
}

/* Replaces KEPT_DYNAMIC by the setting's value, or by KEPT_CONFIRMED if the setting was deleted. */
static struct str resolve_kept_value(const struct metadata_image *image, int32_t node_id,
                                     const struct option_row *row, struct str value)
{
    if (!str_equal_text(value, KEPT_DYNAMIC))
        return value;
    value = dynamic_value_of_broker(image, node_id, row);
    return str_is_null(value) ? STR_LITERAL(KEPT_CONFIRMED) : properties_trim(value);
}

static bool find_missing_default(const struct kept_defaults *kept, const char *key,
                                 struct missing_default *ret)
{
    const struct option_row *row = options_find(key);
    struct str own = resolve_kept_value(kept->image, kept->node_id, row,
                                        kept_record_value(kept->image, kept->node_id, key));
    struct kept_record record;
    bool is_missing = false;

    *ret = (struct missing_default){0};
    if (kept_default_is_written(kept, key) || str_equal_text(own, KEPT_CONFIRMED) ||
        kept_defaults_are_confirmed(kept->image))
        return false;
    for (unsigned cursor = 0; kept_record_next(kept->image, &cursor, &record);) {
        if (!str_equal_text(record.key, key))
            continue;
        record.value = resolve_kept_value(kept->image, record.node_id, row, record.value);
        if (str_equal_text(record.value, KEPT_CONFIRMED) || !keeps_more_than_built_in(row, record.value))
            continue;
        if (strcmp(key, POLICY_KEY) != 0) /* compaction removes records too, so the policy stays empty */
            merge_kept_limit(row, &record, !is_missing, ret);
        is_missing = true;
    }
    return is_missing;
}

void kept_defaults_describe(const struct kept_defaults *kept, bool has_old_records, struct buf *out)
{
    size_t start = out->length;
    const char *key;

    for (unsigned i = 0; (key = kept_default_key(i)) != NULL; i++) {
        struct missing_default missing;

        if (!find_missing_default(kept, key, &missing)) {
            if (!has_old_records || strcmp(key, KEPT_RETENTION_KEY) != 0 ||
                kept_default_is_written(kept, key))
                continue;
            missing.is_unknown = true;
        }
        buf_printf(out, "%s is not set, but the data was kept for longer than its built-in default (", key);
        options_format_default(options_find(key), out);
        if (missing.is_unknown)
            buf_append_text(out, ") allows, so nothing expires by it. ");
        else if (strcmp(key, POLICY_KEY) == 0)
            buf_append_text(out, ") allows, so topics without a policy of their own keep all records. ");
        else
            buf_printf(out, ") allows, so the broker goes on with %s=%s. ", key, missing.value);
    }
    if (out->length > start)
        buf_append_text(out, "Put the value that you want into this broker's settings. To delete what the "
                             "built-in default does not keep, run `" CLEANUP_CONFIRM_COMMAND "`");
}

void kept_defaults_apply(const struct kept_defaults *kept, struct broker_options *options)
{
    struct buf text;
    const char *key;

    buf_init(&text, KEPT_TEXT_BYTES);
    for (unsigned i = 0; (key = kept_default_key(i)) != NULL; i++) {
        struct missing_default missing;

        if (find_missing_default(kept, key, &missing) &&
            options_set(options, key, missing.value, "the metadata", &text) != PST_OK)
            options->log_cleanup_paused =
                true; /* memory has run out, and the built-in default would delete */
    }
    buf_reset(&text);
    kept_defaults_describe(kept, false, &text);
    if (text.length > 0)
        LOG_WARN("options.missing", "text=\"%.*s\"", STR_FORMAT(buf_view(&text)));
    buf_free(&text);
}
