/* Keeps the key indexes of the topics with penstock.index up to date, on all their local replicas.
 *
 * The thread "indexer" starts when the first topic gets that setting. */
#ifndef PENSTOCK_BROKER_SERVER_KEY_INDEXER_H
#define PENSTOCK_BROKER_SERVER_KEY_INDEXER_H

#include "broker/request/env.h"
#include "common/buf.h"

#include <stdatomic.h>

struct key_indexer { /* begins zeroed; private */
    const struct api_env *api;
    struct workers *thread;
    struct worker_job job;
    struct buf topics; /* the struct uuid of the topics that the last pass has indexed; the thread's */
    _Atomic bool is_busy;
    _Atomic bool stopping;
};

/* Starts a pass over the indexed logs unless one is running. Never blocks. Call it about once a second,
 * from the thread that later calls key_indexer_stop. */
void key_indexer_tick(struct key_indexer *indexer, const struct api_env *api);
/* Waits for the current step. Call it before the logs are closed. */
void key_indexer_stop(struct key_indexer *indexer);

#endif
