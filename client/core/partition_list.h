/* Partitions by topic name and number, each once, in order once sorted.  Names are borrowed: they must live
 * as long as the list.  Thread: none of its own. */
#ifndef PENSTOCK_CLIENT_CORE_PARTITION_LIST_H
#define PENSTOCK_CLIENT_CORE_PARTITION_LIST_H

#include "client/include/penstock/penstock.h"

struct partition_list {
    struct pst_partition_name *items;
    size_t count;
    size_t capacity;
};

/* Puts one at the end.  False: out of memory, unchanged. */
bool partition_list_add(struct partition_list *list, const char *topic, int32_t partition);
/* By name and number, without repeats. */
void partition_list_sort(struct partition_list *list);
/* The list must be sorted. */
bool partition_list_has(const struct partition_list *list, const char *topic, int32_t partition);
/* Both sorted. */
bool partition_list_equal(const struct partition_list *a, const struct partition_list *b);
/* Adds to `to` what is in `from` and not in `without` (sorted; NULL: nothing is left out).  False: out of
 * memory. */
bool partition_list_add_rest(struct partition_list *to, const struct partition_list *from,
                             const struct partition_list *without);
/* Frees the memory; the list is empty then. */
void partition_list_free(struct partition_list *list);

#endif
