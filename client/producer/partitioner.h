/* Which partition a record goes to.  Pure functions; any thread. */
#ifndef PENSTOCK_CLIENT_PRODUCER_PARTITIONER_H
#define PENSTOCK_CLIENT_PRODUCER_PARTITIONER_H

#include "common/str.h"

/* In the order of options.def. */
enum partitioner {
    PARTITIONER_MURMUR2,           /* keys: as Java; no key: a partition for a batch's worth of bytes */
    PARTITIONER_MURMUR2_RANDOM,    /* keys: as Java; no key: any */
    PARTITIONER_CONSISTENT,        /* CRC-32; no key: like the empty key */
    PARTITIONER_CONSISTENT_RANDOM, /* CRC-32; no key or an empty one: any */
    PARTITIONER_RANDOM,
};

/* Where a record may go when its key does not decide: to partitions that have a leader. */
struct choices {
    int32_t *partitions; /* ascending; NULL: 0 to count - 1 */
    int32_t count;       /* above 0 */
};

#define PARTITION_ANY    (-1) /* see partitioner_any */
#define PARTITION_STICKY (-2) /* see partitioner_next_sticky */

/* What the key says for a topic of `count` partitions: 0 to count - 1, or that it does not decide. */
int32_t partitioner_choose(enum partitioner kind, struct str key, int32_t count);

bool partitioner_offers(const struct choices *choices, int32_t partition);
/* random: 64 fresh random bits. */
int32_t partitioner_any(const struct choices *choices, uint64_t random);
/* The next partition to stick to: any but `current` (-1: none yet) when there is another one. */
int32_t partitioner_next_sticky(const struct choices *choices, int32_t current, uint64_t random);

#endif
