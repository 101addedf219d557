/* Maps each key in the dirty part of a log to the offset of its newest record.
 *
 * The map stores only a keyed 128-bit hash of each key, so a slot takes 24 bytes whatever the key's
 * length, and log.cleaner.dedupe.buffer.size bounds the memory. Threads: one thread owns a map. */
#ifndef PENSTOCK_BROKER_CORE_LOG_COMPACTION_KEY_MAP_H
#define PENSTOCK_BROKER_CORE_LOG_COMPACTION_KEY_MAP_H

#include "common/status.h"
#include "common/str.h"

#include <stdbool.h>
#include <stdint.h>

#define KEY_MAP_SLOT_BYTES 24u

struct key_map;

/* Allocates count_max / load slots for count_max keys; count_max >= 1 and 0 < load < 1. Fails with
 * PST_NOMEM. */
MUST_CHECK enum pst_status key_map_new(uint64_t count_max, double load, struct key_map **ret);
size_t key_map_size_bytes(uint64_t count_max, double load); /* of those slots */
void key_map_free(struct key_map *map);                     /* accepts NULL */

/* The offsets of one key must arrive in rising order. Returns false if the key is new and the map is full. */
bool key_map_put(struct key_map *map, struct str key, int64_t offset);
/* Returns -1 if the key is not in the map. */
int64_t key_map_get(const struct key_map *map, struct str key);

#endif
