/* Spans of offsets in a list, with a search tree (a treap) over it. Each node knows the marks and the
 * earliest due time below it, so every search takes logarithmic time however many records wait. The tree
 * allocates nothing. Thread: the owner. */
#ifndef PENSTOCK_BROKER_CORE_SHARE_SPANS_SPAN_TREE_H
#define PENSTOCK_BROKER_CORE_SHARE_SPANS_SPAN_TREE_H

#include <stdbool.h>
#include <stdint.h>

/* What a span can be searched by. */
enum span_mark {
    SPAN_AVAILABLE = 1,
    SPAN_READY = 2, /* available, and neither in a back-off nor behind its key */
    SPAN_ACQUIRED = 4,
    SPAN_ARCHIVING = 8,
    SPAN_DIRTY = 16,
    SPAN_UNSETTLED = 32,    /* it may equal a neighbour */
    SPAN_SUSPECT = 64,      /* it would be ready, but waits to be admitted (in_flight.h) */
    SPAN_NEW_SUSPECT = 128, /* the same, and no worker has asked for it yet */
};

/* Consecutive offsets in the same state. */
struct span {
    int64_t first;
    int64_t last;
    int64_t due_ms; /* when the lock of an acquired span ends, or the back-off of an available one; else 0 */
    uint64_t owner; /* the session or the receipt that has acquired it; else 0 */
    char *reason;   /* malloc'ed: why its last delivery has failed, as the worker said; or NULL */
    uint32_t origin_size; /* how many records were delivered together with these */
    int16_t delivery_count;
    uint16_t reason_length;
    uint8_t state;      /* enum record_state */
    uint8_t cause;      /* enum archive_cause */
    bool is_dirty;      /* changed since in_flight_take_changes */
    bool is_behind_key; /* an earlier record with the same key is unfinished */
    bool is_admitted;   /* a suspect that may be acquired, or is */
    bool awaits_turn;   /* a suspect whose due_ms ends its wait to be admitted, and is not stored */
    uint8_t marks;      /* enum span_mark */

    /* set by the tree */
    uint8_t subtree_marks;
    uint32_t rank;          /* random, and not above the parent's */
    int64_t subtree_due_ms; /* INT64_MAX: none */
    struct span *previous;
    struct span *next;
    struct span *parent;
    struct span *children[2];
};

/* A zeroed struct is empty. */
struct span_tree {
    struct span *root;
    struct span *head;
    struct span *tail;
    struct span *hint; /* where the last search by offset ended */
    uint64_t random;
};

/* `previous` is NULL only for the first span of an empty tree. */
void span_tree_insert(struct span_tree *tree, struct span *previous, struct span *span);
void span_tree_remove(struct span_tree *tree, struct span *span);
/* Call it after a change of the span's marks or due time. */
void span_tree_update(struct span *span);

/* Returns the first span that ends at or after `offset`, or NULL. */
struct span *span_tree_find(struct span_tree *tree, int64_t offset);
/* Returns the first span from `from` on that has one of the marks, or NULL. `from` may be NULL. */
struct span *span_tree_marked(struct span *from, unsigned marks);
/* Returns the span with the earliest due time, or NULL if none has one. */
struct span *span_tree_first_due(const struct span_tree *tree);

#endif
