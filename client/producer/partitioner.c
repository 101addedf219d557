#include "client/producer/partitioner.h"

#include "common/murmur2.h"

#include <stdlib.h>
#include <zlib.h>

/* Sarama reads the 32-bit FNV-1a hash as a signed number, and takes its absolute value. */
static uint32_t absolute_fnv1a(struct str key)
{
    uint32_t hash = 2166136261u;

    for (size_t i = 0; i < key.length; i++)
        hash = (hash ^ (uint8_t)key.at[i]) * 16777619u;
    return hash > INT32_MAX ? 0u - hash : hash;
}

int32_t partitioner_choose(enum partitioner kind, struct str key, int32_t count)
{
    bool keyed = key.at != NULL;

    switch (kind) {
    case PARTITIONER_MURMUR2:
    case PARTITIONER_MURMUR2_RANDOM:
        if (keyed) /* Java's toPositive */
            return (int32_t)((murmur2(key.at, key.length) & 0x7fffffffu) % (uint32_t)count);
        return kind == PARTITIONER_MURMUR2 ? PARTITION_STICKY : PARTITION_ANY;
    case PARTITIONER_CONSISTENT:
    case PARTITIONER_CONSISTENT_RANDOM:
        if (kind == PARTITIONER_CONSISTENT_RANDOM && key.length == 0)
            return PARTITION_ANY;
        return (int32_t)(crc32(0, (const Bytef *)(keyed ? key.at : ""), (uInt)key.length) % (uint32_t)count);
    case PARTITIONER_FNV1A:
    case PARTITIONER_FNV1A_RANDOM:
        if (kind == PARTITIONER_FNV1A_RANDOM && !keyed)
            return PARTITION_ANY;
        return (int32_t)(absolute_fnv1a(key) % (uint32_t)count);
    case PARTITIONER_RANDOM:
        break;
    }
    return PARTITION_ANY;
}

static int32_t nth(const struct choices *choices, int32_t place)
{
    return choices->partitions == NULL ? place : choices->partitions[place];
}

static int compare_partition_numbers(const void *a, const void *b)
{
    const int32_t *left = a, *right = b;

    return (*left > *right) - (*left < *right);
}

bool partitioner_offers(const struct choices *choices, int32_t partition)
{
    if (choices->partitions == NULL)
        return partition >= 0 && partition < choices->count;
    return bsearch(&partition, choices->partitions, (size_t)choices->count, sizeof partition,
                   compare_partition_numbers) != NULL;
}

int32_t partitioner_any(const struct choices *choices, uint64_t random)
{
    return nth(choices, (int32_t)(random % (uint64_t)choices->count));
}

int32_t partitioner_next_sticky(const struct choices *choices, int32_t current, uint64_t random)
{
    int32_t place;

    if (choices->count == 1 || !partitioner_offers(choices, current))
        return partitioner_any(choices, random);
    place = (int32_t)(random % (uint64_t)(choices->count - 1));
    return nth(choices, nth(choices, place) >= current ? place + 1 : place);
}
