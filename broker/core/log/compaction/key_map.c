#include "broker/core/log/compaction/key_map.h"

#include "common/bug.h"
#include "common/siphash.h"

#include <assert.h>
#include <stdlib.h>
#include <sys/random.h>

struct slot {
    struct hash128 hash;
    int64_t end_offset; /* offset + 1; 0: the slot is free */
};
static_assert(sizeof(struct slot) == KEY_MAP_SLOT_BYTES, "the buffer size is divided by this");

struct key_map {
    uint64_t seed[2];
    struct slot *slots;
    uint64_t slot_count;
    uint64_t count;
    uint64_t count_max;
};

static uint64_t count_key_slots(uint64_t count_max, double load)
{
    return (uint64_t)((double)count_max / load) + 1; /* a free slot ends every search */
}

size_t key_map_size_bytes(uint64_t count_max, double load)
{
    return (size_t)count_key_slots(count_max, load) * sizeof(struct slot);
}

enum pst_status key_map_new(uint64_t count_max, double load, struct key_map **ret)
{
    struct key_map *map = calloc(1, sizeof *map);

    BUG_ON(count_max == 0 || load <= 0 || load >= 1);
    if (map == NULL)
        return PST_NOMEM;
    map->count_max = count_max;
    map->slot_count = count_key_slots(count_max, load);
    map->slots = calloc(map->slot_count, sizeof *map->slots);
    if (map->slots == NULL || getrandom(map->seed, sizeof map->seed, 0) != sizeof map->seed) {
        key_map_free(map);
        return PST_NOMEM;
    }
    *ret = map;
    return PST_OK;
}

void key_map_free(struct key_map *map)
{
    if (map == NULL)
        return;
    free(map->slots);
    free(map);
}

/* Returns the key's slot, or the free slot where it belongs. */
static struct slot *find_key_slot(const struct key_map *map, struct str key, struct hash128 *ret_hash)
{
    struct hash128 hash = siphash128(map->seed, key);
    uint64_t at = hash.low % map->slot_count;

    while (map->slots[at].end_offset != 0 &&
           (map->slots[at].hash.low != hash.low || map->slots[at].hash.high != hash.high))
        at = at + 1 == map->slot_count ? 0 : at + 1;
    *ret_hash = hash;
    return &map->slots[at];
}

bool key_map_put(struct key_map *map, struct str key, int64_t offset)
{
    struct hash128 hash;
    struct slot *slot = find_key_slot(map, key, &hash);

    if (slot->end_offset == 0) {
        if (map->count == map->count_max)
            return false;
        map->count++;
        slot->hash = hash;
    }
    slot->end_offset = offset + 1;
    return true;
}

int64_t key_map_get(const struct key_map *map, struct str key)
{
    struct hash128 hash;

    return find_key_slot(map, key, &hash)->end_offset - 1;
}
