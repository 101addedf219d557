/* Chooses where producer ids continue when the metadata may be older than the ids that were given out.
 *
 * Nothing tells a restored backup from a restart. A producer that got its id after the backup may still be
 * running, and neither the metadata nor the logs know that id. If a second producer got it too, a log would
 * take one's batches for retries of the other's, and acknowledge them without storing them. */
#ifndef PENSTOCK_BROKER_CORE_METADATA_IMAGE_UNUSED_PRODUCER_ID_H
#define PENSTOCK_BROKER_CORE_METADATA_IMAGE_UNUSED_PRODUCER_ID_H

#include <stdint.h>

/* `next` is the lowest id that is not known to be used, and `now_ms` the wall clock. Returns the time in
 * microseconds, because ids are given out more slowly than that advances. If `next` is ahead of the clock,
 * returns an id that lies a random 10^9 to 10^12 above it, or `next` if that would overflow. Any thread. */
int64_t unused_producer_id(int64_t next, int64_t now_ms);

#endif
