#include "broker/core/metadata/configs/extra_configs.h"

#include "common/text/properties.h"

#define RESERVED_PREFIX "penstock.config."
#define TOPIC_PREFIX    RESERVED_PREFIX "topic."
#define GROUP_PREFIX    RESERVED_PREFIX "group."

/* No name may end in another name of its resource type, because a group id can contain dots. */
const struct config_row *const extra_config_rows[EXTRA_CONFIG_COUNT] = {
#define CONFIG(id, resource, storage, ...) EXTRA_IF_##storage(&config_rows[id])
#include "broker/core/metadata/configs/config_rows.def"
#undef CONFIG
};

enum extra_config extra_config_find(enum metadata_resource resource, struct str name)
{
    for (int i = 0; i < EXTRA_CONFIG_COUNT; i++) {
        if (extra_config_rows[i]->resource == resource && str_equal_text(name, extra_config_rows[i]->name))
            return (enum extra_config)i;
    }
    return EXTRA_CONFIG_COUNT;
}

/* ---- values ---- */

bool extra_config_is_valid(enum extra_config which, struct str value)
{
    struct buf no_reason;

    buf_init(&no_reason, 0);
    return !str_is_null(value) && config_value_is_valid(extra_config_rows[which], value, &no_reason);
}

bool extra_value_has_reference(struct str value)
{
    return value.length > 0 && memmem(value.at, value.length, "${", 2) != NULL;
}

/* ---- keys ---- */

struct str extra_config_key(enum extra_config which, const struct uuid *topic_id, struct str group,
                            char room[EXTRA_KEY_BYTES_MAX])
{
    const struct config_row *row = extra_config_rows[which];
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

struct str extra_topic_prefix(const struct uuid *topic_id, char room[EXTRA_KEY_BYTES_MAX])
{
    uuid_format(topic_id, stpcpy(room, TOPIC_PREFIX));
    return str_of(room);
}

bool extra_key_is_reserved(struct str key)
{
    if (str_equal_text(key, "penstock.tier.generation")) /* only a restore sets it */
        return true;
    return str_take_prefix(&key, TOPIC_PREFIX) || str_take_prefix(&key, GROUP_PREFIX);
}

static bool parse_extra_key(struct str key, struct extra_entry *ret)
{
    struct str rest = key;
    bool of_topic = str_take_prefix(&rest, TOPIC_PREFIX);

    if (!of_topic && !str_take_prefix(&rest, GROUP_PREFIX))
        return false;
    for (int i = 0; i < EXTRA_CONFIG_COUNT; i++) {
        const struct config_row *row = extra_config_rows[i];
        size_t length = strlen(row->name);
        struct str owner;

        if ((row->resource == METADATA_RESOURCE_TOPIC) != of_topic || rest.length < length + 2)
            continue;
        owner = str_of_bytes(rest.at, rest.length - length - 1);
        if (rest.at[owner.length] != '.' || memcmp(rest.at + owner.length + 1, row->name, length) != 0)
            continue;
        *ret = (struct extra_entry){.key = key, .which = (enum extra_config)i};
        if (of_topic)
            return owner.length == UUID_TEXT_LENGTH && uuid_parse(owner, &ret->topic_id);
        ret->group = owner;
        return owner.length <= EXTRA_GROUP_BYTES_MAX;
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

/* Returns the index of the first setting from `from` on whose name may end like a wanted one, or
 * the count. */
static unsigned find_wanted_ending(const struct metadata_configs *all,
                                   bool (*is_wanted)(enum extra_config which), unsigned from)
{
    unsigned first = all->count;

    for (int i = 0; i < EXTRA_CONFIG_COUNT; i++) {
        const uint8_t *found = NULL;

        if (is_wanted((enum extra_config)i))
            found = memchr(all->endings + from, metadata_config_ending(str_of(extra_config_rows[i]->name)),
                           first - from);
        if (found != NULL)
            first = (unsigned)(found - all->endings);
    }
    return first;
}

bool extra_config_next_if(const struct metadata_image *image, bool (*is_wanted)(enum extra_config which),
                          unsigned *cursor, struct extra_entry *ret)
{
    const struct metadata_configs *all = cluster_wide_configs(image);

    while (all != NULL && *cursor < all->count) {
        *cursor = find_wanted_ending(all, is_wanted, *cursor);
        if (extra_config_next(image, cursor, ret) && is_wanted(ret->which))
            return true;
    }
    return false;
}

static bool is_relay_link(enum extra_config which)
{
    return which == EXTRA_TOPIC_DELIVER_TO || which == EXTRA_TOPIC_COPY_OF;
}

bool extra_relay_link_next(const struct metadata_image *image, unsigned *cursor, struct extra_entry *ret)
{
    return extra_config_next_if(image, is_relay_link, cursor, ret);
}

bool extra_relay_link_next_naming(const struct metadata_image *image, const struct hashmap *topics,
                                  unsigned *cursor, struct extra_entry *ret)
{
    const struct metadata_configs *all = cluster_wide_configs(image);
    uint8_t delivers = metadata_config_ending(str_of(extra_config_rows[EXTRA_TOPIC_DELIVER_TO]->name));
    uint8_t copies = metadata_config_ending(str_of(extra_config_rows[EXTRA_TOPIC_COPY_OF]->name));

    while (all != NULL && *cursor < all->count) {
        unsigned at = (*cursor)++;
        const struct metadata_config *config = &all->configs[at];

        if ((all->endings[at] == delivers || all->endings[at] == copies) && config->value.length > 0 &&
            hashmap_get(topics, config->value) != NULL && parse_extra_key(config->name, ret) &&
            is_relay_link(ret->which)) {
            ret->value = config->value;
            return true;
        }
    }
    return false;
}

struct str extra_key_of(const struct metadata_image *image, enum extra_config which, struct str owner,
                        char room[EXTRA_KEY_BYTES_MAX])
{
    const struct metadata_topic *topic;

    if (extra_config_rows[which]->resource != METADATA_RESOURCE_TOPIC)
        return extra_config_key(which, NULL, owner, room);
    topic = metadata_topic_find(image, owner);
    return topic == NULL || topic->internal ? str_null() : extra_config_key(which, &topic->id, owner, room);
}

bool image_has_config_homes(const struct metadata_image *image)
{
    return metadata_feature_level(image, STR_LITERAL("share.version")) >= HOME_SHARE_VERSION;
}

struct config_places extra_config_places(const struct metadata_image *image, enum extra_config which,
                                         struct str owner)
{
    const struct config_row *row = extra_config_rows[which];
    struct str home =
        metadata_config_get(metadata_configs_find(image, row->resource, owner), str_of(row->name));
    struct config_places places = {.home = str_is_null(home) ? home : properties_trim(home),
                                   .has_homes = image_has_config_homes(image)};
    char room[EXTRA_KEY_BYTES_MAX];
    struct str key = extra_key_of(image, which, owner, room);

    if (!str_is_null(key)) {
        places.extra = metadata_config_get(cluster_wide_configs(image), key);
        places.copied = extra_note_at(image, key, EXTRA_NOTE_COPIED);
    }
    return places;
}

struct str extra_config_stored(const struct metadata_image *image, enum extra_config which, struct str owner)
{
    const struct metadata_configs *all = cluster_wide_configs(image);
    char room[EXTRA_KEY_BYTES_MAX];
    struct str key;

    if (extra_config_rows[which]->is_in_kafka) {
        struct config_places places = extra_config_places(image, which, owner);

        return config_places_value(&places);
    }
    /* Most settings are stored for no topic or group at all, and need no key. */
    if (all == NULL || memchr(all->endings, metadata_config_ending(str_of(extra_config_rows[which]->name)),
                              all->count) == NULL)
        return str_null();
    key = extra_key_of(image, which, owner, room);
    return str_is_null(key) ? key : metadata_config_get(all, key);
}

struct str extra_config_text(const struct metadata_image *image, enum extra_config which, struct str owner)
{
    const struct config_row *row = extra_config_rows[which];
    struct str value = extra_config_stored(image, which, owner);

    if (!extra_config_is_valid(which, value))
        return str_of(row->initial);
    return config_is_list(row) ? config_without_brackets(value) : value;
}

bool extra_config_is_unusable(const struct metadata_image *image, enum extra_config which, struct str owner)
{
    struct str value = extra_config_stored(image, which, owner);

    return !str_is_null(value) && !extra_config_is_valid(which, value);
}

int64_t extra_config_number(const struct metadata_image *image, enum extra_config which, struct str owner)
{
    struct str value = extra_config_text(image, which, owner);
    int64_t number = 0;
    bool flag;

    if (config_parse_bool(value, &flag))
        return flag;
    str_parse_i64(value, &number);
    return number;
}

struct str config_stored(const struct metadata_image *image, const struct config_row *row, struct str owner)
{
    for (int i = 0; i < EXTRA_CONFIG_COUNT && row->storage == STORAGE_EXTRA; i++) {
        if (extra_config_rows[i] == row)
            return extra_config_stored(image, (enum extra_config)i, owner);
    }
    return metadata_config_get(metadata_configs_find(image, row->resource, owner), str_of(row->name));
}

struct str extra_entry_owner(const struct metadata_image *image, const struct extra_entry *entry)
{
    const struct metadata_topic *topic;

    if (!str_is_null(entry->group))
        return entry->group;
    topic = metadata_topic_find_by_id(image, &entry->topic_id);
    return topic == NULL || topic->internal ? str_null() : metadata_topic_name(topic);
}

/* ---- notes ---- */

static const char *const note_suffixes[EXTRA_NOTE_COUNT] = {[EXTRA_NOTE_USER] = ".user",
                                                            [EXTRA_NOTE_TOPIC] = ".topic.id",
                                                            [EXTRA_NOTE_UNUSED] = ".unused.since",
                                                            [EXTRA_NOTE_COPIED] = ".copied"};

struct str extra_note_key(struct str key, enum extra_note note, char room[EXTRA_KEY_BYTES_MAX])
{
    memmove(room, key.at, key.length);
    return str_of_bytes(room, (size_t)(stpcpy(room + key.length, note_suffixes[note]) - room));
}

struct str extra_note_at(const struct metadata_image *image, struct str key, enum extra_note note)
{
    char room[EXTRA_KEY_BYTES_MAX];

    return metadata_config_get(cluster_wide_configs(image), extra_note_key(key, note, room));
}

struct str extra_note_of(const struct metadata_image *image, enum extra_config which, struct str owner,
                         enum extra_note note)
{
    char room[EXTRA_KEY_BYTES_MAX];
    struct str key = extra_key_of(image, which, owner, room);

    return str_is_null(key) ? key : extra_note_at(image, key, note);
}

static struct str without_note_suffix(struct str key)
{
    for (int i = 0; i < EXTRA_NOTE_COUNT; i++) {
        size_t length = strlen(note_suffixes[i]);

        if (key.length > length && memcmp(key.at + key.length - length, note_suffixes[i], length) == 0)
            return str_of_bytes(key.at, key.length - length);
    }
    return key;
}

bool extra_key_parse(struct str key, struct extra_entry *ret)
{
    return parse_extra_key(key, ret) || parse_extra_key(without_note_suffix(key), ret);
}

static bool take_key_topic_id(struct str *key, struct uuid *ret)
{
    if (key->length < UUID_TEXT_LENGTH || !uuid_parse(str_of_bytes(key->at, UUID_TEXT_LENGTH), ret))
        return false;
    *key = str_of_bytes(key->at + UUID_TEXT_LENGTH, key->length - UUID_TEXT_LENGTH);
    return true;
}

static bool parse_copy_note_key(struct str key, struct copy_pair *ret)
{
    return str_take_prefix(&key, TOPIC_PREFIX) && take_key_topic_id(&key, &ret->filtered) &&
           str_take_prefix(&key, COPY_NOTE_INFIX) && take_key_topic_id(&key, &ret->source);
}

bool extra_copy_pair_next(const struct metadata_image *image, const struct uuid *filtered, unsigned *cursor,
                          struct copy_pair *ret)
{
    const struct metadata_configs *all = cluster_wide_configs(image);
    char room[EXTRA_KEY_BYTES_MAX];
    struct str prefix = filtered == NULL ? str_of(TOPIC_PREFIX) : extra_topic_prefix(filtered, room);

    if (*cursor == 0)
        *cursor = metadata_config_index(all, prefix);
    while (all != NULL && *cursor < all->count) {
        struct str key = all->configs[(*cursor)++].name;
        struct copy_pair next;

        if (key.length < prefix.length || memcmp(key.at, prefix.at, prefix.length) != 0)
            break;
        /* The keys are sorted, so this takes the last note of each pair. */
        if (parse_copy_note_key(key, ret) &&
            (*cursor == all->count || !parse_copy_note_key(all->configs[*cursor].name, &next) ||
             memcmp(&next, ret, sizeof next) != 0))
            return true;
    }
    return false;
}

static bool is_stale_copy_note(const struct metadata_image *image, struct str key)
{
    struct copy_pair pair;

    return parse_copy_note_key(key, &pair) && (metadata_topic_find_by_id(image, &pair.filtered) == NULL ||
                                               metadata_topic_find_by_id(image, &pair.source) == NULL);
}

/* A key is written after its topic, in the same log. So an image with the key and without the topic has seen
 * the deletion. */
static bool is_stale_extra_key(const struct metadata_image *image, struct str key)
{
    struct extra_entry entry;

    if (!parse_extra_key(without_note_suffix(key), &entry))
        return is_stale_copy_note(image, key);
    if (str_is_null(entry.group) && metadata_topic_find_by_id(image, &entry.topic_id) == NULL)
        return true;
    return entry.key.length < key.length &&
           !str_equal_text(str_of_bytes(key.at + entry.key.length, key.length - entry.key.length),
                           note_suffixes[EXTRA_NOTE_COPIED]) &&
           str_is_null(metadata_config_get(cluster_wide_configs(image), entry.key));
}

bool extra_stale_key_next(const struct metadata_image *image, struct str prefix, unsigned *cursor,
                          struct str *ret)
{
    const struct metadata_configs *all = cluster_wide_configs(image);

    if (*cursor == 0)
        *cursor = metadata_config_index(all, prefix);
    while (all != NULL && *cursor < all->count) {
        *ret = all->configs[(*cursor)++].name;
        if (ret->length < prefix.length || memcmp(ret->at, prefix.at, prefix.length) != 0)
            break;
        if (is_stale_extra_key(image, *ret))
            return true;
    }
    return false;
}

/* ---- changes ---- */

struct config_diff extra_diff_of(const struct metadata_image *image, const struct metadata_delta *delta)
{
    return config_diff_of(cluster_wide_configs(delta->before), cluster_wide_configs(image));
}

bool extra_diff_next_entry(struct config_diff *diff, struct extra_entry *ret)
{
    for (struct str key; config_diff_next(diff, &key);) {
        if (parse_extra_key(key, ret)) {
            ret->value = metadata_config_get(diff->after, key);
            return true;
        }
    }
    return false;
}

bool extra_diff_next_entry_or_note(struct config_diff *diff, struct extra_entry *ret)
{
    for (struct str key; config_diff_next(diff, &key);) {
        if (extra_key_parse(key, ret)) {
            ret->value = metadata_config_get(diff->after, ret->key);
            return true;
        }
    }
    return false;
}

static bool changes_only_extras(struct config_diff diff)
{
    bool has_change = false;

    for (struct str key; config_diff_next(&diff, &key); has_change = true) {
        if (!str_starts_with(key, TOPIC_PREFIX) && !str_starts_with(key, GROUP_PREFIX))
            return false;
    }
    return has_change;
}

bool delta_sets_broker_options(const struct metadata_image *image, const struct metadata_delta *delta)
{
    for (unsigned i = 0; i < delta->config_count; i++) {
        if (delta->configs[i].type == METADATA_RESOURCE_BROKER &&
            (delta->configs[i].name.length > 0 || !changes_only_extras(extra_diff_of(image, delta))))
            return true;
    }
    return false;
}
