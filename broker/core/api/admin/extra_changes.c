#include "broker/core/api/admin/extra_changes.h"

#include "broker/core/api/admin/mirror_settings.h"
#include "broker/core/api/admin/schemas_settings.h"
#include "broker/core/metadata/configs/record_selector.h"
#include "broker/core/metadata/configs/schemas_topic.h"
#include "broker/core/metadata/configs/tier_configs.h"
#include "broker/core/metadata/configs/topic_links.h"
#include "broker/core/metadata/queue_guard.h"
#include "broker/core/options/options.h"
#include "broker/core/partition/partition_log.h"
#include "broker/core/partition/partition_table.h"
#include "broker/core/peers/in_cluster.h"
#include "broker/core/replication/copy_notes.h"
#include "broker/core/request/change_log.h"
#include "broker/core/request/lookup.h"
#include "broker/core/service/missing_services.h"
#include "broker/core/share/dead_letter_topic.h"
#include "common/text/properties.h"
#include "protocol/error_codes.h"

#define REASON_BYTES_MAX  4096
/* A controller writes at most 10,000 records for one request, and a setting and its notes rarely take more
 * than four. */
#define EXTRA_CHANGES_MAX 2500

/* Always returns false. */
static bool refuse_extras(struct metadata_altered_resource *resource, enum kafka_error error,
                          const char *text)
{
    resource->error = error;
    resource->error_text = text;
    return false;
}

static bool lack_extra_memory(struct metadata_altered_resource *resource)
{
    return refuse_extras(resource, KAFKA_POLICY_VIOLATION, "The request needs too much memory.");
}

/* ---- the values after the change ---- */

/* Only a request is checked, so a filter that is stored keeps its meaning. */
static bool check_new_filter(struct arena *arena, struct extra_change *change, enum extra_config which)
{
    const struct config_row *row = extra_config_rows[which];
    const char *advice = row->type == CONFIG_FILTER ? record_selector_advice(change->values[which]) : NULL;

    return advice == NULL || refuse_extras(change->resource, KAFKA_INVALID_CONFIG,
                                           arena_printf(arena, "Configuration %s %s", row->name, advice));
}

static bool apply_extra_change(struct arena *arena, struct extra_change *change, enum extra_config which,
                               const struct metadata_config_change *wanted)
{
    struct buf reason;
    bool is_valid;

    change->values[which] = wanted->op == METADATA_CONFIG_DELETE ? str_null() : wanted->value;
    if (wanted->op == METADATA_CONFIG_DELETE)
        return true;
    if (wanted->op != METADATA_CONFIG_SET)
        return refuse_extras(change->resource, KAFKA_INVALID_CONFIG,
                             arena_printf(arena, "Configuration %s can only be set as a whole, or deleted.",
                                          extra_config_rows[which]->name));
    if (extra_value_has_reference(wanted->value))
        return refuse_extras(change->resource, KAFKA_INVALID_CONFIG,
                             arena_printf(arena,
                                          "Configuration %s must not contain ${, which Apache Kafka's nodes "
                                          "would resolve as a reference to a config provider.",
                                          extra_config_rows[which]->name));
    buf_init(&reason, REASON_BYTES_MAX);
    is_valid = config_value_is_valid(extra_config_rows[which], wanted->value, &reason);
    if (!is_valid)
        refuse_extras(change->resource, KAFKA_INVALID_CONFIG, arena_str_dup(arena, buf_view(&reason)));
    buf_free(&reason);
    return is_valid;
}

/* The broker moves records on the permissions of the users of these settings. */
static bool acts_for_its_user(enum extra_config which)
{
    return extra_config_is_link(which) || which == EXTRA_GROUP_DEAD_LETTERS_COPY;
}

/* Whether a setting that the request names is written even if it looks unchanged. In a cluster, this broker's
 * image may be behind. And a user takes a link over by setting it again. */
static bool is_always_written(const struct extra_changes *changes, const struct extra_change *change,
                              enum extra_config which)
{
    return !change->resource->replace && (in_cluster(changes->call->env->peers) || acts_for_its_user(which));
}

/* AlterConfigs resets all that it does not name. A tool that knows only Kafka's settings would thus let
 * retention delete waiting records, make them due at once, stop a filtered topic, take a topic out of its
 * queue, or open a copy to producers. */
static void keep_unnamed_delivery(struct extra_change *change, const struct str *before)
{
    static const enum extra_config kept[] = {EXTRA_TOPIC_DELIVER_TO, EXTRA_TOPIC_DELIVER_DELAY_MS,
                                             EXTRA_TOPIC_DELIVER_MAX_DELAY_MS};

    if (before[EXTRA_TOPIC_DELIVER_TO].length == 0 || !str_is_null(change->values[EXTRA_TOPIC_DELIVER_TO]))
        return;
    for (size_t i = 0; i < sizeof kept / sizeof kept[0]; i++) {
        if (str_is_null(change->values[kept[i]]))
            change->values[kept[i]] = before[kept[i]];
    }
}

static void keep_unnamed_pair(struct extra_change *change, const struct str *before, enum extra_config first,
                              enum extra_config dependent)
{
    if (before[first].length == 0 || !str_is_null(change->values[first]))
        return;
    change->values[first] = before[first];
    if (str_is_null(change->values[dependent]))
        change->values[dependent] = before[dependent];
}

static struct str stored_with_resource(const struct extra_changes *changes,
                                       const struct metadata_altered_resource *resource,
                                       enum extra_config which)
{
    return metadata_config_get(metadata_configs_find(changes->image, resource->type, resource->name),
                               str_of(extra_config_rows[which]->name));
}

/* AlterConfigs erases what it does not name, so it must repeat the homes. It may arrive after the copier's
 * write, and an outdated value would then pass for a Kafka node's change. Another program may also have
 * stored one of Penstock's own names with the resource, and a deletion must reach that. Returns how many it
 * has added. */
static int32_t add_changes_of_homes(const struct extra_changes *changes,
                                    const struct metadata_altered_resource *resource,
                                    struct metadata_config_change *to)
{
    int32_t count = 0;

    for (int i = 0; i < EXTRA_CONFIG_COUNT && resource->replace; i++) {
        const struct config_row *row = extra_config_rows[i];
        struct config_places places = {0};
        struct str home;

        if (row->is_in_kafka && row->resource == resource->type)
            places = extra_config_places(changes->image, (enum extra_config)i, resource->name);
        home = config_places_due_home(&places);
        if (!str_is_null(home) && extra_config_is_valid((enum extra_config)i, home))
            to[count++] = (struct metadata_config_change){str_of(row->name), home, METADATA_CONFIG_SET};
    }
    for (int32_t i = 0; i < resource->change_count; i++) {
        enum extra_config which = extra_config_find(resource->type, resource->changes[i].name);

        if (resource->changes[i].op == METADATA_CONFIG_DELETE && which != EXTRA_CONFIG_COUNT &&
            !extra_config_rows[which]->is_in_kafka &&
            !str_is_null(stored_with_resource(changes, resource, which)))
            to[count++] = resource->changes[i];
    }
    return count;
}

/* Leaves the resource with its other changes. */
static bool split_extra_changes(const struct extra_changes *changes, struct extra_change *change, bool is_new)
{
    struct metadata_altered_resource *resource = change->resource;
    struct arena *arena = changes->call->arena;
    struct metadata_config_change *others =
        arena_array(arena, (size_t)resource->change_count + EXTRA_CONFIG_COUNT, sizeof *others);
    struct str before[EXTRA_CONFIG_COUNT] = {{0}};
    int32_t other_count = 0;

    if (others == NULL)
        return lack_extra_memory(resource);
    for (int i = 0; i < EXTRA_CONFIG_COUNT; i++) {
        if (!is_new && extra_config_rows[i]->resource == resource->type)
            before[i] = extra_config_stored(changes->image, (enum extra_config)i, resource->name);
        change->values[i] = resource->replace ? str_null() : before[i];
    }
    for (int32_t i = 0; i < resource->change_count; i++) {
        enum extra_config which = extra_config_find(resource->type, resource->changes[i].name);

        if (which == EXTRA_CONFIG_COUNT)
            others[other_count++] = resource->changes[i];
        else if (!apply_extra_change(arena, change, which, &resource->changes[i]))
            return false;
        else
            change->is_changed[which] = is_always_written(changes, change, which);
    }
    if (resource->replace) {
        keep_unnamed_delivery(change, before);
        keep_unnamed_pair(change, before, EXTRA_TOPIC_COPY_OF, EXTRA_TOPIC_COPY_FILTER);
        keep_unnamed_pair(change, before, EXTRA_TOPIC_QUEUE, EXTRA_TOPIC_DEAD_LETTERS_ENABLE);
        if (str_is_null(change->values[EXTRA_TOPIC_MIRROR]))
            change->values[EXTRA_TOPIC_MIRROR] = before[EXTRA_TOPIC_MIRROR];
    }
    for (int i = 0; i < EXTRA_CONFIG_COUNT; i++) {
        if (!str_equal(before[i], change->values[i])) {
            change->is_changed[i] = true;
            if (change->values[i].length > 0 && !check_new_filter(arena, change, (enum extra_config)i))
                return false;
        }
        if (str_is_null(before[i]) != str_is_null(change->values[i]))
            change->growth += str_is_null(before[i]) ? 1 : -1;
    }
    if (!is_new)
        other_count += add_changes_of_homes(changes, resource, others + other_count);
    resource->changes = others;
    resource->change_count = other_count;
    return true;
}

/* ---- links between topics ---- */

static bool authorize_linked(const struct extra_changes *changes, struct extra_change *change,
                             enum extra_config which, enum acl_operation operation, struct str topic)
{
    if (call_authorize(changes->call, operation, ACL_TOPIC, topic) == KAFKA_NONE)
        return true;
    return refuse_extras(change->resource, KAFKA_TOPIC_AUTHORIZATION_FAILED,
                         arena_printf(changes->call->arena,
                                      "Setting %s needs the permission to %s topic %.*s.",
                                      extra_config_rows[which]->name,
                                      operation == ACL_READ ? "read" : "write to", STR_FORMAT(topic)));
}

static bool note_read_right(void *arg, const struct metadata_topic *topic)
{
    struct extra_changes *changes = arg;
    const struct call *call = changes->call;

    changes->may_read_all &=
        authorize(call->env->authorizer, call->principal, ACL_READ, ACL_TOPIC, str_of(topic->name));
    return changes->may_read_all;
}

/* The name * stands for future topics. Each existing topic may still have an ACL that denies. */
static bool may_read_all_topics(struct extra_changes *changes)
{
    const struct call *call = changes->call;

    if (!changes->knows_read_rights) {
        changes->knows_read_rights = true;
        changes->may_read_all =
            authorize(call->env->authorizer, call->principal, ACL_READ, ACL_TOPIC, STR_LITERAL("*"));
        if (changes->may_read_all &&
            !authorize_all(call->env->authorizer, call->principal, ACL_READ, ACL_TOPIC))
            metadata_topic_each(changes->image, note_read_right, changes);
    }
    return changes->may_read_all;
}

static void free_request_links(void *links)
{
    relay_links_free(links);
}

static bool read_request_links(struct extra_changes *changes, struct extra_change *change)
{
    struct arena *arena = changes->call->arena;
    struct relay_links *links;
    enum pst_status status = PST_OK;

    if (changes->links != NULL)
        return true;
    links = arena_alloc_zero(arena, sizeof *links);
    if (links == NULL || arena_on_clear(arena, free_request_links, links) != PST_OK)
        return lack_extra_memory(change->resource);
    while (status == PST_OK)
        status = relay_links_read_next(links, changes->image, changes->call->env->authorizer);
    if (status != PST_EOF) {
        relay_links_free(links);
        return lack_extra_memory(change->resource);
    }
    changes->links = links;
    return true;
}

/* The links include those that the request has set so far. */
static bool note_request_link(struct extra_changes *changes, struct extra_change *change,
                              enum extra_config which)
{
    return relay_links_set(changes->links, which, change->resource->name, change->values[which]) ||
           lack_extra_memory(change->resource);
}

/* The broker moves the records with its own rights, so the user must have the rights to move them. */
static bool check_topic_link(struct extra_changes *changes, struct extra_change *change,
                             enum extra_config which)
{
    struct arena *arena = changes->call->arena;
    const char *name = extra_config_rows[which]->name;
    struct str other = change->values[which];
    struct str from = which == EXTRA_TOPIC_DELIVER_TO ? change->resource->name : other;
    struct str to = which == EXTRA_TOPIC_DELIVER_TO ? other : change->resource->name;

    if (other.length == 0)
        return read_request_links(changes, change) && note_request_link(changes, change, which);
    if (!authorize_linked(changes, change, which, ACL_READ, from) ||
        !authorize_linked(changes, change, which, ACL_WRITE, to) || !read_request_links(changes, change))
        return false;
    /* The link that this one replaces is on no path from `to` to `from`. */
    if (relay_links_reach(changes->links, to, from))
        return refuse_extras(
            change->resource, KAFKA_INVALID_CONFIG,
            arena_printf(arena,
                         "Invalid value %.*s for configuration %s: The records would come back "
                         "to topic %.*s in a cycle",
                         STR_FORMAT(other), name, STR_FORMAT(from)));
    /* In a cluster this broker may not have seen the topic yet; the relay waits for it. */
    if (!in_cluster(changes->call->env->peers) && metadata_topic_find(changes->image, other) == NULL)
        return refuse_extras(
            change->resource, KAFKA_INVALID_CONFIG,
            arena_printf(arena,
                         "Invalid value %.*s for configuration %s: The topic does not exist; create it first",
                         STR_FORMAT(other), name));
    return note_request_link(changes, change, which);
}

/* Whether cleanup.policy has `word` after the request. `is_listed` says whether it has it now. */
static bool requests_policy(const struct metadata_altered_resource *resource, const char *word,
                            bool is_listed)
{
    for (int32_t i = 0; i < resource->change_count; i++) {
        const struct metadata_config_change *change = &resource->changes[i];
        bool names_it = str_list_has(change->value, str_of(word));

        if (!str_equal_text(change->name, "cleanup.policy"))
            continue;
        if (change->op == METADATA_CONFIG_APPEND)
            is_listed = is_listed || names_it;
        else if (change->op == METADATA_CONFIG_SUBTRACT)
            is_listed = is_listed && !names_it;
        else
            is_listed = change->op == METADATA_CONFIG_SET && names_it;
    }
    return is_listed;
}

static bool would_be_compacted(const struct extra_changes *changes,
                               const struct metadata_altered_resource *resource)
{
    const struct metadata_configs *own =
        resource->replace ? NULL : metadata_configs_find(changes->image, resource->type, resource->name);

    return requests_policy(
        resource, "compact",
        str_list_has(metadata_config_get(own, STR_LITERAL("cleanup.policy")), STR_LITERAL("compact")));
}

/* `is_on` applies if the request does not name the switch. */
static bool requests_switch(const struct metadata_altered_resource *resource, enum config_id which,
                            bool is_on)
{
    for (int32_t i = 0; i < resource->change_count; i++) {
        const struct metadata_config_change *change = &resource->changes[i];

        if (!str_equal_text(change->name, config_rows[which].name))
            continue;
        if (change->op != METADATA_CONFIG_SET || !config_parse_bool(properties_trim(change->value), &is_on))
            is_on = false;
    }
    return is_on;
}

static bool would_have_switch(const struct extra_changes *changes,
                              const struct metadata_altered_resource *resource, enum config_id which)
{
    const struct metadata_configs *own =
        resource->replace ? NULL : metadata_configs_find(changes->image, resource->type, resource->name);

    return requests_switch(resource, which, tier_config_is_on(which, own));
}

/* A wider filter shows more of the source, and this broker may not have seen the newest source. So the source
 * that was authorized is written together with the filter. */
static bool pin_filtered_source(struct extra_changes *changes, struct extra_change *change)
{
    struct metadata_altered_resource *resource = change->resource;

    if (may_read_all_topics(changes))
        return authorize_linked(changes, change, EXTRA_TOPIC_COPY_FILTER, ACL_WRITE, resource->name);
    change->is_changed[EXTRA_TOPIC_COPY_OF] = true;
    /* Otherwise the write would silently remove a source that has just been set. */
    return change->values[EXTRA_TOPIC_COPY_OF].length > 0 ||
           change->values[EXTRA_TOPIC_COPY_FILTER].length == 0 ||
           refuse_extras(resource, KAFKA_TOPIC_AUTHORIZATION_FAILED,
                         "Setting penstock.copy.filter needs the permission to read the source, but this "
                         "broker knows of none. Set penstock.copy.of in the same request.");
}

/* This sees only the broker's own replicas. The relay and the cleaner report the others. With true,
 * *ret_config has the settings in effect; ret_config may be NULL. */
static bool has_records_only_in_store(const struct api_env *env, struct str name,
                                      struct log_config *ret_config)
{
    const struct metadata_image *image = metadata_acquire(env->metadata);
    const struct metadata_topic *topic = metadata_topic_find(image, name);
    bool is_found = false;

    for (int32_t i = 0; topic != NULL && i < topic->partition_count && !is_found; i++) {
        struct partition *partition;
        struct log_offsets offsets;

        if (partition_table_find(env->partition_table, name, i, &partition) != PST_OK)
            continue;
        is_found = partition_offsets(partition, &offsets) && offsets.start < offsets.local_start &&
                   (ret_config == NULL || partition_log_config(partition, ret_config));
        partition_unref(partition);
    }
    metadata_release(image);
    return is_found;
}

static bool gets_other_value(const struct extra_changes *changes, const struct extra_change *change,
                             enum extra_config which)
{
    return change->is_changed[which] &&
           !str_equal(change->values[which],
                      extra_config_stored(changes->image, which, change->resource->name));
}

static bool gets_other_selection(const struct extra_changes *changes, const struct extra_change *change)
{
    return gets_other_value(changes, change, EXTRA_TOPIC_COPY_FILTER) ||
           gets_other_value(changes, change, EXTRA_TOPIC_COPY_OF);
}

static bool check_extra_topic(struct extra_changes *changes, struct extra_change *change)
{
    const bool *is_changed = change->is_changed;
    struct metadata_altered_resource *resource = change->resource;

    if (metadata_name_is_internal(resource->name))
        return refuse_extras(resource, KAFKA_INVALID_CONFIG, "An internal topic has only Kafka's settings.");
    resource->error = mirror_settings_fault(changes->call, changes->image, resource->name, change->values,
                                            is_changed, &resource->error_text);
    if (resource->error != KAFKA_NONE)
        return false;
    if (change->values[EXTRA_TOPIC_DELIVER_TO].length > 0 && would_be_compacted(changes, resource))
        return refuse_extras(resource, KAFKA_INVALID_CONFIG,
                             "A topic with penstock.deliver.to cannot be compacted, because waiting records "
                             "would be lost. Set cleanup.policy=delete.");
    if (change->values[EXTRA_TOPIC_DELIVER_TO].length > 0 &&
        would_have_switch(changes, resource, TOPIC_REMOTE_STORAGE_ENABLE))
        return refuse_extras(resource, KAFKA_INVALID_CONFIG,
                             "A topic with penstock.deliver.to cannot be tiered, because due records must "
                             "not wait for the store. Set remote.storage.enable on its target instead.");
    if (is_changed[EXTRA_TOPIC_DELIVER_TO] && change->values[EXTRA_TOPIC_DELIVER_TO].length > 0 &&
        changes->call->env->hooks.remote != NULL &&
        has_records_only_in_store(changes->call->env, resource->name, NULL))
        return refuse_extras(resource, KAFKA_INVALID_CONFIG,
                             "Some records of this topic are only in the object store, and cannot be "
                             "delivered from there. Set penstock.deliver.to on a new topic, or delete those "
                             "records first.");
    if (is_changed[EXTRA_TOPIC_DELIVER_TO] && !check_topic_link(changes, change, EXTRA_TOPIC_DELIVER_TO))
        return false;
    if (gets_other_selection(changes, change) && !filter_change_has_room(changes->image, resource->name))
        return refuse_extras(
            resource, KAFKA_POLICY_VIOLATION,
            "The partitions of this filtered topic have not yet followed four earlier changes. "
            "Try again once they are copying; penstock topics describe shows what stops them.");
    if (is_changed[EXTRA_TOPIC_COPY_FILTER] && !is_changed[EXTRA_TOPIC_COPY_OF] &&
        !pin_filtered_source(changes, change))
        return false;
    return (!is_changed[EXTRA_TOPIC_COPY_OF] && !is_changed[EXTRA_TOPIC_COPY_FILTER]) ||
           check_topic_link(changes, change, EXTRA_TOPIC_COPY_OF);
}

/* Copies are made only of topics that their setting's user may read. A user who sends them elsewhere becomes
 * that user. The setting is written even if it looks unset, because this broker may not have seen the newest
 * value. */
static void take_over_dead_letter_copies(struct extra_changes *changes, struct extra_change *change)
{
    if (change->is_changed[EXTRA_GROUP_DEAD_LETTERS_TOPIC] &&
        change->values[EXTRA_GROUP_DEAD_LETTERS_TOPIC].length > 0 && !may_read_all_topics(changes))
        change->is_changed[EXTRA_GROUP_DEAD_LETTERS_COPY] = true;
}

static bool check_extra_group(struct extra_changes *changes, struct extra_change *change)
{
    struct str topic = change->values[EXTRA_GROUP_DEAD_LETTERS_TOPIC];
    const char *prefix = changes->call->env->options->errors_deadletterqueue_topic_name_prefix;

    if (change->resource->name.length == 0 || change->resource->name.length > EXTRA_GROUP_BYTES_MAX)
        return refuse_extras(change->resource, KAFKA_INVALID_CONFIG,
                             "These settings need a group id of 1 to 255 bytes.");
    take_over_dead_letter_copies(changes, change);
    if (topic.length == 0 || (!change->is_changed[EXTRA_GROUP_DEAD_LETTERS_TOPIC] &&
                              !change->is_changed[EXTRA_GROUP_DEAD_LETTERS_COPY]))
        return true;
    if (!authorize_linked(changes, change, EXTRA_GROUP_DEAD_LETTERS_TOPIC, ACL_WRITE, topic))
        return false;
    if (!dead_letter_topic_name_is_allowed(changes->call->env->options, change->resource->name, topic, true))
        return refuse_extras(
            change->resource, KAFKA_INVALID_CONFIG,
            arena_printf(
                changes->call->arena,
                "Invalid value %.*s for configuration errors.deadletterqueue.topic.name: "
                "The name must begin with %s (errors.deadletterqueue.topic.name.prefix), or be GROUP.dead",
                STR_FORMAT(topic), prefix));
    if (dead_letter_topic_is_creatable(changes->call->env->options, topic) &&
        metadata_topic_find(changes->image, topic) == NULL)
        return true;
    return extra_config_number(changes->image, EXTRA_TOPIC_DEAD_LETTERS_ENABLE, topic) != 0 ||
           refuse_extras(
               change->resource, KAFKA_INVALID_CONFIG,
               arena_printf(changes->call->arena,
                            "Invalid value %.*s for configuration errors.deadletterqueue.topic.name: %s "
                            "errors.deadletterqueue.group.enable=true first",
                            STR_FORMAT(topic),
                            metadata_topic_find(changes->image, topic) == NULL
                                ? "The topic does not exist; create it with"
                                : "Give that topic the setting"));
}

/* ---- one resource ---- */

static void refuse_reserved_keys(struct arena *arena, struct metadata_altered_resource *resource)
{
    for (int32_t i = 0; i < resource->change_count; i++) {
        if (extra_key_is_reserved(resource->changes[i].name)) {
            refuse_extras(resource, KAFKA_INVALID_CONFIG,
                          arena_printf(arena,
                                       "The name %.*s is reserved. Alter the topic or the group instead.",
                                       STR_FORMAT(resource->changes[i].name)));
            return;
        }
    }
}

/* Kafka's controllers accept the setting for an internal topic that is not compacted. */
static void refuse_internal_tiering(struct metadata_altered_resource *resource)
{
    if (metadata_name_is_internal(resource->name) &&
        requests_switch(resource, TOPIC_REMOTE_STORAGE_ENABLE, false))
        refuse_extras(resource, KAFKA_INVALID_CONFIG,
                      "An internal topic cannot be tiered, because its coordinator must load without the "
                      "store. To back it up, set penstock.tier.backup.");
}

/* The permission is checked here too, because a controller lets every wildcard match _schemas. */
static bool spares_schemas_topic(const struct extra_changes *changes,
                                 struct metadata_altered_resource *resource, bool is_new)
{
    const struct call *call = changes->call;
    const char *fault;

    if (resource->type != METADATA_RESOURCE_TOPIC ||
        !is_owned_schemas_topic(changes->image, call->env->options, STR_LITERAL(SCHEMAS_TOPIC)))
        return true;
    if (!is_new && str_equal_text(resource->name, SCHEMAS_TOPIC) &&
        call_authorize(call, ACL_ALTER_CONFIGS, ACL_TOPIC, resource->name) != KAFKA_NONE)
        return refuse_extras(resource, KAFKA_TOPIC_AUTHORIZATION_FAILED, "Topic authorization failed.");
    fault = schemas_topic_change_fault(resource);
    return fault == NULL || refuse_extras(resource, KAFKA_POLICY_VIOLATION, fault);
}

/* A restore can leave a topic's older records in the bucket, where the cleaner does not reach them. Kafka's
 * rules decide for a tiered topic, whose remote records go if it is no longer tiered. */
static bool can_begin_compaction(const struct extra_changes *changes,
                                 struct metadata_altered_resource *resource)
{
    const struct call *call = changes->call;
    const struct metadata_altered_resource unchanged = {.type = resource->type, .name = resource->name};
    struct log_config now;

    if (resource->type != METADATA_RESOURCE_TOPIC || call->env->hooks.remote == NULL ||
        !would_be_compacted(changes, resource) ||
        would_have_switch(changes, &unchanged, TOPIC_REMOTE_STORAGE_ENABLE) ||
        would_have_switch(changes, resource, TOPIC_REMOTE_LOG_DELETE_ON_DISABLE) ||
        !has_records_only_in_store(call->env, resource->name, &now))
        return true;
    /* With "delete" in the policy, those records expire and compaction then begins. A topic that is only
     * compacted already, perhaps by a default, must go on taking changes. */
    if (requests_policy(resource, "delete", now.delete_expired) || (now.compact && !now.delete_expired))
        return true;
    if (call_authorize(call, ACL_ALTER_CONFIGS, ACL_TOPIC, resource->name) != KAFKA_NONE)
        return refuse_extras(resource, KAFKA_TOPIC_AUTHORIZATION_FAILED, "Topic authorization failed.");
    return refuse_extras(
        resource, KAFKA_INVALID_CONFIG,
        "The topic's oldest records are only in the bucket, and cannot be compacted. Copy the records to a "
        "new compacted topic, or stop the broker cleanly and run penstock restore --download.");
}

static bool spares_queue(const struct extra_changes *changes, struct metadata_altered_resource *resource)
{
    const char *refusal =
        queue_guard_settings(changes->image, resource, changes->is_check, changes->call->arena);

    return refusal == NULL || refuse_extras(resource, KAFKA_POLICY_VIOLATION, refusal);
}

static bool concerns_extras(const struct extra_changes *changes,
                            const struct metadata_altered_resource *resource, bool is_new)
{
    /* What Kafka has stored with such a resource is changed like any other setting of Kafka's. */
    bool lacks_extras = resource->type == METADATA_RESOURCE_TOPIC
                            ? metadata_name_is_internal(resource->name)
                            : resource->name.length > EXTRA_GROUP_BYTES_MAX;

    for (int32_t i = 0; i < resource->change_count; i++) {
        enum extra_config which = extra_config_find(resource->type, resource->changes[i].name);

        if (which != EXTRA_CONFIG_COUNT &&
            (!lacks_extras || resource->changes[i].op != METADATA_CONFIG_DELETE ||
             str_is_null(stored_with_resource(changes, resource, which))))
            return true;
    }
    for (int i = 0; i < EXTRA_CONFIG_COUNT && !is_new && !lacks_extras; i++) {
        if (extra_config_rows[i]->resource == resource->type &&
            !str_is_null(extra_config_stored(changes->image, (enum extra_config)i, resource->name)))
            return true;
    }
    return false;
}

/* The controller authorizes the rest of the resource, but it never sees these changes. */
static bool admit_extra_alteration(const struct extra_changes *changes, struct extra_change *change)
{
    struct metadata_altered_resource *resource = change->resource;
    bool of_topic = resource->type == METADATA_RESOURCE_TOPIC;
    const struct metadata_topic *topic =
        of_topic ? metadata_topic_find(changes->image, resource->name) : NULL;
    enum kafka_error error =
        call_authorize(changes->call, ACL_ALTER_CONFIGS, of_topic ? ACL_TOPIC : ACL_GROUP, resource->name);

    if (error != KAFKA_NONE)
        return refuse_extras(resource, error,
                             of_topic ? "Topic authorization failed." : "Group authorization failed.");
    if (of_topic && topic == NULL)
        return refuse_extras(resource, KAFKA_UNKNOWN_TOPIC_OR_PARTITION,
                             arena_printf(changes->call->arena, "The topic '%.*s' does not exist.",
                                          STR_FORMAT(resource->name)));
    if (of_topic)
        change->topic_id = topic->id;
    resource->error = metadata_changes_fault(resource, changes->call->arena, &resource->error_text);
    return resource->error == KAFKA_NONE;
}

/* A user who may alter the cluster's settings could fill the table directly at a controller. */
static bool has_limited_room(const struct call *call)
{
    return !authorize(call->env->authorizer, call->principal, ACL_ALTER_CONFIGS, ACL_CLUSTER,
                      ACL_CLUSTER_NAME);
}

static bool note_extra_users(const struct extra_changes *changes, struct extra_change *change)
{
    const struct call *call = changes->call;

    for (int i = 0; i < EXTRA_CONFIG_COUNT; i++) {
        if (!change->is_changed[i] || str_is_null(change->values[i]))
            continue;
        if (!acts_for_its_user((enum extra_config)i) && !has_limited_room(call))
            continue;
        change->users[i] =
            extra_user_format(call->arena, change->values[i], call->principal, call->env->authorizer != NULL);
        if (str_is_null(change->users[i]))
            return refuse_extras(change->resource, KAFKA_POLICY_VIOLATION,
                                 "The broker cannot record the user with the setting: the user's name is too "
                                 "long, or the request is.");
    }
    return true;
}

static unsigned count_extra_writes(const struct extra_change *change)
{
    unsigned count = 0;

    for (int i = 0; i < EXTRA_CONFIG_COUNT && change->resource->error == KAFKA_NONE; i++) {
        if (change->is_changed[i])
            count++;
    }
    return count;
}

/* Returns NULL if out of memory. */
static struct extra_reservation *begin_extra_reservation(const struct call *call)
{
    struct str note;

    if (!has_limited_room(call))
        return extra_reservation_new(call->env->metadata, str_null(), call->arena);
    note = extra_user_format(call->arena, STR_LITERAL(""), call->principal, true);
    return str_is_null(note)
               ? NULL
               : extra_reservation_new(call->env->metadata, extra_user_encoded_name(note), call->arena);
}

/* This comes before the rest of the request is served, so that a refusal leaves no topic without its
 * settings. */
static bool reserve_extra_room(struct extra_changes *changes, struct extra_change *change)
{
    unsigned write_count = changes->write_count + count_extra_writes(change);
    const char *refusal = NULL;

    if (in_cluster(changes->call->env->peers) && write_count > EXTRA_CHANGES_MAX)
        return refuse_extras(
            change->resource, KAFKA_POLICY_VIOLATION,
            "The request changes too many penstock.* and errors.* settings; send several smaller ones.");
    if (change->growth > 0) {
        if (changes->reservation == NULL)
            changes->reservation = begin_extra_reservation(changes->call);
        if (changes->reservation == NULL)
            return lack_extra_memory(change->resource);
        refusal = extra_reserve(changes->reservation, (unsigned)change->growth);
    }
    if (refusal != NULL)
        return refuse_extras(change->resource, KAFKA_POLICY_VIOLATION, refusal);
    changes->write_count = write_count;
    return true;
}

struct extra_change *extra_changes_take(struct extra_changes *changes,
                                        struct metadata_altered_resource *resource, bool is_new)
{
    struct extra_change *change;

    if (resource->error == KAFKA_NONE && resource->type == METADATA_RESOURCE_BROKER)
        refuse_reserved_keys(changes->call->arena, resource);
    if (resource->error == KAFKA_NONE && resource->type == METADATA_RESOURCE_TOPIC)
        refuse_internal_tiering(resource);
    if (resource->error == KAFKA_NONE && resource->type == METADATA_RESOURCE_TOPIC)
        missing_services_check_change(changes->call->env, changes->call->arena, resource);
    if (resource->error != KAFKA_NONE)
        return NULL;
    if (changes->image == NULL)
        changes->image = call_image(changes->call);
    if (changes->image != NULL && (!spares_schemas_topic(changes, resource, is_new) ||
                                   (!is_new && !can_begin_compaction(changes, resource)) ||
                                   !concerns_extras(changes, resource, is_new)))
        return NULL;
    change = arena_alloc_zero(changes->call->arena, sizeof *change);
    if (change == NULL || changes->image == NULL) {
        lack_extra_memory(resource);
        return NULL;
    }
    change->resource = resource;
    if ((!is_new && (!admit_extra_alteration(changes, change) || !spares_queue(changes, resource))) ||
        !split_extra_changes(changes, change, is_new) ||
        !(resource->type == METADATA_RESOURCE_TOPIC ? check_extra_topic(changes, change)
                                                    : check_extra_group(changes, change)) ||
        !note_extra_users(changes, change) || !reserve_extra_room(changes, change))
        return NULL;
    change->next = changes->first;
    changes->first = change;
    return change;
}

/* ---- storing ---- */

static void log_extra_change(const struct call *call, const struct extra_change *change)
{
    struct metadata_config_change made[EXTRA_CONFIG_COUNT];
    struct metadata_altered_resource shown = {
        .type = change->resource->type, .name = change->resource->name, .changes = made};

    for (int i = 0; i < EXTRA_CONFIG_COUNT; i++) {
        if (change->is_changed[i])
            made[shown.change_count++] = (struct metadata_config_change){
                str_of(extra_config_rows[i]->name), change->values[i],
                str_is_null(change->values[i]) ? METADATA_CONFIG_DELETE : METADATA_CONFIG_SET};
    }
    change_log_configs(call, &shown);
}

static void end_extra_store(struct metadata_op *op)
{
    struct extra_changes *changes = CONTAINER_OF(op, struct extra_changes, op);

    extra_reservation_end(changes->reservation);
    for (const struct extra_change *change = changes->first; change != NULL; change = change->next) {
        if (count_extra_writes(change) == 0)
            continue;
        if (op->error == KAFKA_NONE)
            log_extra_change(changes->call, change);
        else
            refuse_extras(
                change->resource, op->error,
                arena_printf(changes->call->arena,
                             "The rest of the change was made, but set the penstock.* and errors.* "
                             "settings again: %s",
                             op->error_text != NULL ? op->error_text : kafka_error_text(op->error)));
    }
    changes->stored(changes);
}

#define WRITES_PER_SETTING ((size_t)EXTRA_NOTE_COUNT + 2) /* with its value, and a change of the filter */

struct extra_writes {
    struct metadata_config *at;
    unsigned count;
};

static bool add_extra_write(struct arena *arena, struct str key, struct str value,
                            struct extra_writes *writes)
{
    const char *copy = arena_str_dup(arena, key);

    writes->at[writes->count++] = (struct metadata_config){str_of_bytes(copy, key.length), value};
    return copy != NULL;
}

/* A change ends the notes about the old value. */
static bool list_setting_writes(const struct extra_changes *changes, const struct extra_change *change,
                                enum extra_config which, struct extra_writes *writes)
{
    struct arena *arena = changes->call->arena;
    char room[EXTRA_KEY_BYTES_MAX];
    struct str key = extra_config_key(which, &change->topic_id, change->resource->name, room);
    bool fits = add_extra_write(arena, key, change->values[which], writes);

    for (int i = 0; fits && i < EXTRA_NOTE_COUNT; i++) {
        enum extra_note note = (enum extra_note)i;
        struct str value = note == EXTRA_NOTE_USER ? change->users[which] : str_null();

        if (note == EXTRA_NOTE_COPIED && extra_config_rows[which]->is_in_kafka) {
            struct config_places places = extra_config_places(changes->image, which, change->resource->name);

            value = config_places_change_note(&places);
        }
        if (!str_is_null(value) || !str_is_null(extra_note_at(changes->image, key, note)))
            fits = add_extra_write(arena, extra_note_key(key, note, room), value, writes);
    }
    return fits;
}

/* The relay needs the old filter to find the records that it has withheld, if the broker crashes now. */
static bool list_filter_change(const struct extra_changes *changes, const struct extra_change *change,
                               struct extra_writes *writes)
{
    const struct call *call = changes->call;
    enum pst_status status = PST_NOT_FOUND;

    if (gets_other_selection(changes, change))
        status =
            filter_change_build(changes->image, call->env->partition_table, &change->topic_id,
                                clock_wall_ms(call->env->clock), call->arena, &writes->at[writes->count]);
    if (status == PST_OK)
        writes->count++;
    return status == PST_OK || status == PST_NOT_FOUND;
}

/* Returns false if out of memory. */
static bool list_resource_writes(const struct extra_changes *changes, const struct extra_change *change,
                                 struct extra_writes *writes)
{
    for (int i = 0; i < EXTRA_CONFIG_COUNT; i++) {
        if (change->is_changed[i] && !list_setting_writes(changes, change, (enum extra_config)i, writes))
            return false;
    }
    return list_filter_change(changes, change, writes);
}

static bool list_extra_writes(const struct extra_changes *changes, struct extra_writes *writes)
{
    for (const struct extra_change *change = changes->first; change != NULL; change = change->next) {
        if (change->resource->error == KAFKA_NONE && !list_resource_writes(changes, change, writes))
            return false;
    }
    return true;
}

bool extra_changes_attach(struct extra_changes *changes, struct extra_change *change,
                          struct metadata_new_topic *topic)
{
    struct extra_writes writes = {.at = arena_array(changes->call->arena,
                                                    count_extra_writes(change) * WRITES_PER_SETTING,
                                                    sizeof *writes.at)};

    changes->are_attached = true;
    change->topic_id = topic->chosen_id = uuid_random();
    if (writes.at == NULL || !list_resource_writes(changes, change, &writes))
        return false;
    topic->extras = writes.at;
    topic->extra_count = writes.count;
    return true;
}

void extra_changes_store(struct extra_changes *changes)
{
    struct extra_writes writes = {0};
    size_t count = 0;

    for (const struct extra_change *change = changes->first; change != NULL; change = change->next)
        count += count_extra_writes(change);
    if (count == 0) {
        changes->stored(changes);
        return;
    }
    if (changes->are_attached) {
        end_extra_store(&changes->op);
        return;
    }
    changes->op.done = end_extra_store;
    writes.at = arena_array(changes->call->arena, count * WRITES_PER_SETTING, sizeof *writes.at);
    if (writes.at != NULL && list_extra_writes(changes, &writes)) {
        metadata_store_extra_configs(changes->call->env->metadata, writes.at, writes.count,
                                     changes->call->arena, &changes->op);
        return;
    }
    changes->op.error = KAFKA_UNKNOWN_SERVER_ERROR;
    changes->op.error_text = "out of memory";
    end_extra_store(&changes->op);
}
