/* A persistent map from byte strings to reference-counted values. Copying a map takes constant time, and
 * changing the copy does not affect the original.
 *
 * The map is a trie over the key's 64-bit hash, with 16 children per node. Nodes are reference-counted and
 * shared between copies. If a node and all its ancestors have one reference, the node belongs to this copy
 * only and is changed in place.
 *
 * Thread: a map that is being changed belongs to one thread. Any thread may read a map that is not
 * changing. */
#ifndef PENSTOCK_COMMON_PERSISTENT_MAP_H
#define PENSTOCK_COMMON_PERSISTENT_MAP_H

#include "common/status.h"
#include "common/str.h"

#include <stdbool.h>

struct persistent_map_kind {
    struct str (*key_of)(const void *value); /* lives as long as the value */
    void (*ref)(void *value);
    void (*unref)(void *value);
};

struct persistent_map {
    const struct persistent_map_kind *kind;
    void *root; /* a node, or the only value; NULL: empty */
    size_t count;
};

void persistent_map_init(struct persistent_map *map, const struct persistent_map_kind *kind);
void persistent_map_copy(struct persistent_map *to, const struct persistent_map *from);
void persistent_map_drop(struct persistent_map *map); /* leaves the map empty */

/* Returns NULL if the key is absent. */
void *persistent_map_find(const struct persistent_map *map, struct str key);
/* Adds the value, or replaces the value with the same key. The map takes its own reference. On PST_NOMEM
 * the map is unchanged. */
MUST_CHECK enum pst_status persistent_map_put(struct persistent_map *map, void *value);
/* Returns PST_NOT_FOUND if the key is absent. On PST_NOMEM the map is unchanged. */
MUST_CHECK enum pst_status persistent_map_remove(struct persistent_map *map, struct str key);
/* Calls `fn` for each value, in no particular order. Stops and returns false if `fn` returns false. */
bool persistent_map_each(const struct persistent_map *map, bool (*fn)(void *arg, void *value), void *arg);

#endif
