/* How far a group is behind: committed offsets beside what there is, here or at the partitions' leaders.
 *
 * The committed offset is read before the end of its partition, so a lag is never below zero; records that
 * are deleted already do not count.  Thread: one that may block. */
#ifndef PENSTOCK_BROKER_ADMIN_GROUP_LAG_H
#define PENSTOCK_BROKER_ADMIN_GROUP_LAG_H

#include "broker/admin/leader_offsets.h"

struct group_place {
    struct str topic;
    int32_t partition;
    bool is_left;      /* see group_has_left: outside the sums */
    bool is_here;      /* this broker has a replica */
    int64_t committed; /* -1: none */
    int64_t start;     /* of what there is; -1: the partition is gone or offline, or its leader silent */
    int64_t end;       /* likewise */
};

struct group_places {
    struct group_place *at;
    int32_t count;
    int16_t error;                      /* Kafka's: the caller may not know, or there is no such group */
    int64_t lag;                        /* records, of all that are known; -1: none is */
    const struct group_place *furthest; /* behind, of those that are here; NULL: none of them is */
};

/* What there is in each partition: it is filled in when `offsets` has ended. */
void group_places_measure(struct group_places *places, struct leader_offsets *offsets);
/* After that: `lag` and `furthest`. */
void group_places_sum(struct group_places *places);
/* Records; -1: unknown. */
int64_t group_place_lag(const struct group_place *place);
/* How old the first record is that the group has not read; 0: it has read all; -1: unknown, as where the
 * partition has no replica here.  Reads from the disk. */
int64_t group_place_age_ms(const struct api_env *api, const struct group_place *place);
/* The same of the one that is furthest behind. */
int64_t group_places_age_ms(const struct api_env *api, const struct group_places *places);

#endif
