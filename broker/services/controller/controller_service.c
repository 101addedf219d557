#include "broker/services/controller/controller_service.h"

#include "broker/core/api/admin/node_health.h"
#include "broker/core/options/cluster_options.h"
#include "broker/services/controller/supervisor.h"

static struct supervisor *node_supervisor; /* it outlives the broker; main thread */

static enum pst_status check_controller_files(const struct broker_options *options, struct buf *messages)
{
    if (options_run_controller(options))
        supervisor_warn(options, messages);
    return PST_OK;
}

static enum pst_status start_node_controller(const struct broker_options *options, const char *default_dir,
                                             struct buf *messages)
{
    if (!options_run_controller(options))
        return PST_OK;
    return supervisor_start(options, default_dir, &node_supervisor, messages);
}

static void stop_node_controller(void)
{
    supervisor_stop(node_supervisor);
    node_supervisor = NULL;
}

static enum pst_status set_controller_hook(const struct service_host *host, void **state)
{
    (void)state;
    host->api->hooks.is_controller_log_removed = supervisor_log_is_removed;
    return PST_OK;
}

static void read_controller_health(const struct api_env *api, struct node_health *health)
{
    (void)api;
    if (supervisor_log_is_removed())
        node_problem_add(health, CHECK_CONTROLLER_LOG_REMOVED,
                         "another program has removed the log of the running controller");
}

const struct service controller_service = {
    .check_files = check_controller_files,
    .start_node = start_node_controller,
    .stop_node = stop_node_controller,
    .start[SERVICE_CREATE] = set_controller_hook,
    .node_health = read_controller_health,
};
