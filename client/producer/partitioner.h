/* Chooses a record's partition.  The functions are pure and thread-safe. */
#ifndef PENSTOCK_CLIENT_PRODUCER_PARTITIONER_H
#define PENSTOCK_CLIENT_PRODUCER_PARTITIONER_H

#include "common/str.h"

/* In the order of the choices in options.def. */
enum partitioner {
    PARTITIONER_MURMUR2,           /* hashes keys as Java does; without a key, sticky for batch.size bytes */
    PARTITIONER_MURMUR2_RANDOM,    /* hashes keys as Java does; without a key, random */
    PARTITIONER_CONSISTENT,        /* CRC-32; a null key counts as an empty key */
    PARTITIONER_CONSISTENT_RANDOM, /* CRC-32; random for a null or empty key */
    PARTITIONER_RANDOM,
    PARTITIONER_FNV1A,        /* hashes keys as Sarama does; a null key counts as an empty key */
    PARTITIONER_FNV1A_RANDOM, /* hashes keys as Sarama does; random for a null key */
};

/* The partitions for records whose key does not decide: the ones that have a leader. */
struct choices {
    int32_t *partitions; /* ascending; NULL means 0 to count - 1 */
    int32_t count;       /* at least 1 */
};

#define PARTITION_ANY    (-1) /* see partitioner_any */
#define PARTITION_STICKY (-2) /* see partitioner_next_sticky */

/* Returns the key's partition from 0 to count - 1, or PARTITION_ANY or PARTITION_STICKY if the key does
 * not decide. */
int32_t partitioner_choose(enum partitioner kind, struct str key, int32_t count);

bool partitioner_offers(const struct choices *choices, int32_t partition);
/* `random` is 64 fresh random bits. */
int32_t partitioner_any(const struct choices *choices, uint64_t random);
/* Returns the next sticky partition, which differs from `current` (-1 at first) if there is a choice. */
int32_t partitioner_next_sticky(const struct choices *choices, int32_t current, uint64_t random);

#endif
