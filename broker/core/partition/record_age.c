#include "broker/core/partition/record_age.h"

#include "broker/core/partition/batch_reader.h"
#include "common/bytes.h"
#include "common/minmax.h"
#include "common/siphash.h"

#include <pthread.h>
#include <string.h>

#define CACHE_SLOTS 8192u /* 256 KB */

struct batch_facts {
    int64_t timestamp_ms;
    int64_t after_marker; /* the offset after the marker; 0 if the batch is not a marker */
};

/* An entry may outlive a record that compaction removes, whose time still tells how far behind the group is.
 * A new entry replaces the old one. */
static struct cached_batch {
    struct hash128 key;
    struct batch_facts facts;
} cache[CACHE_SLOTS];
static pthread_mutex_t cache_lock = PTHREAD_MUTEX_INITIALIZER;

static struct hash128 hash_batch_position(const struct partition *partition, int64_t offset)
{
    static const uint64_t no_secret[2];
    uint8_t key[sizeof partition->topic_id.bytes + 12];

    memcpy(key, partition->topic_id.bytes, sizeof partition->topic_id.bytes);
    store_be32(key + sizeof partition->topic_id.bytes, (uint32_t)partition->index);
    store_be64(key + sizeof partition->topic_id.bytes + 4, (uint64_t)offset);
    return siphash128(no_secret, str_of_bytes(key, sizeof key));
}

static enum pst_status read_batch_facts(struct partition *partition, int64_t offset, struct batch_facts *ret)
{
    struct batch_reader reader = BATCH_READER(.partition = partition, .shows_expired = true,
                                              .may_block = true, .reads_headers = true, .offset = offset);
    enum pst_status status;

    reader.value_max = STREAM_SMALL_VALUE_BYTES;
    status = batch_reader_open(&reader, 1);
    if (status == PST_OK)
        status = batch_reader_next(&reader);
    if (status == PST_OK) {
        bool is_marker = (reader.batch.attributes & RECORD_BATCH_CONTROL) != 0;

        *ret = (struct batch_facts){.timestamp_ms = reader.batch.max_timestamp_ms,
                                    .after_marker = is_marker ? reader.batch.last_offset + 1 : 0};
    }
    if (status == PST_OK && ret->after_marker == 0 && reader.batch.record_count > 1 &&
        (reader.batch.attributes & RECORD_BATCH_LOG_APPEND_TIME) == 0) {
        status = batch_reader_record(&reader);
        if (status == PST_OK)
            ret->timestamp_ms = reader.record.timestamp_ms;
        else if (status == PST_EOF) /* compaction may have removed the last records */
            status = PST_OK;
    }
    batch_reader_free(&reader);
    return status;
}

static enum pst_status find_batch_facts(struct partition *partition, int64_t offset, struct batch_facts *ret)
{
    struct hash128 key = hash_batch_position(partition, offset);
    struct cached_batch *slot = &cache[key.low % CACHE_SLOTS];
    enum pst_status status;
    bool known;

    pthread_mutex_lock(&cache_lock);
    known = slot->key.low == key.low && slot->key.high == key.high;
    *ret = slot->facts;
    pthread_mutex_unlock(&cache_lock);
    if (known)
        return PST_OK;
    status = read_batch_facts(partition, offset, ret);
    if (status != PST_OK)
        return status;
    pthread_mutex_lock(&cache_lock);
    *slot = (struct cached_batch){key, *ret};
    pthread_mutex_unlock(&cache_lock);
    return PST_OK;
}

struct next_record record_find_next(struct partition *partition, int64_t offset, int64_t end, int64_t now_ms)
{
    enum pst_status status = PST_OK;

    for (int i = 0; i <= MARKERS_SKIPPED_MAX && offset < end; i++) {
        struct batch_facts facts;

        status = find_batch_facts(partition, offset, &facts);
        if (status != PST_OK)
            break;
        if (facts.after_marker == 0) /* a producer's clock may be ahead */
            return (struct next_record){
                .offset = offset,
                .age_ms = facts.timestamp_ms < 0 ? -1 : max_i64(now_ms - facts.timestamp_ms, 0)};
        offset = facts.after_marker;
    }
    return (struct next_record){.offset = min_i64(offset, end), .age_ms = -1, .is_busy = status == PST_BUSY};
}
