/* A hash map from byte strings to pointers, with open addressing. Keys may hold any bytes and are copied;
 * values are borrowed.
 * Thread: not synchronized; the owner does the locking. */
#ifndef PENSTOCK_COMMON_HASHMAP_H
#define PENSTOCK_COMMON_HASHMAP_H

#include "common/status.h"
#include "common/str.h"

struct hashmap;

struct hashmap *hashmap_new(void); /* NULL: out of memory */
void hashmap_free(struct hashmap *map);
/* Also passes each value to free(). Both accept NULL. */
void hashmap_free_with_values(struct hashmap *map);
/* Returns NULL if the key is absent. */
void *hashmap_get(const struct hashmap *map, struct str key);
/* Adds or replaces an entry. `value` must not be NULL. On PST_NOMEM the map is unchanged. */
MUST_CHECK enum pst_status hashmap_put(struct hashmap *map, struct str key, void *value);
/* Removes the entry and returns its value, or NULL if the key is absent. */
void *hashmap_remove(struct hashmap *map, struct str key);
size_t hashmap_count(const struct hashmap *map);
/* Iterates in no particular order. Start with *cursor = 0; returns false at the end. The map must not
 * change during the iteration. */
bool hashmap_next(const struct hashmap *map, size_t *cursor, struct str *ret_key, void **ret_value);

#endif
