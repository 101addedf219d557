#include "broker/services/schemas/rest/schema_source.h"

#include "broker/core/options/options.h"
#include "broker/core/request/env.h"
#include "broker/services/http/context.h"
#include "broker/services/schemas/rest/schema_access.h"
#include "broker/services/schemas/rest/schema_routes.h"
#include "broker/services/schemas/schema_topic.h"
#include "protocol/decode/schema_cache.h"

static int get_from_own_registry(void *call, const char *path, struct buf *body, struct buf *reason)
{
    int status = schema_routes_get(call, path, body);

    if (status < 500)
        return body->status == PST_OK ? status : SCHEMA_RESPONSE_TOO_LONG;
    buf_append_text(reason, "the topic _schemas is not available");
    return 0;
}

static void free_cache_of_call(void *cache)
{
    schema_cache_free(cache);
}

/* Frees the cache when the call ends. Accepts and may return NULL. */
static struct schema_cache *give_cache_to_call(struct http_call *call, struct schema_cache *cache)
{
    if (cache != NULL && arena_on_clear(call->arena, free_cache_of_call, cache) == PST_OK)
        return cache;
    schema_cache_free(cache);
    return NULL;
}

static bool may_read_subject(void *call, struct str subject, const struct parsed_schema *schema)
{
    return schema_may_read_elsewhere(call, subject, schema);
}

struct schema_cache *schema_cache_of_call(struct http_call *call)
{
    struct schema_cache *cache = call->admin->schemas;

    if (cache != NULL && call->admin->api->authorizer != NULL)
        return give_cache_to_call(call, schema_cache_restrict(cache, may_read_subject, call));
    if (cache != NULL || !OPTION_NOW(call->options, registry_enable) ||
        !schema_topic_exists(call->admin->api))
        return cache;
    cache =
        give_cache_to_call(call, schema_cache_new(&(struct registry_settings){0}, call->admin->api->clock));
    if (cache != NULL)
        schema_cache_set_source(cache, get_from_own_registry, call);
    return cache;
}
