/* Stores the resume positions of searches whose topics have too many partitions to list in a URL. The
 * broker keeps the offsets, and the client gets an id. If BOOKMARKS_MAX are kept already, the user
 * with the most loses the oldest one.
 *
 * Thread: any. */
#ifndef PENSTOCK_BROKER_SERVICES_ADMIN_SEARCH_BOOKMARKS_H
#define PENSTOCK_BROKER_SERVICES_ADMIN_SEARCH_BOOKMARKS_H

#include "common/arena.h"
#include "common/uuid.h"

#define BOOKMARKS_MAX      16
#define BOOKMARK_BYTES_MAX (4u << 20)

struct bookmarks;

/* Returns NULL if out of memory. */
struct bookmarks *bookmarks_new(void);
void bookmarks_free(struct bookmarks *bookmarks);

/* Stores a copy of the positions. Returns false if out of memory. */
bool bookmarks_add(struct bookmarks *bookmarks, struct str user, struct str topic, struct str positions,
                   struct uuid *ret_id);
/* Returns a copy of the positions in the arena. Returns a null string if the id is unknown or belongs to
 * another topic, or if out of memory. */
struct str bookmarks_find(struct bookmarks *bookmarks, struct str topic, const struct uuid *id,
                          struct arena *arena);

#endif
