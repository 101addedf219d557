#include "broker/services/mirror/mirror.h"

#include "broker/core/metadata/metadata.h"
#include "broker/core/options/options.h"

#include <stdlib.h>

/* ---- the parts ---- */

/* Creates the parts that need a source. The thread does not run yet. */
static enum pst_status create_parts(struct mirror *mirror, struct buf *messages)
{
    (void)mirror;
    (void)messages;
    return PST_OK;
}

/* Tells the parts that mirror->image has changed. The first call starts their work. */
static void update_parts(struct mirror *mirror)
{
    (void)mirror;
}

/* Ends the requests and timers of the parts. */
static void stop_parts(void *arg)
{
    struct mirror *mirror = arg;

    mirror->is_stopping = true;
}

/* Frees the parts, some of which may be NULL. No other thread runs. */
static void free_parts(struct mirror *mirror)
{
    (void)mirror;
}

/* ---- the thread ---- */

static void take_new_image(struct mail *mail)
{
    struct mirror *mirror = CONTAINER_OF(mail, struct mirror, new_image);

    atomic_store(&mirror->has_new_image, false);
    if (mirror->is_stopping)
        return;
    metadata_release(mirror->image);
    mirror->image = metadata_acquire(mirror->api->metadata);
    update_parts(mirror);
}

enum pst_status mirror_new(const struct api_env *api, struct buf *messages, struct mirror **ret)
{
    struct mirror *mirror = calloc(1, sizeof *mirror);
    enum pst_status status = PST_OK;

    if (mirror == NULL)
        return PST_NOMEM;
    mirror->api = api;
    mirror->reactor = (struct reactor){.clock = api->clock, .thread_name = "mirror", .epoll_fd = -1};
    mirror->new_image.deliver = take_new_image;
    pthread_mutex_init(&mirror->lock, NULL);
    list_init(&mirror->progress);
    if (api->options->mirror_source[0] != '\0')
        status = create_parts(mirror, messages);
    if (status == PST_OK)
        status = reactor_start(&mirror->reactor);
    if (status != PST_OK) {
        mirror_free(mirror);
        return status;
    }
    *ret = mirror;
    return PST_OK;
}

void mirror_follow(struct mirror *mirror)
{
    if (!atomic_exchange(&mirror->has_new_image, true))
        reactor_post(&mirror->reactor, &mirror->new_image);
}

void mirror_stop(struct mirror *mirror)
{
    reactor_run(&mirror->reactor, stop_parts, mirror);
}

void mirror_free(struct mirror *mirror)
{
    reactor_stop(&mirror->reactor);
    free_parts(mirror);
    reactor_close(&mirror->reactor);
    metadata_release(mirror->image);
    pthread_mutex_destroy(&mirror->lock);
    free(mirror);
}
