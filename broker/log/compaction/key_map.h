/* Where the newest record of every key lies: what a compaction knows of the dirty part of a log.
 *
 * Keys are not kept, only 128 bits of keyed hash: 24 bytes a key whatever its length, so the memory has a
 * bound (log.cleaner.dedupe.buffer.size).  Thread: its owner's only. */
#ifndef PENSTOCK_BROKER_LOG_COMPACTION_KEY_MAP_H
#define PENSTOCK_BROKER_LOG_COMPACTION_KEY_MAP_H

#include "common/status.h"
#include "common/str.h"

#include <stdbool.h>
#include <stdint.h>

#define KEY_MAP_SLOT_BYTES 24u

struct key_map;

/* Room for count_max keys (at least 1) in count_max / load slots; 0 < load < 1.  PST_NOMEM. */
MUST_CHECK enum pst_status key_map_new(uint64_t count_max, double load, struct key_map **ret);
void key_map_free(struct key_map *map); /* NULL is fine */

/* Offsets of one key come in rising order.  False: the map is full and the key is not in it. */
bool key_map_put(struct key_map *map, struct str key, int64_t offset);
/* -1: the key is not in the map. */
int64_t key_map_get(const struct key_map *map, struct str key);

#endif
