/* The client as its own parts see it: reactor, cluster, configuration. */
#ifndef PENSTOCK_CLIENT_CORE_CLIENT_H
#define PENSTOCK_CLIENT_CORE_CLIENT_H

#include "client/core/cluster.h"

struct pst_client {
    struct reactor reactor;
    struct cluster cluster;
    struct pst_config *config; /* never changes: any thread */
    unsigned born_after;       /* so many forks: see client_check */
};

static inline int64_t client_option(const struct pst_client *client, enum option_id id)
{
    return client->config->number[id];
}

static inline int64_t client_now_us(const struct pst_client *client)
{
    return reactor_now_us(&client->reactor);
}

/* Any thread; before anything else in every public function.  PST_ERR_CLOSED in a process that was forked
 * after the client was made: its threads do not exist there, and a lock that one of them held stays locked.
 * Nothing of it may be touched then; its memory is the process's until the end. */
pst_err_t client_check(const struct pst_client *client, struct pst_error *error);

#endif
