/* Producer ids of the current block.  Any thread, unless said otherwise. */
#ifndef PENSTOCK_BROKER_TXN_PRODUCER_IDS_H
#define PENSTOCK_BROKER_TXN_PRODUCER_IDS_H

#include "common/list.h"

#include <stdbool.h>
#include <stdint.h>

struct metadata;
struct producer_ids;
struct workers;

/* Empty.  `control` is the thread of metadata changes.  NULL: out of memory. */
struct producer_ids *producer_ids_new(struct workers *control);
void producer_ids_free(struct producer_ids *ids); /* NULL is fine */
/* Where blocks come from; to be set before the first producer_ids_take. */
void producer_ids_set_metadata(struct producer_ids *ids, struct metadata *metadata);

/* Asks for a block before somebody needs it: whoever decides about them may be away then.  For a broker that
 * has just registered. */
void producer_ids_prepare(struct producer_ids *ids);

/* Asks for the next block when 90 % of this one are used.  False: no id is left; a block is on its way. */
bool producer_ids_take(struct producer_ids *ids, int64_t *ret);
bool producer_ids_are_left(struct producer_ids *ids);

/* Embedded by its owner, which keeps it until `done`. */
struct producer_ids_refill {
    /* Thread: control.  KAFKA_NONE, or why there is no new block.  May free the struct. */
    void (*done)(struct producer_ids_refill *refill, int16_t error);

    /* private */
    struct list link;
};

/* Gets a new block if the old one is used up; all who ask meanwhile wait for the same one.  Thread: control.
 * `done` may be called before this returns. */
void producer_ids_refill(struct producer_ids *ids, struct producer_ids_refill *refill);

#endif
