#include "broker/services/schemas/rest/schemas_service.h"

#include "broker/services/schemas/rest/schema_routes.h"
#include "broker/services/schemas/schema_gate.h"
#include "broker/services/schemas/schema_health.h"
#include "broker/services/schemas/schema_store.h"

static bool wants_schema_check(const struct api_env *api, const struct metadata_image *image,
                               struct str topic)
{
    (void)api;
    return schema_gate_applies(image, topic);
}

static enum pst_status create_schemas_service(const struct service_host *host, void **state)
{
    struct schema_store *store = NULL;
    enum pst_status status = schema_store_new(host->api, &store);

    *state = store;
    host->api->hooks.wants_append_check = wants_schema_check;
    host->api->hooks.checked_append = schema_gate_append;
    return status;
}

static void free_schemas_service(void *state)
{
    schema_store_free(state);
}

const struct service schemas_service = {
    .start[SERVICE_CREATE] = create_schemas_service,
    .stop[SERVICE_FREE] = free_schemas_service,
    .routes = schema_routes,
    .node_health = schema_health_read,
    .metrics = schema_metrics_write,
};
