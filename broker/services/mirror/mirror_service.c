#include "broker/services/mirror/mirror_service.h"

#include "broker/core/options/options.h"
#include "broker/services/mirror/describe.h"
#include "broker/services/mirror/lifecycle.h"
#include "broker/services/mirror/plan.h"
#include "broker/services/mirror/report.h"
#include "broker/services/mirror/source.h"
#include "common/os/logger.h"
#include "common/text/regex.h"

#include <stdlib.h>

/* A copy can outlast penstock.mirror.source, and must still be promoted. So the mirror may start late. */
struct mirror_holder {
    const struct api_env *api;
    pthread_mutex_t lock;          /* guards the writes of the rest */
    struct mirror *_Atomic mirror; /* NULL until it is needed */
    bool is_serving;
    bool has_stopped;
};

struct mirror *mirror_of(const struct api_env *api)
{
    struct mirror_holder *holder = service_state(api, "mirror");

    return holder == NULL ? NULL : holder->mirror;
}

static enum pst_status check_mirror_options(const struct broker_options *options, struct buf *reason)
{
    char error[REGEX_ERROR_BYTES] = "out of memory";
    struct regex *pattern;

    if (options->mirror_topics[0] == '\0')
        return PST_OK;
    if (regex_new(str_of(options->mirror_topics), &pattern, error) != PST_OK) {
        buf_printf(reason, "penstock.mirror.topics is not a regular expression: %s", error);
        return PST_INVALID;
    }
    regex_free(pattern);
    return PST_OK;
}

static enum pst_status check_mirror_files(const struct broker_options *options, struct buf *messages)
{
    return options->mirror_source[0] == '\0' ? PST_OK : source_check_file(options->mirror_source, messages);
}

static enum pst_status open_mirror_service(const struct service_host *host, void **state)
{
    struct mirror_holder *holder = calloc(1, sizeof *holder);
    struct mirror *mirror = NULL;
    enum pst_status status = PST_OK;

    if (holder == NULL)
        return PST_NOMEM;
    holder->api = host->api;
    host->api->hooks.describe_mirror = mirror_describe;
    pthread_mutex_init(&holder->lock, NULL);
    if (host->api->options->mirror_source[0] != '\0')
        status = mirror_new(host->api, host->messages, &mirror);
    holder->mirror = mirror;
    *state = holder;
    return status;
}

static void follow_mirror_metadata(void *state, const struct metadata_image *image,
                                   const struct metadata_delta *delta)
{
    struct mirror_holder *holder = state;
    struct mirror *mirror;

    pthread_mutex_lock(&holder->lock);
    if (holder->mirror == NULL && !holder->has_stopped && (delta == NULL || delta->config_count > 0) &&
        mirror_image_has_copy(image)) {
        if (mirror_new(holder->api, NULL, &mirror) == PST_OK)
            holder->mirror = mirror;
        else
            LOG_ERROR("mirror.start.failed",
                      "reason=\"out of memory or threads\" help=\"restart the broker\"");
    }
    if (holder->mirror != NULL && holder->is_serving && !holder->has_stopped)
        mirror_follow(holder->mirror);
    pthread_mutex_unlock(&holder->lock);
}

static enum pst_status serve_mirror_service(const struct service_host *host, void **state)
{
    struct mirror_holder *holder = *state;

    (void)host;
    pthread_mutex_lock(&holder->lock);
    holder->is_serving = true;
    if (holder->mirror != NULL)
        mirror_follow(holder->mirror);
    pthread_mutex_unlock(&holder->lock);
    return PST_OK;
}

static void stop_mirror_service(void *state)
{
    struct mirror_holder *holder = state;

    pthread_mutex_lock(&holder->lock);
    holder->has_stopped = true;
    pthread_mutex_unlock(&holder->lock);
    if (holder->mirror != NULL)
        mirror_stop(holder->mirror);
}

static void free_mirror_service(void *state)
{
    struct mirror_holder *holder = state;

    if (holder->mirror != NULL)
        mirror_free(holder->mirror);
    pthread_mutex_destroy(&holder->lock);
    free(holder);
}

const struct service mirror_service = {
    .check = check_mirror_options,
    .check_files = check_mirror_files,
    .start[SERVICE_OPEN] = open_mirror_service,
    .start[SERVICE_SERVE] = serve_mirror_service,
    .stop[SERVICE_STOP] = stop_mirror_service,
    .stop[SERVICE_FREE] = free_mirror_service,
    .on_metadata = follow_mirror_metadata,
    .node_health = mirror_report_health,
    .metrics = mirror_report_metrics,
};
