/* A set of offsets, with one bit for each in pages that exist only while they have a member. A zeroed struct
 * is empty. Thread: the owner. */
#ifndef PENSTOCK_BROKER_SERVICES_RELAY_OFFSET_SET_H
#define PENSTOCK_BROKER_SERVICES_RELAY_OFFSET_SET_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct offset_page;

struct offset_set {
    int64_t count;

    /* private */
    struct offset_page **pages; /* the first is never NULL */
    size_t page_count;
    int64_t first_page; /* the number of pages[0] */
};

void offset_set_free(struct offset_set *set);
/* `offset` is not negative. Returns false if out of memory. */
bool offset_set_add(struct offset_set *set, int64_t offset);
/* Returns whether the offset was a member. */
bool offset_set_remove(struct offset_set *set, int64_t offset);
bool offset_set_has(const struct offset_set *set, int64_t offset);
/* Returns the lowest member, or INT64_MAX. */
int64_t offset_set_first(const struct offset_set *set);
/* Returns the lowest member from `offset` on, which is not negative, or INT64_MAX. */
int64_t offset_set_next(const struct offset_set *set, int64_t offset);

#endif
