/* An intrusive binary min-heap, ordered by an int64 key such as a deadline. */
#ifndef PENSTOCK_COMMON_HEAP_H
#define PENSTOCK_COMMON_HEAP_H

#include "common/status.h"

#include <stddef.h>
#include <stdint.h>

struct heap_node {
    int64_t key;
    size_t index; /* HEAP_NOWHERE: not in a heap */
};

#define HEAP_NOWHERE SIZE_MAX

struct heap {
    struct heap_node **nodes;
    size_t count;
    size_t capacity;
};

void heap_free(struct heap *heap);
/* After PST_OK, heap_add cannot fail until the heap holds `count` nodes. May return PST_NOMEM. */
MUST_CHECK enum pst_status heap_reserve(struct heap *heap, size_t count);
/* On PST_NOMEM the node is not added. */
MUST_CHECK enum pst_status heap_add(struct heap *heap, struct heap_node *node, int64_t key);
void heap_remove(struct heap *heap, struct heap_node *node); /* does nothing if the node is in no heap */
struct heap_node *heap_first(const struct heap *heap);       /* the smallest key; NULL if empty */

#endif
