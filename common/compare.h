/* The usual orders, for the comparators of qsort and bsearch. */
#ifndef PENSTOCK_COMMON_COMPARE_H
#define PENSTOCK_COMMON_COMPARE_H

#include "common/str.h"

#include <stdint.h>

/* Returns -1, 0 or 1 if `a` is less than, equal to or greater than `b`. */
static inline int compare_i64(int64_t a, int64_t b)
{
    return (a > b) - (a < b);
}

/* Orders by name and then by number, such as by topic and partition. */
static inline int compare_numbered_names(struct str a, int64_t number_a, struct str b, int64_t number_b)
{
    int order = str_compare(a, b);

    return order != 0 ? order : compare_i64(number_a, number_b);
}

/* The same order, for names that end with a NUL. */
static inline int compare_topic_partitions(const char *a, int32_t partition_a, const char *b,
                                           int32_t partition_b)
{
    int order = a == b ? 0 : strcmp(a, b);

    return order != 0 ? order : compare_i64(partition_a, partition_b);
}

#endif
