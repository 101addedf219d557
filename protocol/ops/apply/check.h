/* The checks of a file that need no broker.  Any thread. */
#ifndef PENSTOCK_PROTOCOL_OPS_APPLY_CHECK_H
#define PENSTOCK_PROTOCOL_OPS_APPLY_CHECK_H

#include "protocol/ops/apply/items.h"

/* Returns a static text if the item is an ACL that matches nothing, and otherwise NULL. */
const char *apply_acl_flaw(const struct apply_item *item);
/* Appends a line to `mistakes` for each item of a sorted list that no cluster should get.  If `found` has
 * such an ACL already, the line goes to `warnings`.  Returns the number of mistakes. */
size_t apply_items_check(const struct apply_items *wanted, const struct apply_items *found,
                         struct buf *mistakes, struct buf *warnings);
/* Appends a line for each item with a name that is valid, but probably not meant. */
void apply_items_warn(const struct apply_items *items, struct buf *warnings);

#endif
