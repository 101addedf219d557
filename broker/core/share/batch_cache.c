#include "broker/core/share/batch_cache.h"

#include "common/array.h"
#include "common/bisect.h"
#include "protocol/record_batch_builder.h"

#include <stdlib.h>

#define BATCHES_MAX           256
#define PARTITION_BATCHES_MAX 8 /* the new records and each step of the back-off are in another batch */
#define IDLE_MS               2000

struct record_place {
    uint32_t offset_delta;
    uint32_t position;
};

struct cached_batch {
    struct list link;
    struct partition_key key;
    int64_t base_offset;
    uint32_t crc; /* compaction or a truncation can put another batch at this offset */
    int64_t used_ms;
    bool is_spare; /* its partition has needed a new batch since it was used */
    size_t claimed_bytes;
    struct record_batch_builder *builder; /* owns `bytes`; NULL if the batch is too large */
    struct str bytes;
    struct record_place *places;
    size_t place_count;
    size_t place_capacity;
};

struct batch_cache {
    struct shares *shares;
    struct list batches; /* the least recently used first */
    unsigned count;
    struct memory_claim claim;
    struct share_timer timer;
};

#define CACHED_BATCH(at) CONTAINER_OF(at, struct cached_batch, link)

/* ---- reading a batch ---- */

static void free_cached_records(struct cached_batch *batch)
{
    record_batch_builder_free(batch->builder);
    free(batch->places);
    batch->builder = NULL;
    batch->places = NULL;
}

static enum pst_status keep_cached_record(struct cached_batch *batch, const struct batch_reader *reader)
{
    size_t position =
        batch->place_count == 0 ? RECORD_BATCH_HEADER_BYTES : record_batch_builder_size(batch->builder);

    if (record_stream_content_bytes(&reader->records, &reader->record) > CACHED_BATCH_BYTES_MAX)
        return PST_FULL;
    if (!ARRAY_RESERVE(batch->places, batch->place_capacity, batch->place_count + 1))
        return PST_NOMEM;
    batch->places[batch->place_count++] =
        (struct record_place){.offset_delta = (uint32_t)(reader->record.offset - batch->base_offset),
                              .position = (uint32_t)position};
    return record_batch_builder_keep(batch->builder, &reader->record);
}

static enum pst_status read_cached_records(struct cached_batch *batch, struct batch_reader *reader)
{
    const struct record_batch_info *info = &reader->batch;
    struct record_batch_settings settings = {
        .codec = COMPRESS_NONE,
        .attributes = info->attributes & (RECORD_BATCH_LOG_APPEND_TIME | RECORD_BATCH_TRANSACTIONAL),
        .base_offset = info->base_offset,
        .leader_epoch = info->leader_epoch,
        .producer_id = info->producer_id,
        .producer_epoch = info->producer_epoch,
        .base_sequence = info->base_sequence,
        .size_max = CACHED_BATCH_BYTES_MAX};
    enum pst_status status = PST_OK;

    batch->builder = record_batch_builder_new();
    if (batch->builder == NULL)
        return PST_NOMEM;
    record_batch_builder_reset(batch->builder, &settings);
    reader->offset = info->base_offset;
    reader->value_max = CACHED_BATCH_BYTES_MAX;
    while (status == PST_OK && (status = batch_reader_record(reader)) == PST_OK) {
        status = keep_cached_record(batch, reader);
        reader->offset = reader->record.offset + 1;
    }
    batch_reader_rewind(reader);
    if (status != PST_EOF || batch->place_count == 0)
        return status;
    record_batch_builder_set_last_offset(batch->builder, info->last_offset);
    return record_batch_builder_finish(batch->builder, &batch->bytes);
}

/* The reading cannot pause, so it has a step of its own, which ends after a number of bytes. */
static enum pst_status read_cached_batch(struct cached_batch *batch, struct batch_reader *reader,
                                         struct work_account *account)
{
    struct work_step *users_step = reader->step;
    struct work_step step = work_step_begin(users_step->clock);
    enum pst_status status;
    int64_t now_us;

    step.check_at_bytes = 3 * (int64_t)CACHED_BATCH_BYTES_MAX;
    reader->step = &step;
    status = read_cached_records(batch, reader);
    reader->step = users_step;
    work_step_add(users_step, (size_t)step.bytes);
    now_us = clock_monotonic_us(step.clock);
    work_account_charge(account, now_us, now_us - step.began_us);
    return status == PST_TIMEOUT ? PST_FULL : status;
}

/* ---- the cache ---- */

static void drop_cached_batch(struct batch_cache *cache, struct cached_batch *batch)
{
    list_remove(&batch->link);
    cache->count--;
    memory_claim_drop(&cache->claim, &batch->claimed_bytes);
    free_cached_records(batch);
    free(batch);
}

static void drop_batches_used_before(struct batch_cache *cache, int64_t time_ms)
{
    LIST_FOR_EACH (link, &cache->batches)
        if (CACHED_BATCH(link)->used_ms < time_ms)
            drop_cached_batch(cache, CACHED_BATCH(link));
}

static void drop_idle_batches(struct share_timer *timer)
{
    struct batch_cache *cache = CONTAINER_OF(timer, struct batch_cache, timer);
    int64_t now_ms = shares_time_ms(cache->shares);

    drop_batches_used_before(cache, cache->shares->is_stopped ? INT64_MAX : now_ms - IDLE_MS);
    if (cache->count > 0 && !share_timer_set(cache->shares, timer, now_ms + IDLE_MS))
        drop_batches_used_before(cache, INT64_MAX);
}

struct batch_cache *batch_cache_new(struct shares *shares)
{
    struct batch_cache *cache = calloc(1, sizeof *cache);

    if (cache == NULL)
        return NULL;
    cache->shares = shares;
    list_init(&cache->batches);
    share_timer_init(&cache->timer, drop_idle_batches);
    return cache;
}

void batch_cache_free(struct batch_cache *cache)
{
    if (cache == NULL)
        return;
    share_timer_stop(cache->shares, &cache->timer);
    drop_batches_used_before(cache, INT64_MAX);
    free(cache);
}

static struct cached_batch *find_cached_batch(struct batch_cache *cache, const struct partition_key *key,
                                              const struct record_batch_info *info)
{
    LIST_FOR_EACH (link, &cache->batches) {
        struct cached_batch *batch = CACHED_BATCH(link);

        if (batch->crc == info->crc && batch->base_offset == info->base_offset &&
            partition_key_compare(&batch->key, key) == 0)
            return batch;
    }
    return NULL;
}

static bool is_batch_cache_full(const struct batch_cache *cache)
{
    return cache->count == BATCHES_MAX || cache->claim.bytes >= BATCH_CACHE_BYTES_MAX ||
           !memory_claim_may_stay(&cache->claim);
}

static void drop_spare_batches_while_full(struct batch_cache *cache)
{
    LIST_FOR_EACH (link, &cache->batches)
        if (CACHED_BATCH(link)->is_spare && is_batch_cache_full(cache))
            drop_cached_batch(cache, CACHED_BATCH(link));
}

/* A partition displaces only spare batches and its own. Otherwise too many partitions would each read a batch
 * for every request, which costs more than sending it whole. */
static bool make_room_in_batch_cache(struct batch_cache *cache, const struct partition_key *key)
{
    struct cached_batch *oldest = NULL;
    unsigned count = 0;

    drop_spare_batches_while_full(cache);
    LIST_FOR_EACH (link, &cache->batches) {
        if (partition_key_compare(&CACHED_BATCH(link)->key, key) != 0)
            continue;
        CACHED_BATCH(link)->is_spare = true;
        if (count++ == 0)
            oldest = CACHED_BATCH(link);
    }
    if (oldest != NULL && (count >= PARTITION_BATCHES_MAX || is_batch_cache_full(cache)))
        drop_cached_batch(cache, oldest);
    return !is_batch_cache_full(cache);
}

/* A batch that is too large stays in the cache without its records, so that it is not read again. */
static struct cached_batch *add_cached_batch(struct batch_cache *cache, struct share_partition *share,
                                             struct batch_reader *reader)
{
    struct cached_batch *batch = malloc(sizeof *batch);
    enum pst_status status;

    if (batch == NULL)
        return NULL;
    *batch = (struct cached_batch){
        .key = share->key, .base_offset = reader->batch.base_offset, .crc = reader->batch.crc};
    list_push_back(&cache->batches, &batch->link);
    cache->count++;
    status = read_cached_batch(batch, reader, share->account);
    if (status == PST_OK)
        status = memory_claim_set(&cache->claim, &batch->claimed_bytes,
                                  batch->bytes.length + batch->place_capacity * sizeof *batch->places);
    if (status == PST_FULL)
        free_cached_records(batch);
    if (status == PST_OK || status == PST_FULL)
        return batch;
    drop_cached_batch(cache, batch);
    return NULL;
}

const struct cached_batch *batch_cache_get(struct share_partition *share, struct batch_reader *reader,
                                           bool may_read)
{
    struct batch_cache *cache = shares_of(share)->batch_cache;
    struct cached_batch *batch = find_cached_batch(cache, &share->key, &reader->batch);
    int64_t now_ms;

    if (batch == NULL && (!may_read || reader->batch.size_bytes > CACHED_BATCH_BYTES_MAX))
        return NULL;
    now_ms = shares_time_ms(cache->shares);
    if (cache->count == 0 && !share_timer_set(cache->shares, &cache->timer, now_ms + IDLE_MS))
        return NULL;
    if (batch == NULL && make_room_in_batch_cache(cache, &share->key))
        batch = add_cached_batch(cache, share, reader);
    if (batch == NULL)
        return NULL;
    batch->used_ms = now_ms;
    batch->is_spare = false;
    list_remove(&batch->link);
    list_push_back(&cache->batches, &batch->link);
    return batch->builder == NULL ? NULL : batch;
}

/* ---- parts of a batch ---- */

static size_t first_place_from(const struct cached_batch *batch, int64_t offset)
{
    size_t at;

    BISECT(at, batch->place_count, batch->base_offset + batch->places[at].offset_delta < offset);
    return at;
}

static size_t position_of_place(const struct cached_batch *batch, size_t index)
{
    return index < batch->place_count ? batch->places[index].position : batch->bytes.length;
}

int64_t cached_batch_next_offset(const struct cached_batch *batch, int64_t offset)
{
    size_t index = first_place_from(batch, offset);

    return index < batch->place_count ? batch->base_offset + batch->places[index].offset_delta : INT64_MAX;
}

size_t cached_batch_bytes(const struct cached_batch *batch, int64_t first, int64_t last)
{
    return position_of_place(batch, first_place_from(batch, last + 1)) -
           position_of_place(batch, first_place_from(batch, first));
}

struct batch_part batch_part_begin(const struct cached_batch *batch, struct buf *to)
{
    struct batch_part part = {.batch = batch, .to = to, .position = to->length};

    buf_append(to, batch->bytes.at, RECORD_BATCH_HEADER_BYTES);
    return part;
}

void batch_part_add(struct batch_part *part, int64_t first, int64_t last)
{
    size_t from = first_place_from(part->batch, first);
    size_t end = first_place_from(part->batch, last + 1);
    size_t position = position_of_place(part->batch, from);

    buf_append(part->to, part->batch->bytes.at + position, position_of_place(part->batch, end) - position);
    part->record_count += (uint32_t)(end - from);
}

void batch_part_end(const struct batch_part *part)
{
    size_t size = part->to->length - part->position;
    struct record_batch_header *header;

    if (part->to->status != PST_OK)
        return;
    header = (struct record_batch_header *)(void *)(part->to->at + part->position);
    store_be32(header->length.bytes, (uint32_t)size - RECORD_BATCH_LOG_OVERHEAD);
    store_be32(header->record_count.bytes, part->record_count);
    store_be32(header->crc.bytes, record_batch_crc(header, size));
}
