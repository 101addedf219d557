/* Where searches go on whose topics have too many partitions to name in an address: the daemon keeps the
 * offsets, and the client gets an id.  The last BOOKMARKS_MAX are kept.
 *
 * Thread: any. */
#ifndef PENSTOCK_BROKER_ADMIN_SEARCH_BOOKMARKS_H
#define PENSTOCK_BROKER_ADMIN_SEARCH_BOOKMARKS_H

#include "common/arena.h"
#include "common/uuid.h"

#define BOOKMARKS_MAX      16
#define BOOKMARK_BYTES_MAX (4u << 20)

struct bookmarks;

/* NULL: out of memory. */
struct bookmarks *bookmarks_new(void);
void bookmarks_free(struct bookmarks *bookmarks);

/* Copies `places`.  False: out of memory. */
bool bookmarks_add(struct bookmarks *bookmarks, struct str topic, struct str places, struct uuid *ret_id);
/* A copy in the arena; null: it is not kept, belongs to another topic, or there is no memory. */
struct str bookmarks_find(struct bookmarks *bookmarks, struct str topic, const struct uuid *id,
                          struct arena *arena);

#endif
