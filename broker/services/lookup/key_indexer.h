/* Keeps the key indexes of queues and of topics with penstock.index up to date, on all their local replicas.
 *
 * The thread "indexer" starts when the first topic gets that setting. The topics take turns, and the time
 * counts against the quota of the user who has set the index, if the setting names one. */
#ifndef PENSTOCK_BROKER_SERVICES_LOOKUP_KEY_INDEXER_H
#define PENSTOCK_BROKER_SERVICES_LOOKUP_KEY_INDEXER_H

#include "broker/core/request/env.h"

#include <stdatomic.h>

struct key_indexer { /* begins zeroed; private */
    const struct api_env *api;
    struct workers *thread;
    struct worker_job job;
    struct indexed_topic *topics; /* those of the last pass; this and the next three are the thread's */
    size_t topic_count;
    struct hashmap *accounts; /* struct work_account */
    unsigned pass;
    _Atomic bool is_busy;
    _Atomic bool stopping;
};

/* Starts a pass over the indexed logs unless one is running. Never blocks. Call it about once a second,
 * from the thread that later calls key_indexer_stop. */
void key_indexer_tick(struct key_indexer *indexer, const struct api_env *api);
/* Waits for the current step. Call it before the logs are closed. */
void key_indexer_stop(struct key_indexer *indexer);

#endif
