#include "broker/services/mirror/mirror_service.h"

#include "broker/core/options/options.h"
#include "broker/services/mirror/mirror.h"
#include "common/text/regex.h"

#include <stdlib.h>

/* A copy can outlast penstock.mirror.source, and must still be promoted. So the mirror may start late. */
struct mirror_holder {
    const struct api_env *api;
    struct mirror *_Atomic mirror; /* NULL until it is needed */
    _Atomic bool is_serving;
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

static enum pst_status open_mirror_service(const struct service_host *host, void **state)
{
    struct mirror_holder *holder = calloc(1, sizeof *holder);
    struct mirror *mirror = NULL;
    enum pst_status status = PST_OK;

    if (holder == NULL)
        return PST_NOMEM;
    holder->api = host->api;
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

    (void)image;
    (void)delta;
    if (holder->mirror != NULL && holder->is_serving)
        mirror_follow(holder->mirror);
}

static enum pst_status serve_mirror_service(const struct service_host *host, void **state)
{
    struct mirror_holder *holder = *state;

    (void)host;
    holder->is_serving = true;
    if (holder->mirror != NULL)
        mirror_follow(holder->mirror);
    return PST_OK;
}

static void stop_mirror_service(void *state)
{
    struct mirror_holder *holder = state;

    holder->is_serving = false;
    if (holder->mirror != NULL)
        mirror_stop(holder->mirror);
}

static void free_mirror_service(void *state)
{
    struct mirror_holder *holder = state;

    if (holder->mirror != NULL)
        mirror_free(holder->mirror);
    free(holder);
}

const struct service mirror_service = {
    .check = check_mirror_options,
    .start[SERVICE_OPEN] = open_mirror_service,
    .start[SERVICE_SERVE] = serve_mirror_service,
    .stop[SERVICE_STOP] = stop_mirror_service,
    .stop[SERVICE_FREE] = free_mirror_service,
    .on_metadata = follow_mirror_metadata,
};
