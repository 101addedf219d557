#include "broker/metadata/extra_configs.h"

#include "protocol/record_batch.h"

#include <inttypes.h>
#include <strings.h>

#define RESERVED_PREFIX "penstock.config."
#define TOPIC_PREFIX    RESERVED_PREFIX "topic."
#define GROUP_PREFIX    RESERVED_PREFIX "group."
#define TOPIC_BYTES_MAX 249

/* No name may end in another name of its resource type, because a group id can contain dots. */
const struct extra_config_row extra_config_rows[EXTRA_CONFIG_COUNT] = {
#define EXTRA_CONFIG(id, resource, name, type, min, max, initial, text)                                      \
    {name, METADATA_RESOURCE_##resource, EXTRA_##type, min, max, initial, text},
#include "broker/metadata/extra_configs.def"
#undef EXTRA_CONFIG
};

enum extra_config extra_config_find(enum metadata_resource resource, struct str name)
{
    for (int i = 0; i < EXTRA_CONFIG_COUNT; i++) {
        if (extra_config_rows[i].resource == resource && str_equal_text(name, extra_config_rows[i].name))
            return (enum extra_config)i;
    }
    return EXTRA_CONFIG_COUNT;
}

/* ---- values ---- */

static bool cut_extra_prefix(struct str *text, const char *prefix)
{
    size_t length = strlen(prefix);

    if (text->length < length || memcmp(text->at, prefix, length) != 0)
        return false;
    *text = str_of_bytes(text->at + length, text->length - length);
    return true;
}

static bool is_extra_word(struct str value, const char *word)
{
    return value.length == strlen(word) && strncasecmp(value.at, word, value.length) == 0;
}

static bool is_extra_list(const struct extra_config_row *row)
{
    return row->type == EXTRA_LONG_LIST || row->type == EXTRA_INDEX_LIST;
}

/* kafka-configs needs brackets around a list and removes them. Other tools pass them on. */
static struct str without_brackets(struct str list)
{
    if (list.length >= 2 && list.at[0] == '[' && list.at[list.length - 1] == ']')
        return str_of_bytes(list.at + 1, list.length - 2);
    return list;
}

static bool is_extra_number(const struct extra_config_row *row, struct str value)
{
    int64_t number;

    return str_parse_i64(value, &number) && number >= row->min && number <= row->max;
}

static bool has_valid_items(const struct extra_config_row *row, struct str list)
{
    unsigned count = 0;
    struct str item;

    for (list = str_items(without_brackets(list)); str_next_item(&list, &item); count++) {
        if (row->type == EXTRA_LONG_LIST
                ? !is_extra_number(row, item)
                : !str_equal_text(item, "key") && (!cut_extra_prefix(&item, "header:") || item.length == 0))
            return false;
    }
    return count <= EXTRA_LIST_ITEMS_MAX;
}

static bool is_usable_topic_name(struct str name)
{
    for (size_t i = 0; i < name.length; i++) {
        char c = name.at[i];

        if ((c < 'a' || c > 'z') && (c < 'A' || c > 'Z') && (c < '0' || c > '9') && c != '.' && c != '_' &&
            c != '-')
            return false;
    }
    return name.length <= TOPIC_BYTES_MAX && !str_equal_text(name, ".") && !str_equal_text(name, "..") &&
           !cut_extra_prefix(&name, "__");
}

static bool split_filter(struct str filter, struct str *ret_name, struct str *ret_values)
{
    *ret_values = filter;
    return str_next_part(ret_values, ':', ret_name) && ret_name->length > 0 && !str_is_null(*ret_values);
}

static bool is_valid_filter(struct str filter)
{
    struct str name;
    struct str values;
    struct str value;

    if (!split_filter(filter, &name, &values))
        return filter.length == 0;
    while (str_next_part(&values, '|', &value)) {
        if (value.length == 0)
            return false;
    }
    return true;
}

bool extra_filter_matches(struct str filter, struct str raw_headers)
{
    struct record_header header;
    struct str name;
    struct str values;
    struct str value;

    if (!split_filter(filter, &name, &values))
        return filter.length == 0;
    while (record_header_next(&raw_headers, &header)) {
        if (!str_equal(header.key, name))
            continue;
        for (struct str rest = values; str_next_part(&rest, '|', &value);) {
            if (str_equal(header.value, value))
                return true;
        }
    }
    return false;
}

static bool fits_extra_type(const struct extra_config_row *row, struct str value)
{
    switch (row->type) {
    case EXTRA_BOOL:
        return is_extra_word(value, "true") || is_extra_word(value, "false");
    case EXTRA_LONG:
        return is_extra_number(row, value);
    case EXTRA_TOPIC_NAME:
        return is_usable_topic_name(value);
    case EXTRA_FILTER:
        return is_valid_filter(value);
    case EXTRA_ORDER:
        return str_equal_text(value, "none") || str_equal_text(value, "key");
    case EXTRA_LONG_LIST:
    case EXTRA_INDEX_LIST:
        break;
    }
    return has_valid_items(row, value);
}

bool extra_config_is_valid(enum extra_config which, struct str value, struct buf *reason)
{
    static const char *const expected[] = {
        [EXTRA_BOOL] = "true or false",
        [EXTRA_LONG] = "a whole number",
        [EXTRA_LONG_LIST] = "a list of at most 32 whole numbers",
        [EXTRA_TOPIC_NAME] = "the name of a topic that does not begin with __",
        [EXTRA_FILTER] = "a header's name and its values, such as tag:a|b",
        [EXTRA_ORDER] = "none or key",
        [EXTRA_INDEX_LIST] = "a list of at most 32 items, each key or header:NAME",
    };
    const struct extra_config_row *row = &extra_config_rows[which];
    bool is_short = value.length <= EXTRA_VALUE_BYTES_MAX;

    if (!str_is_null(value) && is_short && fits_extra_type(row, value))
        return true;
    if (reason == NULL)
        return false;
    if (str_is_null(value) || !is_short) {
        buf_printf(reason, "Configuration %s needs a value of at most %d bytes", row->name,
                   EXTRA_VALUE_BYTES_MAX);
        return false;
    }
    buf_printf(reason, "Invalid value %.*s for configuration %s: Expected %s", STR_FORMAT(value), row->name,
               expected[row->type]);
    if (row->type == EXTRA_LONG || row->type == EXTRA_LONG_LIST)
        buf_printf(reason, " from %" PRId64 " to %" PRId64, row->min, row->max);
    return false;
}

/* ---- keys ---- */

struct str extra_config_key(enum extra_config which, const struct uuid *topic_id, struct str group,
                            char room[EXTRA_KEY_BYTES_MAX])
{
    const struct extra_config_row *row = &extra_config_rows[which];
    bool of_topic = row->resource == METADATA_RESOURCE_TOPIC;
    char id[UUID_TEXT_LENGTH + 1];
    struct str owner = group;
    char *end;

    if (of_topic) {
        uuid_format(topic_id, id);
        owner = str_of(id);
    }
    if (owner.length == 0 || owner.length > EXTRA_GROUP_BYTES_MAX)
        return str_null();
    end = mempcpy(stpcpy(room, of_topic ? TOPIC_PREFIX : GROUP_PREFIX), owner.at, owner.length);
    *end++ = '.';
    return str_of_bytes(room, (size_t)(stpcpy(end, row->name) - room));
}

bool extra_key_is_reserved(struct str key)
{
    return cut_extra_prefix(&key, TOPIC_PREFIX) || cut_extra_prefix(&key, GROUP_PREFIX);
}

static bool parse_extra_key(struct str key, struct extra_entry *ret)
{
    struct str rest = key;
    bool of_topic = cut_extra_prefix(&rest, TOPIC_PREFIX);

    if (!of_topic && !cut_extra_prefix(&rest, GROUP_PREFIX))
        return false;
    for (int i = 0; i < EXTRA_CONFIG_COUNT; i++) {
        const struct extra_config_row *row = &extra_config_rows[i];
        size_t length = strlen(row->name);
        struct str owner;

        if ((row->resource == METADATA_RESOURCE_TOPIC) != of_topic || rest.length < length + 2)
            continue;
        owner = str_of_bytes(rest.at, rest.length - length - 1);
        if (rest.at[owner.length] != '.' || memcmp(rest.at + owner.length + 1, row->name, length) != 0)
            continue;
        *ret = (struct extra_entry){.key = key, .which = (enum extra_config)i};
        if (!of_topic)
            ret->group = owner;
        return !of_topic || (owner.length == UUID_TEXT_LENGTH && uuid_parse(owner, &ret->topic_id));
    }
    return false;
}

/* ---- the image ---- */

static const struct metadata_configs *cluster_wide_configs(const struct metadata_image *image)
{
    return metadata_configs_find(image, METADATA_RESOURCE_BROKER, STR_LITERAL(""));
}

bool extra_config_next(const struct metadata_image *image, unsigned *cursor, struct extra_entry *ret)
{
    const struct metadata_configs *all = cluster_wide_configs(image);

    while (all != NULL && *cursor < all->count) {
        const struct metadata_config *config = &all->configs[(*cursor)++];

        if (parse_extra_key(config->name, ret)) {
            ret->value = config->value;
            return true;
        }
    }
    return false;
}

struct str extra_config_stored(const struct metadata_image *image, enum extra_config which, struct str owner)
{
    const struct metadata_configs *all = cluster_wide_configs(image);
    const struct metadata_topic *topic = NULL;
    char room[EXTRA_KEY_BYTES_MAX];
    struct str key;

    if (all == NULL)
        return str_null();
    if (extra_config_rows[which].resource == METADATA_RESOURCE_TOPIC) {
        topic = metadata_topic_find(image, owner);
        if (topic == NULL || topic->internal)
            return str_null();
    }
    key = extra_config_key(which, topic == NULL ? NULL : &topic->id, owner, room);
    return str_is_null(key) ? key : metadata_config_get(all, key);
}

struct str extra_config_text(const struct metadata_image *image, enum extra_config which, struct str owner)
{
    const struct extra_config_row *row = &extra_config_rows[which];
    struct str value = extra_config_stored(image, which, owner);

    if (!extra_config_is_valid(which, value, NULL))
        return str_of(row->initial);
    return is_extra_list(row) ? without_brackets(value) : value;
}

bool extra_config_is_unusable(const struct metadata_image *image, enum extra_config which, struct str owner)
{
    struct str value = extra_config_stored(image, which, owner);

    return !str_is_null(value) && !extra_config_is_valid(which, value, NULL);
}

int64_t extra_config_number(const struct metadata_image *image, enum extra_config which, struct str owner)
{
    struct str value = extra_config_text(image, which, owner);
    int64_t number;

    return str_parse_i64(value, &number) ? number : is_extra_word(value, "true");
}
