/* Refuses the changes that would harm a delay topic, a tiered topic, a queue, a copy or the registry. */
#include "broker/core/api/admin/extra_changes_internal.h"
#include "broker/core/api/admin/mirror_settings.h"
#include "broker/core/api/admin/schemas_settings.h"
#include "broker/core/metadata/configs/record_selector.h"
#include "broker/core/metadata/configs/schemas_topic.h"
#include "broker/core/metadata/configs/tier_configs.h"
#include "broker/core/metadata/queue_guard.h"
#include "broker/core/partition/partition_log.h"
#include "broker/core/partition/partition_table.h"
#include "broker/core/partition/topic_config.h"
#include "broker/core/replication/copy_notes.h"
#include "broker/core/request/lookup.h"
#include "common/text/properties.h"
#include "protocol/error_codes.h"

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

/* `own` may be NULL. */
static bool policy_compacts(const struct extra_changes *changes, const struct metadata_configs *own)
{
    struct log_config config;
    int32_t min_in_sync;

    topic_config_resolve(own, changes->call->env->options, &config, &min_in_sync);
    return config.compact;
}

/* A filter on headers can withhold a key's tombstone or its newer value, so compaction would keep the old one
 * for ever. A topic that is in this state already must go on taking other changes. */
static bool would_keep_deleted_keys(const struct extra_changes *changes, const struct extra_change *change)
{
    const struct metadata_altered_resource *resource = change->resource;
    const struct metadata_configs *own =
        metadata_configs_find(changes->image, resource->type, resource->name);
    bool is_compacted, will_be_compacted;

    if (change->values[EXTRA_TOPIC_COPY_OF].length == 0 ||
        record_selector_reads_only_key(change->values[EXTRA_TOPIC_COPY_FILTER]))
        return false;
    is_compacted = policy_compacts(changes, own);
    will_be_compacted = resource->replace ? policy_compacts(changes, NULL) : is_compacted;
    will_be_compacted = requests_policy(resource, "compact", will_be_compacted);
    for (int32_t i = 0; i < resource->change_count; i++) {
        if (resource->changes[i].op == METADATA_CONFIG_DELETE &&
            str_equal_text(resource->changes[i].name, "cleanup.policy"))
            will_be_compacted = policy_compacts(changes, NULL);
    }
    return will_be_compacted && (!is_compacted || extras_change_selection(changes, change));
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

bool extras_check_topic(struct extra_changes *changes, struct extra_change *change)
{
    const bool *is_changed = change->is_changed;
    struct metadata_altered_resource *resource = change->resource;

    if (metadata_name_is_internal(resource->name))
        return extras_refuse(resource, KAFKA_INVALID_CONFIG, "An internal topic has only Kafka's settings.");
    resource->error = mirror_settings_fault(changes->call, changes->image, resource->name, change->values,
                                            is_changed, &resource->error_text);
    if (resource->error != KAFKA_NONE)
        return false;
    if (change->values[EXTRA_TOPIC_DELIVER_TO].length > 0 && would_be_compacted(changes, resource))
        return extras_refuse(resource, KAFKA_INVALID_CONFIG,
                             "A topic with penstock.deliver.to cannot be compacted, because waiting records "
                             "would be lost. Set cleanup.policy=delete.");
    if (change->values[EXTRA_TOPIC_DELIVER_TO].length > 0 &&
        would_have_switch(changes, resource, TOPIC_REMOTE_STORAGE_ENABLE))
        return extras_refuse(resource, KAFKA_INVALID_CONFIG,
                             "A topic with penstock.deliver.to cannot be tiered, because due records must "
                             "not wait for the store. Set remote.storage.enable on its target instead.");
    if (is_changed[EXTRA_TOPIC_DELIVER_TO] && change->values[EXTRA_TOPIC_DELIVER_TO].length > 0 &&
        changes->call->env->hooks.remote != NULL &&
        has_records_only_in_store(changes->call->env, resource->name, NULL))
        return extras_refuse(resource, KAFKA_INVALID_CONFIG,
                             "Some records of this topic are only in the object store, and cannot be "
                             "delivered from there. Set penstock.deliver.to on a new topic, or delete those "
                             "records first.");
    if (would_keep_deleted_keys(changes, change))
        return extras_refuse(
            resource, KAFKA_INVALID_CONFIG,
            "A compacted topic cannot be filtered by headers, because it would keep the keys "
            "whose tombstones lack them. Filter by the key alone, or set "
            "cleanup.policy=delete.");
    if (is_changed[EXTRA_TOPIC_DELIVER_TO] &&
        !extras_check_topic_link(changes, change, EXTRA_TOPIC_DELIVER_TO))
        return false;
    if (extras_change_selection(changes, change) && !filter_change_has_room(changes->image, resource->name))
        return extras_refuse(
            resource, KAFKA_POLICY_VIOLATION,
            "The partitions of this filtered topic have not yet followed four earlier changes. "
            "Try again once they are copying; penstock topics describe shows what stops them.");
    if (is_changed[EXTRA_TOPIC_COPY_FILTER] && !is_changed[EXTRA_TOPIC_COPY_OF] &&
        !extras_pin_filtered_source(changes, change))
        return false;
    return (!is_changed[EXTRA_TOPIC_COPY_OF] && !is_changed[EXTRA_TOPIC_COPY_FILTER]) ||
           extras_check_topic_link(changes, change, EXTRA_TOPIC_COPY_OF);
}

void extras_refuse_reserved_keys(struct arena *arena, struct metadata_altered_resource *resource)
{
    for (int32_t i = 0; i < resource->change_count; i++) {
        if (extra_key_is_reserved(resource->changes[i].name)) {
            extras_refuse(resource, KAFKA_INVALID_CONFIG,
                          arena_printf(arena,
                                       "The name %.*s is reserved. Alter the topic or the group instead.",
                                       STR_FORMAT(resource->changes[i].name)));
            return;
        }
    }
}

void extras_refuse_internal_tiering(struct metadata_altered_resource *resource)
{
    if (metadata_name_is_internal(resource->name) &&
        requests_switch(resource, TOPIC_REMOTE_STORAGE_ENABLE, false))
        extras_refuse(resource, KAFKA_INVALID_CONFIG,
                      "An internal topic cannot be tiered, because its coordinator must load without the "
                      "store. To back it up, set penstock.tier.backup.");
}

bool extras_spare_schemas_topic(const struct extra_changes *changes,
                                struct metadata_altered_resource *resource, bool is_new)
{
    const struct call *call = changes->call;
    const char *fault;

    if (resource->type != METADATA_RESOURCE_TOPIC ||
        !is_owned_schemas_topic(changes->image, call->env->options, STR_LITERAL(SCHEMAS_TOPIC)))
        return true;
    if (!is_new && str_equal_text(resource->name, SCHEMAS_TOPIC) &&
        call_authorize(call, ACL_ALTER_CONFIGS, ACL_TOPIC, resource->name) != KAFKA_NONE)
        return extras_refuse(resource, KAFKA_TOPIC_AUTHORIZATION_FAILED, "Topic authorization failed.");
    fault = schemas_topic_change_fault(resource);
    return fault == NULL || extras_refuse(resource, KAFKA_POLICY_VIOLATION, fault);
}

bool extras_allow_compaction(const struct extra_changes *changes, struct metadata_altered_resource *resource)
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
        return extras_refuse(resource, KAFKA_TOPIC_AUTHORIZATION_FAILED, "Topic authorization failed.");
    return extras_refuse(
        resource, KAFKA_INVALID_CONFIG,
        "The topic's oldest records are only in the bucket, and cannot be compacted. Copy the records to a "
        "new compacted topic, or stop the broker cleanly and run penstock restore --download.");
}

bool extras_spare_queue(const struct extra_changes *changes, struct metadata_altered_resource *resource)
{
    const char *refusal =
        queue_guard_settings(changes->image, resource, changes->is_check, changes->call->arena);

    return refusal == NULL || extras_refuse(resource, KAFKA_POLICY_VIOLATION, refusal);
}
