/* Hands out producer ids from blocks that the metadata allocates. Threads: any, unless stated otherwise. */
#ifndef PENSTOCK_BROKER_CORE_TXN_PRODUCER_IDS_H
#define PENSTOCK_BROKER_CORE_TXN_PRODUCER_IDS_H

#include "common/list.h"
#include "protocol/error_codes.h"

#include <stdbool.h>
#include <stdint.h>

struct metadata;
struct producer_ids;
struct workers;

/* Starts without ids. `control` is the control thread. Returns NULL if out of memory. */
struct producer_ids *producer_ids_new(struct workers *control);
void producer_ids_free(struct producer_ids *ids); /* accepts NULL */
/* Sets the source of blocks. Call it before the first producer_ids_take. */
void producer_ids_set_metadata(struct producer_ids *ids, struct metadata *metadata);

/* Prefetches a block, because the controller may be down when the first id is needed. Call it once the
 * broker has registered. */
void producer_ids_prepare(struct producer_ids *ids);

/* Takes an id, and requests the next block when 90 % of this one is used. Returns false if no id is left;
 * a block has then been requested. */
bool producer_ids_take(struct producer_ids *ids, int64_t *ret);
bool producer_ids_are_left(struct producer_ids *ids);

/* The owner embeds it and keeps it until `done`. */
struct producer_ids_refill {
    /* Runs on the control thread with KAFKA_NONE, or the reason why there is no new block. It may free the
     * struct. */
    void (*done)(struct producer_ids_refill *refill, enum kafka_error error);

    /* private */
    struct list link;
};

/* Gets a new block if the current one is used up. Concurrent callers wait for the same block. Control
 * thread. `done` may be called before this returns. */
void producer_ids_refill(struct producer_ids *ids, struct producer_ids_refill *refill);

#endif
