#include "broker/core/metadata/configs/config_rows.h"

#include "broker/core/options/options.h"
#include "common/bug.h"
#include "common/minmax.h"
#include "common/text/iso_duration.h"
#include "common/text/properties.h"

#include <ctype.h>
#include <inttypes.h>

#define DURATION_BYTES_MAX 64

const struct config_row config_rows[CONFIG_COUNT] = {
#define CONFIG(id, of, stored, removes, key, form, low, high, fallback, value, ...)                          \
    {.name = key,                                                                                            \
     .resource = METADATA_RESOURCE_##of,                                                                     \
     .storage = STORAGE_##stored,                                                                            \
     .removal = REMOVES_##removes,                                                                           \
     .type = CONFIG_##form,                                                                                  \
     .min = low,                                                                                             \
     .max = high,                                                                                            \
     .option = fallback,                                                                                     \
     .initial = value,                                                                                       \
     .text = __VA_ARGS__},
#include "broker/core/metadata/configs/config_rows.def"
#undef CONFIG
};

const struct config_row *config_row_find(enum metadata_resource resource, struct str name)
{
    for (const struct config_row *row = config_rows; row < config_rows + CONFIG_COUNT; row++) {
        if (row->resource == resource && str_equal_text(name, row->name))
            return row;
    }
    return NULL;
}

unsigned config_row_count(enum metadata_resource resource)
{
    unsigned count = 0;

    for (const struct config_row *row = config_rows; row < config_rows + CONFIG_COUNT; row++) {
        if (row->resource == resource)
            count++;
    }
    return count;
}

/* ---- parts of values ---- */

bool config_parse_bool(struct str value, bool *ret)
{
    *ret = str_is_word(value, "true");
    return *ret || str_is_word(value, "false");
}

/* Java's Duration ignores case and has no weeks. */
bool config_parse_duration(struct str value, int64_t *ret_ms)
{
    char upper[DURATION_BYTES_MAX] = "";

    if (!str_take_prefix(&value, "by_duration:") || value.length >= sizeof upper)
        return false;
    for (size_t i = 0; i < value.length; i++)
        upper[i] = (char)toupper((unsigned char)value.at[i]);
    return strlen(upper) == value.length && strchr(upper, 'W') == NULL && iso_duration_parse(upper, ret_ms);
}

bool config_parse_filter(struct str value, struct str *ret_header, struct str *ret_values)
{
    *ret_values = value;
    return str_next_part(ret_values, ':', ret_header) && ret_header->length > 0 && !str_is_null(*ret_values);
}

struct str config_without_brackets(struct str list)
{
    if (list.length >= 2 && list.at[0] == '[' && list.at[list.length - 1] == ']')
        return str_of_bytes(list.at + 1, list.length - 2);
    return list;
}

/* ---- values in effect ---- */

/* A start resolves thirty settings of each topic, so a row's option is looked up only once. */
const struct option_row *config_row_option(const struct config_row *row)
{
    static const struct option_row *_Atomic found[CONFIG_COUNT];

    if (row->option == NULL)
        return NULL;
    BUG_ON(row < config_rows || row >= config_rows + CONFIG_COUNT);
    if (found[row - config_rows] == NULL)
        found[row - config_rows] = options_find(row->option);
    return found[row - config_rows];
}

static int64_t current_option_number(const struct broker_options *options, const struct option_row *option)
{
    const void *field = (const char *)options + option->offset;

    if (options_fallback(option) != NULL)
        return options_number(options, option);
    return __atomic_load_n((const int64_t *)field, __ATOMIC_RELAXED);
}

int64_t config_option_number(const struct broker_options *options, const char *key)
{
    return current_option_number(options, options_find(key));
}

/* An option may mean "never" with any negative number, but a setting only with its minimum. */
static int64_t default_number(const struct config_row *row, const struct broker_options *options)
{
    int64_t number = 0;

    if (row->option == NULL) {
        str_parse_i64(str_of(row->initial), &number);
        return number;
    }
    number = current_option_number(options, config_row_option(row));
    return max_i64(number, row->min);
}

struct str config_own_value(enum config_id which, const struct metadata_configs *own)
{
    return properties_trim(metadata_config_get(own, str_of(config_rows[which].name)));
}

int64_t config_number(enum config_id which, const struct metadata_configs *own,
                      const struct broker_options *options)
{
    const struct config_row *row = &config_rows[which];
    int64_t number;

    if (!str_parse_i64(config_own_value(which, own), &number))
        return default_number(row, options);
    if (row->min_option != NULL)
        number = max_i64(number, config_option_number(options, row->min_option));
    if (row->max_option != NULL)
        number = min_i64(number, config_option_number(options, row->max_option));
    return number;
}

static bool is_whole_number(const struct config_row *row)
{
    return row->type == CONFIG_INT || row->type == CONFIG_LONG;
}

/* Kafka drops repeated items only from the lists of a subscription. */
static void put_normal_list(const struct config_row *row, struct str list, struct buf *out)
{
    bool is_set = row->resource == METADATA_RESOURCE_CLIENT_METRICS;
    struct str item;

    for (struct str rest = str_items(list); str_next_item(&rest, &item);) {
        struct str earlier = str_of_bytes(list.at, (size_t)(item.at - list.at));

        if (!is_set || !str_list_has(earlier, item))
            buf_printf(out, "%s%.*s", earlier.length == 0 ? "" : ",", STR_FORMAT(properties_trim(item)));
    }
}

/* Writes "+5" as 5, and TRUE as true. */
static void put_normal_value(const struct config_row *row, struct str value, struct buf *out)
{
    int64_t number;
    double real;
    bool flag;

    if (row->type == CONFIG_BOOL && config_parse_bool(value, &flag))
        buf_append_text(out, flag ? "true" : "false");
    else if (is_whole_number(row) && str_parse_i64(value, &number))
        buf_printf(out, "%" PRId64, number);
    else if (row->type == CONFIG_DOUBLE && str_parse_double(value, &real))
        buf_append_double(out, real);
    else if (config_is_list(row))
        put_normal_list(row, value, out);
    else
        buf_append_str(out, value);
}

void config_format(const struct config_row *row, struct str stored, const struct broker_options *options,
                   struct buf *out)
{
    if (!str_is_null(stored) && row->storage == STORAGE_EXTRA)
        buf_append_str(out, stored);
    else if (!str_is_null(stored))
        put_normal_value(row, properties_trim(stored), out);
    else if (row->option == NULL)
        buf_append_text(out, row->initial);
    else if (is_whole_number(row))
        buf_printf(out, "%" PRId64, default_number(row, options));
    else
        options_format(options, config_row_option(row), out);
}

/* A number below `least` means no limit. So does a value that is no number, which the broker will refuse. */
static int64_t retention_limit_of(struct str value, int64_t least)
{
    int64_t limit;

    return str_parse_i64(properties_trim(value), &limit) && limit >= least ? limit : INT64_MAX;
}

static bool is_switched_on(struct str value)
{
    bool is_on;

    return config_parse_bool(properties_trim(value), &is_on) && is_on;
}

static bool adds_list_item(struct str old, struct str list)
{
    for (struct str item; str_next_item(&list, &item);)
        if (!str_list_has(old, item))
            return true;
    return false;
}

bool config_keeps_fewer_records(struct str name, struct str old, struct str value)
{
    const struct config_row *row = config_row_find(METADATA_RESOURCE_TOPIC, name);

    if (row == NULL)
        return false;
    switch (row->removal) {
    case REMOVES_IF_LOWER:
        return retention_limit_of(value, 0) < retention_limit_of(old, 0);
    case REMOVES_IF_LOWER_NOT_0:
        return retention_limit_of(value, 1) < retention_limit_of(old, 1);
    case REMOVES_IF_OFF:
        return is_switched_on(old) && !is_switched_on(value);
    case REMOVES_IF_ADDED:
        return adds_list_item(old, value);
    case REMOVES_NEVER:
        break;
    }
    return false;
}
