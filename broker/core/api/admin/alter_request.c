#include "broker/core/api/admin/alter_request.h"

#include "broker/core/metadata/configs/extra_configs.h"
#include "broker/core/request/lookup.h"
#include "protocol/api.h"
#include "protocol/error_codes.h"

#include "msg/alter_configs.h"
#include "msg/incremental_alter_configs.h"

typedef struct incremental_alter_configs_request_alterable_config incremental_config;

static bool awaits_controller(const struct metadata_altered_resource *resource)
{
    return !resource->done && resource->error == KAFKA_NONE;
}

static bool is_named_in_changes(const struct metadata_altered_resource *resource, struct str name)
{
    for (int32_t i = 0; i < resource->change_count; i++) {
        if (str_equal(resource->changes[i].name, name))
            return true;
    }
    return false;
}

static bool add_incremental_resource(struct arena *arena, const struct metadata_image *image,
                                     const struct metadata_altered_resource *resource,
                                     struct incremental_alter_configs_request *body)
{
    const struct metadata_configs *replaced =
        resource->replace ? metadata_configs_find(image, resource->type, resource->name) : NULL;
    unsigned replaced_count = replaced == NULL ? 0 : replaced->count;
    incremental_config *configs =
        arena_array(arena, (size_t)resource->change_count + replaced_count, sizeof *configs);
    int32_t count = 0;

    if (configs == NULL)
        return false;
    for (; count < resource->change_count; count++)
        configs[count] = (incremental_config){resource->changes[count].name, resource->changes[count].op,
                                              resource->changes[count].value};
    for (unsigned i = 0; i < replaced_count; i++) {
        struct str name = replaced->configs[i].name;

        if (!extra_key_is_reserved(name) && !is_named_in_changes(resource, name))
            configs[count++] = (incremental_config){name, METADATA_CONFIG_DELETE, str_null()};
    }
    body->resources[body->resources_count++] =
        (struct incremental_alter_configs_request_alter_configs_resource){(int8_t)resource->type,
                                                                          resource->name, configs, count};
    return true;
}

static const void *incremental_body(struct arena *arena, const struct metadata_image *image,
                                    const struct metadata_altered_resource *resources, size_t count,
                                    bool validate_only)
{
    struct incremental_alter_configs_request *body = arena_alloc_zero(arena, sizeof *body);

    if (body == NULL)
        return NULL;
    body->validate_only = validate_only;
    body->resources = arena_array(arena, count, sizeof *body->resources);
    for (size_t i = 0; i < count; i++) {
        if (body->resources == NULL || (awaits_controller(&resources[i]) &&
                                        !add_incremental_resource(arena, image, &resources[i], body)))
            return NULL;
    }
    return body;
}

/* Edits the client's request, which has the same resources in the same order. Returns NULL if out
 * of memory. */
static const void *replacing_body(struct arena *arena, struct alter_configs_request *body,
                                  const struct metadata_altered_resource *resources, size_t count)
{
    body->resources_count = 0;
    for (size_t i = 0; i < count; i++) {
        if (!awaits_controller(&resources[i]))
            continue;
        if (resources[i].change_count > body->resources[i].configs_count)
            body->resources[i].configs =
                arena_array(arena, (size_t)resources[i].change_count, sizeof *body->resources[i].configs);
        if (resources[i].change_count > 0 && body->resources[i].configs == NULL)
            return NULL;
        body->resources[i].configs_count = resources[i].change_count;
        for (int32_t k = 0; k < resources[i].change_count; k++) {
            body->resources[i].configs[k].name = resources[i].changes[k].name;
            body->resources[i].configs[k].value = resources[i].changes[k].value;
        }
        body->resources[body->resources_count++] = body->resources[i];
    }
    return body;
}

static bool would_erase_extras(const struct metadata_image *image,
                               const struct metadata_altered_resource *resources, size_t count)
{
    struct extra_entry entry;
    unsigned cursor = 0;

    for (size_t i = 0; i < count; i++) {
        if (resources[i].replace && resources[i].type == METADATA_RESOURCE_BROKER &&
            resources[i].name.length == 0)
            return extra_config_next(image, &cursor, &entry);
    }
    return false;
}

bool alter_request_fill(struct forwarding *forwarding, const struct metadata_altered_resource *resources,
                        size_t count, bool validate_only)
{
    struct call *call = forwarding->call;
    const struct metadata_image *image = call_image(call);

    if (image == NULL)
        return false;
    forwarding->api_key = call->row->key;
    forwarding->version = call->version;
    if (would_erase_extras(image, resources, count)) {
        forwarding->api_key = API_INCREMENTAL_ALTER_CONFIGS;
        forwarding->version = 1;
    }
    forwarding->body = forwarding->api_key == API_ALTER_CONFIGS
                           ? replacing_body(call->arena, call->request, resources, count)
                           : incremental_body(call->arena, image, resources, count, validate_only);
    return forwarding->body != NULL;
}
