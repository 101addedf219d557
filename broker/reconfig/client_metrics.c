#include "broker/reconfig/client_metrics.h"

#include "common/text/regex.h"
#include "protocol/error_codes.h"

#define INTERVAL_MS_MIN 100
#define INTERVAL_MS_MAX 3600000

const struct client_metrics_row client_metrics_rows[CLIENT_METRICS_CONFIG_COUNT] = {
    {"interval.ms", "300000", "The interval at which a client pushes its metrics.", false},
    {"match", "", "The clients to which the subscription applies: name=pattern, separated by commas.", true},
    {"metrics", "", "Prefixes of metric names, separated by commas; * for all.", true},
};

static const char *const match_names[] = {"client_id",
                                          "client_instance_id",
                                          "client_software_name",
                                          "client_software_version",
                                          "client_source_address",
                                          "client_source_port"};

static int16_t check_interval(struct str value, struct buf *reason)
{
    int64_t interval_ms;

    if (!str_parse_i64(value, &interval_ms) || interval_ms < INT32_MIN || interval_ms > INT32_MAX) {
        buf_printf(reason, "Invalid value %.*s for configuration interval.ms: Not a number of type INT",
                   STR_FORMAT(value));
        return KAFKA_INVALID_CONFIG;
    }
    if (interval_ms >= INTERVAL_MS_MIN && interval_ms <= INTERVAL_MS_MAX)
        return KAFKA_NONE;
    buf_printf(reason, "Invalid value %.*s for interval.ms, interval must be between %d and %d (1 hour)",
               STR_FORMAT(value), INTERVAL_MS_MIN, INTERVAL_MS_MAX);
    return KAFKA_INVALID_REQUEST;
}

/* Returns true for a valid match pattern, such as "client_id=a.*". */
static bool is_match(struct str item)
{
    const char *equals = memchr(item.at, '=', item.length);
    struct str name = equals == NULL ? item : str_of_bytes(item.at, (size_t)(equals - item.at));
    struct str pattern =
        str_of_bytes(item.at + name.length + 1, equals == NULL ? 0 : item.length - name.length - 1);
    char error[REGEX_ERROR_BYTES];
    struct regex *regex = NULL;
    size_t i = 0;

    while (name.length > 0 && name.at[name.length - 1] == ' ')
        name.length--;
    while (i < sizeof match_names / sizeof match_names[0] && !str_equal_text(name, match_names[i]))
        i++;
    if (i == sizeof match_names / sizeof match_names[0] || pattern.length == 0 ||
        memchr(pattern.at, '=', pattern.length) != NULL || regex_new(pattern, &regex, error) != PST_OK)
        return false;
    regex_free(regex);
    return true;
}

static int16_t check_list(const char *name, struct str value, bool matches, struct buf *reason)
{
    struct str rest = str_items(value);
    struct str item;

    while (str_next_item(&rest, &item)) {
        if (item.length == 0) {
            buf_printf(reason, "Configuration '%s' values must not be empty.", name);
            return KAFKA_INVALID_CONFIG;
        }
    }
    rest = str_items(value);
    while (matches && str_next_item(&rest, &item)) {
        if (!is_match(item)) {
            buf_printf(reason, "Illegal client matching pattern: %.*s", STR_FORMAT(item));
            return KAFKA_INVALID_CONFIG;
        }
    }
    return KAFKA_NONE;
}

int16_t client_metrics_check(struct str name, struct str value, struct buf *reason)
{
    for (int i = 0; i < CLIENT_METRICS_CONFIG_COUNT; i++) {
        const struct client_metrics_row *row = &client_metrics_rows[i];

        if (str_equal_text(name, row->name))
            return row->list ? check_list(row->name, value, strcmp(row->name, "match") == 0, reason)
                             : check_interval(value, reason);
    }
    buf_printf(reason, "Unknown client metrics configuration: %.*s", STR_FORMAT(name));
    return KAFKA_INVALID_REQUEST;
}

struct str client_metrics_value(const struct client_metrics_row *row, const struct metadata_configs *own,
                                struct arena *arena)
{
    struct str value = metadata_config_get(own, str_of(row->name));
    struct str item;
    char *text;
    size_t length = 0;

    if (str_is_null(value))
        return str_of(row->value);
    text = arena_alloc(arena, value.length + 1);
    if (text == NULL || !row->list)
        return text == NULL ? str_null() : value;
    while (str_next_item(&value, &item)) {
        if (str_list_has(str_of_bytes(text, length), item))
            continue;
        if (length > 0)
            text[length++] = ',';
        memcpy(text + length, item.at, item.length);
        length += item.length;
    }
    return str_of_bytes(text, length);
}
