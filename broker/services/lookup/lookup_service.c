#include "broker/services/lookup/lookup_service.h"

#include "broker/services/http/http_call.h"
#include "broker/services/lookup/api_find.h"
#include "broker/services/lookup/find_offsets.h"
#include "broker/services/lookup/key_indexer.h"

#include <stdlib.h>

static const struct http_route routes[] = {
    {HTTP_GET, "/api/v1/topics/{}/find", HTTP_ON_SEARCHER, HTTP_FOR_USERS, handle_get_find,
     "key, header, value, partition, from, limit, max_bytes, isolation, fields, key_format, value_format",
     HTTP_READS_RECORDS},
};

static const struct http_route *lookup_routes(unsigned *ret_count)
{
    *ret_count = sizeof routes / sizeof routes[0];
    return routes;
}

static enum pst_status create_lookup_service(const struct service_host *host, void **state)
{
    host->api->hooks.find_offsets = find_offsets_respond;
    *state = calloc(1, sizeof(struct key_indexer));
    return *state == NULL ? PST_NOMEM : PST_OK;
}

static void tick_lookup_service(void *state, const struct api_env *api)
{
    key_indexer_tick(state, api);
}

static void stop_lookup_service(void *state)
{
    key_indexer_stop(state);
}

const struct service lookup_service = {
    .start[SERVICE_CREATE] = create_lookup_service,
    .stop[SERVICE_STOP] = stop_lookup_service,
    .stop[SERVICE_FREE] = free,
    .tick = tick_lookup_service,
    .routes = lookup_routes,
};
