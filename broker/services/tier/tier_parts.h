/* Starts and stops the parts of tiered storage together: the store, the chunk cache and the service.
 *
 * Without penstock.tier.url every function does nothing. The owner embeds the struct, zeroed. */
#ifndef PENSTOCK_BROKER_SERVICES_TIER_TIER_PARTS_H
#define PENSTOCK_BROKER_SERVICES_TIER_TIER_PARTS_H

#include "broker/core/request/env.h"
#include "common/buf.h"
#include "common/os/ticker.h"

struct file_ops;

struct tier_parts {
    struct store *store;
    struct chunk_cache *cache;
    struct tier *tier;
    struct ticker ticker;
};

/* Sets api->tier. Sends no request to the store. `messages` explains a failure. Call it on the control
 * thread, when the metadata is current and before the logs are loaded. */
MUST_CHECK enum pst_status tier_parts_open(struct tier_parts *parts, struct api_env *api,
                                           const struct file_ops *files, const char *metadata_dir,
                                           struct buf *messages);
/* Begins the uploads. Call it once the leader epochs are settled. */
MUST_CHECK enum pst_status tier_parts_start(struct tier_parts *parts);
void tier_parts_apply_options(const struct tier_parts *parts, const struct broker_options *options);
/* Ends all calls of the store, and the waits for them. Call it while the logs are open. */
void tier_parts_stop(struct tier_parts *parts);
/* No other thread may be running. */
void tier_parts_free(struct tier_parts *parts);

#endif
