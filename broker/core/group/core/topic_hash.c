#include "broker/core/group/core/topic_hash.h"

#include "broker/core/metadata/image/image.h"
#include "common/bytes.h"

#include <endian.h>
#include <stdlib.h>

#define XXH_INLINE_ALL
#include <xxhash.h>

#define RACKS_MAX 64 /* per partition; more replicas than any cluster has */

/* Numbers are hashed in little-endian order, and strings as UTF-16 followed by their length. */
static void hash_u32(XXH3_state_t *state, uint32_t v)
{
    v = htole32(v);
    XXH3_64bits_update(state, &v, sizeof v);
}

static void hash_u64(XXH3_state_t *state, uint64_t v)
{
    v = htole64(v);
    XXH3_64bits_update(state, &v, sizeof v);
}

static void hash_text(XXH3_state_t *state, struct str s)
{
    for (size_t i = 0; i < s.length; i++) {
        uint8_t unit[2] = {(uint8_t)s.at[i], 0};

        XXH3_64bits_update(state, unit, sizeof unit);
    }
    hash_u32(state, (uint32_t)s.length);
}

static void hash_racks(XXH3_state_t *state, const struct metadata_image *image,
                       const struct metadata_partition *partition)
{
    struct str racks[RACKS_MAX];
    size_t count = 0;

    for (int32_t i = 0; i < partition->replica_count && count < RACKS_MAX; i++) {
        const struct metadata_broker *broker = metadata_broker_find(image, partition->replicas[i]);

        if (broker != NULL && !str_is_null(broker->rack))
            racks[count++] = broker->rack;
    }
    if (count > 1)
        qsort(racks, count, sizeof *racks, str_compare_elements);
    for (size_t i = 0; i < count; i++) {
        hash_u32(state, (uint32_t)racks[i].length);
        hash_text(state, racks[i]);
    }
}

static uint64_t hash_topic(const struct metadata_image *image, const struct metadata_topic *topic)
{
    static const uint8_t version = 0;
    XXH3_state_t state;

    XXH3_64bits_reset(&state);
    XXH3_64bits_update(&state, &version, sizeof version);
    hash_u64(&state, load_be64(topic->id.bytes));
    hash_u64(&state, load_be64(topic->id.bytes + 8));
    hash_text(&state, metadata_topic_name(topic));
    hash_u32(&state, (uint32_t)topic->partition_count);
    for (int32_t i = 0; i < topic->partition_count; i++) {
        hash_u32(&state, (uint32_t)i);
        hash_racks(&state, image, topic->partitions[i]);
    }
    return XXH3_64bits_digest(&state);
}

uint64_t topic_hash_all(const struct metadata_image *image, const struct metadata_topic *const *topics,
                        uint32_t count)
{
    XXH3_state_t state;

    if (count == 0)
        return 0;
    XXH3_64bits_reset(&state);
    for (uint32_t i = 0; i < count; i++)
        hash_u64(&state, hash_topic(image, topics[i]));
    return XXH3_64bits_digest(&state);
}
