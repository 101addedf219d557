#include "broker/services/admin/admin_service.h"

#include "broker/services/admin/access/api_listeners.h"
#include "broker/services/admin/routes.h"
#include "broker/services/admin/search/bookmarks.h"
#include "broker/services/admin/stats/load_health.h"
#include "broker/services/admin/stats/series.h"
#include "broker/services/http/context.h"
#include "broker/services/http/registry_options.h"

#include <stdlib.h>

static enum pst_status check_decoder_files(const struct broker_options *options, struct buf *messages)
{
    enum pst_status status = registry_options_check_stores(options, messages);

    return status == PST_OK ? protobuf_options_open(options, NULL, messages) : status;
}

static enum pst_status create_admin_service(const struct service_host *host, void **state)
{
    struct admin *admin = *state = malloc(sizeof *admin);
    enum pst_status status;

    if (admin == NULL)
        return PST_NOMEM;
    *admin = (struct admin){.api = host->api, .network = host->network, .bookmarks = bookmarks_new()};
    if (admin->bookmarks == NULL)
        return PST_NOMEM;
    admin->anonymous_listeners = find_anonymous_listeners(host->api->options);
    status = registry_options_open(host->api->options, &admin->schemas, host->messages);
    if (status != PST_OK)
        return status;
    return protobuf_options_open(host->api->options, &admin->proto_topics, host->messages);
}

static enum pst_status start_console_charts(const struct service_host *host, void **state)
{
    struct admin *admin = *state;

    admin->series = series_start(admin, host->api->options->http_listener[0] != '\0');
    return PST_OK;
}

static void tick_admin_service(void *state, const struct api_env *api)
{
    const struct admin *admin = state;

    (void)api;
    series_tick(admin->series);
}

static void read_admin_health(const struct api_env *api, struct node_health *health)
{
    const struct admin *admin = service_state(api, "admin");

    load_health_read(admin == NULL ? NULL : admin->series, health);
}

static void stop_console_charts(void *state)
{
    const struct admin *admin = state;

    series_stop(admin->series);
}

static void free_admin_service(void *state)
{
    struct admin *admin = state;

    series_free(admin->series);
    bookmarks_free(admin->bookmarks);
    schema_cache_free(admin->schemas);
    proto_topics_free(admin->proto_topics);
    free(admin);
}

const struct service admin_service = {
    .check = registry_options_check,
    .check_files = check_decoder_files,
    .start[SERVICE_CREATE] = create_admin_service,
    .start[SERVICE_SERVE] = start_console_charts,
    .stop[SERVICE_STOP] = stop_console_charts,
    .stop[SERVICE_FREE] = free_admin_service,
    .tick = tick_admin_service,
    .node_health = read_admin_health,
    .routes = admin_routes,
};
