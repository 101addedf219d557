/* A list of topic partitions, which is ordered and free of duplicates after sorting.  The names are
 * borrowed and must outlive the list.  The list has no lock. */
#ifndef PENSTOCK_CLIENT_CORE_PARTITION_LIST_H
#define PENSTOCK_CLIENT_CORE_PARTITION_LIST_H

#include "client/include/penstock/penstock.h"

struct partition_list {
    struct pst_partition_name *items;
    size_t count;
    size_t capacity;
};

/* For qsort and bsearch on struct pst_partition_name. */
int compare_partition_names(const void *a, const void *b);

/* Appends a partition.  Returns false, with the list unchanged, if memory runs out. */
bool partition_list_add(struct partition_list *list, const char *topic, int32_t partition);
/* Sorts by topic and partition, and removes duplicates. */
void partition_list_sort(struct partition_list *list);
/* The list must be sorted. */
bool partition_list_has(const struct partition_list *list, const char *topic, int32_t partition);
/* Both lists must be sorted. */
bool partition_list_equal(const struct partition_list *a, const struct partition_list *b);
/* Appends to `to` the items of `from` that are not in `without`, which is sorted or NULL.  Returns false
 * if memory runs out. */
bool partition_list_add_rest(struct partition_list *to, const struct partition_list *from,
                             const struct partition_list *without);
/* Frees the items and leaves the list empty. */
void partition_list_free(struct partition_list *list);

#endif
