#include "broker/services/relay/name_index.h"

#include "common/siphash.h"
#include "common/uuid.h"

#include <stdlib.h>

struct name_entry {
    struct hash128 hash;
    int64_t offset;
};

#define BUCKET_ENTRIES ((FILE_PAGE_BYTES - 8) / sizeof(struct name_entry))

struct name_bucket {
    uint32_t depth; /* its hashes agree in so many of their lowest bits */
    uint32_t count;
    struct name_entry entries[BUCKET_ENTRIES];
};

void name_index_clear(struct name_index *index)
{
    free(index->directory);
    *index = (struct name_index){.pages = index->pages, .live = index->live};
}

static enum pst_status begin_name_index(struct name_index *index)
{
    struct uuid random = uuid_random();

    memcpy(index->key, random.bytes, sizeof index->key);
    index->directory = malloc(sizeof *index->directory);
    return index->directory == NULL ? PST_NOMEM : page_file_add(index->pages, index->directory);
}

static enum pst_status get_name_bucket(struct name_index *index, uint64_t hash, bool will_change,
                                       struct name_bucket **ret)
{
    uint32_t number = index->directory[hash & (((uint64_t)1 << index->depth) - 1)];
    void *page = NULL;
    enum pst_status status = page_file_get(index->pages, number, will_change, &page);

    *ret = page;
    return status;
}

/* Returns the bucket's count if it lacks the hash. */
static uint32_t find_name_entry(const struct name_bucket *bucket, struct hash128 hash)
{
    for (uint32_t i = 0; i < bucket->count; i++) {
        if (bucket->entries[i].hash.low == hash.low && bucket->entries[i].hash.high == hash.high)
            return i;
    }
    return bucket->count;
}

static bool double_name_directory(struct name_index *index)
{
    size_t count = (size_t)1 << index->depth;
    uint32_t *grown = reallocarray(index->directory, 2 * count, sizeof *grown);

    if (grown == NULL)
        return false;
    memcpy(grown + count, grown, count * sizeof *grown);
    index->directory = grown;
    index->depth++;
    return true;
}

/* `hash` belongs to the bucket. */
static enum pst_status split_name_bucket(struct name_index *index, struct name_bucket *bucket, uint64_t hash)
{
    uint64_t bit = (uint64_t)1 << bucket->depth;
    struct name_bucket upper = {.depth = bucket->depth + 1};
    uint32_t count = bucket->count, number;
    enum pst_status status;

    if (bucket->depth == index->depth && !double_name_directory(index))
        return PST_NOMEM;
    bucket->depth++;
    bucket->count = 0;
    for (uint32_t i = 0; i < count; i++) {
        struct name_bucket *to = (bucket->entries[i].hash.low & bit) != 0 ? &upper : bucket;

        to->entries[to->count++] = bucket->entries[i];
    }
    status = page_file_add(index->pages, &number);
    if (status != PST_OK)
        return status;
    for (uint64_t i = (hash & (bit - 1)) | bit; i < (uint64_t)1 << index->depth; i += 2 * bit)
        index->directory[i] = number;
    status = get_name_bucket(index, hash | bit, true, &bucket);
    if (status == PST_OK)
        *bucket = upper;
    return status;
}

static enum pst_status make_room_in_bucket(struct name_index *index, struct name_bucket *bucket,
                                           uint64_t hash)
{
    uint32_t kept = 0;

    for (uint32_t i = 0; i < bucket->count; i++) {
        if (offset_set_has(index->live, bucket->entries[i].offset))
            bucket->entries[kept++] = bucket->entries[i];
    }
    bucket->count = kept;
    return kept > BUCKET_ENTRIES * 3 / 4 ? split_name_bucket(index, bucket, hash) : PST_OK;
}

enum pst_status name_index_put(struct name_index *index, struct str name, int64_t offset)
{
    enum pst_status status = index->directory == NULL ? begin_name_index(index) : PST_OK;
    struct hash128 hash = siphash128(index->key, name);
    struct name_bucket *bucket;

    while (status == PST_OK && (status = get_name_bucket(index, hash.low, true, &bucket)) == PST_OK) {
        uint32_t at = find_name_entry(bucket, hash);

        if (at < BUCKET_ENTRIES) {
            bucket->entries[at] = (struct name_entry){hash, offset};
            if (at == bucket->count)
                bucket->count++;
            break;
        }
        status = make_room_in_bucket(index, bucket, hash.low);
    }
    return status;
}

enum pst_status name_index_get(struct name_index *index, struct str name, int64_t *ret_offset)
{
    struct name_bucket *bucket;
    enum pst_status status;
    struct hash128 hash;
    uint32_t at;

    *ret_offset = -1;
    if (index->directory == NULL)
        return PST_OK;
    hash = siphash128(index->key, name);
    status = get_name_bucket(index, hash.low, false, &bucket);
    if (status != PST_OK)
        return status;
    at = find_name_entry(bucket, hash);
    if (at < bucket->count && offset_set_has(index->live, bucket->entries[at].offset))
        *ret_offset = bucket->entries[at].offset;
    return PST_OK;
}
