/* The state of the mirror, which its parts share.
 *
 * The state exists on a broker that has penstock.mirror.source, or whose cluster has a copy. Other brokers
 * have no thread for it.
 *
 * Thread: the mirror's reactor, unless noted. */
#ifndef PENSTOCK_BROKER_SERVICES_MIRROR_MIRROR_H
#define PENSTOCK_BROKER_SERVICES_MIRROR_MIRROR_H

#include "broker/core/metadata/image/image.h"
#include "broker/core/request/env.h"
#include "common/buf.h"
#include "common/list.h"
#include "common/os/completion.h"
#include "protocol/link/reactor.h"

struct mirror_groups;
struct mirror_plan;
struct mirror_source;
struct mirror_topics;

struct mirror {
    /* These do not change, and any thread may read them. */
    const struct api_env *api;
    struct reactor reactor;
    struct mirror_source *source; /* NULL without penstock.mirror.source, like the next two */
    struct mirror_topics *topics;
    struct mirror_groups *groups;

    const struct metadata_image *image; /* this cluster's; NULL until the broker serves */
    bool is_stopping;                   /* no part may begin new work */

    struct mirror_plan *plan;
    struct list tasks;    /* struct mirror_task; see plan.h */
    struct list fetchers; /* see fetch.h */
    int64_t notes_due_us; /* when notes.c may write again */

    /* private */
    unsigned errand_count;
    struct completion errands_ended; /* during the stop */
    struct mail new_image;
    _Atomic bool has_new_image; /* `new_image` is in the mailbox */
};

/* Returns NULL if this broker runs no mirror. The result is valid until SERVICE_FREE. Thread: any. */
struct mirror *mirror_of(const struct api_env *api);

/* An errand is work on another thread, whose result comes back as mail. mirror_stop waits for all errands. */
void mirror_begin_errand(struct mirror *mirror);
void mirror_end_errand(struct mirror *mirror);

/* ---- for the service's row; thread: main or control ---- */

/* Starts the thread, which does nothing before mirror_follow. A problem with the source's file appends a line
 * to `messages`, which may be NULL without a source. */
MUST_CHECK enum pst_status mirror_new(const struct api_env *api, struct buf *messages, struct mirror **ret);
/* Makes the mirror take the newest metadata. Never blocks. */
void mirror_follow(struct mirror *mirror);
/* Ends all requests to the source, and all writes. Blocks. */
void mirror_stop(struct mirror *mirror);
void mirror_free(struct mirror *mirror);

#endif
