/* A hash table from names to offsets in a page file (extendible hashing). It stores a keyed hash of 128 bits
 * instead of the name. An entry ends when its offset leaves `live`, so nothing has to remove it. Errors are
 * those of page_file.h. Thread: the owner; the functions may block. */
#ifndef PENSTOCK_BROKER_SERVICES_RELAY_NAME_INDEX_H
#define PENSTOCK_BROKER_SERVICES_RELAY_NAME_INDEX_H

#include "broker/services/relay/offset_set.h"
#include "broker/services/relay/page_file.h"

struct name_index {
    struct page_file *pages; /* this and the next are borrowed */
    const struct offset_set *live;

    /* private; begins zeroed */
    uint64_t key[2];
    uint32_t *directory; /* the page for each value of a hash's lowest `depth` bits; NULL: there is none */
    unsigned depth;
};

/* Empties the index, but drops no pages. */
void name_index_clear(struct name_index *index);
/* Adds or replaces an entry. After an error the index has lost entries. */
MUST_CHECK enum pst_status name_index_put(struct name_index *index, struct str name, int64_t offset);
/* Sets *ret_offset to a live offset, or to -1. */
MUST_CHECK enum pst_status name_index_get(struct name_index *index, struct str name, int64_t *ret_offset);

#endif
