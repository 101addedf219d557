/* ListConfigResources: the resources that have, or can have, their own settings. */
#include "broker/core/metadata/configs/extra_configs.h"
#include "broker/core/request/handlers.h"
#include "broker/core/request/lookup.h"
#include "protocol/error_codes.h"

#include "msg/list_config_resources.h"

#include <stdlib.h>

typedef struct list_config_resources_response_config_resource config_resource;

struct resource_list {
    struct call *call;
    struct list_config_resources_response *response;
    int32_t room;
    enum metadata_resource type;
    bool failed;
};

static bool add_resource(struct resource_list *list, struct str name)
{
    struct list_config_resources_response *response = list->response;
    config_resource *grown;

    if (response->config_resources_count == list->room) {
        int32_t room = list->room == 0 ? 64 : 2 * list->room;

        grown = arena_array(list->call->arena, (size_t)room, sizeof *grown);
        if (grown == NULL) {
            list->failed = true;
            return false;
        }
        if (list->room > 0)
            memcpy(grown, response->config_resources, (size_t)list->room * sizeof *grown);
        response->config_resources = grown;
        list->room = room;
    }
    response->config_resources[response->config_resources_count].resource_name = name;
    response->config_resources[response->config_resources_count++].resource_type = (int8_t)list->type;
    return true;
}

static bool add_topic_resource(void *arg, const struct metadata_topic *topic)
{
    return add_resource(arg, metadata_topic_name(topic));
}

static bool add_configs(void *arg, const struct metadata_configs *configs)
{
    struct resource_list *list = arg;

    return configs->type != list->type || add_resource(list, configs->name);
}

/* Adds the groups that have only extra settings, each for the first one that it has. */
static void add_extra_groups(struct resource_list *list, const struct metadata_image *image)
{
    struct extra_entry entry;

    for (unsigned cursor = 0; !list->failed && extra_config_next(image, &cursor, &entry);) {
        bool is_listed = str_is_null(entry.group) ||
                         metadata_configs_find(image, METADATA_RESOURCE_GROUP, entry.group) != NULL;

        for (int i = 0; i < (int)entry.which && !is_listed; i++)
            is_listed = extra_config_rows[i]->resource == METADATA_RESOURCE_GROUP &&
                        !str_is_null(extra_config_stored(image, (enum extra_config)i, entry.group));
        if (!is_listed)
            add_resource(list, entry.group);
    }
}

/* Returns the requested types as a bit set in *ret; each type is a power of two. Returns false if a type
 * is unknown. */
static bool wanted_types(const struct call *call, unsigned *ret)
{
    const struct list_config_resources_request *request = call->request;
    const unsigned known = METADATA_RESOURCE_TOPIC | METADATA_RESOURCE_BROKER |
                           METADATA_RESOURCE_BROKER_LOGGER | METADATA_RESOURCE_CLIENT_METRICS |
                           METADATA_RESOURCE_GROUP;

    *ret = 0;
    for (int32_t i = 0; i < request->resource_types_count; i++) {
        unsigned type = (unsigned)request->resource_types[i];

        if ((type & known) != type || type == 0 || (type & (type - 1)) != 0)
            return false;
        *ret |= type;
    }
    if (*ret == 0)
        *ret = call->version == 0 ? METADATA_RESOURCE_CLIENT_METRICS : known;
    return true;
}

void api_handle_list_config_resources(struct call *call)
{
    static const enum metadata_resource types[] = {METADATA_RESOURCE_TOPIC, METADATA_RESOURCE_BROKER,
                                                   METADATA_RESOURCE_BROKER_LOGGER,
                                                   METADATA_RESOURCE_CLIENT_METRICS, METADATA_RESOURCE_GROUP};
    const struct metadata_image *image = call_image(call);
    unsigned wanted;

    CALL_RESPONSE(list_config_resources_response, response);
    struct resource_list list = {.call = call, .response = &response, .failed = image == NULL};

    if (!wanted_types(call, &wanted)) {
        response.error_code = KAFKA_UNSUPPORTED_VERSION;
        call_respond(call, &response);
        return;
    }
    for (size_t i = 0; i < sizeof types / sizeof types[0] && !list.failed; i++) {
        list.type = types[i];
        if ((wanted & (unsigned)types[i]) == 0)
            continue;
        if (types[i] == METADATA_RESOURCE_TOPIC)
            metadata_topic_each(image, add_topic_resource, &list);
        else if (types[i] == METADATA_RESOURCE_BROKER || types[i] == METADATA_RESOURCE_BROKER_LOGGER)
            add_resource(&list, str_of(arena_printf(call->arena, "%d", call->env->node_id)));
        else
            metadata_configs_each(image, add_configs, &list);
        if (types[i] == METADATA_RESOURCE_GROUP)
            add_extra_groups(&list, image);
    }
    if (list.failed)
        call_fail(call, "out of memory");
    else
        call_respond(call, &response);
}
