#include "broker/services/mirror/settings.h"

#include "broker/core/api/admin/config_entries.h"
#include "broker/core/metadata/configs/mirrored_topics.h"
#include "broker/core/replication/mirrored_position.h"
#include "protocol/access/topic_name.h"
#include "protocol/link_entry.h"
#include "protocol/message_array.h"
#include "protocol/mirror_state.h"

#include "msg/describe_log_dirs.h"

#include <stdio.h>

#define ALL_SETTINGS       STR_LITERAL("all settings")
#define OWN_NAMES_NOTE     "own settings"
#define GROUPS_PER_REQUEST 200
#define NOTES_PER_WRITE    500

typedef struct describe_log_dirs_response_mirror_setting setting_row;

/* Brings the notes of some resources of one type up to date. */
struct settings_update {
    struct topic_batch *batch;
    enum metadata_resource type;
    bool (*is_followed)(struct str name); /* may be NULL */
    const struct str *topics;             /* this and the next two: as given to source_settings_note_topics */
    const char *const *segments;
    unsigned topic_count;
    const struct metadata_image *image;
    struct hashmap *kept;            /* the keys of the notes that stay */
    struct metadata_config *changes; /* NOTES_PER_WRITE of them, in the batch's arena */
    unsigned count;
    const struct describe_configs_response *links; /* of the topics that the resources' links write to */
    bool has_failed;
};

/* ---- reading ---- */

static const struct metadata_configs *all_setting_notes(const struct metadata_image *image)
{
    return metadata_configs_find(image, METADATA_RESOURCE_BROKER, STR_LITERAL(""));
}

/* Iterates, from *cursor = 0, over the notes whose keys begin with `prefix`. Returns NULL at the end. */
static const struct metadata_config *next_setting_note(const struct metadata_image *image, const char *prefix,
                                                       unsigned *cursor)
{
    const struct metadata_configs *all = all_setting_notes(image);

    if (*cursor == 0)
        *cursor = metadata_config_index(all, str_of(prefix));
    return all != NULL && *cursor < all->count && str_starts_with(all->configs[*cursor].name, prefix)
               ? &all->configs[(*cursor)++]
               : NULL;
}

bool source_setting_parse(struct str key, struct str value, setting_row *ret)
{
    const char *slash;

    *ret = (setting_row){.value = STR_LITERAL(""), .problem = STR_LITERAL("")};
    if (str_take_prefix(&key, SOURCE_SETTINGS_PREFIX "2/"))
        ret->resource_type = METADATA_RESOURCE_TOPIC;
    else if (str_take_prefix(&key, SOURCE_SETTINGS_PREFIX "32/"))
        ret->resource_type = METADATA_RESOURCE_GROUP;
    if (ret->resource_type == 0 || (slash = memrchr(key.at, '/', key.length)) == NULL)
        return false;
    ret->resource_name = str_of_bytes(key.at, (size_t)(slash - key.at));
    ret->name = str_of_bytes(slash + 1, key.length - ret->resource_name.length - 1);
    if (str_take_prefix(&value, "=") || str_take_prefix(&value, "~"))
        ret->value = value;
    else if (str_take_prefix(&value, "!") && value.length > 0)
        ret->problem = value;
    else
        return false;
    return true;
}

bool source_settings_next_stale(const struct metadata_image *image, unsigned *cursor, struct str *ret_key)
{
    const struct metadata_config *note = next_setting_note(image, SOURCE_SETTINGS_PREFIX, cursor);
    bool has_copy = note != NULL && image_has_mirror_copy(image);
    setting_row row;

    for (; note != NULL; note = next_setting_note(image, SOURCE_SETTINGS_PREFIX, cursor)) {
        *ret_key = note->name;
        if (!source_setting_parse(note->name, note->value, &row))
            return true;
        if (str_starts_with(row.name, FILTER_START_NOTE) &&
            topic_mirror_setting(image, row.resource_name).stage == MIRROR_STAGE_PROMOTED)
            continue; /* the relay needs it */
        if (!has_copy ||
            (row.resource_type == METADATA_RESOURCE_TOPIC && !topic_is_mirror_copy(image, row.resource_name)))
            return true;
    }
    return false;
}

static bool is_setting_true(struct str value)
{
    bool is_on;

    return value.length > 0 && config_parse_bool(value, &is_on) && is_on;
}

static bool is_tiered_here(const struct metadata_image *image, struct str topic)
{
    return is_setting_true(config_own_value(TOPIC_REMOTE_STORAGE_ENABLE,
                                            metadata_configs_find(image, METADATA_RESOURCE_TOPIC, topic)));
}

/* Returns what follows `kind` in the note, or a null string. */
static struct str noted_topic_text(const struct metadata_image *image, struct str topic, const char *name,
                                   const char *kind)
{
    char key[EXTRA_KEY_BYTES_MAX];
    struct str value;

    snprintf(key, sizeof key, SOURCE_SETTINGS_PREFIX "%d/%.*s/%s", METADATA_RESOURCE_TOPIC, STR_FORMAT(topic),
             name);
    value = metadata_config_get(all_setting_notes(image), str_of(key));
    return value.length > 0 && str_take_prefix(&value, kind) ? value : str_null();
}

struct str source_settings_own_names(const struct metadata_image *image, struct str topic)
{
    return noted_topic_text(image, topic, OWN_NAMES_NOTE, "~");
}

struct str source_settings_link(const struct metadata_image *image, struct str topic)
{
    return noted_topic_text(image, topic, config_rows[TOPIC_COPY_OF].name, "=");
}

bool source_settings_lack_tiering(const struct metadata_image *image, struct str topic)
{
    return is_setting_true(
               noted_topic_text(image, topic, config_rows[TOPIC_REMOTE_STORAGE_ENABLE].name, "=")) &&
           !is_tiered_here(image, topic);
}

/* Returns false if this cluster has the same value. */
static bool compare_noted_setting(const struct metadata_image *image, setting_row *row)
{
    const struct config_row *known = config_row_find(row->resource_type, row->name);

    if (row->problem.length > 0)
        return true;
    if (known == NULL)
        row->problem = STR_LITERAL("Penstock has no such setting");
    else if (str_equal(config_stored(image, known, row->resource_name), row->value))
        return false;
    else if (known == &config_rows[TOPIC_MIN_INSYNC_REPLICAS] || known->type == CONFIG_REPLICA_LIST)
        row->problem = STR_LITERAL("it depends on the replicas, which each cluster chooses");
    else if (known == &config_rows[TOPIC_REMOTE_STORAGE_ENABLE] && !is_setting_true(row->value) &&
             is_tiered_here(image, row->resource_name))
        row->problem = STR_LITERAL("it would delete the records that the copy has in its bucket");
    else if (known == &config_rows[TOPIC_COPY_OF] && row->value.length > 0 &&
             topic_mirror_setting(image, row->value).stage == MIRROR_STAGE_NONE)
        row->problem = STR_LITERAL("that topic is not mirrored");
    else if (row->resource_type == METADATA_RESOURCE_GROUP &&
             extra_config_stored(image, EXTRA_GROUP_QUEUE_STATE, row->resource_name).length > 0)
        row->problem = STR_LITERAL("the group belongs to a queue here");
    return true;
}

bool source_settings_describe(const struct metadata_image *image, struct arena *arena,
                              struct describe_log_dirs_response *response)
{
    const struct metadata_config *note;
    size_t count = 0;

    for (unsigned cursor = 0; next_setting_note(image, SOURCE_SETTINGS_PREFIX, &cursor) != NULL;)
        count++;
    response->mirror_settings = arena_array(arena, count, sizeof *response->mirror_settings);
    if (response->mirror_settings == NULL)
        return false;
    for (unsigned cursor = 0; (note = next_setting_note(image, SOURCE_SETTINGS_PREFIX, &cursor)) != NULL;) {
        setting_row *row = &response->mirror_settings[response->mirror_settings_count];

        response->mirror_settings_count += source_setting_parse(note->name, note->value, row) &&
                                           !str_starts_with(note->value, "~") &&
                                           compare_noted_setting(image, row);
    }
    return true;
}

/* ---- writing ---- */

static void write_setting_notes(struct settings_update *update)
{
    const char *fault;

    if (!update->has_failed)
        update->has_failed =
            !topic_batch_store_extras(update->batch, update->changes, update->count, &fault) || fault != NULL;
    update->count = 0;
}

/* Both strings are in the batch's arena. A value of NULL removes the note. */
static void change_setting_note(struct settings_update *update, const char *key, const char *value)
{
    update->has_failed |= key == NULL;
    if (update->has_failed)
        return;
    update->changes[update->count++] = (struct metadata_config){.name = str_of(key), .value = str_of(value)};
    if (update->count == NOTES_PER_WRITE)
        write_setting_notes(update);
}

static void keep_setting_note(struct settings_update *update, struct str resource, struct str name, char kind,
                              struct str text)
{
    const char *key, *value;

    if (update->has_failed)
        return;
    key = arena_printf(update->batch->arena, SOURCE_SETTINGS_PREFIX "%d/%.*s/%.*s", update->type,
                       STR_FORMAT(resource), STR_FORMAT(name));
    if (key != NULL && hashmap_get(update->kept, str_of(key)) != NULL)
        return; /* the first note about a setting counts */
    value = str_is_null(text) || text.length > EXTRA_VALUE_BYTES_MAX || extra_value_has_reference(text)
                ? "!its value is hidden, or cannot be stored"
                : arena_printf(update->batch->arena, "%c%.*s", kind, STR_FORMAT(text));
    update->has_failed =
        key == NULL || value == NULL || hashmap_put(update->kept, str_of(key), update) != PST_OK;
    if (!update->has_failed &&
        !str_equal_text(metadata_config_get(all_setting_notes(update->image), str_of(key)), value))
        change_setting_note(update, key, value);
}

/* Removes the notes that were not kept: those of one resource, or of all if it is null. */
static void drop_setting_notes(struct settings_update *update, struct str resource)
{
    char prefix[EXTRA_KEY_BYTES_MAX];
    const struct metadata_config *note;

    if (str_is_null(resource))
        snprintf(prefix, sizeof prefix, SOURCE_SETTINGS_PREFIX "%d/", update->type);
    else
        snprintf(prefix, sizeof prefix, SOURCE_SETTINGS_PREFIX "%d/%.*s/", update->type,
                 STR_FORMAT(resource));
    for (unsigned cursor = 0;
         !update->has_failed && (note = next_setting_note(update->image, prefix, &cursor)) != NULL;) {
        if (hashmap_get(update->kept, note->name) == NULL)
            change_setting_note(update, arena_str_dup(update->batch->arena, note->name), NULL);
    }
}

static bool is_own_setting(const struct describe_configs_response_resource_result *config)
{
    return config->config_source == SOURCE_TOPIC || config->config_source == SOURCE_GROUP;
}

static bool is_left_to_promotion(const struct settings_update *update, struct str name)
{
    return !str_equal_text(name, MIRROR_SETTING) && !str_equal_text(name, config_rows[TOPIC_UNDELETE].name) &&
           (update->is_followed == NULL || !update->is_followed(name));
}

/* Producers rely on synced writes, also if the source's brokers have them as their default. */
static bool is_setting_noted(const struct settings_update *update,
                             const struct describe_configs_response_resource_result *config)
{
    if (str_equal_text(config->name, config_rows[TOPIC_FLUSH_MESSAGES].name) &&
        str_equal_text(config->value, "1"))
        return true;
    return is_own_setting(config) && is_left_to_promotion(update, config->name);
}

/* Such a setting may be the operator's choice for this cluster, or be left from before an earlier switch. */
static void note_local_settings(struct settings_update *update,
                                const struct describe_configs_response_result *result)
{
    for (const struct config_row *row = config_rows; row < config_rows + CONFIG_COUNT; row++) {
        bool is_local = row->resource == update->type &&
                        config_stored(update->image, row, result->resource_name).length > 0 &&
                        is_left_to_promotion(update, str_of(row->name));

        for (int32_t i = 0; is_local && i < result->configs_count; i++)
            is_local = !str_equal_text(result->configs[i].name, row->name) ||
                       !is_setting_noted(update, &result->configs[i]);
        if (is_local)
            keep_setting_note(
                update, result->resource_name, str_of(row->name), '!',
                STR_LITERAL("the source uses the default, but the value that is set here stays"));
    }
}

static void note_own_names(struct settings_update *update,
                           const struct describe_configs_response_result *result)
{
    const char *names = "";

    for (unsigned i = 0; i < update->topic_count; i++) {
        if (str_equal(update->topics[i], result->resource_name))
            names = update->segments[i];
    }
    for (int32_t i = 0; names != NULL && i < result->configs_count; i++) {
        if (is_own_setting(&result->configs[i]) && update->is_followed(result->configs[i].name))
            names = arena_printf(update->batch->arena, "%s%s%.*s", names, names[0] == '\0' ? "" : ",",
                                 STR_FORMAT(result->configs[i].name));
    }
    update->has_failed |= names == NULL;
    keep_setting_note(update, result->resource_name, STR_LITERAL(OWN_NAMES_NOTE), '~', str_of(names));
}

/* Returns the topic that the setting makes the broker write to, or an empty string if it is no link. */
static struct str target_of_link(struct str resource,
                                 const struct describe_configs_response_resource_result *config)
{
    if (str_equal_text(config->name, config_rows[TOPIC_COPY_OF].name) && config->value.length > 0)
        return resource;
    return str_equal_text(config->name, config_rows[GROUP_DEAD_LETTERS_TOPIC].name) ? config->value
                                                                                    : str_null();
}

static void add_link_target(struct describe_configs_request *body, struct str topic)
{
    static struct str keys[] = {{LINK_ENTRY_NAME, sizeof LINK_ENTRY_NAME - 1},
                                {FILTER_STARTS_KEY, sizeof FILTER_STARTS_KEY - 1}};

    for (int32_t i = 0; i < body->resources_count; i++) {
        if (str_equal(body->resources[i].resource_name, topic))
            return;
    }
    body->resources[body->resources_count++] =
        (struct describe_configs_request_resource){METADATA_RESOURCE_TOPIC, topic, keys, 2};
}

/* Sets update->links, unless none of the resources has a link. */
static bool ask_for_source_links(struct settings_update *update,
                                 const struct describe_configs_response *described)
{
    struct describe_configs_request *body = arena_alloc_zero(update->batch->arena, sizeof *body);
    const char *fault;

    if (body == NULL ||
        !MESSAGE_ARRAY(update->batch->arena, body->resources, (size_t)described->results_count))
        return false;
    body->resources_count = 0;
    for (int32_t i = 0; i < described->results_count; i++) {
        const struct describe_configs_response_result *result = &described->results[i];
        struct str target = str_null();

        for (int32_t k = 0; k < result->configs_count && target.length == 0; k++)
            target = target_of_link(result->resource_name, &result->configs[k]);
        if (target.length > 0)
            add_link_target(body, target);
    }
    return body->resources_count == 0 ||
           (topic_batch_describe(update->batch, body, &update->links, &fault) && fault == NULL);
}

/* What the source reports of a link. */
struct reported_link {
    struct str problem; /* why it has stopped, or null */
    bool is_hidden;     /* the mirror's user may not see the links of its target */
    bool has_user;      /* who has logged in, and so can lose a permission */
};

static void take_link_entry(struct reported_link *link, const struct str fields[LINK_ENTRY_FIELDS])
{
    if (str_is_null(link->problem))
        link->problem = fields[LINK_ENTRY_PROBLEM];
    link->has_user |= !str_equal_text(fields[LINK_ENTRY_USER], "User:ANONYMOUS");
}

/* Several groups can have a link into one topic, and a group that the mirror may not describe can be any of
 * those without a name. */
static struct reported_link find_source_link(const struct settings_update *update, struct str resource,
                                             const struct describe_configs_response_resource_result *config)
{
    struct str target = target_of_link(resource, config);
    struct str fields[LINK_ENTRY_FIELDS];
    struct reported_link link = {0};

    for (int32_t i = 0; target.length > 0 && i < update->links->results_count; i++) {
        const struct describe_configs_response_result *result = &update->links->results[i];

        if (!str_equal(result->resource_name, target))
            continue;
        link.is_hidden = result->error_code == KAFKA_TOPIC_AUTHORIZATION_FAILED;
        for (int32_t k = 0; k < result->configs_count; k++) {
            if (!link_entry_split(result->configs[k].name, result->configs[k].value, fields) ||
                !str_equal_text(fields[LINK_ENTRY_DIRECTION], "in") ||
                !str_equal(fields[LINK_ENTRY_SETTING], config->name))
                continue;
            if (update->type == METADATA_RESOURCE_TOPIC || str_equal(fields[LINK_ENTRY_OTHER], resource)) {
                link = (struct reported_link){0};
                take_link_entry(&link, fields);
                return link;
            }
            if (str_is_null(fields[LINK_ENTRY_OTHER]))
                take_link_entry(&link, fields);
        }
    }
    return link;
}

/* A link acts here for the user who promotes. The source cannot tell whether the user who has turned copies
 * on may still read the group's topics, so it never confirms a link with copies and a user. */
static void pause_unconfirmed_dead_letters(struct settings_update *update,
                                           const struct describe_configs_response_result *group)
{
    struct reported_link link = {0};
    bool has_copies = false;

    for (int32_t i = 0; i < group->configs_count; i++) {
        const struct describe_configs_response_resource_result *config = &group->configs[i];

        if (str_equal_text(config->name, config_rows[GROUP_DEAD_LETTERS_TOPIC].name))
            link = find_source_link(update, group->resource_name, config);
        if (str_equal_text(config->name, config_rows[GROUP_DEAD_LETTERS_COPY].name))
            has_copies = str_equal_any_case(config->value, STR_LITERAL("true"));
    }
    if (!str_is_null(link.problem) || link.is_hidden || (has_copies && link.has_user))
        keep_setting_note(update, group->resource_name, str_of(config_rows[GROUP_DEAD_LETTERS_PAUSED].name),
                          '=', STR_LITERAL("true"));
}

static struct str find_filter_starts(const struct settings_update *update, struct str topic)
{
    for (int32_t i = 0; i < update->links->results_count; i++) {
        const struct describe_configs_response_result *result = &update->links->results[i];

        for (int32_t k = 0; k < result->configs_count && str_equal(result->resource_name, topic); k++) {
            if (str_equal_text(result->configs[k].name, FILTER_STARTS_KEY))
                return result->configs[k].value;
        }
    }
    return str_null();
}

static void note_filter_start(struct settings_update *update, struct str topic, struct str source,
                              int32_t index, struct str start)
{
    char name[EXTRA_KEY_BYTES_MAX];

    snprintf(name, sizeof name, FILTER_START_FORMAT, STR_FORMAT(source), index);
    if (!str_equal_text(start, "0"))
        keep_setting_note(update, topic, str_of(name), '~', start);
}

/* An earlier filter may have withheld any record before the cut. */
static void note_unknown_filter_starts(struct settings_update *update, struct str topic, struct str source)
{
    const struct metadata_topic *copy = metadata_topic_find(update->image, source);
    char start[sizeof "9223372036854775807"];

    snprintf(start, sizeof start, "%" PRId64, FILTER_START_AT_CUT);
    for (int32_t i = 0; copy != NULL && i < copy->partition_count; i++)
        note_filter_start(update, topic, source, i, str_of(start));
}

/* Returns NULL, or why it is not known where the topic's present filter begins. */
static const char *note_filter_starts(struct settings_update *update, struct str topic, struct str source)
{
    struct str starts = find_filter_starts(update, topic), start;
    bool is_settled;

    keep_setting_note(update, topic, STR_LITERAL(FILTER_START_TOPIC), '~', source);
    if (starts.length == 0) {
        note_unknown_filter_starts(update, topic, source);
        return "the source does not tell where the filter was last changed; if you set the link, it goes on "
               "at the cut, and skips the earlier records that it lacks";
    }
    is_settled = !str_take_prefix(&starts, "?");
    for (int32_t i = 0; str_next_item(&starts, &start); i++)
        note_filter_start(update, topic, source, i, start);
    return is_settled ? NULL
                      : "the source has not yet stored where its filter was changed, so it may skip records";
}

/* A link acts here for the user who promotes, so a stopped one would move the records that the source
 * withholds. */
static void note_source_setting(struct settings_update *update, struct str resource,
                                const struct describe_configs_response_resource_result *config)
{
    struct str stop = update->type == METADATA_RESOURCE_TOPIC
                          ? find_source_link(update, resource, config).problem
                          : str_null();
    bool is_filtered =
        str_equal_text(config->name, config_rows[TOPIC_COPY_OF].name) && topic_name_is_valid(config->value);
    const char *problem = is_filtered ? note_filter_starts(update, resource, config->value) : NULL;

    if (str_equal_text(config->name, config_rows[TOPIC_COPY_FILTER].name))
        keep_setting_note(update, resource, STR_LITERAL(FILTER_START_TEXT), '~', config->value);
    if (problem == NULL && str_is_null(stop)) {
        keep_setting_note(update, resource, config->name, '=', config->value);
        return;
    }
    if (!str_is_null(stop))
        problem = arena_printf(update->batch->arena, "the source has stopped this link with %.*s: %.*s%s%s",
                               STR_FORMAT(config->value), STR_FORMAT(stop), problem != NULL ? "; " : "",
                               problem != NULL ? problem : "");
    if (problem != NULL && is_filtered)
        problem = arena_printf(update->batch->arena, "%s" RESUME_LINK_FORMAT, problem, STR_FORMAT(resource),
                               STR_FORMAT(config->value));
    keep_setting_note(update, resource, config->name, '!', str_of(problem));
}

static void note_described_resource(struct settings_update *update,
                                    const struct describe_configs_response_result *result)
{
    for (int32_t i = 0; i < result->configs_count; i++) {
        if (is_own_setting(&result->configs[i]) &&
            str_equal_text(result->configs[i].name, config_rows[GROUP_QUEUE_STATE].name))
            return; /* the whole queue stays behind */
    }
    pause_unconfirmed_dead_letters(update, result);
    for (int32_t i = 0; i < result->configs_count; i++) {
        if (is_setting_noted(update, &result->configs[i]))
            note_source_setting(update, result->resource_name, &result->configs[i]);
    }
    if (result->error_code != KAFKA_NONE) {
        keep_setting_note(
            update, result->resource_name, ALL_SETTINGS, '!',
            STR_LITERAL("the source does not show them; the mirror's user needs DESCRIBE_CONFIGS"));
        return;
    }
    note_local_settings(update, result);
    if (update->type == METADATA_RESOURCE_TOPIC) {
        note_own_names(update, result);
        drop_setting_notes(update, result->resource_name);
    }
}

static void note_source_resources(struct settings_update *update, const struct str *names, size_t count)
{
    struct describe_configs_request *body =
        update->has_failed ? NULL : arena_alloc_zero(update->batch->arena, sizeof *body);
    const struct describe_configs_response *response = NULL;
    const char *fault;

    if (body == NULL || !MESSAGE_ARRAY(update->batch->arena, body->resources, count)) {
        update->has_failed = true;
        return;
    }
    for (size_t i = 0; i < count; i++)
        body->resources[i] =
            (struct describe_configs_request_resource){(int8_t)update->type, names[i], NULL, -1};
    update->has_failed = !topic_batch_describe(update->batch, body, &response, &fault) || fault != NULL ||
                         !ask_for_source_links(update, response);
    for (int32_t i = 0; !update->has_failed && i < response->results_count; i++)
        note_described_resource(update, &response->results[i]);
}

static void begin_settings_update(struct settings_update *update)
{
    update->image = metadata_acquire(update->batch->api->metadata);
    update->kept = hashmap_new();
    update->changes = arena_array(update->batch->arena, NOTES_PER_WRITE, sizeof *update->changes);
    update->has_failed = update->kept == NULL || update->changes == NULL;
}

static bool end_settings_update(struct settings_update *update)
{
    write_setting_notes(update);
    hashmap_free(update->kept);
    metadata_release(update->image);
    return !update->has_failed;
}

bool source_settings_note_topics(struct topic_batch *batch, const struct str *topics,
                                 const char *const *segments, unsigned count,
                                 bool (*is_followed)(struct str name))
{
    struct settings_update update = {batch, METADATA_RESOURCE_TOPIC, is_followed, topics, segments, count};

    if (count == 0)
        return true;
    begin_settings_update(&update);
    note_source_resources(&update, topics, count);
    return end_settings_update(&update);
}

bool source_settings_note_groups(struct topic_batch *batch)
{
    static int8_t type = METADATA_RESOURCE_GROUP;
    static const struct list_config_resources_request body = {&type, 1};
    struct settings_update update = {batch, METADATA_RESOURCE_GROUP};
    const struct list_config_resources_response *listed;
    const char *fault;

    if (!topic_batch_list_configured(batch, &body, &listed, &fault) || fault != NULL)
        return false;
    begin_settings_update(&update);
    for (int32_t next = 0; next < listed->config_resources_count;) {
        struct str names[GROUPS_PER_REQUEST];
        size_t count = 0;

        while (next < listed->config_resources_count && count < GROUPS_PER_REQUEST)
            names[count++] = listed->config_resources[next++].resource_name;
        note_source_resources(&update, names, count);
    }
    if (listed->error_code == KAFKA_NONE)
        drop_setting_notes(&update, str_null());
    else
        keep_setting_note(
            &update, STR_LITERAL(""), ALL_SETTINGS, '!',
            STR_LITERAL(
                "the source does not list them; the mirror's user needs DESCRIBE_CONFIGS on the cluster"));
    return end_settings_update(&update);
}
