#include "broker/services/apply/apply_service.h"

#include "broker/core/options/options.h"
#include "broker/services/apply/apply_at_start.h"
#include "protocol/ops/apply/file.h"

static enum pst_status check_apply_options(const struct broker_options *options, struct buf *messages)
{
    struct apply_items file = {0}, list = {0};
    bool is_valid = apply_options_read(options->apply_file, options->create_topics, &file, &list, messages);

    apply_items_free(&file);
    apply_items_free(&list);
    return is_valid ? PST_OK : PST_INVALID;
}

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

/* Only a member of a cluster has a thread to stop. */
static void stop_apply_service(void *state)
{
    start_apply_stop(state);
}

static void free_apply_service(void *state)
{
    start_apply_free(state);
}

const struct service apply_service = {
    .check_files = check_apply_options,
    .start[SERVICE_CREATE] = create_apply_service,
    .start[SERVICE_PREPARE] = run_apply_service,
    .stop[SERVICE_LEAVE] = stop_apply_service,
    .stop[SERVICE_FREE] = free_apply_service,
};
