/* The client's internal state: reactor, metadata cache and configuration. */
#ifndef PENSTOCK_CLIENT_CORE_CLIENT_H
#define PENSTOCK_CLIENT_CORE_CLIENT_H

#include "client/core/cluster.h"

struct pst_client {
    struct reactor reactor;
    struct events events;
    struct cluster cluster;
    struct pst_config *config; /* immutable, so any thread may read it */
    unsigned fork_count;       /* the fork count when it was created; see client_check */
};

static inline int64_t client_option(const struct pst_client *client, enum option_id id)
{
    return client->config->number[id];
}

static inline int64_t client_now_us(const struct pst_client *client)
{
    return reactor_now_us(&client->reactor);
}

/* Every public function calls this first, on any thread.  Returns PST_ERR_CLOSED in a process that was
 * forked after the client was created.  The client's threads do not exist there, and any lock that they
 * held stays locked.  The caller must then not touch the client, whose memory stays allocated until the
 * process exits. */
pst_err_t client_check(const struct pst_client *client, struct pst_error *error);
/* A function that waits for the background thread calls this instead.  It also returns
 * PST_ERR_INVALID_ARGUMENT in a callback on that thread, where the wait would never end. */
pst_err_t client_check_blocking(const struct pst_client *client, struct pst_error *error);

#endif
