#include "broker/services/apply/apply_service.h"

#include "broker/services/apply/apply_at_start.h"
#include "broker/services/apply/file_check.h"

static enum pst_status create_apply_service(const struct service_host *host, void **state)
{
    struct start_apply *apply = NULL;
    enum pst_status status = start_apply_new(host->api->options, &apply, host->messages);

    *state = apply;
    return status;
}

static enum pst_status run_apply_service(const struct service_host *host, void **state)
{
    return start_apply_run(*state, host->network, host->messages);
}

static void read_apply_health(const struct api_env *api, struct node_health *health)
{
    struct start_apply *apply = service_state(api, "apply");

    if (apply != NULL)
        start_apply_health(apply, health);
}

static void stop_apply_service(void *state)
{
    start_apply_stop(state);
}

static void free_apply_service(void *state)
{
    start_apply_free(state);
}

const struct service apply_service = {
    .check_files = apply_options_check,
    .start[SERVICE_CREATE] = create_apply_service,
    .start[SERVICE_PREPARE] = run_apply_service,
    .stop[SERVICE_LEAVE] = stop_apply_service,
    .stop[SERVICE_STOP] = stop_apply_service,
    .stop[SERVICE_FREE] = free_apply_service,
    .node_health = read_apply_health,
};
