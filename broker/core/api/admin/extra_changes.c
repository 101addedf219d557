#include "broker/core/api/admin/extra_changes.h"

#include "broker/core/api/admin/extra_changes_internal.h"
#include "broker/core/peers/in_cluster.h"
#include "broker/core/request/lookup.h"
#include "broker/core/service/missing_services.h"
#include "protocol/error_codes.h"

/* A controller writes at most 10,000 records for one request, and a setting and its notes rarely take more
 * than four. */
#define EXTRA_CHANGES_MAX 2500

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
             str_is_null(extra_stored_with_resource(changes, resource, which))))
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
        return extras_refuse(resource, error,
                             of_topic ? "Topic authorization failed." : "Group authorization failed.");
    if (of_topic && topic == NULL)
        return extras_refuse(resource, KAFKA_UNKNOWN_TOPIC_OR_PARTITION,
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
        if (!extra_acts_for_its_user((enum extra_config)i) && !has_limited_room(call))
            continue;
        change->users[i] =
            extra_user_format(call->arena, change->values[i], call->principal, call->env->authorizer != NULL,
                              extra_user_has_password(changes->image, call->principal));
        if (str_is_null(change->users[i]))
            return extras_refuse(change->resource, KAFKA_POLICY_VIOLATION,
                                 "The broker cannot record the user with the setting: the user's name is too "
                                 "long, or the request is.");
    }
    return true;
}

/* Returns NULL if out of memory. */
static struct extra_reservation *begin_extra_reservation(const struct call *call)
{
    struct str note;

    if (!has_limited_room(call))
        return extra_reservation_new(call->env->metadata, str_null(), call->arena);
    note = extra_user_format(call->arena, STR_LITERAL(""), call->principal, true, false);
    return str_is_null(note)
               ? NULL
               : extra_reservation_new(call->env->metadata, extra_user_encoded_name(note), call->arena);
}

/* This comes before the rest of the request is served, so that a refusal leaves no topic without its
 * settings. */
static bool reserve_extra_room(struct extra_changes *changes, struct extra_change *change)
{
    unsigned write_count = changes->write_count + extras_count_writes(change);
    const char *refusal = NULL;

    if (in_cluster(changes->call->env->peers) && write_count > EXTRA_CHANGES_MAX)
        return extras_refuse(
            change->resource, KAFKA_POLICY_VIOLATION,
            "The request changes too many penstock.* and errors.* settings; send several smaller ones.");
    if (change->growth > 0) {
        if (changes->reservation == NULL)
            changes->reservation = begin_extra_reservation(changes->call);
        if (changes->reservation == NULL)
            return extras_lack_memory(change->resource);
        refusal = extra_reserve(changes->reservation, (unsigned)change->growth);
    }
    if (refusal != NULL)
        return extras_refuse(change->resource, KAFKA_POLICY_VIOLATION, refusal);
    changes->write_count = write_count;
    return true;
}

struct extra_change *extra_changes_take(struct extra_changes *changes,
                                        struct metadata_altered_resource *resource, bool is_new)
{
    struct extra_change *change;

    if (resource->error == KAFKA_NONE && resource->type == METADATA_RESOURCE_BROKER)
        extras_refuse_reserved_keys(changes->call->arena, resource);
    if (resource->error == KAFKA_NONE && resource->type == METADATA_RESOURCE_TOPIC)
        extras_refuse_internal_tiering(resource);
    if (resource->error == KAFKA_NONE && resource->type == METADATA_RESOURCE_TOPIC)
        missing_services_check_change(changes->call->env, changes->call->arena, resource);
    if (resource->error != KAFKA_NONE)
        return NULL;
    if (changes->image == NULL)
        changes->image = call_image(changes->call);
    if (changes->image != NULL && (!extras_spare_schemas_topic(changes, resource, is_new) ||
                                   (!is_new && !extras_allow_compaction(changes, resource)) ||
                                   !concerns_extras(changes, resource, is_new)))
        return NULL;
    change = arena_alloc_zero(changes->call->arena, sizeof *change);
    if (change == NULL || changes->image == NULL) {
        extras_lack_memory(resource);
        return NULL;
    }
    change->resource = resource;
    if ((!is_new && (!admit_extra_alteration(changes, change) || !extras_spare_queue(changes, resource))) ||
        !extras_split(changes, change, is_new) ||
        !(resource->type == METADATA_RESOURCE_TOPIC ? extras_check_topic(changes, change)
                                                    : extras_check_group(changes, change)) ||
        !note_extra_users(changes, change) || !reserve_extra_room(changes, change))
        return NULL;
    change->next = changes->first;
    changes->first = change;
    return change;
}
