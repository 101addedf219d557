/* The changes that make a cluster match a file.  Any thread. */
#ifndef PENSTOCK_PROTOCOL_OPS_APPLY_PLAN_H
#define PENSTOCK_PROTOCOL_OPS_APPLY_PLAN_H

#include "protocol/ops/apply/items.h"

enum apply_action {
    APPLY_CREATE,
    APPLY_CHANGE,
    APPLY_DELETE,
    APPLY_CONFLICT, /* fewer partitions, another number of replicas, or see apply_plan_keep_records() */
};

struct apply_change {
    enum apply_action action;
    const struct apply_item *item; /* the file's, or for a deletion the cluster's */
    const struct apply_item *old;  /* the cluster's, for a change or a conflict */
    unsigned link_depth;           /* the length of the chain of topics that the item's topic refers to */
};

/* The changes are in a safe order: a deny is created before an allow and deleted after it, a topic follows
 * those that it refers to, and deletions come last. */
struct apply_plan {
    struct apply_change *changes; /* malloc'ed; the caller frees it */
    size_t count;
    size_t conflict_count; /* the conflicts come first */
};

/* Compares two sorted lists, which the plan borrows.  It deletes only items of `deleted_kinds`.  If `found`
 * does not cover settings, existing topics stay as they are.  Returns false if out of memory. */
MUST_CHECK bool apply_plan_make(const struct apply_items *wanted, const struct apply_items *found,
                                unsigned deleted_kinds, struct apply_plan *ret);
/* Turns each change that replaces a topic's own value with one that keeps fewer records into a conflict. */
void apply_plan_keep_records(struct apply_plan *plan,
                             bool (*keeps_fewer_records)(struct str key, struct str old, struct str value));
/* Returns whether the safe order lets two changes of a plan be made at once. */
bool apply_changes_are_independent(const struct apply_change *a, const struct apply_change *b);
const char *apply_action_name(enum apply_action action);
/* Appends the item and its values, such as "topic orders: partitions 3 -> 6".  Names are not escaped. */
void apply_change_describe(const struct apply_change *change, struct buf *to);

#endif
