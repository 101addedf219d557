/* A sorted set of topic names in one block of memory. Thread: its owner only. */
#ifndef PENSTOCK_BROKER_CORE_GROUP_CORE_NAME_SET_H
#define PENSTOCK_BROKER_CORE_GROUP_CORE_NAME_SET_H

#include "common/status.h"
#include "common/str.h"

struct name_set {
    struct str *names; /* NULL when empty */
    uint32_t count;
};

/* Replaces *set with copies of the names, which may be in any order. On PST_NOMEM, *set is unchanged. */
MUST_CHECK enum pst_status name_set_assign(struct name_set *set, const struct str *names, uint32_t count);
void name_set_free(struct name_set *set); /* leaves it empty */
bool name_set_has(const struct name_set *set, struct str name);
bool name_set_equal(const struct name_set *a, const struct name_set *b);

#endif
